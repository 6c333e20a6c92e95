//! The catalogue, order details, cleared markets, betting products and their journal records, on one pure cell.

mod admin;
mod browse;
mod cases;
mod cleared;
mod corrections;
mod filing;
mod four_eyes;
mod known_outcomes;
mod markets;
mod orders;
mod payouts;
mod products;
mod protection;
mod rig;
mod screens;
mod unpaid_withdrawals;
mod upgrade;
