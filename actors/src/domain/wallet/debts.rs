//! The debts that corrections leave, each until it is paid or written off.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use crate::domain::types::{AccountId, MarketId, Minor};

/// Money that a market has collected for a correction, and that the wallet has not paid in full.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Debt {
    pub account: AccountId,
    pub market: MarketId,
    pub since: Stamp,
    /// What the market still counts as unpaid.
    pub collected: Minor,
    pub left: Minor,
}

impl Debt {
    /// Splits off the part that is paid.
    pub(crate) fn take_paid(&mut self) -> Self {
        Self { collected: std::mem::replace(&mut self.collected, self.left) - self.left, left: Minor::ZERO, ..*self }
    }
}
