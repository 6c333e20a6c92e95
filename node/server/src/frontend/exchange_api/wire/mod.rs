//! The values that requests, responses and stream messages have in common.
//!
//! - [`numbers`]: amounts, prices and percentages as exact decimals.
//! - [`ids`]: ids in their published spellings.
//! - [`time`]: times and time ranges.
//! - [`lenient`]: reads a request in any spelling that clients use.
//! - [`market`]: a market's published attributes, with defaults where it has no catalogue data.
//! - [`selections`]: the ids of its runners.

mod ids;
pub mod lenient;
pub mod market;
mod numbers;
mod selections;
mod time;

pub use self::{
    ids::{Id, MarketRef},
    numbers::{Decimal, Money, Price},
    selections::Selections,
    time::{Time, TimeRange},
};
