//! The meta leader's work: polls the members, stores each next topology, and keeps all members learning the meta cell.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use tokio::time::Instant;

use super::Cluster;
use crate::{
    ids::{CellId, NodeId, RaftId},
    machine::Machine,
    reached, timer,
    topology::{Change, NodeRole, Observed, Refusal, Topology},
};

const ROUND_INTERVAL: Duration = Duration::from_millis(500);

/// Since when each node has met a condition in every round.
#[derive(Default)]
struct Streaks(BTreeMap<NodeId, Instant>);

impl Streaks {
    /// Records the nodes that meet it now, and returns the length of each streak in milliseconds.
    fn update(&mut self, nodes: impl IntoIterator<Item = NodeId>) -> BTreeMap<NodeId, u64> {
        let now = Instant::now();
        self.0 = nodes.into_iter().map(|node| (node, self.0.get(&node).copied().unwrap_or(now))).collect();
        self.0.iter().map(|(node, since)| (*node, (now - *since).as_millis() as u64)).collect()
    }
}

impl<M: Machine> Cluster<M> {
    pub(super) async fn plan(self: Arc<Self>) {
        let (mut silent, mut overloaded) = (Streaks::default(), Streaks::default());
        loop {
            let _ = timer::timeout(ROUND_INTERVAL, self.replan.notified()).await;
            if !self.meta().can_commit() {
                (silent, overloaded) = Default::default();
                continue;
            }
            if self.adopt_record() == 0 {
                let _ = timer::timeout(self.leader_timeout(), self.store_first()).await;
                continue;
            }
            let polled = self.host.topology();
            let mut observed = self.observe(&polled).await;
            observed.silent_ms = silent.update(polled.members().map(|(id, _)| id).filter(|id| !observed.answers(*id)));
            observed.overloaded_ms = overloaded.update(observed.overloaded(&polled));
            let _ = timer::timeout(self.leader_timeout(), self.store_plan(&observed)).await;
            self.update_learners(&observed).await;
        }
    }

    async fn store_first(&self) {
        if self.host.batcher.formats.founding().is_some() {
            self.store(Topology { version: 0, ..self.config.topology.clone() }).await;
        }
    }

    async fn observe(&self, topology: &Topology) -> Observed {
        let members: Vec<NodeId> = topology.members().map(|(id, _)| id).collect();
        let reports = self.poll(&members).await;
        Observed { now_ms: self.host.now_ms(), reports, ..Observed::default() }
    }

    async fn store_plan(&self, observed: &Observed) {
        let _writing = self.writing.lock().await;
        let current = self.host.topology();
        let next = current.planned(observed);
        if next != *current
            && let Some(next) = self.store(next).await
        {
            log_plan(&current, &next);
        }
    }

    /// `None` if this node does not lead, or the outcome is unknown.
    pub(super) async fn change_as_leader(
        &self,
        change: &Change,
        is_dry_run: bool,
    ) -> Option<Result<Topology, Refusal>> {
        let observed = match change {
            Change::Join(_) | Change::Drain(_) | Change::Decommission(_) => {
                self.observe(&*self.read_as_leader().await?).await
            }
            Change::AddToken(..)
            | Change::RevokeTokens
            | Change::Undrain(_)
            | Change::Update { .. }
            | Change::Configure(_)
            | Change::Rebalance
            | Change::Report(_) => Observed { now_ms: self.host.now_ms(), ..Observed::default() },
        };
        let _writing = self.writing.lock().await;
        let current = self.read_as_leader().await?;
        let next = current.changed(change, &observed);
        reached!("cluster.change_refused", next.is_err());
        match next {
            Ok(next) if !is_dry_run && next != *current => {
                let stored = self.store(next).await?;
                self.replan.notify_one();
                Some(Ok(stored))
            }
            unchanged => Some(unchanged),
        }
    }

    /// Every member that does not vote is a learner, except for absent edges. `rejoin` replaces the voters' replicas.
    async fn update_learners(&self, observed: &Observed) {
        let Some((engine, basis)) = self.meta().engine().and_then(|engine| Some((engine, engine.basis()?))) else {
            return;
        };
        let (topology, members) = (self.host.topology(), &basis.members);
        let voters: BTreeSet<NodeId> = members.voters().iter().map(|id| id.node()).collect();
        let learning = topology.members().filter(|(_, node)| node.role == NodeRole::Storage || !node.is_absent);
        let learning: BTreeSet<NodeId> = learning.map(|(id, _)| id).filter(|id| !voters.contains(id)).collect();
        let reported = |node: &NodeId| Some(observed.replica(*node, CellId::META)?.id);
        let is_obsolete = |id: &&RaftId| {
            let is_replaced = reported(&id.node()).is_some_and(|now| now != **id);
            // A move may have promoted a later incarnation of a learner that lost its data.
            let is_superseded = members.voters().iter().any(|voter| voter.node() == id.node() && voter > *id);
            is_superseded || (!voters.contains(&id.node()) && (is_replaced || !learning.contains(&id.node())))
        };
        let remove: BTreeSet<RaftId> = members.learners.iter().filter(is_obsolete).copied().collect();
        let add: BTreeSet<RaftId> =
            learning.iter().filter_map(reported).filter(|id| !members.learners.contains(id)).collect();
        if members.settled
            && !(add.is_empty() && remove.is_empty())
            && let Err(reason) = engine.change_learners(&basis, add, remove).await
        {
            tracing::debug!(reason, "the learners of the meta cell are not changed yet");
        }
    }
}

fn log_plan(before: &Topology, after: &Topology) {
    for (group, plan) in &after.groups {
        let old = before.groups.get(group);
        if let Some(task) = plan.task.as_ref().filter(|task| old.and_then(|old| old.task.as_ref()) != Some(task)) {
            tracing::info!(%group, voters = ?plan.voters, task = ?task.kind, "planned a change of a group");
        }
        if let Some(leader) = plan.leader_by_load.filter(|new| old.and_then(|old| old.leader_by_load) != Some(*new)) {
            tracing::info!(%group, %leader, "chose another preferred leader, to spread the load");
        }
    }
    for (id, node) in &after.nodes {
        match before.nodes.get(id) {
            Some(old) if old.state != node.state => tracing::info!(node = %id, "removed from the cluster"),
            Some(old) if node.is_absent && !old.is_absent => tracing::warn!(node = %id, "counts as absent"),
            _ => {}
        }
    }
}
