//! The books, summed at a consistent cut while bets flow: markers travel through every stream
//! between cells, so that each penny is counted exactly once, at rest or on its way.

use std::{
    pin::pin,
    sync::{Arc, atomic::Ordering},
};

use stakehold_raft::{CellId, NodeId, host::CellStatus, mistake};

use super::{
    exchange::Exchange,
    patience::in_time,
    wire::{Answer, Ask, Failure},
};
use crate::{
    api::{ApiError, AuditView, LedgerView, Response},
    domain::{
        cell::Cell,
        command::{AuditPart, Command},
    },
};

/// An audit's number is a time, and in so many bits behind it the node that has begun it.
const NODE_BITS: u32 = 12;

impl Exchange {
    pub(super) async fn audit(self: &Arc<Self>, good_until: u64) -> Result<Response, ApiError> {
        if !mistake!("audit.number_used_again") {
            self.recall_audits(good_until).await?;
        }
        let audit = self.next_audit();
        let parts =
            futures::future::try_join_all(self.cells.all().map(|cell| self.part(cell, audit, good_until))).await?;
        Ok(Response::Audit(Box::new(add_up(&parts))))
    }

    /// Goes on behind the audits that the cells here know. While their time stands still, ahead of a clock that was set
    /// back, a node that has restarted would come to a number of its last life, and be told the books of then.
    async fn recall_audits(&self, good_until: u64) -> Result<(), ApiError> {
        for desk in self.desks.values() {
            let group = desk.group();
            let logged = group.status().last_log;
            let lags = |now: CellStatus| now.halted.is_none() && now.applied < logged.min(now.last_log);
            while group.read(|replica| replica.stamp()) > self.host.now_ms() && lags(group.status()) {
                if self.world.clock.now_ms() >= good_until {
                    return Err(ApiError::Unavailable);
                }
                self.breathe().await;
            }
            self.audit_from((desk.read(Cell::last_audit) >> NODE_BITS) + 1);
        }
        Ok(())
    }

    /// Numbers rise from audit to audit, also between nodes: the time comes first. Cells know the highest numbers only,
    /// so it is not that of a clock which runs ahead, nor earlier than what the cells here have seen.
    fn next_audit(&self) -> u64 {
        let seen = self.desks.values().map(|desk| desk.group().read(|replica| replica.stamp() + 1));
        self.audit_from(seen.fold(self.host.now_ms(), u64::max));
        self.audits.fetch_add(1 << NODE_BITS, Ordering::Relaxed)
    }

    /// The number of this node's next audit is of this millisecond, or of a later one.
    fn audit_from(&self, ms: u64) {
        let node = u64::from(self.world.node.0) % (1 << NODE_BITS);
        self.audits.fetch_max(ms << NODE_BITS | node, Ordering::Relaxed);
    }

    /// One cell's part: starts the audit there and asks until its streams have brought the markers.
    async fn part(self: &Arc<Self>, cell: CellId, audit: u64, good_until: u64) -> Result<AuditPart, ApiError> {
        let mut begin = true;
        loop {
            let leader = self.host.leader_of(cell);
            let answer = match leader {
                Some(node) if node == self.world.node => {
                    in_time(self.world.clock.now_ms(), good_until, pin!(self.audit_here(cell, audit, begin))).await
                }
                Some(node) => match self.ask(node, &Ask::Audit { cell, audit, begin }, good_until).await {
                    Ok(Answer::Audit(part)) => Ok(part),
                    Ok(Answer::Failed(failure)) => Err(failure),
                    Ok(_) => Err(Failure::Api(ApiError::Unavailable)),
                    Err(failure) => Err(failure),
                },
                None => Err(Failure::NotLeader(None)),
            };
            match answer {
                Ok(Some(part)) => return Ok(part),
                Ok(None) => begin = false,
                Err(Failure::NotLeader(Some(next))) if leader != Some(NodeId(next)) => {
                    self.remember_leader(cell, NodeId(next));
                }
                Err(Failure::NotLeader(_) | Failure::Api(ApiError::Unavailable)) => {
                    leader.into_iter().for_each(|node| self.host.doubt_leader(cell, node));
                }
                // It leads, and has no room or no answer now.
                Err(Failure::Api(_)) => {}
            }
            if self.world.clock.now_ms() >= good_until {
                return Err(ApiError::Unavailable);
            }
            self.breathe().await;
        }
    }

    pub(super) async fn audit_here(&self, cell: CellId, audit: u64, begin: bool) -> Result<Option<AuditPart>, Failure> {
        let desk = self.desk(cell)?;
        if !desk.group().is_leader() {
            return Err(Failure::NotLeader(self.host.leader_of(cell).map(|NodeId(n)| n)));
        }
        if begin {
            desk.propose(Command::Marker { audit }).await?;
        }
        Ok(desk.read(|cell| cell.audit(audit)))
    }
}

fn add_up(parts: &[AuditPart]) -> AuditView {
    let total = |pick: fn(&AuditPart) -> i128| parts.iter().map(pick).sum::<i128>();
    let sum = total(AuditPart::sum);
    let mut view = AuditView {
        sum,
        conserved: sum == 0,
        available: total(|part| part.totals.wallet),
        margin: total(|part| part.totals.margin),
        held: total(|part| part.totals.held),
        owed: total(|part| part.totals.owed),
        commission: total(|part| if mistake!("audit.commission_left_out") { 0 } else { part.totals.commission }),
        rounding: total(|part| part.totals.rounding),
        clearing: total(|part| part.totals.clearing),
        in_flight: total(|part| part.in_flight),
        external: -total(|part| part.totals.external),
        cells: parts.len() as u32,
        ledgers: parts.iter().map(|part| LedgerView::of(part.cell, &part.checkpoint)).collect(),
        problems: Vec::new(),
    };
    let mut problem = |wrong: bool, sentence: String| {
        if wrong {
            view.problems.push(sentence);
        }
    };
    problem(sum != 0, format!("the sum over all accounts is {sum} minor units, not zero"));
    for part in parts {
        problem(part.totals.wallet < 0, format!("the wallets of {} add up to less than nothing", part.cell));
        problem(part.totals.margin < 0, format!("the margins of {} add up to less than nothing", part.cell));
        problem(part.totals.held < 0, format!("what {} holds adds up to less than nothing", part.cell));
        problem(part.totals.owed > 0, format!("{} owes its debtors", part.cell));
    }
    view
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::ledger::{Checkpoint, Totals};

    #[test]
    fn money_from_nowhere_is_as_wrong_as_money_that_is_gone() {
        let part = |cell, wallet, external| AuditPart {
            audit: 1,
            cell: CellId(cell),
            totals: Totals { wallet, external, ..Totals::default() },
            checkpoint: Checkpoint::default(),
            in_flight: 0,
        };
        for (wallet, sum) in [(100, 0), (101, 1), (99, -1)] {
            let view = add_up(&[part(0, 0, -100), part(1, wallet, 0)]);
            assert_eq!((view.sum, view.conserved, view.problems.len()), (sum, sum == 0, usize::from(sum != 0)));
        }
    }
}
