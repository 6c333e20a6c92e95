//! Lets a cluster's members and replicas change while it serves.
//!
//! The meta cell stores the [`Topology`]. Three roles act on it, and none keeps durable state of its own, so any of
//! them can be interrupted at any step:
//!
//! - `planner`, on the meta leader, polls the nodes, applies [changes](Change) and begins moves and splits.
//! - `mover`, on each group's leader, changes the Raft membership and reports the result.
//! - `replicas`, on every node, creates and deletes local replicas.
//!
//! `store` keeps the topology in the meta cell and in a local file, `report` describes this node, and `rpc` has the
//! messages between them.

mod mover;
mod planner;
mod replicas;
mod report;
mod rpc;
mod store;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use tokio::{
    sync::{Notify, mpsc},
    time::Instant,
};

use self::rpc::{Request, Response};
use super::{Host, HostConfig, HostError, start::Elastic};
use crate::{
    ids::{CellId, NodeId},
    machine::Machine,
    meta::WithMeta,
    seam::{Inbound, World},
    timer,
    topology::{Change, NodeReport, Refusal, RefusalKind, Topology},
};

/// Election timeouts for which a change waits for the meta leader, and the least such time.
const CHANGE_ELECTIONS: u32 = 12;
const CHANGE_TIMEOUT_MIN: Duration = Duration::from_secs(6);
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The settings that a [`Cluster`] needs beside its [`HostConfig`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ClusterConfig {
    /// Used until the node has saved a newer one. A founder starts with [`HostConfig::topology`], to which it may add
    /// addresses and zones. Another node starts with the answer to its join.
    pub topology: Topology,
    /// See [`NodeReport::can_sign`].
    pub can_sign: bool,
}

impl ClusterConfig {
    pub fn new(topology: Topology) -> Self {
        Self { topology, can_sign: false }
    }
}

/// A topology, and the reports of the members that answered.
#[derive(Clone, Debug)]
pub struct Overview {
    pub topology: Arc<Topology>,
    pub reports: BTreeMap<NodeId, NodeReport>,
}

/// A host whose members and replicas can change.
pub struct Cluster<M: Machine> {
    host: Arc<Host<WithMeta<M>>>,
    config: ClusterConfig,
    make: Box<dyn Fn(CellId) -> WithMeta<M> + Send + Sync>,
    state: Mutex<State>,
    /// Held on the meta leader from reading the topology until its successor is committed.
    writing: tokio::sync::Mutex<()>,
    /// Starts the planner's next round early.
    replan: Notify,
}

#[derive(Default)]
struct State {
    /// The progress of each task that this node carries out.
    stages: BTreeMap<CellId, String>,
    /// Local replicas that may be deleted at any moment, and therefore must not be offered to a leader.
    withheld: BTreeSet<CellId>,
    load: report::Load,
    /// The version of each peer's topology, as of its last report.
    versions: BTreeMap<NodeId, u64>,
    polled_at: Option<Instant>,
}

impl<M: Machine> fmt::Debug for Cluster<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").field("host", &self.host).finish_non_exhaustive()
    }
}

impl<M: Machine> Cluster<M> {
    /// Like [`Host::start`]. `config` describes the founding, even on a node that joined later, and its `extra` must
    /// be the meta cell. [`Host::stop`] stops everything.
    ///
    /// # Errors
    /// See [`Host::start`].
    pub async fn start(
        world: World,
        config: HostConfig,
        cluster_config: ClusterConfig,
        make: impl Fn(CellId) -> WithMeta<M> + Send + Sync + 'static,
    ) -> Result<(Arc<Self>, Arc<dyn Inbound>), HostError> {
        config.check_values().map_err(HostError::Config)?;
        let saved = store::load(&*world.disk).await?.filter(|saved| saved.version >= cluster_config.topology.version);
        let topology = saved.unwrap_or_else(|| cluster_config.topology.clone());
        if config.extra != [CellId::META] || topology.state_of(world.node).is_none() {
            return Err(HostError::Config(format!("{} is not among the members of a meta cell", world.node)));
        }
        let (requests, incoming) = mpsc::unbounded_channel();
        let (host, inbound) = Host::open(world, config, &make, Some(Elastic { topology, requests })).await?;
        let (state, writing, replan) = Default::default();
        let cluster = Arc::new(Self { host, config: cluster_config, make: Box::new(make), state, writing, replan });
        let host = &cluster.host;
        host.local().groups.values().for_each(|group| cluster.spawn_mover(group));
        if !host.local().groups.contains_key(&CellId::META)
            && let Err(reason) = cluster.create_replica(CellId::META).await
        {
            host.stop().await;
            return Err(HostError::Cell { cell: CellId::META, reason });
        }
        host.permanent
            .get_or_init(|| host.replica(CellId::META).map(|meta| (CellId::META, meta)).into_iter().collect());
        host.spawn(cluster.clone().serve(incoming));
        host.spawn(cluster.clone().follow_meta());
        host.spawn(cluster.clone().fetch_when_unpolled());
        host.spawn(cluster.clone().keep_handles());
        host.spawn(cluster.clone().keep_replicas());
        host.spawn(cluster.clone().plan());
        Ok((cluster, inbound))
    }

    pub fn host(&self) -> &Arc<Host<WithMeta<M>>> {
        &self.host
    }

    /// Takes over a topology that came from a member by another way than the mesh, if it is newer.
    pub fn adopt(&self, topology: Topology) {
        self.host.adopt(topology);
    }

    /// Has the meta leader make a change. Returns the topology after it, which this node then knows.
    ///
    /// # Errors
    /// See [`RefusalKind`].
    pub async fn change(&self, change: Change) -> Result<Topology, Refusal> {
        let topology = self.ask_planner(&Request::Change { change, is_dry_run: false }).await?;
        self.host.adopt(topology.clone());
        Ok(topology)
    }

    /// Like [`change`](Self::change), but changes nothing.
    ///
    /// # Errors
    /// See [`RefusalKind`].
    pub async fn dry_run(&self, change: Change) -> Result<Topology, Refusal> {
        self.ask_planner(&Request::Change { change, is_dry_run: true }).await
    }

    /// Polls all members. Needs no quorum.
    pub async fn overview(&self) -> Overview {
        let topology = self.host.topology();
        let members: Vec<NodeId> = topology.members().map(|(id, _)| id).collect();
        Overview { reports: self.poll(&members).await, topology }
    }

    async fn ask_planner(&self, request: &Request) -> Result<Topology, Refusal> {
        let deadline = Instant::now() + CHANGE_TIMEOUT_MIN.max(self.host.config.election.1 * CHANGE_ELECTIONS);
        while Instant::now() < deadline {
            match timer::timeout_at(deadline, self.ask_meta_leader(request)).await {
                Ok(Some(Response::Topology(Some(topology)))) => return Ok(topology),
                Ok(Some(Response::Refused(refusal))) => return Err(refusal),
                _ => timer::sleep(RETRY_PAUSE).await,
            }
        }
        Err(RefusalKind::Unavailable.because("The meta cell has no leader that answers; try again."))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no code that holds this lock panics")
    }
}
