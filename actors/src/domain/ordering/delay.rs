//! A market's rules for its bet delay.
//!
//! An ordinary delay runs on the leader, before the order takes money or reaches the log, so its sender can still undo
//! it. A *firm* delay runs in the cell: the order is checked and funded first, and executes when a deadline fires.

use serde::{Deserialize, Serialize};

/// An order whose firm delay ended longer ago than this expires. The cell was unavailable meanwhile, so the other side
/// could not cancel and the operator could not suspend.
pub const LATENESS_MS_MAX: u64 = 2_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DelayRules {
    /// A bet cannot be undone during its delay. This cannot change in play.
    pub firm: bool,
    /// Whether the market takes fill-or-kill orders and cash-outs in play. An accomplice can spoil one during its delay.
    pub fill_or_kill: bool,
}

impl Default for DelayRules {
    fn default() -> Self {
        Self { firm: false, fill_or_kill: true }
    }
}
