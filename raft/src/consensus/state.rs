//! The typed side of the state machine: applies committed batches to a replica, and halts at an entry that breaks an
//! invariant.
//!
//! Invariants: entries are applied in order and at most once. A panic in `apply` halts only this replica.

use std::{
    any::Any,
    collections::BTreeSet,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Mutex, MutexGuard},
};

use openraft::LogIdOptionExt;

use super::{
    applier::{DynReplica, Entry, Frozen, Install},
    codec::SPLIT,
    types::{LogId, Payload, SnapshotMeta, StoredMembership},
};
use crate::{
    cell_set::{CellSet, FrozenCells, Split, Steps},
    history::History,
    ids::{CellId, RaftId},
    machine::{Chunks, Machine, Stamp},
    plain,
};

/// The host's callbacks. They run on the group's task, without the replica's lock.
pub(crate) trait Watcher<M: Machine>: Send + Sync + 'static {
    /// An entry was applied. Blank and membership entries have no steps.
    fn applied(&self, at: LogPosition, steps: Steps<M>, next_deadline: Option<Stamp>);
    /// Precedes `applied` for a split that was proposed in the entry's term, whether or not cells have left.
    fn split(&self);
    /// The state was replaced by a snapshot.
    fn restored(&self, at: LogPosition);
    /// The entry could not be applied, and the replica has halted.
    fn halted(&self, at: LogPosition, message: String);
}

/// A position in a group's log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LogPosition {
    pub term: u64,
    pub index: u64,
}

impl From<LogId> for LogPosition {
    fn from(id: LogId) -> Self {
        Self { term: id.leader_id.term, index: id.index }
    }
}

struct State<M: Machine> {
    cells: CellSet<M>,
    applied: Option<LogId>,
    membership: StoredMembership,
    halted: bool,
}

impl<M: Machine> State<M> {
    /// Returns whether the split was proposed in the entry's term. Otherwise, and in a joint configuration, it has no
    /// effect.
    fn split(&mut self, at: LogPosition, body: &[u8]) -> Result<bool, String> {
        let (term, cells): (u64, BTreeSet<CellId>) =
            plain::read(body).map_err(|e| format!("the split is unreadable: {e}"))?;
        if let [voters] = &self.membership.get_joint_config()[..]
            && term == at.term
        {
            self.cells.split(Split { cells, voters: voters.clone(), term, index: at.index });
        }
        Ok(term == at.term)
    }
}

/// A group's replica, shared between openraft, which feeds it, and the host, which reads it.
pub(crate) struct Shared<M: Machine>(Mutex<State<M>>);

impl<M: Machine> Shared<M> {
    pub fn new(cells: CellSet<M>) -> Self {
        Self(Mutex::new(State { cells, applied: None, membership: StoredMembership::default(), halted: false }))
    }

    fn lock(&self) -> MutexGuard<'_, State<M>> {
        // A reader that panicked has changed nothing; an apply that panicked has set `halted`.
        self.0.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }

    pub fn read<R>(&self, f: impl FnOnce(&CellSet<M>) -> R) -> R {
        f(&self.lock().cells)
    }

    /// Also passes the last applied entry. `None` if the replica has halted, and its state may be partly updated.
    pub fn read_applied<R>(&self, f: impl FnOnce(&CellSet<M>, LogPosition) -> R) -> Option<R> {
        let state = self.lock();
        (!state.halted).then(|| f(&state.cells, state.applied.map(LogPosition::from).unwrap_or_default()))
    }

    /// For local bookkeeping only: replicated state changes by entries.
    pub fn write(&self, f: impl FnOnce(&mut CellSet<M>)) {
        f(&mut self.lock().cells);
    }

    pub fn applied(&self) -> LogPosition {
        self.lock().applied.map(LogPosition::from).unwrap_or_default()
    }
}

/// A replica together with its [`Watcher`].
pub(crate) struct Watched<M: Machine> {
    /// Identifies the replica to the simulator.
    #[cfg_attr(not(feature = "simulation"), expect(dead_code, reason = "only the simulator reads it"))]
    id: (CellId, RaftId),
    shared: Arc<Shared<M>>,
    watcher: Arc<dyn Watcher<M>>,
}

