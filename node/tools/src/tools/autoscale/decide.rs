//! Chooses the next step towards the desired number of nodes of one role.

use std::collections::BTreeSet;

use stakehold_raft::topology::{NodeRole, NodeState};

use crate::protocol::json::{
    members::{Member, Members},
    word,
};

#[derive(Clone, Copy, Debug)]
pub(super) struct Size {
    pub role: NodeRole,
    pub desired: usize,
    pub max: usize,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// With the reason.
    Hold(String),
    Add,
    /// Decommission the first of these nodes that the cluster lets go.
    Remove(Vec<u16>),
}

impl Size {
    /// The members that are not leaving, as the forecast counts them.
    pub fn current(self, members: &Members) -> usize {
        self.of_role(members).filter(|node| node.state != NodeState::Leaving).count()
    }

    /// `own` are the nodes that the autoscaler started.
    pub fn next_step(self, members: &Members, own: &BTreeSet<u16>) -> Step {
        let (current, wanted) = (self.current(members), self.desired.min(self.max));
        let hold = |why: &str| Step::Hold(why.into());
        if current < wanted {
            let has_room = self.of_role(members).count() < self.max;
            return if has_room { Step::Add } else { hold("a node must finish leaving first") };
        }
        if current == wanted {
            return hold(if wanted < self.desired { "the limit is reached" } else { "nothing to do" });
        }
        let newest_first: Vec<u16> =
            own.iter().rev().copied().filter(|id| self.of_role(members).any(|node| node.node == *id)).collect();
        if newest_first.is_empty() {
            return hold("others started these nodes");
        }
        // A drained node may be stopped at any moment.
        if let Some(node) = members.present().find(|node| !node.reachable || node.state != NodeState::Active) {
            let state = if node.state == NodeState::Active { "down".into() } else { word(node.state) };
            return Step::Hold(format!("no node is removed while n{} is {state}", node.node));
        }
        match self.role {
            NodeRole::Storage if members.settings.paused => hold("no node is removed while moves are paused"),
            NodeRole::Storage if !members.settled => hold("no node is removed while replicas move"),
            NodeRole::Storage | NodeRole::Edge => Step::Remove(newest_first),
        }
    }

    fn of_role(self, members: &Members) -> impl Iterator<Item = &Member> {
        members.present().filter(move |node| node.role == self.role)
    }
}

/// The first of the zones with the fewest members of this role. Empty if there is none to choose from.
pub(super) fn emptiest_zone(zones: &[String], role: NodeRole, members: &Members) -> String {
    let staying = || members.present().filter(|node| node.role == role && node.state != NodeState::Leaving);
    zones.iter().min_by_key(|zone| staying().filter(|node| node.zone == **zone).count()).cloned().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use stakehold_raft::{Cells, HostConfig, NodeId, topology::NodeReport};

    use super::*;

    /// Five storage nodes and the edge n6, all up and settled.
    fn members() -> Members {
        let topology = HostConfig::new(Cells::new(8).unwrap(), (1..=6).map(NodeId)).topology();
        let reports = (1..=6).map(|id| (NodeId(id), NodeReport::default())).collect();
        let mut members = Members { settled: true, ..Members::new(&topology, &reports, 0) };
        members.nodes[5].role = NodeRole::Edge;
        members
    }

    #[test]
    fn it_grows_up_to_its_limit_and_removes_only_its_own_nodes_from_a_sound_cluster() {
        use NodeRole::{Edge, Storage};
        let hold = |why: &str| Step::Hold(why.into());
        let held_while = |what: &str| Step::Hold(format!("no node is removed while {what}"));
        type Edit = fn(&mut Members);
        let cases: [(NodeRole, usize, usize, Edit, Step); 14] = [
            (Storage, 6, 9, |_| {}, Step::Add),
            (Storage, 6, 9, |m| m.nodes[0].reachable = false, Step::Add),
            (Storage, 5, 5, |m| m.nodes[0].state = NodeState::Removed, Step::Add),
            (Storage, 9, 5, |_| {}, hold("the limit is reached")),
            (Storage, 5, 5, |m| m.nodes[4].state = NodeState::Leaving, hold("a node must finish leaving first")),
            (Storage, 3, 9, |_| {}, Step::Remove(vec![5, 3])),
            (Storage, 9, 4, |_| {}, Step::Remove(vec![5, 3])),
            (Storage, 3, 9, |m| m.nodes[5].reachable = false, held_while("n6 is down")),
            (Storage, 3, 9, |m| m.nodes[0].state = NodeState::Drained, held_while("n1 is drained")),
            (Storage, 3, 9, |m| m.nodes[4].state = NodeState::Leaving, held_while("n5 is leaving")),
            (Storage, 3, 9, |m| m.settled = false, held_while("replicas move")),
            (Storage, 3, 9, |m| m.settings.paused = true, held_while("moves are paused")),
            (Edge, 0, 9, |_| {}, hold("others started these nodes")),
            (Edge, 2, 9, |_| {}, Step::Add),
        ];
        for (case, (role, desired, max, edit, expected)) in cases.into_iter().enumerate() {
            let mut members = members();
            edit(&mut members);
            assert_eq!(Size { role, desired, max }.next_step(&members, &[3, 5].into()), expected, "case {case}");
        }
    }

    #[test]
    fn a_new_node_goes_to_the_zone_with_the_fewest_of_its_role() {
        let mut members = members();
        for (node, zone) in members.nodes.iter_mut().zip(["a", "a", "b", "c", "c", "b"]) {
            node.zone = zone.into();
        }
        let zones = ["a", "b", "c"].map(String::from);
        let chosen = [NodeRole::Storage, NodeRole::Edge].map(|role| emptiest_zone(&zones, role, &members));
        assert_eq!(chosen, ["b", "a"]);
    }
}
