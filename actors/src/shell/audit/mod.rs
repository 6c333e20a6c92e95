//! The books, summed at a consistent cut while bets flow: markers travel through every stream
//! between cells, so that each penny is counted exactly once, at rest or on its way.
//!
//! Cells remember a few audits only, so audits that ran side by side would push each other out. The leader of the first
//! cell makes them for the whole cluster, one at a time, and all who have asked meanwhile share the next.

#[path = "legacy.rs"]
mod alone;

use std::{
    pin::pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError, atomic::AtomicU64},
};

use futures::future::{BoxFuture, FutureExt, Shared, WeakShared};
use stakehold_raft::{CellId, NodeId, mistake, reached, seldom};

use super::{
    desk::Desk,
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

/// Audits begin in this cell, and its markers take them to the others: so it knows every number that was used.
const FIRST: CellId = CellId(0);
/// No audit is waited for longer, whatever time its callers have.
const LONGEST_MS: u64 = 60_000;
/// The last so many bits of an audit's number name the node that has made it [`alone`], or none.
const NODE_BITS: u32 = 12;

type Making = BoxFuture<'static, Result<Response, Failure>>;

/// The audits that this node makes: for all, while it leads the first cell.
#[derive(Default)]
pub(super) struct Auditor {
    /// The one that has not begun yet. It belongs to all who wait for it: if it ended with the deadline of the first,
    /// who has the least time left, a long queue would never see one finished.
    next: Mutex<Option<WeakShared<Making>>>,
    /// Held by the one that is under way.
    turn: tokio::sync::Mutex<()>,
    /// The least number of the next that it makes [`alone`], without its name.
    own: AtomicU64,
}

impl Auditor {
    fn next(&self) -> MutexGuard<'_, Option<WeakShared<Making>>> {
        self.next.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Exchange {
    /// The books at a cut that is made after this was called.
    pub(super) async fn audit(self: &Arc<Self>, good_until: u64) -> Result<Response, ApiError> {
        if mistake!("audit.each_makes_his_own") {
            return self.audit_alone(good_until).await;
        }
        loop {
            let within_ms = good_until.saturating_sub(self.world.clock.now_ms());
            let leader = self.host.leader_of(FIRST);
            let answer = match leader {
                Some(node) if node == self.world.node => self.audit_for_all(within_ms).await.map(Answer::Response),
                _ => self.ask_leader(FIRST, leader, &Ask::WholeAudit { within_ms }, good_until).await,
            };
            match answer {
                Ok(Answer::Response(audit)) => return Ok(audit),
                // An older program does not know the question.
                Err(Failure::Api(ApiError::Invalid(_))) => return self.audit_alone(good_until).await,
                other => self.before_asking_again(FIRST, leader, other.err(), good_until).await?,
            }
        }
    }

    /// As the leader of the first cell: an audit that begins after this was called, whoever begins it.
    pub(super) async fn audit_for_all(self: &Arc<Self>, within_ms: u64) -> Result<Response, Failure> {
        if seldom!("audit.question_not_known") {
            return Err(Failure::question_not_known());
        }
        self.led_desk(FIRST)?;
        let now = self.world.clock.now_ms();
        in_time(now, now + within_ms.min(LONGEST_MS), pin!(self.next_audit())).await
    }

    fn next_audit(self: &Arc<Self>) -> Shared<Making> {
        let mut next = self.auditor.next();
        let joined = next.as_ref().and_then(WeakShared::upgrade);
        reached!("audit.shared", joined.is_some());
        let audit = joined.unwrap_or_else(|| self.clone().make_audit().boxed().shared());
        *next = audit.downgrade();
        audit
    }

    async fn make_audit(self: Arc<Self>) -> Result<Response, Failure> {
        let _turn = self.auditor.turn.lock().await;
        if !mistake!("audit.shared_with_who_came_later") {
            *self.auditor.next() = None;
        }
        let desk = self.led_desk(FIRST)?;
        desk.fresh().await?;
        let number = if mistake!("audit.number_used_again") {
            desk.group().read(|replica| replica.stamp() + 1)
        } else {
            number_behind(desk.read(Cell::last_audit))
        };
        desk.propose(Command::Marker { audit: number }).await?;
        let audit = self.collect(number, false, self.world.clock.now_ms() + LONGEST_MS).await;
        // That another cell has no leader is no reason to doubt this one's.
        audit.map_err(|_| ApiError::Unknown.into())
    }

    async fn collect(&self, audit: u64, begin: bool, good_until: u64) -> Result<Response, ApiError> {
        let parts = self.cells.all().map(|cell| self.part(cell, audit, begin, good_until));
        Ok(Response::Audit(Box::new(add_up(&futures::future::try_join_all(parts).await?))))
    }

    /// One cell's part: asks until its streams have brought the markers. `begin` starts the audit there.
    async fn part(&self, cell: CellId, audit: u64, mut begin: bool, good_until: u64) -> Result<AuditPart, ApiError> {
        loop {
            let leader = self.host.leader_of(cell);
            let answer = match leader {
                Some(node) if node == self.world.node => {
                    let here = pin!(self.audit_here(cell, audit, begin));
                    in_time(self.world.clock.now_ms(), good_until, here).await.map(Answer::Audit)
                }
                _ => self.ask_leader(cell, leader, &Ask::Audit { cell, audit, begin }, good_until).await,
            };
            if let Ok(Answer::Audit(Some(part))) = answer {
                return Ok(part);
            }
            if self.is_overtaken(audit) && !mistake!("audit.waited_for_when_forgotten") {
                return Err(ApiError::Unavailable);
            }
            begin &= answer.is_err();
            self.before_asking_again(cell, leader, answer.err(), good_until).await?;
        }
    }

    /// While this node stood still or was cut off, another has made audits. To wait on would keep the next from its turn.
    fn is_overtaken(&self, audit: u64) -> bool {
        self.desks.get(&FIRST).is_some_and(|desk| desk.read(|cell| cell.has_forgotten_audit(audit)))
    }

    async fn ask_leader(&self, cell: CellId, leader: Option<NodeId>, ask: &Ask, until: u64) -> Result<Answer, Failure> {
        let node = leader.ok_or(Failure::NotLeader(None))?;
        match self.while_leading(cell, node, pin!(self.ask(node, ask, until))).await? {
            Answer::Failed(failure) => Err(failure),
            answer => Ok(answer),
        }
    }

    /// Learns what a failure says of who leads, and waits a moment. An error if there is no time left.
    async fn before_asking_again(
        &self,
        cell: CellId,
        asked: Option<NodeId>,
        failure: Option<Failure>,
        good_until: u64,
    ) -> Result<(), ApiError> {
        match failure {
            Some(Failure::NotLeader(Some(next))) if asked != Some(NodeId(next)) => {
                self.remember_leader(cell, NodeId(next));
            }
            Some(Failure::NotLeader(_) | Failure::Api(ApiError::Unavailable)) => {
                asked.into_iter().for_each(|node| self.host.doubt_leader(cell, node));
            }
            // It leads, and has no room or no answer now.
            Some(Failure::Api(_) | Failure::WalletDown) | None => {}
        }
        if self.world.clock.now_ms() >= good_until {
            return Err(ApiError::Unavailable);
        }
        self.breathe().await;
        Ok(())
    }

    fn led_desk(&self, cell: CellId) -> Result<&Desk, Failure> {
        let desk = self.desk(cell)?;
        if !desk.group().is_leader() {
            return Err(Failure::NotLeader(self.host.leader_of(cell).map(|NodeId(n)| n)));
        }
        Ok(desk)
    }

    pub(super) async fn audit_here(&self, cell: CellId, audit: u64, begin: bool) -> Result<Option<AuditPart>, Failure> {
        let desk = self.led_desk(cell)?;
        if begin {
            desk.propose(Command::Marker { audit }).await?;
        }
        Ok(desk.read(|cell| cell.audit(audit)))
    }
}

/// The next number that names no node: one that does may have begun in another cell already.
fn number_behind(last: u64) -> u64 {
    ((last >> NODE_BITS) + 1) << NODE_BITS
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
