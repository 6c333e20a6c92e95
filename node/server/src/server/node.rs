//! Assembles one node: data directory, mesh, host, exchange and front ends. `serve` runs one per process, `dev` three.
//!
//! This module holds only wiring, but its order matters. Start-up checks run before any cluster data is modified.
//! Shutdown reverses start-up, so that no response is sent for data that is not durable.

mod check;
mod cluster;
mod exchange_ports;
#[cfg(feature = "test-util")]
pub mod in_memory;

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use stakehold_actors::{
    domain::cell::Cell,
    shell::{Exchange, Limits as ExchangeLimits},
};
use stakehold_raft::{
    CellId, HostConfig, NodeId,
    disk::RealDisk,
    host::{Cluster, HostError},
    placement::Member,
    seal::Keyring,
    seam::{Clock, Inbound, World},
    topology::NodeState,
};
use tokio::{net::TcpListener, sync::mpsc, task::JoinHandle};
use tokio_util::sync::CancellationToken;

pub use self::check::check;
use crate::{
    config::Config,
    frontend::{
        exchange_api, http, quic,
        service::{Api, dev::NodeControl, limits},
    },
    identity::{
        self, DataDir, IdentityError, Standing,
        founding::{Founding, FoundingError, FoundingRecord},
        key_source,
        pki::{self, Credentials, PkiError},
    },
    server::{
        admission::{self, Admission},
        backup::Backup,
        founder::NodeFounder,
        gateway::Gateway,
        kernel::{Kernel, Record},
        ledger_log,
        mesh::{Mesh, MeshConfig, MeshError},
        otlp::{self, Exporter},
        payments::{self, Providers},
    },
    sys::{
        descriptors, files, text,
        threads::Threads,
        world::{NodeFate, SystemClock, SystemEntropy},
    },
};

/// Why a node failed to start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Founding(#[from] FoundingError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Mesh(#[from] MeshError),
    #[error(transparent)]
    Pki(#[from] PkiError),
    #[error("{path} cannot be read ({error}); `stakehold init` writes it.")]
    File { path: String, error: String },
    #[error("The HTTP address {address} is taken; stop the process that uses it or set `listen.http` to another.")]
    HttpTaken { address: SocketAddr },
    #[error("The HTTP address {address} cannot be used ({error}); set `listen.http` to an address of this machine.")]
    HttpBind { address: SocketAddr, error: std::io::Error },
    #[error("Replication cannot start: {0}.")]
    Host(#[from] HostError),
    #[error("TLS for HTTP cannot be set up: {0}.")]
    Tls(String),
    #[error("The address {address} cannot be used ({error}); set `{setting}` to a free address of this machine.")]
    Bind { setting: &'static str, address: SocketAddr, error: std::io::Error },
    #[error(
        "{cert} and {key} are not a PEM certificate and its key; check `tls.exchange_cert` and `tls.exchange_key`."
    )]
    ExchangeTls { cert: String, key: String },
    #[error("A front-end thread cannot be started ({0}); lower `frontend_threads`.")]
    Threads(std::io::Error),
    #[error("{path} is not the key of this cluster's CA; set `tls.ca_key` to the ca.key that `stakehold init` wrote.")]
    WrongCaKey { path: String },
    #[error("{node} was removed from the cluster; to use this machine again, join it with an empty directory.")]
    Removed { node: NodeId },
    #[error("The OTLP export cannot start: {0}.")]
    Otlp(String),
    #[error("{0}")]
    Keys(String),
    #[error("{0}")]
    LedgerLog(String),
    #[error("{0}")]
    Payments(String),
    #[error("{0}")]
    Site(String),
}

/// A running node.
pub struct Node {
    config: Config,
    kernel: Kernel,
    mesh: Arc<Mesh>,
    http: SocketAddr,
    stop: CancellationToken,
    fate: mpsc::Receiver<String>,
    front: Vec<JoinHandle<()>>,
    threads: Threads,
    permit_granted: CancellationToken,
    exporter: Option<Exporter>,
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node").field("node", &self.config.node).field("http", &self.http).finish_non_exhaustive()
    }
}

