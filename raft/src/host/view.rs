//! This node's latest topology, indexed for routing.

use std::{collections::BTreeMap, sync::Arc};

use super::Host;
use crate::{
    ids::{CellId, NodeId},
    machine::Machine,
    mesh::Kind,
    placement::Placement,
    topology::{GroupPlan, NodeRole, NodeState, Topology},
};

#[derive(Debug)]
pub(super) struct View {
    pub topology: Arc<Topology>,
    group_of: BTreeMap<CellId, CellId>,
    /// By group. See [`GroupPlan::leaders`].
    leaders: Placement,
    /// The other storage nodes.
    pub storage: Vec<NodeId>,
    /// Those of them that vote in some group. Only their clocks and links count.
    pub voting: Vec<NodeId>,
}

impl View {
    pub fn new(topology: Arc<Topology>, own: NodeId) -> Self {
        let groups = || topology.groups.iter();
        let storage = topology.members().filter(|(id, node)| *id != own && node.role == NodeRole::Storage);
        let storage: Vec<NodeId> = storage.map(|(id, _)| id).collect();
        let votes = |id: &NodeId| topology.version == 0 || groups().any(|(_, plan)| plan.voters.contains(id));
        Self {
            group_of: groups().flat_map(|(group, plan)| plan.cells.iter().map(|cell| (*cell, *group))).collect(),
            leaders: groups().map(|(group, plan)| (*group, plan.leaders())).collect(),
            voting: storage.iter().copied().filter(votes).collect(),
            storage,
            topology,
        }
    }

    pub fn group_of(&self, cell: CellId) -> CellId {
        self.group_of.get(&cell).copied().unwrap_or(cell)
    }

    /// The plan of the cell's group.
    pub fn plan_of(&self, cell: CellId) -> Option<&GroupPlan> {
        self.topology.groups.get(&self.group_of(cell))
    }

    /// The nodes that have or are getting a replica of the cell, the preferred leader first.
    pub fn replicas_of(&self, cell: CellId) -> &[NodeId] {
        self.leaders.get(&self.group_of(cell)).map_or(&[], Vec::as_slice)
    }

    pub fn voters_of(&self, cell: CellId) -> &[NodeId] {
        self.plan_of(cell).map_or(&[], |plan| &plan.voters)
    }

    /// Whether to handle a peer's request. A removed node may only learn that it was removed, and an edge takes no part
    /// in replication.
    pub fn admits(&self, from: NodeId, kind: Kind) -> bool {
        if self.topology.version == 0 {
            return true;
        }
        let is_member = self.topology.state_of(from) != Some(NodeState::Removed);
        match kind {
            Kind::Cluster => true,
            Kind::Request | Kind::Time => is_member,
            Kind::Append
            | Kind::Vote
            | Kind::PreVote
            | Kind::Transfer
            | Kind::SnapshotChunk
            | Kind::Deliver
            | Kind::Join
            | Kind::Volume => {
                is_member && self.topology.nodes.get(&from).is_none_or(|node| node.role != NodeRole::Edge)
            }
        }
    }
}

impl<M: Machine> Host<M> {
    pub(super) fn view(&self) -> Arc<View> {
        self.view.read().expect("no code that holds this lock panics").clone()
    }

    /// The latest topology that this node knows.
    pub fn topology(&self) -> Arc<Topology> {
        self.view().topology.clone()
    }

    /// The cell's Raft group, as far as this node knows.
    pub fn group_of(&self, cell: CellId) -> CellId {
        self.view().group_of(cell)
    }

    /// The nodes that have or are getting a replica of the cell, the preferred leader first.
    pub fn replicas_of(&self, cell: CellId) -> Vec<NodeId> {
        self.view().replicas_of(cell).to_vec()
    }

    /// This node's state in the latest topology.
    pub fn state(&self) -> NodeState {
        self.view().topology.state_of(self.world.node).unwrap_or(NodeState::Active)
    }

    /// Takes over a topology from any source, if it is newer.
    pub(super) fn adopt(&self, topology: Topology) {
        let view = {
            let mut current = self.view.write().expect("no code that holds this lock panics");
            if topology.version <= current.topology.version {
                return;
            }
            *current = Arc::new(View::new(Arc::new(topology), self.world.node));
            current.clone()
        };
        self.batcher.formats.set_peers(&view.storage);
        self.batcher.reshaped.notify_waiters();
        self.changes.send_replace(());
        self.moves.send_replace(());
    }
}
