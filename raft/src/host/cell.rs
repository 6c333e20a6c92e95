//! The public handle to one cell of a local Raft group.

use std::{fmt, sync::Arc, time::Duration};

use tokio::sync::watch;

use super::{
    effects::Subscription,
    error::{ProposeError, ReadError},
    group::{Leadership, Proposal, RaftGroup},
    status::CellStatus,
};
use crate::{
    consensus::Engine,
    ids::{CellId, NodeId, RaftId},
    machine::Machine,
    replica::{Ack, Delivery, Receipt, Replica},
};

/// A cell's replica on this node.
///
/// Cells that [share a Raft group](crate::Grouping) have the same leader, term and log, and halt together.
///
/// Once the replica has moved away or the cell has split off, the handle is [retired](Self::is_retired). It then
/// behaves like a partitioned follower, and reads return the last state.
pub struct Group<M: Machine> {
    id: CellId,
    raft: Arc<RaftGroup<M>>,
    /// Keeps the cell's last state after a split.
    _reader: Arc<()>,
}

impl<M: Machine> fmt::Debug for Group<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Group").field("id", &self.id).field("raft_id", &self.raft.raft_id).finish_non_exhaustive()
    }
}

impl<M: Machine> Group<M> {
    pub(super) fn new(id: CellId, raft: Arc<RaftGroup<M>>) -> Self {
        Self { id, _reader: raft.signals[&id].readers.clone(), raft }
    }

    pub(super) fn is_of(&self, raft: &Arc<RaftGroup<M>>) -> bool {
        Arc::ptr_eq(&self.raft, raft)
    }

    /// The id of the cell's Raft group.
    pub fn group(&self) -> CellId {
        self.raft.id()
    }

    /// Whether this handle no longer follows the cell. [`Host::replica`](super::Host::replica) may have a newer one.
    pub fn is_retired(&self) -> bool {
        self.raft.signals[&self.id].has_left()
    }

    /// Whether the cell is retired here, or a split that will retire it has been proposed.
    fn is_leaving(&self) -> bool {
        self.raft.signals[&self.id].is_leaving()
    }

    pub(super) fn engine(&self) -> Option<&Engine> {
        self.raft.engine()
    }

    pub fn id(&self) -> CellId {
        self.id
    }

    /// This replica's Raft id.
    pub fn raft_id(&self) -> RaftId {
        self.raft.raft_id
    }

    /// Whether this node leads the cell and currently accepts proposals.
    pub fn is_leader(&self) -> bool {
        self.raft.is_leader() && !self.is_leaving()
    }

    /// Like [`is_leader`](Self::is_leader), but false if the quorum is known to be lost. A leader does not step down
    /// when its followers disappear.
    pub fn can_commit(&self) -> bool {
        self.is_leader() && !self.engine().is_some_and(Engine::has_lost_quorum)
    }

    /// Whether this node leads and its lease rules out another leader, so that it has applied every acknowledged write.
    /// Unlike [`read_index`](Self::read_index), this needs no round trip but relies on clocks.
    pub fn holds_lease(&self) -> bool {
        self.is_leader() && self.engine().is_some_and(Engine::holds_lease)
    }

    /// The leader, as far as this replica knows.
    pub fn leader(&self) -> Option<NodeId> {
        self.raft.leader()
    }

    /// Whether this node leads the cell now, and in which term.
    pub fn leadership(&self) -> Leadership {
        let leadership = self.raft.leadership();
        Leadership { leading: leadership.leading && !self.is_retired(), ..leadership }
    }

    /// Subscribes to changes of [`leadership`](Self::leadership), other than by retirement.
    pub fn on_leadership(&self) -> watch::Receiver<Leadership> {
        self.raft.on_leadership()
    }

    /// The newest format that all nodes are known to support.
    pub fn agreed_format(&self) -> u16 {
        self.raft.batcher.formats.agreed()
    }

    /// The format that a cell below [`HostConfig::oldest_format`](super::HostConfig::oldest_format) gets before it
    /// serves, once that is known.
    pub fn founding_format(&self) -> Option<u16> {
        self.raft.batcher.formats.founding()
    }

