//! The catalogue, order details, cleared markets, betting products and their journal records, on one pure cell.

mod admin;
mod bounded_acts;
mod browse;
mod cases;
mod cleared;
mod corrections;
mod filing;
mod football;
mod four_eyes;
mod holds;
mod known_outcomes;
mod markets;
mod match_prices;
mod moves;
mod orders;
mod payouts;
mod products;
mod protection;
mod rests;
mod rig;
mod screens;
mod unpaid_withdrawals;
mod upgrade;
