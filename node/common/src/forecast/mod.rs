//! Turns a history of load and a calendar into a number of nodes. It has no clock and no I/O, so the running cluster
//! and `stakehold forecast backtest` use the same code.
//!
//! - [`peak`]: predicts the highest load of the coming minutes. Start here.
//! - [`series`]: load by the minute.
//! - [`load`]: what a cluster measures.
//! - [`calendar`]: the start times of events.
//! - [`sizing`]: converts load to nodes, and delays shrinking.

pub mod calendar;
pub mod load;
pub mod peak;
pub mod series;
pub mod sizing;

/// Minutes since the Unix epoch.
pub type Minute = i64;

pub const MINUTE_MS: u64 = 60_000;
pub const DAY_MINUTES: Minute = 24 * 60;

/// The minute that contains a time in milliseconds since the Unix epoch.
pub fn minute_of(ms: u64) -> Minute {
    (ms / MINUTE_MS).cast_signed()
}

/// The start of a minute in milliseconds since the Unix epoch.
pub fn start_ms(minute: Minute) -> u64 {
    minute.max(0).cast_unsigned() * MINUTE_MS
}

#[cfg(test)]
mod tests;
