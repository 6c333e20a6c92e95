//! Finds the leader of a cell, from the local replica or from peers' hints.

use std::{collections::BTreeMap, sync::MutexGuard};

use tokio::sync::watch;

use super::Host;
use crate::{
    ids::{CellId, NodeId},
    machine::Machine,
    reached,
    topology::NodeState,
};

impl<M: Machine> Host<M> {
    fn hints(&self) -> MutexGuard<'_, BTreeMap<CellId, NodeId>> {
        self.hints.lock().expect("no code that holds this lock panics")
    }

    /// The presumed leader of the cell. `None` during an election.
    pub fn leader_of(&self, cell: CellId) -> Option<NodeId> {
        match self.live_replica(cell) {
            Some(group) if group.raft_id().incarnation() == 0 => group.leader(),
            Some(group) => self.rejoins.leader(group.group()).filter(|_| !group.is_led()).or_else(|| group.leader()),
            None => {
                let view = self.view();
                let replicas = view.replicas_of(cell).iter().copied();
                let hinted = self.hints().get(&view.group_of(cell)).copied();
                let hinted = hinted.filter(|node| view.topology.state_of(*node) != Some(NodeState::Removed));
                // Prefer a connected node, which can at least redirect to the current leader.
                let mut known = hinted.into_iter().chain(replicas).filter(|node| *node != self.world.node);
                let there = |node: &NodeId| self.world.net.connected(*node);
                known.clone().find(there).or_else(|| known.next())
            }
        }
    }

    /// Records a leader reported by a peer. Used for cells without a live local replica.
    pub fn hint_leader(&self, cell: CellId, leader: NodeId) {
        let group = self.group_of(cell);
        self.hints().insert(group, leader);
        self.moves.send_replace(());
    }

    /// Reports that `asked`, the presumed leader, neither leads the cell nor knows its leader, perhaps because it is
    /// partitioned. Without a live local replica, the hint advances to the next connected replica.
    pub fn doubt_leader(&self, cell: CellId, asked: NodeId) {
        if self.live_replica(cell).is_some() || self.leader_of(cell) != Some(asked) {
            return;
        }
        let replicas = self.replicas_of(cell);
        let behind = replicas.iter().position(|node| *node == asked).map_or(0, |at| at + 1);
        let mut others = replicas[behind..].iter().chain(&replicas[..behind]).copied();
        let next = others.find(|node| ![self.world.node, asked].contains(node) && self.world.net.connected(*node));
        if let Some(next) = next {
            reached!("gateway.asks_another_replica");
            self.hint_leader(cell, next);
        }
    }

    /// Notifies whenever [`leader_of`](Self::leader_of) may have changed for any cell.
    pub fn moves(&self) -> watch::Receiver<()> {
        self.moves.subscribe()
    }
}
