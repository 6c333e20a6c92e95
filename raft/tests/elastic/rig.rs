//! Nodes that can join and leave, and a client whose sums show any lost or repeated command.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use stakehold_raft::{
    CellId, Group, Host, HostConfig, NodeId,
    host::{Cluster, ClusterConfig},
    meta::{Meta, MetaOr, WithMeta},
    seam::Clock,
    topology::{Applicant, Change, JoinToken, NodeRole, NodeState, RefusalKind, Topology},
};
use tokio::{task::JoinHandle, time::sleep};

use crate::support::{
    self,
    tally::{Command, Tally},
};

type Nodes = Arc<Mutex<BTreeMap<NodeId, Arc<Cluster<Tally>>>>>;

pub struct Rig {
    pub base: support::Cluster,
    nodes: Nodes,
    first_topologies: BTreeMap<NodeId, Topology>,
}

/// Adds 1 to a cell, or moves 1 to another, until it is stopped.
pub struct Load {
    stop: Arc<AtomicBool>,
    added: Arc<AtomicU64>,
    clients: Vec<JoinHandle<()>>,
}

fn leader(nodes: &Nodes, cell: CellId) -> Option<(NodeId, Arc<Group<WithMeta<Tally>>>)> {
    let nodes = nodes.lock().unwrap();
    nodes.iter().find_map(|(id, node)| Some((*id, node.host().replica(cell).filter(|group| group.can_commit())?)))
}

impl Rig {
    pub fn config(cells: u16, nodes: u16, groups: u16) -> HostConfig {
        let replicas = usize::from(nodes.min(3));
        let extra = vec![CellId::META];
        HostConfig { groups: Some(groups), replicas, extra, ..support::Cluster::config(cells, nodes) }
    }

    pub async fn found(config: HostConfig) -> Self {
        let mut base = support::Cluster::start(HostConfig { members: Vec::new(), ..config.clone() }).await;
        let first_topologies: BTreeMap<_, _> = config.members.iter().map(|m| (m.node, config.topology())).collect();
        base.config = config;
        let mut rig = Self { base, nodes: Nodes::default(), first_topologies };
        for node in rig.first_topologies.clone().into_keys() {
            rig.boot(node).await;
        }
        rig.base.config.found = false;
        rig.until("a topology is stored", |rig| rig.topology().version > 0).await;
        rig
    }

    pub async fn boot(&mut self, node: NodeId) {
        let make = |cell| {
            if cell == CellId::META { WithMeta::Meta(Meta::default()) } else { WithMeta::Cell(Tally::default()) }
        };
        let config = ClusterConfig::new(self.first_topologies[&node].clone());
        let started = Cluster::start(self.base.world(node), self.base.config.clone(), config, make).await;
        let (cluster, inbound) = started.expect("it starts");
        self.base.board.plug(node, inbound);
        self.base.board.cut(node, false);
        self.nodes.lock().unwrap().insert(node, cluster);
    }

    pub async fn crash(&mut self, node: NodeId, seed: u64) {
        self.base.board.unplug(node);
        self.base.disks[&node].crash(seed);
        let cluster = self.nodes.lock().unwrap().remove(&node).expect("it runs");
        cluster.host().stop().await;
    }

    pub fn running(&self) -> Vec<NodeId> {
        self.nodes.lock().unwrap().keys().copied().collect()
    }

    pub fn host(&self, node: NodeId) -> Arc<Host<WithMeta<Tally>>> {
        self.nodes.lock().unwrap()[&node].host().clone()
    }

    pub fn adopt(&self, node: NodeId, topology: Topology) {
        self.nodes.lock().unwrap()[&node].adopt(topology);
    }

    pub fn leader(&self, cell: CellId) -> Option<NodeId> {
        leader(&self.nodes, cell).map(|(id, _)| id)
    }

    /// The newest that any node knows.
    pub fn topology(&self) -> Arc<Topology> {
        self.running().into_iter().map(|node| self.host(node).topology()).max_by_key(|known| known.version).unwrap()
    }

    /// Repeats the change while the cluster is recovering from a crash.
    pub async fn change(&self, change: Change) -> Topology {
        for _ in 0..50 {
            let topology = self.topology();
            let via = self.running().into_iter().rfind(|id| topology.state_of(*id) != Some(NodeState::Removed));
            let cluster = self.nodes.lock().unwrap()[&via.unwrap()].clone();
            match cluster.change(change.clone()).await {
                Ok(topology) => return topology,
                Err(refusal) => assert!([RefusalKind::Conflict, RefusalKind::Unavailable].contains(&refusal.kind)),
            }
            sleep(Duration::from_millis(200)).await;
        }
        panic!("{change:?} is refused");
    }