impl Node {
    /// Starts the node on the current runtime. Returns once it is listening; it may still be waiting for its peers
    /// ([`Exchange::ready`]).
    ///
    /// # Errors
    /// See [`StartError`]. The cluster's replicated state is unchanged.
    pub async fn start(config: Config) -> Result<Self, StartError> {
        Self::start_with(config, None).await
    }

    /// As [`Node::start`]. With `control`, the node serves `/v1/dev`.
    ///
    /// Async code is compiled in the crate that polls it, so a plain function boxes it here.
    pub fn start_with(config: Config, control: Option<NodeControl>) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(Self::assemble(config, control))
    }

    async fn assemble(config: Config, control: Option<NodeControl>) -> Result<Self, StartError> {
        let founding = FoundingRecord::load(&config.founding, config.node)?;
        let credentials = credentials(&config)?;
        let keys = encryption_keys(&config).await?;
        let log_settings = ledger_log::Settings::load(&config).map_err(StartError::LedgerLog)?;
        let providers = Providers::load(&config).map_err(StartError::Payments)?;
        let site = super::site::load(&config, control.is_some()).map_err(StartError::Site)?;
        let clock = Arc::new(SystemClock::default());
        let now = clock.now_ms();
        let authority = cluster::authority(&config, &founding, now)?;
        let exporter = otlp::open(&config, &founding.cluster.to_string()).map_err(StartError::Otlp)?;
        let listener = listen(config.listen_http).await.map_err(|error| prefer_lock_error(&config, error))?;
        let http =
            listener.local_addr().map_err(|error| StartError::HttpBind { address: config.listen_http, error })?;
        let exchange_ports = exchange_ports::open(&config).await.map_err(|error| prefer_lock_error(&config, error))?;
        let metrics_port = listen_for_metrics(&config).await.map_err(|error| prefer_lock_error(&config, error))?;
        let mesh_config = MeshConfig {
            node: config.node,
            cluster: founding.cluster,
            life: now,
            listen: config.listen_quic,
            limits: config.mesh.clone(),
        };
        let tls = if config.tls_http { Some(http_tls(&credentials)?) } else { None };
        let ends_ms = credentials.ends_ms;
        let mesh =
            Mesh::bind(mesh_config, credentials, now).map_err(|error| prefer_lock_error(&config, error.into()))?;
        let quic = mesh.local_addr().map_err(|error| MeshError::binding(config.listen_quic, error))?;
        let mut data = DataDir::open_for(&config.data, &founding, config.node)?;
        let standing = match data.standing() {
            Standing::RejoinOnly if founding.joined.is_some() => {
                "The node has joined, and gets its data from its peers."
            }
            standing => standing.sentence(),
        };
        tracing::info!(node = %config.node, data = %config.data.display(), "{standing}");
        match data.standing() {
            Standing::MayFound => data.begin_founding()?,
            Standing::RejoinOnly => data.begin_rejoining()?,
            Standing::Founding | Standing::Member => {}
        }
        // Before the first encrypted write. A later key is recorded only once the files have opened.
        if !data.is_encrypted() {
            data.record_key(&keys)?;
        }

        let (fate, reasons) = NodeFate::new();
        let world = World {
            node: config.node,
            clock: clock.clone(),
            entropy: Arc::new(SystemEntropy),
            disk: Arc::new(data.disk()),
            net: mesh.clone(),
            fate: Arc::new(fate),
        };
        let found = data.standing() == Standing::Founding;
        let host_config = host_config(&config, &founding, keys.clone(), found);
        let (kernel, cluster, inbound) =
            start_kernel(world, &config, &founding, host_config, authority.is_some()).await?;

        if kernel.host.state() == NodeState::Removed {
            kernel.host.stop().await;
            return Err(StartError::Removed { node: config.node });
        }
        if let Err(error) = data.record_key(&keys) {
            kernel.host.stop().await;
            return Err(error.into());
        }
        mesh.start_with_groups(BTreeMap::new(), founding.groups, inbound)?;

        let stop = CancellationToken::new();
        let keep_peers = admission::keep_peers(cluster.clone(), mesh.clone(), config.peers.clone());
        tokio::spawn(stop.clone().run_until_cancelled_owned(keep_peers));
        let threads = Threads::start(config.frontend_threads).await.map_err(StartError::Threads)?;
        let limits = http_limits(&config, &threads);
        let api =
            Api::new(Arc::new(Gateway(kernel.exchange.clone())), clock, Arc::new(SystemEntropy), limits, stop.clone());
        api.use_threads(&threads);
        let admission = Admission {
            cluster: cluster.clone(),
            founding: founding.clone(),
            authority,
            clock: api.clock.clone(),
            exchange: kernel.exchange.clone(),
            api: api.clone(),
        };
        tokio::spawn(stop.clone().run_until_cancelled_owned(Arc::new(admission).serve(mesh.accept_admissions())));
        if let Some(exporter) = &exporter {
            otlp::connect(exporter, &config, &kernel.exchange, &api);
        }
        api.metrics.certificates_end(ends_ms);
        tokio::spawn(stop.clone().run_until_cancelled_owned(api.metrics.watch_node(config.node, api.clock.clone())));
        api.allow_origins(config.cors_origins.clone());
        api.use_access(config.access.clone());
        api.use_site(site);
        let exchange = kernel.exchange.clone();
        tokio::spawn(
            stop.clone().run_until_cancelled_owned(api.clone().send_notices(move || exchange.waiting_notices())),
        );
        api.limit_work(config.limits.account_work_ms);
        api.announce_http3(quic.port());
        let membership = cluster::membership(&config, &cluster)?;
        api.membership.get_or_init(|| membership);
        super::forecast::start(&kernel, &api);
        api.use_backup(Arc::new(Backup { kernel: kernel.clone(), clock: api.clock.clone() }));
        ledger_log::start(log_settings, &kernel.exchange, founding.cells, &api)
            .map_err(|error| StartError::LedgerLog(format!("The ledger log's thread cannot be started: {error}.")))?;
        payments::measure(&kernel.exchange, &api);
        if let Some(providers) = providers {
            payments::start(providers, &kernel.exchange, &api);
        }
        let permit_granted = CancellationToken::new();
        if let Some(control) = control {
            api.node_control.get_or_init(|| control);
        } else if founding.joined.is_none() {
            let needs_permit = data.standing() == Standing::RejoinOnly;
            let founder = NodeFounder::new(cluster, founding.base.clone(), needs_permit, permit_granted.clone());
            api.founder.get_or_init(|| Box::new(founder));
        }
        tokio::spawn(stop.clone().run_until_cancelled_owned(warn_of_expiry(config.node, ends_ms, api.clock.clone())));
        let serving = api.clone();
        let mut front = vec![
            tokio::spawn(async move {
                if let Err(error) = http::server::serve(listener, tls, serving).await {
                    tracing::error!(%error, "HTTP has ended");
                }
            }),
            tokio::spawn(http::http3::serve(api.clone(), mesh.accept_http3())),
            tokio::spawn(quic::serve(api.clone(), mesh.accept_clients())),
        ];
        front.extend(metrics_port.map(|listener| tokio::spawn(http::metrics::serve(listener, api.clone()))));
        front.extend(exchange_ports.map(|ports| tokio::spawn(exchange_api::serve(ports, api))));
        tokio::spawn(settle(kernel.clone(), data, founding.base));
        tokio::spawn(stop.clone().run_until_cancelled_owned(log_when_ready(config.node, kernel.exchange.clone())));
        Ok(Self { config, kernel, mesh, http, stop, fate: reasons, front, threads, permit_granted, exporter })
    }

    /// The bound HTTP address.
    pub fn http(&self) -> SocketAddr {
        self.http
    }

    /// The bound QUIC address.
    ///
    /// # Errors
    /// If the socket cannot be queried.
    pub fn quic(&self) -> std::io::Result<SocketAddr> {
        self.mesh.local_addr()
    }

    pub fn exchange(&self) -> &Arc<Exchange> {
        &self.kernel.exchange
    }

    /// Is cancelled when `stakehold found` has granted this empty node a permit, which takes a restart.
    pub fn permit_granted(&self) -> CancellationToken {
        self.permit_granted.clone()
    }

    /// Runs until `leave` resolves or the node is removed, then drains. A fatal error stops the node without a drain.
    ///
    /// # Errors
    /// The fatal error, such as a failed fsync or a corrupt file.
    pub async fn run(mut self, leave: impl Future<Output = ()>) -> Result<(), String> {
        let reason = tokio::select! {
            biased;
            reason = self.fate.recv() => reason,
            () = leave => None,
            () = cluster::removed(&self.kernel.host) => None,
        };
        if let Some(reason) = reason {
            self.stop.cancel();
            self.mesh.close().await;
            self.threads.stop();
            return Err(reason);
        }
        self.boxed_drain().await;
        Ok(())
    }

    /// See [`Self::start_with`] for the reason.
    fn boxed_drain(self) -> BoxFuture<'static, ()> {
        Box::pin(self.drain())
    }

    /// Transfers leadership, finishes in-flight requests, then closes the mesh. In this order the last requests are
    /// served by the new leaders, which this node's exit does not disturb.
    async fn drain(self) {
        tracing::info!(node = %self.config.node, "draining");
        if self.permit_granted.is_cancelled() {
            // The node is empty. While its last requests finish, the other founders must not take it in as a node that
            // lost its data: it would then found with an incarnation that they have replaced.
            self.mesh.close().await;
        }
        // Readiness fails from now on, and a load balancer needs the delay to notice.
        let delay = if self.permit_granted.is_cancelled() { Duration::ZERO } else { self.config.drain_delay };
        tokio::join!(self.kernel.host.drain(self.config.drain), tokio::time::sleep(delay));
        self.stop.cancel();
        for task in self.front {
            // Front ends limit their own drain time; one that panicked has nothing left to finish.
            let _ = tokio::time::timeout(self.config.drain, task).await;
        }
        self.kernel.host.stop().await;
        self.mesh.close().await;
        self.threads.stop();
        tracing::info!(node = %self.config.node, "stopped");
        if let Some(exporter) = self.exporter {
            exporter.flush().await;
        }
    }
}

