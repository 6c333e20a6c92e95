//! Evens out a placement, so that each node leads and holds its share of the cells.
//!
//! It starts from the rendezvous placement and makes only changes that lower the sum of the squared loads, so it ends
//! and moves little. Like that placement it must give the same result in every release.

use std::collections::{BTreeMap, BTreeSet};

use super::{Member, Placement, Spread, score};
use crate::ids::{CellId, NodeId};

/// The number of cells in each group.
pub(crate) type Sizes = BTreeMap<CellId, usize>;

/// Evens out the leaders of `placement` over `nodes`, and then the other replicas, within the constraints of `spread`.
pub(crate) fn even_out(placement: &mut Placement, sizes: &Sizes, nodes: &[NodeId], spread: &Spread<'_>) {
    Search { placement, sizes, spread, role: Role::Leader }.run(&spread.leaders(nodes));
    Search { placement, sizes, spread, role: Role::Follower }.run(nodes);
}

#[derive(Clone, Copy, PartialEq)]
enum Role {
    Leader,
    Follower,
}

struct Search<'a> {
    placement: &'a mut Placement,
    sizes: &'a Sizes,
    spread: &'a Spread<'a>,
    role: Role,
}

/// A group's replicas after it has passed from one node to another.
struct Transfer {
    group: CellId,
    size: usize,
    replicas: Vec<NodeId>,
}

/// A node's load in cells, and the groups that it could pass on.
#[derive(Default)]
struct Load {
    cells: usize,
    groups: Vec<CellId>,
}

impl Search<'_> {
    fn run(&mut self, nodes: &[NodeId]) {
        while self.pass(nodes) {}
    }

    /// Relieves the fullest node again and again. One that cannot be relieved rests until the next pass, because
    /// finding that out takes longest. Returns whether anything has changed.
    fn pass(&mut self, nodes: &[NodeId]) -> bool {
        let (mut resting, mut has_changed, mut loads) = (BTreeSet::new(), false, self.loads(nodes));
        while let Some(full) = loads.iter().rfind(|(node, _)| !resting.contains(node)) {
            let Some(transfers) = self.relief(full, &loads) else {
                resting.insert(full.0);
                continue;
            };
            self.placement.extend(transfers.into_iter().map(|transfer| (transfer.group, transfer.replicas)));
            (has_changed, loads) = (true, self.loads(nodes));
        }
        has_changed
    }

    /// In ascending order.
    fn loads(&self, nodes: &[NodeId]) -> Vec<(NodeId, Load)> {
        let mut loads: BTreeMap<NodeId, Load> = nodes.iter().map(|node| (*node, Load::default())).collect();
        for (group, replicas) in self.placement.iter() {
            let counted = if self.role == Role::Leader { 1 } else { replicas.len() };
            for (at, node) in replicas.iter().enumerate().take(counted) {
                let Some(load) = loads.get_mut(node) else { continue };
                load.cells += self.sizes[group];
                load.groups.extend((self.role == Role::Leader || at > 0).then_some(group));
            }
        }
        let mut loads: Vec<(NodeId, Load)> = loads.into_iter().collect();
        loads.sort_by_key(|(_, load)| load.cells);
        loads
    }

    /// Narrows the gap between `full` and another node: by passing a group on, by exchanging it for a smaller one, or
    /// by passing it to a third node, which passes one of the same size to the emptiest.
    fn relief(&self, full: &(NodeId, Load), loads: &[(NodeId, Load)]) -> Option<Vec<Transfer>> {
        let gap = |other: &(NodeId, Load)| full.1.cells.saturating_sub(other.1.cells);
        let emptier = || loads.iter().filter(|other| gap(other) > 1);
        let direct = emptier().find_map(|empty| {
            self.transfers(full, empty.0).into_iter().find(|there| there.size < gap(empty)).map(|there| vec![there])
        });
        let exchange = || {
            emptier().find_map(|empty| {
                let narrows = |there: usize, back: usize| back < there && there - back < gap(empty);
                both(self.transfers(full, empty.0), || self.transfers(empty, full.0), narrows)
            })
        };
        let relay = || {
            let empty = emptier().next()?;
            let narrows = |first: usize, second: usize| first == second && first < gap(empty);
            loads
                .iter()
                .find_map(|third| both(self.transfers(full, third.0), || self.transfers(third, empty.0), narrows))
        };
        direct.or_else(exchange).or_else(relay)
    }

    /// What `from` can pass to `to`: first what copies no replica, then by rendezvous rank.
    fn transfers(&self, (from, load): &(NodeId, Load), to: NodeId) -> Vec<Transfer> {
        let transfer = |group: &CellId| {
            let replicas = self.passed(&self.placement[group], *from, to)?;
            Some(Transfer { group: *group, size: self.sizes[group], replicas })
        };
        let mut transfers: Vec<Transfer> = load.groups.iter().filter(|_| *from != to).filter_map(transfer).collect();
        transfers.sort_by_cached_key(|Transfer { group, .. }| {
            (!self.placement[group].contains(&to), score(*group, Member::from(to)))
        });
        transfers
    }

    /// The replicas once `to` has the role of `from`, if the constraints allow that.
    fn passed(&self, replicas: &[NodeId], from: NodeId, to: NodeId) -> Option<Vec<NodeId>> {
        let replace = |old: NodeId| {
            let new = || replicas.iter().map(|node| if *node == old { to } else { *node }).collect();
            self.spread.allows_swap(replicas, old, to).then(new)
        };
        let mut new = match (self.role, replicas.contains(&to)) {
            (Role::Follower, true) => return None,
            (Role::Follower, false) => return replace(from),
            (Role::Leader, true) => replicas.to_vec(),
            (Role::Leader, false) => replicas.iter().rev().copied().find_map(replace)?,
        };
        new.sort_by_key(|node| *node != to);
        Some(new)
    }
}

/// The first two transfers of different groups whose sizes fit.
fn both(
    first: Vec<Transfer>,
    second: impl FnOnce() -> Vec<Transfer>,
    fit: impl Fn(usize, usize) -> bool,
) -> Option<Vec<Transfer>> {
    let mut second = (!first.is_empty()).then(second)?;
    first.into_iter().find_map(|one| {
        let at = second.iter().position(|other| other.group != one.group && fit(one.size, other.size))?;
        Some(vec![one, second.swap_remove(at)])
    })
}

impl Spread<'_> {
    /// Those of `nodes` that may lead.
    pub(crate) fn leaders(&self, nodes: &[NodeId]) -> Vec<NodeId> {
        nodes.iter().copied().filter(|node| self.primary.is_empty() || self.primary.contains(node)).collect()
    }

    /// Whether the replicas meet the constraints at least as well with `new` in place of `old`.
    fn allows_swap(&self, replicas: &[NodeId], old: NodeId, new: NodeId) -> bool {
        let (minority, others) = ((replicas.len() / 2).max(1), || replicas.iter().filter(|node| **node != old));
        let is_crowded = |node: NodeId| {
            let crowds = |domain| others().filter(|other| self.domains.get(other) == Some(domain)).count() >= minority;
            self.domains.get(&node).is_some_and(crowds)
        };
        let is_primary = |node: &NodeId| self.primary.contains(node);
        let keeps_primary =
            !is_primary(&old) || is_primary(&new) || others().filter(|node| is_primary(node)).count() >= minority;
        keeps_primary && (!is_crowded(new) || is_crowded(old))
    }
}
