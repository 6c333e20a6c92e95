//! The catalogue, order details, cleared markets and their journal records, on one pure cell.

mod cleared;
mod markets;
mod orders;
mod rig;
mod screens;
mod upgrade;