    /// Queues a command for the next round. Several rounds can be in flight at once.
    ///
    /// # Errors
    /// `Busy`, `NotLeader` or `Halted`, all of which mean that nothing was proposed. The returned future can fail with
    /// these too, or with `Unknown`.
    pub fn propose(&self, command: M::Command) -> Result<Proposal<M::Verdict>, ProposeError> {
        self.raft.propose(self.id, command)
    }

    /// Queues a delivery from another cell's outbox.
    pub(crate) fn deliver(
        &self,
        delivery: Delivery,
        done: impl FnOnce(Option<Receipt>) + Send + 'static,
    ) -> Result<(), ProposeError> {
        self.raft.deliver(self.id, delivery, Box::new(done))
    }

    /// Records a receiver's committed watermark, to piggyback on the next entry.
    pub(crate) fn acknowledge(&self, ack: Ack) {
        self.raft.acknowledge(self.id, ack);
    }

    /// Returns once the cell `to` has committed this cell's messages up to `number`; false when this
    /// node stops leading before that is known.
    pub async fn delivered(&self, to: CellId, number: u64) -> bool {
        self.raft.delivered(self.id, to, number).await
    }

    /// Reads the locally applied state, which may lag behind the leader's. `f` must not access another cell, because
    /// the cells of a Raft group share a lock.
    pub fn read<R>(&self, f: impl FnOnce(&Replica<M>) -> R) -> R {
        self.raft.read(self.id, f)
    }

    /// Makes a subsequent [`read`](Self::read) linearizable, using Raft's ReadIndex. Concurrent readers share one
    /// round. Those that arrive during a round share the next.
    ///
    /// # Errors
    /// Fails if the replica has halted or does not lead, or if no quorum confirms its leadership.
    pub async fn read_index(self: &Arc<Self>) -> Result<(), ReadError> {
        self.raft.read_index().await?;
        // After a split, the new group may already have acknowledged writes.
        if self.is_retired() { Err(ReadError::NotLeader { leader: None }) } else { Ok(()) }
    }

    /// Subscribes to the effects of entries that this replica applies from now on.
    pub fn subscribe(&self) -> Subscription<M::Effect> {
        Subscription::new(self.raft.signals[&self.id].effects.subscribe())
    }

    /// Signals after each installed snapshot and each applied entry, except one that concerns only other cells.
    pub fn on_progress(&self) -> watch::Receiver<()> {
        self.raft.signals[&self.id].progress.subscribe()
    }

    /// Replaces voter `old` with `new`, a later incarnation or another node's replica. `new` joins as a learner and is
    /// promoted once it has caught up. Call again to resume an interrupted change.
    ///
    /// # Errors
    /// Fails if this node does not lead the cell, another change is in progress, or the learner does not reply for
    /// `stall`.
    pub async fn replace(&self, old: RaftId, new: RaftId, stall: Duration) -> Result<(), String> {
        self.raft.replace(old, new, stall).await
    }

    /// Whether this replica has stopped at an entry it could not apply.
    pub fn is_halted(&self) -> bool {
        self.raft.is_halted()
    }

    /// Whether the cell has a live leader, as seen from this replica.
    pub fn is_led(&self) -> bool {
        self.raft.is_led() && !self.is_retired()
    }

    /// Whether this replica is known to lag behind the commit index for more than a moment, because it waits for a
    /// snapshot or its disk. A replica without a [live leader](Self::is_led) cannot tell.
    pub fn is_behind(&self) -> bool {
        self.engine().is_some_and(Engine::is_behind)
    }

    /// Whether this replica is at most momentarily stale: it hears a leader that has committed an entry in its term,
    /// and keeps up with it.
    pub fn is_up_to_date(&self) -> bool {
        self.is_led() && self.engine().is_some_and(Engine::has_reached_its_term) && !self.is_behind()
    }

    pub fn status(&self) -> CellStatus {
        self.raft.status(self.id)
    }
}
