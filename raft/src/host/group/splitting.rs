//! The leader's side of a split, and its effect on every replica's cells.
//!
//! Invariant: no entry after a split has a batch for a cell that left. The leader stops serving those cells before it
//! proposes the split, and a new leader proposes nothing until it has applied all earlier entries.

use std::{
    collections::{BTreeSet, VecDeque},
    mem,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use super::{Queue, REJECTED_WAIT, RaftGroup};
use crate::{
    cell_set::CellSet,
    consensus::{Rejected, SPLIT},
    host::error::ProposeError,
    ids::CellId,
    machine::Machine,
    plain,
    replica::Item,
    seldom, timer,
};

const CHECK_INTERVAL: Duration = Duration::from_millis(2);

impl<M: Machine> RaftGroup<M> {
    /// Proposes to split `cells` off, unless this node does not lead or a split is in flight.
    pub async fn propose_split(self: &Arc<Self>, cells: &BTreeSet<CellId>) {
        let (term, last_round, waiting) = {
            let mut q = self.queue();
            let is_own = |cell| self.signals.get(cell).is_some_and(|signals| !signals.is_leaving());
            if !self.takes_proposals(&q) || q.is_splitting || !cells.iter().all(is_own) {
                return;
            }
            q.is_splitting = true;
            cells.iter().for_each(|cell| self.signals[cell].leaves.store(true, Relaxed));
            let (leaving, staying): (VecDeque<_>, _) =
                mem::take(&mut q.waiting).into_iter().partition(|(cell, ..)| cells.contains(cell));
            q.waiting = staying;
            let has_tick = q.waiting.iter().any(|(_, item, _)| matches!(item, Item::Tick));
            q.ticking = has_tick || q.in_flight.values().any(|round| round.ticks);
            self.arm(&mut q, REJECTED_WAIT);
            (q.leading.term, q.in_flight.keys().next_back().copied(), leaving)
        };
        waiting.into_iter().for_each(|(.., waiter)| waiter.fail(ProposeError::NotLeader { leader: None }));
        // A round that has begun may not have reached the log yet.
        while self.queue().in_flight.keys().next().is_some_and(|oldest| Some(*oldest) <= last_round) {
            timer::sleep(CHECK_INTERVAL).await;
        }
        let Some(term) = term.filter(|term| self.queue().leading.term == Some(*term)) else { return };
        let Some(engine) = self.engine() else { return };
        let group = self.clone();
        let rejected = move |why| {
            let mut q = group.queue();
            if matches!(why, Rejected::NotLeader(_)) && q.leading.term == Some(term) {
                group.end_split(&mut q);
            }
        };
        while seldom!("split.held") {
            timer::sleep(REJECTED_WAIT).await;
        }
        // The entry names its term. Appended in a later one, it could follow a batch for these cells.
        engine.propose(plain::write(&(term, cells), vec![SPLIT]).into(), rejected).await;
    }

    /// Serves the cells again that have not left.
    pub(super) fn end_split(&self, q: &mut Queue<M>) {
        if mem::take(&mut q.is_splitting) {
            self.signals.values().for_each(|signals| signals.leaves.store(false, Relaxed));
            self.arm(q, Duration::ZERO);
            self.resume_deferred();
        }
    }

    /// Marks the cells that the applied state no longer has.
    pub(super) fn note_departures(&self) {
        let departed: Vec<CellId> =
            self.shared.read(|cells| cells.splits().iter().flat_map(|split| &split.cells).copied().collect());
        for cell in departed {
            if !self.signals[&cell].has_left.swap(true, Relaxed) {
                self.batcher.reshaped.notify_waiters();
            }
        }
    }

    pub fn read_cells<R>(&self, read: impl FnOnce(&CellSet<M>) -> R) -> R {
        self.shared.read(read)
    }

    pub fn note_splits(&self, groups: impl IntoIterator<Item = CellId>) {
        self.noted_splits.lock().expect("no code that holds this lock panics").extend(groups);
    }

    pub fn has_noted_split(&self, group: CellId) -> bool {
        self.noted_splits.lock().expect("no code that holds this lock panics").contains(&group)
    }

    /// Allows snapshots again, as far as this split is concerned.
    pub fn complete_split(&self, group: CellId) {
        self.shared.write(|cells| cells.complete_split(group));
    }

    pub fn free_departed(&self) {
        self.shared.write(|cells| cells.free_departed(|cell| Arc::strong_count(&self.signals[&cell].readers) > 1));
    }
}
