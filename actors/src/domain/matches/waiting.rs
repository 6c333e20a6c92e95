//! The matches that wait for a trader.

use serde::{Deserialize, Serialize};

use crate::domain::{listing::events::Event, types::Minor};

/// A match with bets can move by this much without a trader's decision.
pub const MOVE_DAYS_MAX: u64 = 3;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitingMatch {
    pub event: Event,
    pub start: Option<u64>,
    pub wait: Wait,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Wait {
    /// It is to be voided or kept. Its bets were made for the start `from`, which an older format may not have recorded.
    Moved { from: Option<u64>, at_stake: Minor },
    /// It is due within a week, and has never opened.
    Unopened,
    /// It is due within a week, and none of its markets is open any more.
    Suspended,
}
