//! The members and moves in this node's topology, and the node's own state and load.

use std::{
    fmt,
    sync::{
        Mutex, OnceLock, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use prometheus_client::{metrics::MetricType, registry::Unit};
use stakehold_raft::{
    NodeId,
    seam::Clock,
    topology::{NodeRole, NodeState, Topology},
};

use super::{Encoder, signed};
use crate::protocol::json::{members::exposed_groups, word};

/// The same as in a node's report to the meta leader.
const BUSY_WINDOW: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct MemberMetrics {
    own: OnceLock<NodeId>,
    busy_permille: AtomicU64,
    /// With the topology's version. Counting the steps places all groups, which is too costly for every scrape.
    steps_left: Mutex<Option<(u64, usize)>>,
}

impl MemberMetrics {
    /// Measures the calling thread until it is dropped.
    pub async fn watch(&self, own: NodeId, clock: &dyn Clock) {
        self.own.get_or_init(|| own);
        loop {
            let (at_ns, busy_ns) = (clock.monotonic_ns(), clock.busy_ns());
            tokio::time::sleep(BUSY_WINDOW).await;
            let permille = (clock.busy_ns() - busy_ns) * 1_000 / (clock.monotonic_ns() - at_ns).max(1);
            self.busy_permille.store(permille.min(1_000), Ordering::Relaxed);
        }
    }

    pub fn encode(&self, to: &mut Encoder<'_>, topology: &Topology) -> fmt::Result {
        to.family("members", "Members of the cluster", MetricType::Gauge, None, &|encoder| {
            for role in [NodeRole::Storage, NodeRole::Edge] {
                for state in [NodeState::Active, NodeState::Drained, NodeState::Leaving] {
                    let count = topology.members().filter(|(_, node)| (node.role, node.state) == (role, state)).count();
                    let labels = [("role", word(role)), ("state", word(state))];
                    encoder.encode_family(&labels)?.encode_gauge(&(count as i64))?;
                }
            }
            Ok(())
        })?;
        let help = "1 if the member is a storage node that has been silent for too long";
        to.family("member_absent", help, MetricType::Gauge, None, &|encoder| {
            for (id, node) in topology.members() {
                // An autoscaler may stop an edge at any time.
                let is_missed = node.is_absent && node.role == NodeRole::Storage;
                encoder.encode_family(&[("member", id.to_string())])?.encode_gauge(&i64::from(is_missed))?;
            }
            Ok(())
        })?;
        let tasks = || topology.groups.values().filter_map(|plan| plan.task.as_ref());
        to.gauge("moves", "Moves and splits under way", tasks().count() as i64)?;
        let began_ms = tasks().map(|task| task.began_ms).min().unwrap_or(0);
        let help = "When the oldest move or split under way began, as Unix time; 0 if there is none";
        to.gauge("oldest_move_start_seconds", help, signed(began_ms / 1_000))?;
        to.gauge("move_steps_left", "Replicas to move, and splits that are due", self.steps_left(topology) as i64)?;
        let help = "Raft groups with a majority in one of three or more zones or regions";
        to.gauge("concentrated_groups", help, exposed_groups(topology).len() as i64)?;
        let Some(own) = self.own.get() else { return Ok(()) };
        let is_active = topology.state_of(*own) == Some(NodeState::Active);
        to.gauge("active", "0 if this node is drained or leaving", i64::from(is_active))?;
        let ratio = self.busy_permille.load(Ordering::Relaxed) as f64 / 1_000.0;
        let (help, unit) = ("Share of the last 5 s in which the working thread ran", Unit::Other("ratio".into()));
        to.family("busy", help, MetricType::Gauge, Some(&unit), &|encoder| encoder.encode_gauge(&ratio))
    }

    fn steps_left(&self, topology: &Topology) -> usize {
        let mut cached = self.steps_left.lock().unwrap_or_else(PoisonError::into_inner);
        cached.take_if(|(version, _)| *version != topology.version);
        cached.get_or_insert_with(|| (topology.version, topology.steps_left())).1
    }
}
