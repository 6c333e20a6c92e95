//! Creates and deletes this node's replicas, following splits and the topology.
//!
//! Invariants:
//!
//! - A replica is deleted only after a linearizable read has shown that it neither votes nor is moving in.
//! - A replica that splits off keeps its parent's Raft id, and is created at most once. Any other new replica gets a
//!   new incarnation.
//! - A parent takes no snapshot until the group that split off has committed an entry. By then a majority of that group
//!   has its state.

use std::{io, sync::Arc, time::Duration};

use super::{Cluster, store};
use crate::{
    cell_set::{PendingSplit, Split},
    consensus::write_first_snapshot,
    host::{
        RaftGroup,
        lead::{self, StartMode},
        membership::{incarnation::later_than, notes},
    },
    ids::{CellId, RaftId},
    kept,
    machine::Machine,
    meta::WithMeta,
    points::Kept,
    reached, timer,
    topology::Topology,
    wal::{GroupState, Record},
};

const CHECK_INTERVAL: Duration = Duration::from_millis(100);

type Replica<M> = Arc<RaftGroup<WithMeta<M>>>;

impl<M: Machine> Cluster<M> {
    /// Has its own task, because creating a replica can take long.
    pub(super) async fn keep_handles(self: Arc<Self>) {
        loop {
            self.host.refresh_handles();
            self.host.local().groups.values().for_each(|group| group.free_departed());
            self.sample_load();
            self.pause().await;
        }
    }

    pub(super) async fn keep_replicas(self: Arc<Self>) {
        let mut saved = 0;
        loop {
            if let Err(reason) = self.reconcile(&mut saved).await {
                return self.host.world.fate.end(&reason);
            }
            self.pause().await;
        }
    }

    async fn pause(&self) {
        let _ = timer::timeout(CHECK_INTERVAL, self.host.batcher.reshaped.notified()).await;
    }

    /// # Errors
    /// A failure of the disk.
    async fn reconcile(self: &Arc<Self>, saved: &mut u64) -> Result<(), String> {
        for group in self.host.local().groups.values() {
            self.complete_splits(group).await?;
        }
        let topology = self.host.topology();
        if topology.version == 0 {
            return Ok(());
        }
        if topology.version > *saved {
            match store::save(&*self.host.world.disk, &topology).await {
                Ok(()) => *saved = topology.version,
                // Go on, since deleting a replica frees space.
                Err(error) if error.kind() == io::ErrorKind::StorageFull => {}
                Err(error) => return Err(format!("saving the topology: {error}")),
            }
        }
        if let Some(missing) = topology.groups_on(self.host.world.node).find(|id| self.is_missing(&topology, *id)) {
            return self.create_replica(missing).await;
        }
        self.delete_obsolete().await?;
        self.delete_leftover_files(&topology).await
    }

    /// Whether the group has no replica here, and no local group is going to split one off.
    fn is_missing(&self, topology: &Topology, id: CellId) -> bool {
        let local = self.host.local();
        let first_incarnation = topology.groups[&id].incarnations.get(&self.host.world.node);
        let is_parent = |group: &Replica<M>| {
            let is_pending = |pending: &PendingSplit| pending.split.cells.contains(&id);
            let has_cell = group.cells().any(|cell| cell == id) && !group.is_halted();
            group.read_cells(|cells| cells.pending_splits().iter().any(is_pending))
                || (has_cell && first_incarnation == Some(&group.raft_id.incarnation()))
        };
        !local.groups.contains_key(&id) && !local.groups.values().any(is_parent)
    }

    /// Starts an empty replica under a new incarnation.
    pub(super) async fn create_replica(self: &Arc<Self>, id: CellId) -> Result<(), String> {
        let (host, topology) = (&self.host, self.host.topology());
        let plan = topology.groups.get(&id).ok_or("the topology has no such group")?;
        let known = plan.incarnations.get(&host.world.node).copied().unwrap_or(0);
        let raft_id = RaftId::new(host.world.node, later_than(known, &*host.world.clock).await);
        tracing::info!(group = %id, %raft_id, "creating a replica");
        host.snapshots.forget(id.0).await.map_err(|error| error.to_string())?;
        let records =
            [Record::Forget, notes::of_incarnation(raft_id.incarnation()), notes::of_first_cells(&plan.first_cells)];
        notes::write(&host.wal, records.map(|record| (id, record)).into()).await?;
        self.launch(host.new_group(raft_id, &plan.first_cells, &self.make), GroupState::default()).await
    }

    async fn launch(self: &Arc<Self>, group: Replica<M>, state: GroupState) -> Result<(), String> {
        self.host.start_group(group.clone(), state, None).await?;
        let start_mode = if group.raft_id.incarnation() == 0 { StartMode::Recovered } else { StartMode::Rebuilt(None) };
        lead::spawn_for_group(&self.host, group.id(), start_mode);
        self.spawn_mover(&group);
        Ok(())
    }

