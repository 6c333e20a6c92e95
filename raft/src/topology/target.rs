//! The placement that the cluster moves towards.

use std::collections::{BTreeMap, BTreeSet};

use super::{Node, NodeRole, Survive, Topology};
use crate::{
    ids::{CellId, NodeId},
    placement::{Member, Placement, Spread, even::even_out, place_with},
};

impl Topology {
    /// Each group's voters once all moves have ended, the preferred leader first.
    pub fn target(&self) -> Placement {
        let holders = self.holders();
        let members: Vec<Member> = holders.iter().copied().map(Member::from).collect();
        let place = |groups: Vec<CellId>, size| place_with(groups, &members, size, &self.spread(&holders));
        let (meta, others) = self.groups.keys().partition(|group| **group == CellId::META);
        let mut target = place(others, self.replica_count());
        if self.is_balanced() {
            let sizes = self.groups.iter().map(|(group, plan)| (*group, plan.cells.len())).collect();
            even_out(&mut target, &sizes, &Vec::from_iter(holders.iter().copied()), &self.spread(&holders));
        }
        target.extend(place(meta, self.meta_size(&holders)));
        target
    }

    /// Replicas per group: the setting, or the largest odd number that the storage nodes allow.
    pub fn replica_count(&self) -> usize {
        let possible = self.staying(NodeRole::Storage).count().min(self.settings.replicas.into());
        possible.saturating_sub(1) | 1
    }

    fn meta_size(&self, holders: &BTreeSet<NodeId>) -> usize {
        let has_domains = self.can_spread(holders, 3);
        match holders.len() {
            5.. if self.can_spread(holders, 5) || !has_domains => 5,
            3.. => 3,
            _ => 1,
        }
    }

    /// The storage nodes that are to hold replicas.
    pub(super) fn holders(&self) -> BTreeSet<NodeId> {
        let mut holders: BTreeSet<NodeId> = self.staying(NodeRole::Storage).map(|(id, _)| id).collect();
        let replicas = self.replica_count();
        if holders.len() == 2 && self.settings.replicas > 1 {
            // Two nodes with one replica per group are less available than one node. The second waits for a third.
            let holds = |id: &NodeId| self.groups.values().filter(|group| group.voters.contains(id)).count();
            return holders.into_iter().rev().max_by_key(holds).into_iter().collect();
        }
        for (absent, _) in self.staying(NodeRole::Storage).filter(|(_, node)| node.is_absent) {
            let mut others = holders.clone();
            others.remove(&absent);
            let keeps_rule = self.can_spread(&others, replicas) || !self.can_spread(&holders, replicas);
            if others.len() >= replicas.max(holders.len().min(3)) && keeps_rule {
                holders = others;
            }
        }
        holders
    }

    fn domain<'a>(&self, node: &'a Node) -> &'a str {
        match self.settings.survive {
            Survive::Zone => &node.zone,
            Survive::Region => node.region(),
        }
    }

    fn domain_sizes<'a>(&self, nodes: impl IntoIterator<Item = &'a NodeId>) -> BTreeMap<&str, usize> {
        let mut sizes = BTreeMap::new();
        for node in nodes.into_iter().filter_map(|id| self.nodes.get(id)) {
            *sizes.entry(self.domain(node)).or_default() += 1;
        }
        sizes
    }

    /// Whether these nodes can hold so many replicas with no majority in one failure domain.
    pub(super) fn can_spread(&self, nodes: &BTreeSet<NodeId>, replicas: usize) -> bool {
        self.domain_sizes(nodes).values().map(|size| (*size).min(replicas / 2)).sum::<usize>() >= replicas
    }

    /// Whether one failure domain holds a majority of these voters.
    pub fn is_concentrated<'a>(&self, voters: impl IntoIterator<Item = &'a NodeId>) -> bool {
        let sizes = self.domain_sizes(voters);
        sizes.values().any(|size| *size > sizes.values().sum::<usize>() / 2)
    }

    /// Whether the node may be a preferred leader.
    pub(super) fn is_primary(&self, id: NodeId) -> bool {
        let region = self.nodes.get(&id).map(Node::region);
        self.settings.primary_region.as_deref().is_none_or(|primary| region == Some(primary))
    }

    pub(super) fn spread(&self, holders: &BTreeSet<NodeId>) -> Spread<'_> {
        let has_domains = self.domain_sizes(holders).len() >= 3;
        let domains = holders.iter().filter(|_| has_domains).map(|id| (*id, self.domain(&self.nodes[id])));
        let is_primary = |id: &NodeId| self.settings.primary_region.is_some() && self.is_primary(*id);
        Spread { domains: domains.collect(), primary: holders.iter().copied().filter(is_primary).collect() }
    }
}