    pub async fn join(&mut self, role: NodeRole) -> NodeId {
        let hash = [self.first_topologies.len() as u8; 32];
        let token = JoinToken { role, expires_ms: self.base.clock.now_ms() + 600_000, uses: 1, replaces: None };
        self.change(Change::AddToken(hash, token)).await;
        let (quic, http) = (format!("h:{}", hash[0]), "http://h".into());
        let applicant = Applicant { token: hash, key: hash, name: None, role, quic, http, zone: String::new() };
        let topology = self.change(Change::Join(applicant)).await;
        let node = topology.joined_with(&hash).unwrap();
        self.first_topologies.insert(node, topology);
        self.boot(node).await;
        node
    }

    pub async fn until(&self, what: &str, mut condition: impl FnMut(&Self) -> bool) {
        for _ in 0..12_000 {
            if condition(self) {
                return;
            }
            sleep(Duration::from_millis(10)).await;
        }
        for node in self.running() {
            let cluster = self.nodes.lock().unwrap()[&node].clone();
            eprintln!("{node}: {:?}", cluster.overview().await.reports.get(&node));
        }
        panic!("not within two minutes: {what}\n{:?}", self.topology());
    }

    /// Whether every node has just the replicas of the topology, and nothing is left to move.
    pub fn is_settled(&self) -> bool {
        let topology = self.topology();
        let is_in_place = |node: NodeId| {
            let planned = topology.groups_on(node).flat_map(|group| &topology.groups[&group].cells).copied();
            let mut planned: Vec<CellId> = planned.chain([CellId::META]).collect();
            planned.sort_unstable();
            planned.dedup();
            let host = self.host(node);
            host.replicas().map(|group| group.id()).eq(planned) && host.replicas().all(|group| group.is_up_to_date())
        };
        let members = self.running().into_iter().filter(|node| topology.state_of(*node) != Some(NodeState::Removed));
        topology.is_settled() && members.into_iter().all(is_in_place)
    }

    pub fn load(&self) -> Load {
        let (stop, added) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
        let cells = self.base.config.cells;
        let client = |cell: CellId| {
            let (nodes, stop, added) = (self.nodes.clone(), stop.clone(), added.clone());
            tokio::spawn(async move {
                for reference in (0_u64..).take_while(|_| !stop.load(Relaxed)) {
                    let to = CellId((cell.0 + 1 + reference as u16 % (cells.count() - 1)) % cells.count());
                    let adds = reference.is_multiple_of(2);
                    let command =
                        if adds { Command::Add { reference, n: 1 } } else { Command::Move { reference, to, n: 1 } };
                    loop {
                        sleep(Duration::from_millis(50)).await;
                        let proposal = leader(&nodes, cell)
                            .and_then(|(_, group)| group.propose(MetaOr::Cell(command.clone())).ok());
                        if let Some(proposal) = proposal
                            && matches!(tokio::time::timeout(Duration::from_secs(2), proposal).await, Ok(Ok(_)))
                        {
                            break;
                        }
                    }
                    added.fetch_add(adds.into(), Relaxed);
                }
            })
        };
        Load { clients: cells.all().map(client).collect(), stop, added }
    }

    /// Stops the load, and checks that all replicas agree and hold every acknowledged command once.
    pub async fn audit(&self, load: Load) {
        load.stop.store(true, Relaxed);
        self.until("the clients finish", |_| load.clients.iter().all(JoinHandle::is_finished)).await;
        let replicas = |cell| self.running().into_iter().filter_map(move |node| self.host(node).replica(cell));
        let cells = || self.base.config.cells.all();
        self.until("the replicas agree and the outboxes are empty", |rig| {
            let agree = |cell| {
                let mut digests = replicas(cell).map(|group| group.read(|replica| replica.digest()));
                let first = digests.next();
                digests.all(|digest| Some(digest) == first)
                    && replicas(cell).all(|group| group.status().outbox.is_empty())
            };
            rig.is_settled() && cells().all(agree)
        })
        .await;
        let total = |cell| replicas(cell).next().unwrap().read(|replica| replica.machine().cell().total);
        assert_eq!(cells().map(total).sum::<i64>(), load.added.load(Relaxed) as i64);
        assert!(load.added.load(Relaxed) > 50, "the load ran");
    }
}
