//! What describes events and markets.
//!
//! - [`events`], [`catalogue`]: their descriptions. [`options`]: a market's settings.
//! - [`filters`], [`browse`]: searches.

pub mod browse;
pub mod catalogue;
pub mod events;
pub mod filters;
pub mod options;
