//! The status and readiness of this node and of the cluster.

mod digest;
pub mod gauges;
pub mod stats;
pub mod troubles;

use std::{collections::BTreeMap, sync::Arc};

use futures::lock::Mutex;
use stakehold_raft::{CellId, NodeId, seal::KeyUsage, topology::NodeState};

use self::digest::{Digests, Pacer};
use super::{
    replica::LocalCells,
    router::{
        Router,
        rpc::{CellReport, NodeReport, PeerRequest, PeerResponse},
    },
};
use crate::api::{CellView, ClusterStatus, NodeView, ReplicaView};

/// A node that takes longer to report its status counts as unreachable.
const REPORT_TIMEOUT_MS: u64 = 500;

pub struct Status {
    router: Arc<Router>,
    replicas: LocalCells,
    /// Locked while hashing, so that concurrent reports share the work.
    digests: Mutex<Digests>,
}

impl Status {
    pub fn new(router: Arc<Router>, replicas: LocalCells) -> Self {
        Self { router, digests: Mutex::default(), replicas }
    }

    /// This node's part of the cluster's status.
    pub async fn report(&self) -> NodeReport {
        let pacer = Pacer::new(&*self.router.world.clock);
        let mut digests = self.digests.lock().await;
        digests.refresh(&self.router.host, &self.replicas, pacer).await;
        let status = self.router.host.status();
        let cells: Vec<CellReport> = status
            .cells
            .iter()
            .map(|(cell, here)| CellReport {
                cell: *cell,
                leader: here.leader.filter(|_| self.is_led(*cell)).map(|NodeId(n)| n),
                term: here.term,
                replica: ReplicaView {
                    node: self.router.world.node.0,
                    applied: here.applied,
                    committed: here.committed,
                    digest: digests.at(*cell, here.applied),
                    halted: here.halted.as_ref().map(|h| format!("at {} of term {}: {}", h.index, h.term, h.message)),
                },
                outbox: here.outbox.iter().map(|(to, waiting)| (*to, *waiting as u64)).collect(),
            })
            .collect();
        let leads = cells.iter().filter(|cell| cell.leader == Some(self.router.world.node.0)).count() as u32;
        let node = NodeView {
            node: self.router.world.node.0,
            incarnation: self
                .router
                .host
                .replicas()
                .map(|group| group.raft_id().incarnation())
                .max()
                .unwrap_or_default(),
            reachable: true,
            leads,
            fsyncs: status.log.syncs,
            log_bytes: status.log.bytes,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            note: troubles::note(&self.router.host, &status).or_else(|| {
                self.router.settings.is_awaited().then(|| self.router.settings.electorate().inherit().err())?
            }),
        };
        NodeReport { node, cells }
    }

    /// Collects and merges the reports of all nodes.
    pub async fn cluster(&self) -> ClusterStatus {
        let nodes: Vec<NodeId> = self.router.host.topology().members().map(|(id, _)| id).collect();
        let deadline = self.router.now_ms() + REPORT_TIMEOUT_MS;
        let reports = futures::future::join_all(nodes.iter().map(|node| async move {
            if *node == self.router.world.node {
                return Some(self.report().await);
            }
            match self.router.request(*node, &PeerRequest::Status, deadline).await {
                Ok(PeerResponse::Status(report)) => Some(report),
                _ => None,
            }
        }))
        .await;

        let mut views = Vec::new();
        let mut cells: BTreeMap<CellId, CellView> = BTreeMap::new();
        for (node, report) in nodes.iter().zip(reports) {
            let Some(report) = report else {
                views.push(NodeView {
                    node: node.0,
                    incarnation: 0,
                    reachable: false,
                    leads: 0,
                    fsyncs: 0,
                    log_bytes: 0,
                    version: String::new(),
                    note: Some("no answer".to_owned()),
                });
                continue;
            };
            for here in report.cells {
                let view = cells.entry(here.cell).or_insert_with(|| CellView {
                    cell: here.cell.to_string(),
                    leader: None,
                    term: 0,
                    replicas: Vec::new(),
                    outbox: Vec::new(),
                });
                if here.term > view.term || (here.term == view.term && view.leader.is_none()) {
                    (view.term, view.leader) = (here.term, here.leader);
                }
                if here.leader == Some(node.0) {
                    view.outbox = here.outbox.iter().map(|(to, waiting)| (to.to_string(), *waiting)).collect();
                }
                view.replicas.push(here.replica);
            }
            views.push(report.node);
        }
        ClusterStatus { cluster: self.cluster_name(), nodes: views, cells: cells.into_values().collect() }
    }

    /// A member's files by encryption key. `None` if it does not answer, or is too old to know the request.
    pub async fn key_usage_of(&self, node: NodeId) -> Option<KeyUsage> {
        if node == self.router.world.node {
            return Some(self.router.host.key_usage());
        }
        match self.router.request(node, &PeerRequest::KeyUsage, self.router.now_ms() + REPORT_TIMEOUT_MS).await {
            Ok(PeerResponse::KeyUsage(usage)) => Some(usage),
            _ => None,
        }
    }

    /// Checks that every cell has a leader, except cells that have lost their quorum. If those counted, no node might
    /// be ready, and a load balancer would take the healthy cells out of service too.
    pub fn check_leaders(&self) -> Result<(), String> {
        if self.router.host.is_draining() {
            return Err("this node is leaving: ask another".into());
        }
        match self.router.host.state() {
            NodeState::Active => {}
            NodeState::Drained => return Err("this node is drained: ask another".into()),
            NodeState::Leaving | NodeState::Removed => return Err("this node is decommissioned: ask another".into()),
        }
        let mut leaderless: Vec<CellId> = self.router.cells.all().filter(|cell| !self.is_led(*cell)).collect();
        if !self.is_led(CellId::META) {
            leaderless.push(CellId::META);
        } else {
            leaderless.retain(|cell| !self.router.host.is_down(*cell, self.router.leaderless_limit()));
        }
        let mut notices = self.router.host.notices();
        if let Some(notice) = leaderless.iter().find_map(|cell| notices.remove(cell)) {
            return Err(notice);
        }
        if !leaderless.is_empty() {
            let names: Vec<String> = leaderless.iter().map(CellId::to_string).collect();
            return Err(format!("no leader for {}", names.join(", ")));
        }
        Ok(())
    }

    /// For a cell without a live replica here, this relies on what peers have reported.
    fn is_led(&self, cell: CellId) -> bool {
        match self.router.host.live_replica(cell) {
            Some(group) => group.is_led() && self.replicas.get(cell).is_none_or(|replica| replica.is_served()),
            None => self.router.host.leader_of(cell).is_some(),
        }
    }

    pub fn cluster_name(&self) -> String {
        let meta = self.router.host.cell(CellId::META);
        meta.and_then(|group| {
            group.read(|replica| replica.machine().meta().founding().map(|founding| founding.cluster.clone()))
        })
        .unwrap_or_default()
    }
}
