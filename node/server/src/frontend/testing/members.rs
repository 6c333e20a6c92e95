//! Members that change by the real rules, without Raft. Node 1 can sign, and each group's first voter leads.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::ready,
    sync::{Arc, Mutex},
};

use futures::future::BoxFuture;
use stakehold_raft::{
    CellId, Cells, HostConfig, NodeId,
    host::Overview,
    seam::Clock,
    topology::{Change, NodeReport, Observed, Refusal, ReplicaReport, Topology},
};

use super::Counting;
use crate::frontend::service::membership::{MemberSource, Membership};

pub struct FakeMembers {
    pub topology: Mutex<Topology>,
    /// The nodes that do not report.
    pub silent: Mutex<BTreeSet<NodeId>>,
    clock: Arc<dyn Clock>,
}

impl FakeMembers {
    /// Four founders without addresses.
    pub fn new(clock: Arc<dyn Clock>) -> Arc<Self> {
        let mut config = HostConfig::new(Cells::new(4).unwrap(), (1..=4).map(NodeId));
        config.extra = vec![CellId::META];
        let mut topology = Topology { version: 1, ..config.topology() };
        topology.groups.get_mut(&CellId::META).unwrap().voters = topology.target()[&CellId::META].clone();
        Arc::new(Self { topology: Mutex::new(topology), silent: Mutex::default(), clock })
    }

    pub(crate) fn membership(self: &Arc<Self>) -> Membership {
        let entropy = Arc::new(Counting::default());
        Membership { cluster: self.clone(), entropy, ca: vec![1; 8], settings: BTreeMap::new(), votes: BTreeMap::new() }
    }

    /// Runs one round of the planner.
    pub fn plan(&self) {
        let mut topology = self.topology.lock().unwrap();
        *topology = Topology { version: topology.version + 1, ..topology.planned(&self.observe(&topology)) };
    }

    fn observe(&self, topology: &Topology) -> Observed {
        let report = |node: NodeId| {
            let replica = |group: CellId| {
                let plan = &topology.groups[&group];
                let leads = plan.voters[0] == node;
                let stage = (leads && plan.task.is_some()).then(|| "copying".into());
                (group, ReplicaReport { leads, is_healthy: true, stage, ..ReplicaReport::default() })
            };
            let replicas = topology.groups_on(node).map(replica).collect();
            (node, NodeReport { version: topology.version, can_sign: node == NodeId(1), busy_percent: 7, replicas })
        };
        let silent = self.silent.lock().unwrap();
        let reports = topology.members().map(|(id, _)| id).filter(|id| !silent.contains(id)).map(report).collect();
        Observed { now_ms: self.clock.now_ms(), reports, ..Observed::default() }
    }
}

impl MemberSource for FakeMembers {
    fn overview(self: Arc<Self>) -> BoxFuture<'static, Overview> {
        let topology = Arc::new(self.topology.lock().unwrap().clone());
        Box::pin(ready(Overview { reports: self.observe(&topology).reports, topology }))
    }

    fn change(self: Arc<Self>, change: Change, is_dry_run: bool) -> BoxFuture<'static, Result<Topology, Refusal>> {
        let mut topology = self.topology.lock().unwrap();
        let mut next = topology.changed(&change, &self.observe(&topology));
        if let Some(next) = next.as_mut().ok().filter(|_| !is_dry_run) {
            next.version += 1;
            topology.clone_from(next);
        }
        Box::pin(ready(next))
    }
}
