//! Ledger audits under load, using a Chandy-Lamport snapshot.
//!
//! On an audit's first marker, a cell records its totals and checkpoint and sends a marker on every stream. Money that
//! then arrives on a stream before that stream's marker was in flight at the cut. Streams are FIFO and have no gaps, so
//! the parts of all cells sum to exactly zero.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, reached};

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::{Effect, Message},
    ledger::{Checkpoint, Totals, audit::AuditPart},
    records::Record,
    sportsbook::HouseTotals,
};

/// Number of audits retained. Older ones are evicted, finished or not.
const AUDITS_KEPT: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Audits {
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
pub(super) struct CrossIncome {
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

    fn part(&self, cell: CellId, number: u64) -> Option<AuditPart> {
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

impl Cell {
    /// Records this cell's totals and sends its markers, once per audit. Audit numbers increase.
    pub(super) fn start_audit(&mut self, ctx: &mut ApplyContext<'_>, number: u64) {
        if self.head.audits.running.contains_key(&number) || number <= self.head.audits.forgotten {
            return;
        }
        let others: BTreeSet<CellId> = self.head.cells.all().filter(|cell| *cell != self.head.id).collect();
        for to in &others {
            self.send(ctx, *to, Message::Marker { audit: number });
        }
        // The receiving cell counts money in transit.
        let totals = Totals { transit: 0, ..self.totals() };
        let checkpoint = self.checkpoint();
        self.record(ctx.stamp, &Record::Cut { audit: number, checkpoint });
        if self.cross.total != 0 {
            self.cross.at_cuts.insert(number, self.cross.total);
        }
        let house = &mut self.sportsbook.house;
        if house.totals != HouseTotals::default() {
            house.at_cuts.insert(number, house.totals);
        }
        let audits = &mut self.head.audits;
        audits.running.insert(number, Audit { totals, checkpoint, in_flight: 0, missing: others });
        while audits.running.len() > AUDITS_KEPT {
            let (oldest, _) = audits.running.pop_first().expect("there are more than are kept");
            audits.forgotten = oldest;
            self.cross.at_cuts.remove(&oldest);
            house.at_cuts.remove(&oldest);
        }
        self.emit_audited(ctx, number);
    }

    pub(super) fn marker(&mut self, ctx: &mut ApplyContext<'_>, from: CellId, number: u64) {
        self.start_audit(ctx, number);
        let audit = self.head.audits.running.get_mut(&number);
        if audit.is_some_and(|audit| audit.missing.remove(&from)) {
            self.emit_audited(ctx, number);
        }
    }

    fn emit_audited(&self, ctx: &mut ApplyContext<'_>, number: u64) {
        if let Some(part) = self.audit(number) {
            reached!("audit.crossed_by_money", part.in_flight != 0);
            ctx.emit(Effect::Audited(part));
        }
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
        self.head.audits.running.last_key_value().map_or(0, |(number, _)| *number)
    }

    /// Whether later audits have evicted this one, so that its part will never be reported.
    pub fn has_forgotten_audit(&self, number: u64) -> bool {
        number <= self.head.audits.forgotten
    }

    /// This cell's part of an audit, once all markers have come.
    pub fn audit(&self, number: u64) -> Option<AuditPart> {
        self.head.audits.part(self.head.id, number)
    }
}
