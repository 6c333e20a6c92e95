//! Who has to serve: as long as nothing happens, the nodes that are well and see each other, if every cell has a
//! quorum of them. What clients are told then is judged in [`served`](crate::cluster::served).

use std::collections::{BTreeMap, BTreeSet};

use stakehold_raft::{CellId, NodeId};

use super::Run;
use crate::cluster::node::SimNode;

/// Where a node is lost to its peers and others still hear it, these know by then that it leads nothing any more.
const GIVEN_UP_US: u64 = 6_000_000;

/// What must stay as it is.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Standing {
    /// Nodes that see each other.
    together: BTreeSet<NodeId>,
    /// Who leads what, in which term.
    leads: BTreeMap<(NodeId, CellId), u64>,
    /// When that was first so, or something last happened.
    since: u64,
}

fn runs(node: &SimNode) -> bool {
    node.life.as_ref().is_some_and(|life| !life.paused && life.kernel().is_some())
}

impl Run {
    pub(super) fn look_at_service(&mut self) {
        let together = self.together();
        // Who is lost to some and heard by others may still lead, or stand.
        self.look_at_elections(together.as_ref().filter(|together| !self.hears_the_lost(together)));
        let Some(together) = together else { return self.clients.service.is_disturbed() };
        let leads = self.leading.iter().filter(|(_, (_, still))| *still);
        let leads: BTreeMap<_, _> = leads.map(|(place, (term, _))| (*place, *term)).collect();
        if together != self.standing.together || leads != self.standing.leads {
            self.standing = Standing { together, leads, since: self.now };
        }
        let given_up = if self.hears_the_lost(&self.standing.together) { GIVEN_UP_US } else { 0 };
        let since = self.standing.since.max(self.leaving.moved()) + given_up;
        let serves = |id: &NodeId| self.nodes[id].has_the_time() && !self.cut_off.contains(id);
        let nodes = self.standing.together.iter().copied().filter(serves).collect();
        self.clients.service.goes_on(since, nodes);
    }

    /// The nodes that see each other, if there is a quorum of them for every cell; None where anything else is
    /// wrong than that the others are away.
    fn together(&self) -> Option<BTreeSet<NodeId>> {
        if (self.setup.seldom > 0 && !self.resting) || self.damaged || self.throttled.is_anybody() {
            return None;
        }
        let up: Vec<NodeId> = self.nodes.iter().filter(|(_, node)| runs(node)).map(|(id, _)| *id).collect();
        let together: BTreeSet<NodeId> = up.iter().copied().filter(|id| !self.is_lost(*id, &up)).collect();
        let troubled = |id: &NodeId| {
            let node = &self.nodes[id];
            node.disk_fails
                || node.capacity.is_some()
                || together.range(..*id).any(|other| self.wires.is_bad(*id, *other))
        };
        let quorum = |replicas: &Vec<NodeId>| {
            replicas.iter().filter(|replica| together.contains(replica)).count() > replicas.len() / 2
        };
        (!together.iter().any(troubled) && self.placement.values().all(quorum)).then_some(together)
    }

    /// Whether no other node that is up hears this one, but for some that have no cell in common with it. The meta
    /// cell does not count: it is on all nodes.
    fn is_lost(&self, id: NodeId, up: &[NodeId]) -> bool {
        let others = up.iter().copied().filter(|other| *other != id);
        let (apart, near): (Vec<_>, Vec<_>) = others.partition(|other| self.wires.are_apart(id, *other));
        let stranger = |other: &NodeId| {
            let mut cells = self.config.cells.all().map(|cell| &self.placement[&cell]);
            !cells.any(|replicas| replicas.contains(&id) && replicas.contains(other))
        };
        near.is_empty() || (!apart.is_empty() && near.iter().all(stranger))
    }

    /// Whether one of those that are together hears a node that is lost.
    fn hears_the_lost(&self, together: &BTreeSet<NodeId>) -> bool {
        let mut lost = self.nodes.iter().filter(|(id, node)| runs(node) && !together.contains(*id));
        lost.any(|(id, _)| together.iter().any(|other| !self.wires.are_apart(*id, *other)))
    }
}
