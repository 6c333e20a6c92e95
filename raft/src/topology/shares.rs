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
/// A node may lead this much more or less than its share, or one cell, before a group is split for it.
const TOLERANCE_PERCENT: usize = 15;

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

    /// The group to split next so that the leaders can be even, and the number of cells that leave it.
    pub(super) fn balancing_split(&self, target: &Placement) -> Option<(CellId, usize)> {
        let holders: Vec<NodeId> = self.holders().into_iter().collect();
        let groups = || self.groups.range(..CellId::META).map(|(group, plan)| (*group, plan.cells.len()));
        // Groups never merge, so neither an absence nor a founder's choice of few groups may cause a split.
        let is_whole = holders.len() == self.staying(NodeRole::Storage).count();
        if !is_whole || (groups().count() < holders.len() && holders.len() <= self.settings.founders.into()) {
            return None;
        }
        let leaders = self.spread(&self.holders()).leaders(&holders);
        let mut led: BTreeMap<NodeId, usize> = leaders.iter().map(|node| (*node, 0)).collect();
        groups().for_each(|(group, size)| _ = led.entry(target[&group][0]).and_modify(|cells| *cells += size));
        let (nodes, cells) = (led.len(), self.cell_count());
        let (least, most) = (*led.values().min()?, *led.values().max()?);
        // In cells times nodes, to stay with integers.
        let tolerance = (cells * TOLERANCE_PERCENT / 100).max(nodes);
        if (most * nodes).abs_diff(cells) <= tolerance && (least * nodes).abs_diff(cells) <= tolerance {
            return None;
        }
        let of_the_fullest = groups().filter(|(group, _)| led.get(&target[group][0]) == Some(&most));
        let (group, size) = of_the_fullest.rev().max_by_key(|(_, size)| *size).filter(|(_, size)| *size > 1)?;
        let missing = ((cells + nodes / 2) / nodes).saturating_sub(least);
        Some((group, missing.min((most - least) / 2).clamp(1, size - 1)))
    }
}
