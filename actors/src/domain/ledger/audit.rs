//! Ledger audits under load, using a Chandy-Lamport snapshot.
//!
//! On an audit's first marker, a cell records its totals and checkpoint and sends a marker on every stream. Money that
//! then arrives on a stream before that stream's marker was in flight at the cut. Streams are FIFO and have no gaps, so
//! the parts of all cells sum to exactly zero.

use serde::{Deserialize, Serialize};
use stakehold_raft::CellId;

use super::{Checkpoint, Totals};

/// A cell's part of the cut: the parts of all cells add up to zero.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditPart {
    pub audit: u64,
    pub cell: CellId,
    /// The cell's totals at the cut, excluding money in transit.
    pub totals: Totals,
    /// The cell's ledger checkpoint at the cut.
    pub checkpoint: Checkpoint,
    /// Money in transit to this cell at the cut. Collections count as negative.
    pub in_flight: i128,
}

impl AuditPart {
    /// This cell's contribution to the sum over all cells, which must be zero.
    pub fn sum(&self) -> i128 {
        self.totals.sum() + self.in_flight
    }
}
