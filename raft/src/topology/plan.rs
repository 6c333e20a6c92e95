//! The meta leader's next step towards the [target](Topology::target).

use std::collections::{BTreeMap, BTreeSet};

use super::{GroupPlan, MoveReason, NodeState, Observed, Task, TaskKind, Topology};
use crate::{
    ids::{CellId, NodeId},
    placement::Placement,
};

/// Moves that may add or remove replicas on one node at a time.
const MOVES_PER_NODE: usize = 2;
/// A move is cancelled once a node that it waits for has been silent for this long.
const CANCEL_AFTER_MS: u64 = 30_000;
/// A leaving node stays at least this long, so that load balancers notice and its calls end.
const LEAVE_MS_MIN: u64 = 3_000;
/// Removed nodes that stay listed.
const REMOVED_KEPT: usize = 16;

impl Topology {
    /// The topology after one round of planning, with the same version.
    #[must_use]
    pub fn planned(&self, observed: &Observed) -> Self {
        let mut next = self.clone();
        next.tokens.retain(|_, token| token.expires_ms > observed.now_ms);
        next.update_members(observed);
        next.cancel_moves(observed);
        let target = next.target();
        if !next.settings.is_paused {
            next.begin_tasks(&target, observed);
            next.balance_leaders(observed);
        }
        next.order_voters(&target);
        next
    }

    /// The number of replicas that must still be moved, added or removed, and of splits that are due.
    pub fn steps_left(&self) -> usize {
        let target = self.target();
        let missing = |(group, plan): (&CellId, &GroupPlan)| {
            let absent = target[group].iter().filter(|node| !plan.voters.contains(node)).count();
            absent.max(plan.voters.len().saturating_sub(target[group].len()))
        };
        self.groups.iter().map(missing).sum::<usize>()
            + self.next_split(&target).map_or(0, |_| self.groups_missing().max(1))
    }

    /// Whether nothing is under way or left to do.
    pub fn is_settled(&self) -> bool {
        let is_leaving = self.members().any(|(_, node)| node.state == NodeState::Leaving);
        !is_leaving && self.groups.values().all(|plan| plan.task.is_none()) && self.steps_left() == 0
    }

    fn update_members(&mut self, observed: &Observed) {
        let is_empty: BTreeSet<NodeId> =
            self.members().map(|(id, _)| id).filter(|id| self.groups_on(*id).next().is_none()).collect();
        for (id, node) in self.nodes.iter_mut().filter(|(_, node)| node.state != NodeState::Removed) {
            let is_silent = observed.silent_ms.get(id).is_some_and(|ms| *ms >= self.settings.absent_after_ms);
            node.is_absent = !observed.answers(*id) && (node.is_absent || is_silent);
            let has_waited = observed.now_ms.abs_diff(node.since_ms) >= LEAVE_MS_MIN;
            if node.state == NodeState::Leaving && is_empty.contains(id) && has_waited {
                node.enter(NodeState::Removed, observed.now_ms);
                for plan in self.groups.values_mut() {
                    plan.incarnations.remove(id);
                }
            }
        }
        let removed = self.nodes.iter().filter(|(_, node)| node.state == NodeState::Removed);
        let mut removed: Vec<(u64, NodeId)> = removed.map(|(id, node)| (node.since_ms, *id)).collect();
        removed.sort_unstable();
        for (_, id) in removed.iter().rev().skip(REMOVED_KEPT) {
            self.nodes.remove(id);
        }
    }

    fn cancel_moves(&mut self, observed: &Observed) {
        let holders = self.holders();
        let is_silent = |node: &NodeId| observed.silent_ms.get(node).is_some_and(|ms| *ms >= CANCEL_AFTER_MS);
        for plan in self.groups.values_mut() {
            let is_pointless = plan.incoming().any(|node| !holders.contains(&node) || is_silent(&node));
            if let Some(Task { kind: TaskKind::Move { to, is_cancelled, .. }, .. }) = &mut plan.task {
                let lacks_quorum = to.iter().filter(|node| !is_silent(node)).count() <= to.len() / 2;
                *is_cancelled |= is_pointless || lacks_quorum;
            }
        }
    }

    /// Begins repairs, then moves off leaving nodes, then a split. Balance comes last, because a split changes the
    /// target.
    fn begin_tasks(&mut self, target: &Placement, observed: &Observed) {
        let idle = self.groups.iter().filter(|(_, plan)| plan.task.is_none());
        let mut moves: Vec<(MoveReason, CellId, BTreeSet<NodeId>)> = idle
            .filter_map(|(group, plan)| {
                let to = self.next_voters(*group, &target[group], observed)?;
                Some((self.reason(plan, &target[group]), *group, to))
            })
            .collect();
        moves.sort();
        let (urgent, balance): (Vec<_>, Vec<_>) =
            moves.into_iter().partition(|(reason, ..)| *reason < MoveReason::Balance);
        self.begin_moves(urgent, observed.now_ms);
        if !self.begin_split(target, observed) {
            self.begin_moves(balance, observed.now_ms);
        }
    }

    fn begin_moves(&mut self, moves: Vec<(MoveReason, CellId, BTreeSet<NodeId>)>, now_ms: u64) {
        let mut busy: BTreeMap<NodeId, usize> = BTreeMap::new();
        for node in self.groups.values().flat_map(|plan| plan.incoming().chain(plan.outgoing())) {
            *busy.entry(node).or_default() += 1;
        }
        for (reason, group, to) in moves {
            let voters: BTreeSet<NodeId> = self.groups[&group].voters.iter().copied().collect();
            let involved: Vec<NodeId> = voters.symmetric_difference(&to).copied().collect();
            if involved.iter().all(|node| busy.get(node).is_none_or(|count| *count < MOVES_PER_NODE)) {
                involved.into_iter().for_each(|node| *busy.entry(node).or_default() += 1);
                self.begin(group, TaskKind::Move { to, reason, is_cancelled: false }, now_ms);
            }
        }
    }

