//! Who leads which cell, as far as this node knows: from its own replica, or from what others said.

use std::{collections::BTreeMap, sync::MutexGuard};

use tokio::sync::watch;

use super::Host;
use crate::{
    ids::{CellId, NodeId},
    machine::Machine,
    mistake, reached,
};

impl<M: Machine> Host<M> {
    fn hints(&self) -> MutexGuard<'_, BTreeMap<CellId, NodeId>> {
        self.hints.lock().expect("no code that holds this lock panics")
    }

    /// The node that leads the cell, to the best of this node's knowledge; None while an election
    /// is under way.
    pub fn leader_of(&self, cell: CellId) -> Option<NodeId> {
        match self.live_cell(cell) {
            Some(group) if group.raft_id().incarnation() == 0 => group.leader(),
            Some(group) => self.rejoins.leader(cell).filter(|_| !group.is_led()).or_else(|| group.leader()),
            None => {
                let hinted = self.hints().get(&cell).copied();
                let replicas = self.placement.get(&cell).into_iter().flatten().copied();
                // Whoever cannot be reached cannot say either who leads by now.
                let mut known = hinted.into_iter().chain(replicas).filter(|node| *node != self.world.node);
                let there = |node: &NodeId| self.world.net.connected(*node);
                known.clone().find(there).or_else(|| known.next())
            }
        }
    }

    /// Another node said who leads a cell: remembered for cells without a live replica here.
    pub fn hint_leader(&self, cell: CellId, leader: NodeId) {
        self.hints().insert(cell, leader);
        self.moves.send_replace(());
    }

    /// Whom this node took for a cell's leader does not lead it, and cannot say who does: it may be cut off from those
    /// who can. Where there is no live replica here, the next one is asked from now on.
    pub fn doubt_leader(&self, cell: CellId, asked: NodeId) {
        if self.live_cell(cell).is_some()
            || self.leader_of(cell) != Some(asked)
            || mistake!("gateway.asks_the_same_again")
        {
            return;
        }
        let Some(replicas) = self.placement.get(&cell) else { return };
        let behind = replicas.iter().position(|node| *node == asked).map_or(0, |at| at + 1);
        let mut others = replicas[behind..].iter().chain(&replicas[..behind]).copied();
        let next = others.find(|node| ![self.world.node, asked].contains(node) && self.world.net.connected(*node));
        if let Some(next) = next {
            reached!("gateway.asks_another_replica");
            self.hint_leader(cell, next);
        }
    }

    /// Changes whenever [`leader_of`](Self::leader_of) may answer otherwise for some cell.
    pub fn moves(&self) -> watch::Receiver<()> {
        self.moves.subscribe()
    }
}
