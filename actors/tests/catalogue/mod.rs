//! The catalogue, order details, cleared markets, betting products and their journal records, on one pure cell.

mod admin;
mod cleared;
mod filing;
mod markets;
mod orders;
mod products;
mod protection;
mod rig;
mod screens;
mod upgrade;