    fn begin(&mut self, group: CellId, kind: TaskKind, began_ms: u64) {
        if let Some(plan) = self.groups.get_mut(&group) {
            plan.task = Some(Task { id: self.version + 1, began_ms, kind });
        }
    }

    fn reason(&self, plan: &GroupPlan, target: &[NodeId]) -> MoveReason {
        let mut surplus = plan.voters.iter().filter(|node| !target.contains(node)).map(|node| &self.nodes[node]);
        let is_exposed = self.is_concentrated(&plan.voters) && !self.is_concentrated(target);
        if plan.voters.len() < target.len() || is_exposed || surplus.clone().any(|node| node.is_absent) {
            MoveReason::Repair
        } else if surplus.any(|node| node.state == NodeState::Leaving) {
            MoveReason::Leaving
        } else {
            MoveReason::Balance
        }
    }

    /// The voters after one move towards `target`, if a move is possible now. A move swaps one voter, or changes their
    /// number to the next odd one: two voters would stop when either does.
    fn next_voters(&self, group: CellId, target: &[NodeId], observed: &Observed) -> Option<BTreeSet<NodeId>> {
        let voters: BTreeSet<NodeId> = self.groups[&group].voters.iter().copied().collect();
        let is_up = |node: &&NodeId| observed.is_healthy(**node, group) || !voters.contains(node);
        let has_quorum = |voters: &BTreeSet<NodeId>| voters.iter().filter(is_up).count() > voters.len() / 2;
        let can_take = |node: &NodeId| observed.answers(*node);
        let missing: Vec<NodeId> =
            target.iter().copied().filter(|node| !voters.contains(node)).filter(can_take).collect();
        let mut surplus: Vec<NodeId> = voters.iter().copied().filter(|node| !target.contains(node)).collect();
        surplus.sort_by_key(|node| (observed.is_healthy(*node, group), self.nodes[node].state != NodeState::Leaving));
        let with = |add: &[NodeId], remove: &[NodeId]| -> BTreeSet<NodeId> {
            voters.iter().chain(add).copied().filter(|node| !remove.contains(node)).collect()
        };
        let step = 1 + voters.len() % 2;
        let swaps = surplus.iter().flat_map(|old| missing.iter().map(|new| with(&[*new], &[*old])));
        let candidates: Vec<BTreeSet<NodeId>> = match voters.len().cmp(&target.len()) {
            std::cmp::Ordering::Less => missing.windows(step).map(|add| with(add, &[])).collect(),
            std::cmp::Ordering::Greater => surplus.windows(step).map(|remove| with(&[], remove)).collect(),
            std::cmp::Ordering::Equal => swaps.collect(),
        };
        // A drained node may be stopped at any moment.
        let without_drained = |to: &BTreeSet<NodeId>| {
            to.iter().filter(is_up).filter(|node| self.state_of(**node) != Some(NodeState::Drained)).count()
        };
        let possible = candidates.into_iter().filter(|to| has_quorum(&voters) && without_drained(to) > to.len() / 2);
        possible.min_by_key(|to| self.is_concentrated(to))
    }

    fn groups_missing(&self) -> usize {
        let (nodes, groups) = (self.holders().len(), self.groups.range(..CellId::META).count());
        if nodes > self.settings.founders.into() { nodes.min(self.cell_count()).saturating_sub(groups) } else { 0 }
    }

    pub(super) fn cell_count(&self) -> usize {
        self.groups.range(..CellId::META).map(|(_, plan)| plan.cells.len()).sum()
    }

    /// The group to split next, and the number of cells that leave it. Without balanced placement that is the largest
    /// group, while there are more storage nodes than groups.
    fn next_split(&self, target: &Placement) -> Option<(CellId, usize)> {
        if self.is_balanced() {
            return self.balancing_split(target);
        }
        let largest = self.groups.iter().rev().max_by_key(|(_, plan)| plan.cells.len());
        let (group, plan) = largest.filter(|_| self.groups_missing() > 0)?;
        Some((*group, (self.cell_count() / self.holders().len()).clamp(1, plan.cells.len() / 2)))
    }

    /// Returns whether a split is under way or only waits for the group's move.
    fn begin_split(&mut self, target: &Placement, observed: &Observed) -> bool {
        let is_splitting = |plan: &GroupPlan| matches!(plan.task, Some(Task { kind: TaskKind::Split { .. }, .. }));
        if self.groups.values().any(is_splitting) {
            return true;
        }
        let Some((group, count)) = self.next_split(target) else { return false };
        let plan = &self.groups[&group];
        if plan.task.is_some() {
            return true;
        }
        if !plan.voters.iter().all(|node| observed.is_healthy(*node, group)) {
            return false;
        }
        let cells = plan.cells.iter().rev().take(count).copied().collect();
        self.begin(group, TaskKind::Split { cells }, observed.now_ms);
        true
    }

    /// Gives each group that has reached its target the order of preference of that target.
    fn order_voters(&mut self, target: &Placement) {
        let primary: BTreeSet<NodeId> = self.members().map(|(id, _)| id).filter(|id| self.is_primary(*id)).collect();
        for (group, plan) in &mut self.groups {
            let Some(order) = target.get(group) else { continue };
            plan.leader_by_load.take_if(|node| !plan.voters.contains(node) || !primary.contains(node));
            if order.len() == plan.voters.len() && order.iter().all(|node| plan.voters.contains(node)) {
                plan.voters.clone_from(order);
            }
            plan.voters.sort_by_key(|node| Some(*node) != plan.leader_by_load);
        }
    }
}
