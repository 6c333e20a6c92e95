//! A cluster in one thread, for measurements that can be repeated. It has `init`'s defaults, the real mesh and the HTTP
//! front end. Disks, sockets, time and randomness are virtual, and the ledger log is left out.

use std::{
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use anyhow::{Context as _, Error};
use futures::future::try_join_all;
use rand::{Rng as _, SeedableRng as _, rngs::StdRng};
use stakehold_actors::api::Principal;
use stakehold_common::auth::new_token;
use stakehold_raft::{
    Cells, NodeId,
    disk::{Faults, MemDisk},
    seal::Keyring,
    seam::{Clock, Entropy, Fate, World},
};
use tokio::{io::DuplexStream, sync::Semaphore, time::Instant};
use tokio_util::sync::CancellationToken;

use super::{host_config, http_limits, record, start_kernel};
use crate::{
    config::Config,
    frontend::{http::server::connect_in_memory, service::Api},
    identity::{
        ClusterId, format_for,
        founding::{Founding, FoundingRecord, Member, REPLICAS, cells_for, token_hash},
        pki::{Authority, Credentials},
    },
    server::{
        gateway::Gateway,
        mesh::{Mesh, MeshConfig, in_memory::Network},
    },
    sys::threads::Threads,
};

/// The time that a packet or a sync takes: one tick of tokio's timers.
const LATENCY: Duration = Duration::from_millis(1);
const CLUSTER: ClusterId = ClusterId(1);
const FOUNDED_AT_MS: u64 = 1_790_000_000_000;

pub struct Cluster {
    pub operator_token: String,
    nodes: Vec<(Arc<Api>, Arc<Semaphore>)>,
}

impl Cluster {
    /// Returns once the cluster is founded. It runs until the runtime ends, whose clock must be paused.
    pub async fn start(nodes: u16) -> Result<Self, Error> {
        let operator_token = new_token(Principal::Operator, &Seeded::new(NodeId(0)));
        let member = |id| Member { id, quic: address(id).to_string(), http: String::new(), zone: String::new() };
        let base = Founding {
            format: format_for(Some(nodes)),
            cluster: CLUSTER,
            founded_at: FOUNDED_AT_MS,
            cells: Cells::new(cells_for(nodes)).map_err(Error::msg)?,
            replicas: REPLICAS,
            members: (1..=nodes).map(NodeId).map(member).collect(),
            operator_token_hash: token_hash(&operator_token),
        };
        base.check().map_err(Error::msg)?;
        let founding = FoundingRecord::of_founders(base, Some(nodes));
        let (authority, network) = (Authority::create(CLUSTER, FOUNDED_AT_MS)?, Network::start(|_, _| vec![LATENCY]));
        let starts = founding.members.iter().map(|member| start(member.id, &founding, &authority, &network));
        Ok(Self { operator_token, nodes: try_join_all(starts).await? })
    }

    /// Opens an HTTP connection. The nodes take the clients in turn.
    pub fn connect(&self, client: usize) -> Result<DuplexStream, Error> {
        let (api, slots) = &self.nodes[client % self.nodes.len()];
        connect_in_memory(api, slots, (Ipv4Addr::LOCALHOST, 0).into()).context("the node has too many connections")
    }
}

fn address(node: NodeId) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, node.0).into()
}

async fn start(
    node: NodeId,
    founding: &FoundingRecord,
    authority: &Authority,
    network: &Arc<Network>,
) -> Result<(Arc<Api>, Arc<Semaphore>), Error> {
    let config = Config::parse(&format!("node = {}", node.0), "memory", Path::new(""), &[])?;
    let issued = authority.issue(node, &[], FOUNDED_AT_MS)?;
    let credentials =
        Credentials::from_pem(authority.cert_pem.as_bytes(), issued.cert_pem.as_bytes(), issued.key_pem.as_bytes())?;
    let (listen, limits) = (address(node), config.mesh.clone());
    let mesh_config = MeshConfig { node, cluster: CLUSTER, life: FOUNDED_AT_MS, listen, limits };
    let mesh = Mesh::over(network.socket(listen), mesh_config, credentials, FOUNDED_AT_MS)?;
    let disk = MemDisk::new(node.0.into());
    disk.set_faults(Faults { sync_delay: (LATENCY, LATENCY), ..Faults::default() });
    let world = World {
        node,
        clock: Arc::new(VirtualClock(Instant::now())),
        entropy: Arc::new(Seeded::new(node)),
        disk: Arc::new(disk),
        net: mesh.clone(),
        fate: Arc::new(Panic),
    };
    let host = host_config(&config, founding, Keyring::default(), true);
    let (kernel, _, inbound) = start_kernel(world.clone(), &config, founding, host, false).await?;
    mesh.start_with_groups(founding.peers(node, &config.peers), founding.groups, inbound)?;
    kernel.settle(&record(founding.base.clone())).await;

    let limits = http_limits(&config, &Threads::default());
    let slots = Arc::new(Semaphore::new(limits.connections_max));
    let api =
        Api::new(Arc::new(Gateway(kernel.exchange)), world.clock, world.entropy, limits, CancellationToken::new());
    api.limit_work(config.limits.account_work_ms);
    Ok((api, slots))
}

struct VirtualClock(Instant);

impl Clock for VirtualClock {
    fn now_ms(&self) -> u64 {
        FOUNDED_AT_MS + self.0.elapsed().as_millis() as u64
    }

    fn monotonic_ns(&self) -> u64 {
        self.0.elapsed().as_nanos() as u64
    }
}

struct Seeded(Mutex<StdRng>);

impl Seeded {
    fn new(node: NodeId) -> Self {
        Self(Mutex::new(StdRng::seed_from_u64(node.0.into())))
    }
}

impl Entropy for Seeded {
    fn next_u64(&self) -> u64 {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).next_u64()
    }
}

struct Panic;

impl Fate for Panic {
    fn end(&self, reason: &str) {
        panic!("a node has failed: {reason}");
    }
}