async fn start_kernel(
    world: World,
    config: &Config,
    founding: &FoundingRecord,
    host: HostConfig,
    can_sign: bool,
) -> Result<(Kernel, Arc<Cluster<Cell>>, Arc<dyn Inbound>), HostError> {
    let limits = ExchangeLimits {
        account_work_ms: config.limits.account_work_ms,
        resting_orders: config.limits.resting_orders,
        ballot: Some(Arc::new(cluster::ballot(config, founding))),
        ..ExchangeLimits::default()
    };
    let cluster = cluster::cluster_config(founding, &host, can_sign);
    Kernel::start_elastic(world, (host, cluster), limits, |id, cells| Cell::new(id, cells).for_clients()).await
}

fn record(founding: Founding) -> Record {
    Record {
        operator_token_hash: founding.operator_token_hash,
        cluster: founding.cluster.to_string(),
        members: founding.members.into_iter().map(|member| (member.id, member.zone)).collect(),
    }
}

/// Waits for founding or rejoining to complete, then records that in the data directory.
async fn settle(kernel: Kernel, mut data: DataDir, founding: Founding) {
    kernel.settle(&record(founding)).await;
    if data.standing() != Standing::Member
        && let Err(error) = data.settled()
    {
        tracing::error!(%error, "the data directory could not be marked as settled");
    }
}

