//! Ledger audits under load, using a Chandy-Lamport snapshot.
//!
//! On an audit's first marker, a cell records its totals and checkpoint and sends a marker on every stream. Money that
//! then arrives on a stream before that stream's marker was in flight at the cut. Streams are FIFO and have no gaps, so
//! the parts of all cells sum to exactly zero.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use stakehold_raft::CellId;

use super::{Checkpoint, Ledger, Totals};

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

impl Ledger {
    pub(crate) fn is_new_audit(&self, number: u64) -> bool {
        !self.audits.running.contains_key(&number) && number > self.audits.forgotten
    }

    /// Notes the cell's side of the cut. The markers of the `missing` cells are still to come.
    pub(crate) fn begin_audit(&mut self, number: u64, totals: Totals, missing: BTreeSet<CellId>) {
        if self.cross.total != 0 {
            self.cross.at_cuts.insert(number, self.cross.total);
        }
        self.audits
            .running
            .insert(number, Audit { totals, checkpoint: self.journal.checkpoint(), in_flight: 0, missing });
        while self.audits.running.len() > AUDITS_KEPT {
            let (oldest, _) = self.audits.running.pop_first().expect("there are more than are kept");
            self.audits.forgotten = oldest;
            self.cross.at_cuts.remove(&oldest);
        }
    }

    /// Returns whether the audit was waiting for that cell's marker.
    pub(crate) fn end_wait(&mut self, number: u64, from: CellId) -> bool {
        self.audits.running.get_mut(&number).is_some_and(|audit| audit.missing.remove(&from))
    }

    /// The house's income from cross-matching in this cell.
    pub fn cross_income(&self) -> i128 {
        self.cross.total
    }

    /// The same at an audit's cut.
    pub fn cross_income_at(&self, audit: u64) -> i128 {
        self.cross.at_cuts.get(&audit).copied().unwrap_or(0)
    }

    /// The highest number of any audit that has begun here; 0 if none has.
    pub fn last_audit(&self) -> u64 {
        self.audits.running.last_key_value().map_or(0, |(number, _)| *number)
    }

    /// Whether later audits have evicted this one, so that its part will never be reported.
    pub fn has_forgotten_audit(&self, number: u64) -> bool {
        number <= self.audits.forgotten
    }
}

/// Number of audits retained. Older ones are evicted, finished or not.
const AUDITS_KEPT: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Audits {
    running: BTreeMap<u64, Audit>,
    /// The highest evicted audit number, so that a late marker cannot restart that audit.
    forgotten: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Audit {
    totals: Totals,
    checkpoint: Checkpoint,
    in_flight: i128,
    /// Cells whose marker has not come yet.
    missing: BTreeSet<CellId>,
}

/// The part of [`Totals::rounding`] that is income from cross-matching. The encoding of the totals is fixed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct CrossIncome {
    pub total: i128,
    /// By audit, the total at its cut, unless that was zero.
    at_cuts: BTreeMap<u64, i128>,
}

impl Audits {
    /// Counts incoming money as in flight for every audit that still awaits the sender's marker.
    pub fn crossed(&mut self, from: CellId, money: i128) {
        if money == 0 {
            return;
        }
        for audit in self.running.values_mut().filter(|audit| audit.missing.contains(&from)) {
            audit.in_flight += money;
        }
    }

    pub(crate) fn part(&self, cell: CellId, number: u64) -> Option<AuditPart> {
        let audit = self.running.get(&number).filter(|audit| audit.missing.is_empty())?;
        Some(AuditPart {
            audit: number,
            cell,
            totals: audit.totals,
            checkpoint: audit.checkpoint,
            in_flight: audit.in_flight,
        })
    }
}
