//! What older releases have stored, and how a cell leaves it behind.
//!
//! - [`format`](mod@format): the versions, and the [rules](crate::domain::rules) of each. No other code compares formats.

pub mod format;
