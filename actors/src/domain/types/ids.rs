//! The ids that the floors below their subjects also name.

use std::fmt;

use serde::{Deserialize, Serialize};
use stakehold_raft::CellId;

/// Unique in the cluster: `(cell + 1) << 40 | n`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TicketId(pub u64);

impl TicketId {
    /// The `n`-th ticket of a cell.
    pub fn new(cell: u16, n: u64) -> Self {
        Self((u64::from(cell) + 1) << 40 | n)
    }

    pub fn cell(self) -> Option<u16> {
        (self.0 >> 40).checked_sub(1)?.try_into().ok()
    }
}

impl fmt::Display for TicketId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// `n * 1024 + cell`, so that any node can tell the cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ApprovalId(pub u64);

impl ApprovalId {
    pub(crate) const STRIDE: u64 = 1024;

    pub fn cell(self) -> CellId {
        CellId((self.0 % Self::STRIDE) as u16)
    }
}

impl fmt::Display for ApprovalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Provider {
    Generic,
    Stripe,
}

impl Provider {
    pub const ALL: [Self; 2] = [Self::Generic, Self::Stripe];

    pub fn name(self) -> &'static str {
        match self {
            Self::Generic => "generic",
            Self::Stripe => "stripe",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Flow {
    Deposit,
    Withdrawal,
}
