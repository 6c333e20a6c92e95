//! This node's report on its replicas and its load.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::Ordering,
};

use super::Cluster;
use crate::{
    consensus::Engine,
    host::membership::incarnation::unix_seconds,
    ids::CellId,
    machine::Machine,
    topology::{NodeReport, ReplicaReport},
};

const WINDOW_NS: u64 = 5_000_000_000;
/// Below this load no leader moves away, so the machines are not asked whether they would mind.
const BUSY_PERCENT: u8 = 40;

/// Rates over the last whole window.
#[derive(Default)]
pub(super) struct Load {
    /// The counters at the start of the current window.
    sample: Option<Sample>,
    busy_percent: u8,
    items_per_s: BTreeMap<CellId, u32>,
    avoid_hand_over: BTreeSet<CellId>,
}

struct Sample {
    at_ns: u64,
    busy_ns: u64,
    items: BTreeMap<CellId, u64>,
}

impl<M: Machine> Cluster<M> {
    pub(super) fn sample_load(&self) {
        let (clock, local) = (&self.host.world.clock, self.host.local());
        let (at_ns, load) = (clock.monotonic_ns(), &mut self.state().load);
        if load.sample.as_ref().is_some_and(|sample| at_ns < sample.at_ns + WINDOW_NS) {
            return;
        }
        let items = local.groups.iter().map(|(id, group)| (*id, group.items.load(Ordering::Relaxed))).collect();
        let now = Sample { at_ns, busy_ns: clock.busy_ns(), items };
        if let Some(before) = &load.sample {
            let window_ms = (now.at_ns - before.at_ns) / 1_000_000;
            load.busy_percent = (now.busy_ns.saturating_sub(before.busy_ns) / 10_000 / window_ms).min(100) as u8;
            let rate = |id, items: u64| {
                items.saturating_sub(before.items.get(id).copied().unwrap_or(items)) * 1_000 / window_ms
            };
            load.items_per_s = now.items.iter().map(|(id, items)| (*id, rate(id, *items) as u32)).collect();
            let led = local.groups.values().filter(|group| load.busy_percent > BUSY_PERCENT && group.is_leader());
            let minding =
                led.filter(|group| group.read_cells(|set| set.iter().any(|cell| cell.machine().avoids_hand_over())));
            load.avoid_hand_over = minding.map(|group| group.id()).collect();
        }
        load.sample = Some(now);
    }

    pub(super) fn report(&self) -> NodeReport {
        let (host, state) = (&self.host, self.state());
        let second = unix_seconds(&*host.world.clock);
        let (mut replicas, topology) = (BTreeMap::new(), host.topology());
        let has_task = |id| topology.groups.get(id).is_some_and(|plan| plan.task.is_some());
        // An incarnation is not offered within its second: after a wipe in that second, it would be chosen again.
        for (id, group) in host.local().groups.iter().filter(|(_, group)| group.raft_id.incarnation() != second) {
            if state.withheld.contains(id) || group.is_halted() {
                continue;
            }
            let is_settled = group.is_voter() && group.engine().is_some_and(|engine| engine.members().settled);
            let report = ReplicaReport {
                id: group.raft_id,
                leads: group.is_leader(),
                is_healthy: group.is_voter() && group.is_led() && !group.engine().is_some_and(Engine::is_behind),
                applied: group.applied(),
                has_volumes: group.cells().all(|cell| host.missing_volume(cell).is_none()),
                items_per_s: state.load.items_per_s.get(id).copied().unwrap_or(0),
                avoids_hand_over: state.load.avoid_hand_over.contains(id),
                stage: state
                    .stages
                    .get(id)
                    .filter(|_| has_task(id))
                    .cloned()
                    .or_else(|| (!is_settled).then(|| "changing members".into())),
            };
            replicas.insert(*id, report);
        }
        let (version, busy_percent) = (topology.version, state.load.busy_percent);
        NodeReport { version, can_sign: self.config.can_sign, busy_percent, replicas }
    }
}
