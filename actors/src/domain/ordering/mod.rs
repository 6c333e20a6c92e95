//! The forms that an order takes, and its state while it is in flight.
//!
//! - [`batch`], [`cash_out`], [`starting_price`]: instructions beyond a single limit order.
//! - [`delay`]: a market's rules for its bet delay.
//! - [`order_details`]: what is known of an accepted order.
//! - [`funding`], [`deadlines`], [`interruptions`]: the money, timers and epochs that decide an order in flight.

pub mod batch;
pub mod cash_out;
pub mod delay;
pub mod instruction;
pub mod order_details;
pub mod starting_price;
