//! The replicas on this node, and the handles to their cells.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
};

use tokio::sync::watch;

use super::{Group, Host, RaftGroup};
use crate::{consensus::GroupLog, ids::CellId, machine::Machine};

type Handles<M> = BTreeMap<CellId, Arc<Group<M>>>;

/// An immutable list. A change replaces it, so that no lock is held across an await.
pub(super) struct Local<M: Machine> {
    pub groups: BTreeMap<CellId, Arc<RaftGroup<M>>>,
    /// Includes the logs of replicas that halted during start-up and therefore have no engine.
    pub logs: BTreeMap<CellId, GroupLog>,
    /// Every cell of `groups`.
    pub held: Handles<M>,
    /// Without the cells of replicas that are still moving in. Requests for those go to other nodes.
    pub serving: Handles<M>,
}

impl<M: Machine> Default for Local<M> {
    fn default() -> Self {
        Self { groups: BTreeMap::new(), logs: BTreeMap::new(), held: BTreeMap::new(), serving: BTreeMap::new() }
    }
}

fn same<M: Machine>(a: &Handles<M>, b: &Handles<M>) -> bool {
    a.len() == b.len() && a.values().zip(b.values()).all(|(a, b)| Arc::ptr_eq(a, b))
}

impl<M: Machine> Host<M> {
    pub(super) fn local(&self) -> Arc<Local<M>> {
        self.local.read().expect("no code that holds this lock panics").clone()
    }

    /// The cell's replica on this node, if there is one.
    pub fn replica(&self, cell: CellId) -> Option<Arc<Group<M>>> {
        let local = self.local.read().expect("no code that holds this lock panics");
        local.serving.get(&cell).filter(|group| !group.is_retired()).cloned()
    }

    /// Like [`replica`](Self::replica), but `None` for a halted replica, which no longer knows the cell's leader.
    pub fn live_replica(&self, cell: CellId) -> Option<Arc<Group<M>>> {
        self.replica(cell).filter(|group| !group.is_halted())
    }

    /// All cells with a replica here.
    pub fn replicas(&self) -> impl Iterator<Item = Arc<Group<M>>> + use<M> {
        let local = self.local();
        local.serving.values().filter(|group| !group.is_retired()).cloned().collect::<Vec<_>>().into_iter()
    }

    /// The first local group whose replica does not vote, lacks entries or volumes, or is changing its voters. Until there
    /// is none, stopping another node could cost that group its quorum.
    pub fn lagging_group(&self) -> Option<CellId> {
        let (local, view) = (self.local(), self.view());
        let voting = view.topology.groups.iter().filter(|(_, plan)| plan.voters.contains(&self.world.node));
        let is_current = |id: &CellId| {
            local.groups.get(id).is_some_and(|group| {
                let is_whole =
                    |cell| self.replica(cell).is_some_and(|r| r.is_up_to_date()) && self.missing_volume(cell).is_none();
                // A joint or uncommitted membership still needs a majority of the old voters, one of which may be lost.
                let is_settled = group.engine().is_some_and(|engine| engine.members().settled);
                is_settled && group.is_voter() && group.cells().all(is_whole)
            })
        };
        voting.map(|(id, _)| *id).find(|id| !is_current(id))
    }

    /// Notifies whenever [`replicas`](Self::replicas) or the [topology](Self::topology) has changed.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    /// Whether replicas and members can change while the host runs.
    pub fn is_elastic(&self) -> bool {
        self.cluster_requests.is_some()
    }

    /// [`replica`](Self::replica) by reference. On an [elastic](Self::is_elastic) host, only the meta cell stays long
    /// enough for that, and other cells are `None`.
    pub fn cell(&self, id: CellId) -> Option<&Arc<Group<M>>> {
        self.permanent.get()?.get(&id)
    }

    /// Like [`cell`](Self::cell), but `None` for a halted replica.
    pub fn live_cell(&self, id: CellId) -> Option<&Arc<Group<M>>> {
        self.cell(id).filter(|group| !group.is_halted())
    }

    /// All cells that [`cell`](Self::cell) returns.
    pub fn cells(&self) -> impl Iterator<Item = &Arc<Group<M>>> {
        self.permanent.get().into_iter().flat_map(BTreeMap::values)
    }

    pub(super) fn insert_group(&self, group: Arc<RaftGroup<M>>, log: Option<GroupLog>) {
        self.update_local(|local| {
            local.logs.extend(log.map(|log| (group.id(), log)));
            local.groups.insert(group.id(), group);
        });
    }

    /// From now on the group's handles behave like those of a partitioned follower.
    pub(super) fn remove_group(&self, group: &RaftGroup<M>) {
        group.signals.values().for_each(|signals| signals.has_left.store(true, Ordering::Relaxed));
        self.update_local(|local| {
            local.logs.remove(&group.id());
            local.groups.remove(&group.id());
        });
    }

    /// Brings the handles up to date with splits, promotions and the topology.
    pub(super) fn refresh_handles(&self) {
        self.update_local(|_| {});
    }

    fn update_local(&self, change: impl FnOnce(&mut Local<M>)) {
        let (old, view) = (self.local(), self.view());
        let mut new = Local { groups: old.groups.clone(), logs: old.logs.clone(), ..Local::default() };
        change(&mut new);
        // A group that split off has a higher id than its parent, which may still be replaying the time before.
        for (id, group) in new.groups.iter().rev() {
            let is_serving = *id == CellId::META || view.voters_of(*id).contains(&self.world.node) || group.is_voter();
            for cell in group.cells().filter(|cell| view.group_of(*cell) <= *id) {
                let known = old.held.get(&cell).filter(|handle| handle.is_of(group)).cloned();
                let create = || known.unwrap_or_else(|| Arc::new(Group::new(cell, group.clone())));
                let handle = new.held.entry(cell).or_insert_with(create);
                if is_serving && handle.is_of(group) {
                    new.serving.insert(cell, handle.clone());
                }
            }
        }
        let has_changed = !same(&old.serving, &new.serving);
        *self.local.write().expect("no code that holds this lock panics") = Arc::new(new);
        if has_changed {
            self.changes.send_replace(());
            self.moves.send_replace(());
        }
    }
}
