//! The arithmetic of an order book.
//!
//! - [`ladder`]: the valid prices. [`book`]: one runner's unmatched orders.
//! - [`cross`]: offers derived from the other runners. [`auction`]: the starting price.
//! - [`position`]: an account's exposure. [`reserve`]: the margin that covers non-runners.
//! - [`settlement`]: winnings, commission and reductions. [`lines`]: handicaps and goal lines.
//! - [`depth`]: the offers in a book. [`deductions`]: Rule 4.

pub(super) mod auction;
pub mod book;
pub mod cross;
pub mod deductions;
pub mod depth;
pub mod ladder;
pub mod lines;
pub mod position;
pub(super) mod reserve;
pub mod settlement;