/// Logs once when the node first becomes ready.
async fn log_when_ready(node: NodeId, exchange: Arc<Exchange>) {
    while exchange.ready().is_err() {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    tracing::info!(%node, "ready: all cells whose nodes are up have a leader");
}

/// Warns daily once the node's certificates are close to expiry.
async fn warn_of_expiry(node: NodeId, ends_ms: u64, clock: Arc<dyn Clock>) {
    loop {
        if let Some(days) = pki::days_left(ends_ms, clock.now_ms()) {
            tracing::warn!(%node, days, "certificates end soon: `stakehold init --renew` makes new ones");
        }
        tokio::time::sleep(Duration::from_hours(24)).await;
    }
}

pub(super) fn host_config(config: &Config, founding: &FoundingRecord, keys: Keyring, found: bool) -> HostConfig {
    let mut host = HostConfig::new(founding.cells, []);
    host.members = founding.members.iter().map(|member| Member::from(member.id)).collect();
    host.groups = founding.groups;
    host.balanced = founding.balanced;
    host.extra = vec![CellId::META];
    host.replicas = usize::from(founding.replicas);
    host.found = found;
    host.format = config.format;
    host.oldest_format = stakehold_actors::domain::past::format::OLDEST_SERVED;
    // Keep rollback possible: for every format, some older version cannot read carried-forward log entries.
    host.carry_forward = !config.format_held;
    host.identity = founding.fingerprint();
    host.keys = keys;
    host.segment_bytes = config.wal.segment_bytes;
    host.reserve_bytes = config.wal.reserve_bytes;
    host.scrub_every = config.scrub_every;
    host.renew_log_every = Some(Duration::from_secs(config.snapshot.every_s));
    host.heartbeat = Duration::from_millis(config.raft.heartbeat_ms);
    host.election =
        (Duration::from_millis(config.raft.election_min_ms), Duration::from_millis(config.raft.election_max_ms));
    host.snapshot_every = config.snapshot.every_entries;
    host.keep_log = config.snapshot.keep_entries;
    host
}

fn http_limits(config: &Config, threads: &Threads) -> limits::Limits {
    // Each TCP front end has its own connection slots, and all of them need descriptors.
    let pools = 1 + usize::from(config.exchange_api.is_on());
    limits::Limits {
        body_bytes_max: config.limits.body_bytes,
        connections_max: descriptors::for_clients_on(threads.count(), config.limits.connections * pools) / pools,
        per_connection_max: config.limits.in_flight_per_connection,
        in_flight_max: config.limits.in_flight,
        account_rate: config.limits.account_rate,
        account_burst: config.limits.account_burst,
        account_feeds: config.limits.account_feeds,
        drain_time: config.drain,
        ..limits::Limits::default()
    }
}

/// A process that has locked the data directory probably holds the ports too, so report it instead of the port.
fn prefer_lock_error(config: &Config, error: StartError) -> StartError {
    match RealDisk::holder(&config.data) {
        Some(pid) => IdentityError::Locked { path: config.data.display().to_string(), pid }.into(),
        None => error,
    }
}

async fn listen(address: SocketAddr) -> Result<TcpListener, StartError> {
    TcpListener::bind(address).await.map_err(|error| match error.kind() {
        std::io::ErrorKind::AddrInUse => StartError::HttpTaken { address },
        _ => StartError::HttpBind { address, error },
    })
}

async fn listen_for_metrics(config: &Config) -> Result<Option<TcpListener>, StartError> {
    let Some(address) = config.listen_metrics else { return Ok(None) };
    let failed = |error| StartError::Bind { setting: "listen.metrics", address, error };
    TcpListener::bind(address).await.map(Some).map_err(failed)
}

fn http_tls(credentials: &Credentials) -> Result<Arc<rustls::ServerConfig>, StartError> {
    let failed = |error: rustls::Error| StartError::Tls(error.to_string());
    let mut tls = rustls::ServerConfig::builder_with_provider(pki::provider())
        .with_safe_default_protocol_versions()
        .map_err(failed)?
        .with_no_client_auth()
        .with_single_cert(credentials.chain.clone(), credentials.key.clone_key())
        .map_err(failed)?;
    tls.alpn_protocols = http::server::alpn();
    Ok(Arc::new(tls))
}

/// Loads the keys, and checks them against the data directory's identity.
pub(super) async fn encryption_keys(config: &Config) -> Result<Keyring, StartError> {
    let keys = key_source::load_for_node(config).await.map_err(StartError::Keys)?;
    identity::check_key(&config.data, &keys)?;
    Ok(keys)
}

fn credentials(config: &Config) -> Result<Credentials, StartError> {
    Ok(Credentials::from_pem(&read(&config.tls.ca)?, &read(&config.tls.cert)?, &read(&config.tls.key)?)?)
}

/// A PEM file.
fn read(path: &std::path::Path) -> Result<Vec<u8>, StartError> {
    let failed = |error: String| StartError::File { path: path.display().to_string(), error };
    let bytes = files::read(path).map_err(|e| failed(e.to_string()))?;
    Ok(text::decode(&bytes.ok_or_else(|| failed("there is no such file".into()))?).into_bytes())
}
