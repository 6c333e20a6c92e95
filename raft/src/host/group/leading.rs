//! A group's leadership state: reacts to leader changes, fails the affected waiters and transfers leadership.

use std::mem;

use tokio::{sync::watch, time::Duration};

use super::{Queue, RaftGroup};
use crate::{
    consensus::{Lead, LogPosition},
    host::{batcher::Alarm, error::ProposeError, status::Halted},
    ids::{CellId, RaftId},
    machine::Machine,
    reached,
};

/// This replica's state as leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Leading {
    /// The term this node leads in.
    pub term: Option<u64>,
    /// Whether an entry of that term has been applied. All earlier entries are then applied and the outbox is complete.
    pub ready: bool,
}

/// Whether this node leads a cell and accepts proposals, and in which term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Leadership {
    pub leading: bool,
    pub term: u64,
}

impl<M: Machine> RaftGroup<M> {
    /// Handles a change of leader or term reported by consensus.
    pub(crate) fn lead_changed(&self, lead: Lead) {
        let mut failed = Vec::new();
        let mut unknown = Vec::new();
        {
            let mut q = self.queue();
            q.leader = lead.leader;
            let term = lead.here.then_some(lead.term);
            if q.leading.term != term {
                reached!("lead.lost", q.leading.ready);
                reached!("lead.lost_with_rounds_under_way", !q.in_flight.is_empty());
                q.leading = Leading { term, ready: false };
                q.handing_over = false;
                self.end_split(&mut q);
                q.ticking = false;
                q.acks.clear();
                unknown.extend(mem::take(&mut q.in_flight).into_values().flat_map(|round| round.waiters));
                failed.extend(q.waiting.drain(..).map(|(.., waiter)| waiter));
                self.batcher.set_alarm(Alarm::Deadline(self.id), None);
                self.leadership.send_replace(Leadership { leading: false, term: lead.term });
                self.signals.values().for_each(|signals| signals.receipts.send_replace(()));
                self.become_ready(&mut q);
            }
        }
        let leader = lead.leader.map(RaftId::node).filter(|_| !lead.here);
        for waiter in failed {
            waiter.fail(ProposeError::NotLeader { leader });
        }
        for waiter in unknown {
            waiter.fail(ProposeError::Unknown);
        }
    }

    /// Starts accepting proposals if this leader has applied an entry of its own term.
    pub(super) fn become_ready(&self, q: &mut Queue<M>) {
        let Some(term) = q.leading.term else { return };
        if q.leading.ready || q.applied.term < term || q.halted.is_some() {
            return;
        }
        q.leading.ready = true;
        self.leadership.send_replace(Leadership { leading: true, term });
        self.arm(q, Duration::ZERO);
        self.resume_deferred();
    }

    /// Reschedules the group's queue and all its streams. Work deferred by a leadership transfer or clock skew might
    /// otherwise never run.
    pub(crate) fn resume_deferred(&self) {
        self.batcher.mark_group(self.id);
        for cell in self.cells() {
            let to: Vec<CellId> = self.read(cell, |replica| replica.outbox_depths().map(|(to, ..)| to).collect());
            self.batcher.mark_streams(cell, to);
        }
    }

    /// Fails all waiters after openraft has stopped the group.
    pub(crate) fn stopped(&self) {
        let term = self.queue().leading.term.unwrap_or_default();
        self.lead_changed(Lead { term, leader: None, here: false });
    }

    /// Handles an unrequested stop of openraft. Returns the reason, or `None` if the replica had already halted.
    pub(crate) fn died(&self, failure: Option<&str>) -> Option<String> {
        let why = failure.unwrap_or("the node's log says why");
        let reason = {
            let mut q = self.queue();
            let LogPosition { term, index } = q.applied;
            let message = format!("the consensus of {} has ended by itself: {why}", self.id);
            let new = q.halted.is_none().then(|| message.clone());
            q.halted.get_or_insert(Halted { term, index, message });
            new
        };
        self.stopped();
        reason
    }

    /// Whether this node leads the group now, and in which term.
    pub fn leadership(&self) -> Leadership {
        *self.leadership.borrow()
    }

    /// Subscribes to changes of [`leadership`](Self::leadership).
    pub fn on_leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.subscribe()
    }

    /// Stops accepting proposals and transfers leadership to `to`.
    pub(crate) async fn hand_over(&self, to: RaftId) {
        self.queue().handing_over = true;
        if let Some(engine) = self.engine() {
            engine.hand_over(to).await;
        }
    }

    /// Accepts proposals again after a failed transfer. openraft may still reject them.
    pub(crate) fn keep_leading(&self) {
        reached!("lead.kept_after_hand_over");
        self.queue().handing_over = false;
        self.resume_deferred();
    }
}
