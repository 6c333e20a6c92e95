//! Whether a cluster gives each node an equal share of the cells, and the splits that this needs.

use std::collections::BTreeMap;

use super::{NodeRole, Topology};
use crate::{
    ids::{CellId, NodeId},
    placement::Placement,
};

/// The stored types cannot gain a field, so the version of the placement is the meta group's incarnation of this id,
/// which no node has. Without it the version is 1.
const VERSION_KEY: NodeId = NodeId(0);
const BALANCED: u32 = 2;
/// A node may have this much more or less than its share, or one cell, before a group is split for it.
const TOLERANCE_PERCENT: usize = 15;
/// From this many groups on, only uneven leaders cause a split.
const GROUPS_PER_NODE_MAX: usize = 3;

impl Topology {
    /// Whether the [target](Self::target) gives each node its share of the cells. Otherwise it only limits the number
    /// of groups on a node.
    pub fn is_balanced(&self) -> bool {
        self.groups.get(&CellId::META).is_some_and(|meta| meta.incarnations.get(&VERSION_KEY) == Some(&BALANCED))
    }

    /// Turns balanced placement on, and forgets the leaders that were chosen by load.
    pub(crate) fn balance(&mut self) {
        self.groups.values_mut().for_each(|plan| plan.leader_by_load = None);
        self.groups.entry(CellId::META).and_modify(|meta| _ = meta.incarnations.insert(VERSION_KEY, BALANCED));
    }

    /// The group to split next so that the shares can be even, and the number of cells that leave it.
    pub(super) fn balancing_split(&self, target: &Placement) -> Option<(CellId, usize)> {
        let (holders, groups) = (self.holders(), self.groups.range(..CellId::META).count());
        // Groups never merge, so neither an absence nor a founder's choice of few groups may cause a split.
        let is_whole = holders.len() == self.staying(NodeRole::Storage).count();
        if !is_whole || (groups < holders.len() && holders.len() <= self.settings.founders.into()) {
            return None;
        }
        let (spread, nodes) = (self.spread(&holders), Vec::from_iter(holders.iter().copied()));
        // Only nodes under the same constraints can hold equal shares.
        let mut alike: BTreeMap<_, Vec<NodeId>> = BTreeMap::new();
        for node in nodes.iter().filter(|_| groups < GROUPS_PER_NODE_MAX * nodes.len()) {
            alike.entry((spread.domains.get(node), spread.primary.contains(node))).or_default().push(*node);
        }
        self.split_among(&spread.leaders(&nodes), |group| &target[&group][..1])
            .or_else(|| alike.values().find_map(|nodes| self.split_among(nodes, |group| &target[&group])))
    }

    /// A split of a group of the fullest node, if the cells of these nodes are uneven. `bearers` gives the nodes for
    /// which a group counts.
    fn split_among<'a>(&self, nodes: &[NodeId], bearers: impl Fn(CellId) -> &'a [NodeId]) -> Option<(CellId, usize)> {
        let groups = || self.groups.range(..CellId::META).map(|(group, plan)| (*group, plan.cells.len()));
        let mut loads: BTreeMap<NodeId, usize> = nodes.iter().map(|node| (*node, 0)).collect();
        for (group, size) in groups() {
            bearers(group).iter().for_each(|node| _ = loads.entry(*node).and_modify(|cells| *cells += size));
        }
        let (count, cells) = (nodes.len(), loads.values().sum::<usize>());
        let (least, most) = (*loads.values().min()?, *loads.values().max()?);
        // In cells times nodes, to stay with integers.
        let tolerance = (cells * TOLERANCE_PERCENT / 100).max(count);
        if [least, most].iter().all(|load| (load * count).abs_diff(cells) <= tolerance) {
            return None;
        }
        let is_fullest = |node: &NodeId| loads.get(node) == Some(&most);
        let theirs = groups().filter(|(group, _)| bearers(*group).iter().any(is_fullest));
        let (group, size) = theirs.rev().max_by_key(|(_, size)| *size).filter(|(_, size)| *size > 1)?;
        let missing = ((cells + count / 2) / count).saturating_sub(least);
        Some((group, missing.min((most - least) / 2).clamp(1, size - 1)))
    }
}
