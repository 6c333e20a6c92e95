//! Reads a replica's stored state without running consensus on it.

use std::{collections::BTreeSet, sync::Arc};

use openraft::EntryPayload;

use super::{
    Members,
    applier::DynReplica as _,
    codec,
    state::{LogPosition, Shared, Watched, Watcher},
    types::{LogId, RaftEntry, SnapshotMeta},
};
use crate::{
    cell_set::{CellSet, Steps},
    ids::{CellId, RaftId},
    machine::{Machine, Stamp},
    snapshots,
    wal::GroupState,
};

/// A replica's snapshot, and the entries after it. Some of those may never have been committed.
pub(crate) struct StoredLog {
    snapshot: Option<SnapshotMeta>,
    entries: Vec<RaftEntry>,
}

impl StoredLog {
    /// # Errors
    /// If something is unreadable, or the entries do not continue the snapshot.
    pub fn new(snapshot: Option<&snapshots::SnapshotMeta>, state: GroupState) -> Result<Self, String> {
        let decode = |meta: &snapshots::SnapshotMeta| codec::decode_meta(&meta.membership);
        let snapshot = snapshot.map(|meta| decode(meta).ok_or("its snapshot's header is unreadable")).transpose()?;
        let mut log = Self { snapshot, entries: Vec::new() };
        for stored in state.entries {
            let (last, index) = (log.last_id(), stored.index);
            // Entries of an older term are left from before a peer's snapshot was installed.
            if last.is_some_and(|last| index <= last.index || stored.term < last.leader_id.term) {
                continue;
            }
            if index != last.map_or(0, |last| last.index + 1) {
                return Err(format!("it lacks what comes before entry {index}"));
            }
            log.entries.push(codec::entry(stored.term, index, stored.body).ok_or("an entry is unreadable")?);
        }
        if state.purged.is_some_and(|(through, _)| log.last().is_none_or(|last| last.index < through)) {
            return Err("its snapshot is gone".into());
        }
        Ok(log)
    }

    fn last_id(&self) -> Option<LogId> {
        self.entries.last().map(|entry| entry.log_id).or(self.snapshot.as_ref().and_then(|meta| meta.last_log_id))
    }

    /// `None` for an empty replica.
    pub fn last(&self) -> Option<LogPosition> {
        self.last_id().map(LogPosition::from)
    }

    /// The latest membership, which is in effect whether or not it was committed.
    pub fn members(&self) -> Members {
        let in_log = self.entries.iter().rev().find_map(|entry| match &entry.payload {
            EntryPayload::Membership(membership) => Some(membership),
            _ => None,
        });
        let membership = in_log.or(self.snapshot.as_ref().map(|meta| meta.last_membership.membership()));
        let configs: Vec<BTreeSet<RaftId>> = membership.map(|its| its.get_joint_config().clone()).unwrap_or_default();
        Members { configs, ..Members::default() }
    }

    /// Applies the whole log to the group's empty first cells, as this replica would if it were elected.
    ///
    /// # Errors
    /// If the snapshot does not fit the cells, or an entry fails.
    pub fn replay<M: Machine>(
        &self,
        id: (CellId, RaftId),
        cells: CellSet<M>,
        snapshot: Option<Vec<u8>>,
    ) -> Result<CellSet<M>, String> {
        let shared = Arc::new(Shared::new(cells));
        let replica = Watched::new(id, shared.clone(), Arc::new(Unwatched));
        if let Some((meta, bytes)) = self.snapshot.as_ref().zip(snapshot) {
            replica.restore(&bytes)?(meta);
        }
        for RaftEntry { log_id, payload } in self.entries.iter().cloned() {
            replica.apply(log_id, payload).map_err(|why| format!("entry {} fails: {why}", log_id.index))?;
        }
        let mut replayed = CellSet::new([]);
        shared.write(|cells| std::mem::swap(cells, &mut replayed));
        Ok(replayed)
    }
}

struct Unwatched;

impl<M: Machine> Watcher<M> for Unwatched {
    fn applied(&self, _: LogPosition, _: Steps<M>, _: Option<Stamp>) {}
    fn split(&self) {}
    fn restored(&self, _: LogPosition) {}
    fn halted(&self, _: LogPosition, _: String) {}
}
