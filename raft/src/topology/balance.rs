//! Moves preferred leaders off a node that stays much busier than the others.

use super::{NodeRole, NodeState, Observed, Topology};
use crate::ids::{CellId, NodeId};

/// A node is overloaded above this share of its time, if it is also this far above the mean.
const BUSY_PERCENT: u64 = 50;
const ABOVE_MEAN_PERCENT: u64 = 25;
const OVERLOADED_MS: u64 = 60_000;
/// A change must lower the maximum by this many percentage points, because the estimate of its effect is rough.
const GAIN_MIN: u64 = 5;
const REST_MS: u64 = 600_000;

impl Observed {
    /// The storage nodes that are over half busy and a quarter above their mean.
    pub fn overloaded(&self, topology: &Topology) -> Vec<NodeId> {
        let busy = |(id, _)| Some((id, u64::from(self.reports.get(&id)?.busy_percent)));
        let loads: Vec<(NodeId, u64)> = topology.staying(NodeRole::Storage).filter_map(busy).collect();
        let (count, sum) = (loads.len() as u64, loads.iter().map(|(_, busy)| busy).sum::<u64>());
        let is_overloaded = |busy: u64| busy > BUSY_PERCENT && busy * count * 100 > sum * (100 + ABOVE_MEAN_PERCENT);
        loads.into_iter().filter(|(_, busy)| is_overloaded(*busy)).map(|(id, _)| id).collect()
    }
}

impl Topology {
    /// Changes at most one preferred leader, and none within a minute of the last change.
    pub(super) fn balance_leaders(&mut self, observed: &Observed) {
        let rests_until = self.groups.values().map(|plan| plan.rests_until_ms).max().unwrap_or(0);
        if observed.now_ms + REST_MS < rests_until + OVERLOADED_MS {
            return;
        }
        let overloaded = observed.overloaded_ms.iter().filter(|(_, ms)| **ms >= OVERLOADED_MS);
        let best = overloaded.filter_map(|(node, _)| self.best_hand_over(*node, observed)).max();
        if let Some((_, group, to)) = best
            && let Some(plan) = self.groups.get_mut(&group)
        {
            (plan.leader_by_load, plan.rests_until_ms) = (Some(to), observed.now_ms + REST_MS);
        }
    }

    /// The gain, group and new leader of the best change for `from`. A group is assumed to cost its leader time in
    /// proportion to its items.
    fn best_hand_over(&self, from: NodeId, observed: &Observed) -> Option<(u64, CellId, NodeId)> {
        let report = observed.reports.get(&from)?;
        let led = || report.replicas.iter().filter(|(_, replica)| replica.leads);
        let (busy, items) = (u64::from(report.busy_percent), led().map(|(_, r)| u64::from(r.items_per_s)).sum::<u64>());
        let mut options = Vec::new();
        for (group, replica) in led().filter(|(_, replica)| !replica.avoids_hand_over) {
            let is_free = |plan: &&super::GroupPlan| plan.task.is_none() && plan.rests_until_ms <= observed.now_ms;
            let Some(plan) = self.groups.get(group).filter(is_free) else { continue };
            let share = (busy * u64::from(replica.items_per_s)).checked_div(items)?;
            let can_lead = |node: &&NodeId| {
                let is_active = self.state_of(**node) == Some(NodeState::Active);
                **node != from && is_active && self.is_primary(**node) && observed.is_healthy(**node, *group)
            };
            for to in plan.voters.iter().filter(can_lead) {
                let theirs = u64::from(observed.reports[to].busy_percent);
                let gain = busy.saturating_sub((busy - share).max(theirs + share));
                options.push((gain, std::cmp::Reverse(theirs), *group, *to));
            }
        }
        options.into_iter().max().filter(|(gain, ..)| *gain >= GAIN_MIN).map(|(gain, _, group, to)| (gain, group, to))
    }
}
