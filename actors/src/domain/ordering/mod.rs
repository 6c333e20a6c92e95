//! The forms that an order takes.
//!
//! - [`instruction`]: what every order becomes on its way through a cell.
//! - [`fundings`]: the money for all orders of a call.
//! - [`batch`], [`cash_out`], [`starting_price`]: instructions beyond a single limit order.
//! - [`delay`]: a market's rules for its bet delay.
//! - [`order_details`]: what is known of an accepted order.

pub mod batch;
pub mod cash_out;
pub mod delay;
pub mod fundings;
pub mod instruction;
pub mod order_details;
pub mod starting_price;