impl<M: Machine> Watched<M> {
    pub fn new(id: (CellId, RaftId), shared: Arc<Shared<M>>, watcher: Arc<dyn Watcher<M>>) -> Self {
        Self { id, shared, watcher }
    }
}

impl<M: Machine> DynReplica for Watched<M> {
    fn applied(&self) -> (Option<LogId>, StoredMembership) {
        let state = self.shared.lock();
        (state.applied, state.membership.clone())
    }

    fn apply(&self, id: LogId, payload: Entry) -> Result<(), String> {
        let mut state = self.shared.lock();
        if state.halted {
            return Err("this replica has halted".into());
        }
        #[cfg(feature = "simulation")]
        let mut report = super::report::Report::begin(self.id, id.into(), &payload, state.cells.is_shared());
        let next = state.applied.next_index();
        if id.index != next {
            state.halted = true;
            return Err(format!("I7: entry {} is to be applied where {next} comes next", id.index));
        }
        let mut is_split = false;
        let steps = match payload {
            Entry::Blank => Vec::new(),
            Entry::Membership(membership) => {
                state.membership = StoredMembership::new(Some(id), membership);
                Vec::new()
            }
            Entry::Normal(Payload(body)) if body[0] == SPLIT => {
                is_split = state.split(id.into(), &body[1..]).inspect_err(|_| state.halted = true)?;
                #[cfg(feature = "simulation")]
                report.split(state.cells.splits().last());
                Vec::new()
            }
            Entry::Normal(Payload(body)) => {
                // Set in advance, so that any failure leaves the partly updated state marked as halted.
                state.halted = true;
                #[cfg(feature = "simulation")]
                if crate::points::halts(self.id) {
                    return Err("the plan says so".into());
                }
                let entry = state.cells.decode(&body[1..]).map_err(|e| format!("the entry is unreadable: {e}"))?;
                let apply = || {
                    state.cells.apply(entry, |_batch| {
                        #[cfg(feature = "simulation")]
                        report.step(_batch);
                    })
                };
                let steps = catch_unwind(AssertUnwindSafe(apply)).map_err(panic_message)?;
                state.halted = false;
                steps
            }
        };
        state.applied = Some(id);
        let next = state.cells.next_deadline();
        drop(state);
        #[cfg(feature = "simulation")]
        report.finish(&steps);
        if is_split {
            self.watcher.split();
        }
        self.watcher.applied(id.into(), steps, next);
        Ok(())
    }

    fn halted(&self, at: LogPosition, message: String) {
        self.watcher.halted(at, message);
    }

    fn freeze(&self) -> (SnapshotMeta, Option<Box<dyn Frozen>>) {
        let state = self.shared.lock();
        let meta = SnapshotMeta { last_log_id: state.applied, last_membership: state.membership.clone() };
        (meta, (!state.halted).then(|| Box::new(state.cells.freeze()) as _))
    }

    fn holds_log(&self) -> bool {
        self.shared.read(CellSet::holds_log)
    }

    fn saved_history(&self, cell: CellId, before: u32) {
        self.shared.write(|cells| cells.saved_history(cell, before));
    }

    fn restore(&self, data: &[u8]) -> Result<Install, String> {
        let restored = self.shared.read(|cells| cells.restore(data))?;
        let (shared, watcher) = (self.shared.clone(), self.watcher.clone());
        Ok(Box::new(move |meta| {
            let mut state = shared.lock();
            state.cells.install(restored);
            state.applied = meta.last_log_id;
            state.membership = meta.last_membership.clone();
            drop(state);
            watcher.restored(meta.last_log_id.map(LogPosition::from).unwrap_or_default());
        }))
    }
}

impl<M: Machine> Frozen for FrozenCells<M> {
    fn snapshot(&self) -> Chunks<'_> {
        self.snapshot()
    }

    fn histories(&self) -> Vec<(CellId, &History)> {
        self.histories()
    }
}

/// Extracts the message from a panic payload.
pub(crate) fn panic_message(panic: Box<dyn Any + Send>) -> String {
    match panic.downcast::<String>() {
        Ok(message) => *message,
        Err(panic) => match panic.downcast::<&'static str>() {
            Ok(message) => (*message).to_owned(),
            Err(_) => "a panic without a message".into(),
        },
    }
}