    async fn complete_splits(self: &Arc<Self>, parent: &Replica<M>) -> Result<(), String> {
        for PendingSplit { split, has_state } in parent.read_cells(|cells| cells.pending_splits().to_vec()) {
            let id = split.group();
            if split.voters.contains(&parent.raft_id) && !parent.has_noted_split(id) {
                if !self.host.local().groups.contains_key(&id) {
                    self.split_off(parent, &split, has_state).await?;
                } else {
                    notes::write(&self.host.wal, vec![(parent.id(), notes::of_split(id))]).await?;
                }
                parent.note_splits([id]);
            }
            let child = self.host.local().groups.get(&id).cloned();
            let is_unproven = |child: Replica<M>| !child.is_halted() && child.applied() <= split.index;
            if !has_state || !child.filter(|child| child.raft_id == parent.raft_id).is_some_and(is_unproven) {
                parent.complete_split(id);
            }
        }
        Ok(())
    }

    /// Without the state, the replica starts empty and gets a snapshot. It may vote at once, because it never has.
    async fn split_off(self: &Arc<Self>, parent: &Replica<M>, split: &Split, has_state: bool) -> Result<(), String> {
        let (host, id, raft_id) = (&self.host, split.group(), parent.raft_id);
        tracing::info!(group = %id, parent = %parent.id(), cells = split.cells.len(), "splitting a group off");
        reached!("split.done", has_state);
        reached!("split.skipped_by_a_snapshot", !has_state);
        host.snapshots.forget(id.0).await.map_err(|error| error.to_string())?;
        let (mut first, mut state) = (Vec::new(), GroupState::default());
        let group = host.new_group(raft_id, &split.cells, &self.make);
        if has_state {
            let (frozen, replica) = (parent.read_cells(|cells| cells.freeze_departed(split)), group.dyn_replica());
            let stores = (&host.snapshots, &host.archive);
            let written = write_first_snapshot(split, (raft_id, &*replica), Arc::new(frozen), stores).await;
            (first, state) = written.map_err(|error| format!("writing the first snapshot of {id}: {error}"))?;
        }
        let own = [notes::of_incarnation(raft_id.incarnation()), notes::of_first_cells(&split.cells)];
        let records = [Record::Forget].into_iter().chain(first).chain(own).map(|record| (id, record));
        notes::write(&host.wal, records.chain([(parent.id(), notes::of_split(id))]).collect()).await?;
        self.launch(group, state).await
    }

    fn is_obsolete(&self, topology: &Topology, group: &Replica<M>) -> bool {
        let own = self.host.world.node;
        let Some(plan) = topology.groups.get(&group.id()).filter(|_| group.id() != CellId::META) else { return false };
        // A replica from an earlier stay is not admitted again.
        let is_new = Some(&group.raft_id.incarnation()) > plan.incarnations.get(&own);
        let is_needed = plan.voters.contains(&own) || (plan.has_replica_on(own) && is_new);
        !is_needed && group.read_cells(|cells| cells.pending_splits().is_empty())
    }

    async fn delete_obsolete(&self) -> Result<(), String> {
        let (local, topology) = (self.host.local(), self.host.topology());
        let Some(group) = local.groups.values().find(|group| self.is_obsolete(&topology, group)) else { return Ok(()) };
        let id = group.id();
        // Withheld first, or a move that begins after the read could adopt the replica.
        self.state().withheld.insert(id);
        if self.read_linearizably().await.is_some_and(|topology| self.is_obsolete(&topology, group)) {
            reached!("move.replica_deleted");
            tracing::info!(group = %id, raft_id = %group.raft_id, "deleting a replica that has moved away");
            self.host.remove_group(group);
            group.retire().await;
            self.host.rejoins.forget(id);
            self.state().stages.remove(&id);
            kept!((id, group.raft_id), Kept::Deleted);
            notes::write(&self.host.wal, vec![(id, Record::Forget)]).await?;
        }
        self.state().withheld.remove(&id);
        Ok(())
    }

    /// Deletes the snapshots and volumes that no local replica uses or is about to use.
    async fn delete_leftover_files(&self, topology: &Topology) -> Result<(), String> {
        let (host, local) = (&self.host, self.host.local());
        for group in host.snapshots.groups().into_iter().filter(|id| !local.groups.contains_key(&CellId(*id))) {
            host.snapshots.forget(group).await.map_err(|error| error.to_string())?;
        }
        for cell in host.archive.groups().into_iter().map(CellId).filter(|cell| !local.held.contains_key(cell)) {
            let is_planned = topology.groups_on(host.world.node).any(|id| topology.groups[&id].cells.contains(&cell));
            let is_splitting = |group: &Replica<M>| {
                let is_pending = |pending: &PendingSplit| pending.split.cells.contains(&cell);
                group.cells().any(|own| own == cell)
                    || group.read_cells(|set| set.pending_splits().iter().any(is_pending))
            };
            if !is_planned && !local.groups.values().any(is_splitting) {
                host.archive.clear(cell.0).await.map_err(|error| format!("deleting a volume of {cell}: {error}"))?;
            }
        }
        Ok(())
    }
}
