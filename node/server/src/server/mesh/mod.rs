//! The mesh: framed messages between nodes over QUIC with mutual TLS. QUIC clients connect to the same UDP port.
//!
//! The node with the lower id dials, so each pair has one main and one bulk connection, whose packets carry data and
//! acknowledgements for both directions. The dialler's keep-alive detects a dead peer. A restarted dialler reconnects
//! and replaces its old connection. A restarted acceptor answers the next packet with a stateless reset, which is valid
//! because the reset key derives from the node's private key.
//!
//! A peer is identified by its certificate from the cluster's CA. The mesh never interprets frames.
//!
//! See [`peers`] for the set of peers, [`lane`] for sessions, [`queue`] for send queues, [`frames`] for the wire
//! format, [`pulse`] for signs of life and [`tls`] for QUIC tuning.

mod accept;
mod dial;
mod frames;
#[cfg(any(test, feature = "test-util"))]
pub(crate) mod in_memory;
mod lane;
mod peers;
mod pulse;
mod queue;
mod resolve;
mod tls;

use std::{
    collections::BTreeMap,
    io,
    net::{SocketAddr, UdpSocket},
    sync::{Arc, Mutex, OnceLock, PoisonError, RwLock},
    time::Duration,
};

use bytes::Bytes;
use quinn::{AsyncUdpSocket, Connection, Endpoint, Runtime, TokioRuntime};
use stakehold_raft::{
    NodeId,
    seam::{Class, Inbound, Transport},
};
use tokio::sync::mpsc;

pub use self::resolve::supports_family;
pub(crate) use self::tls::ALPN_ADMISSION;
pub use self::{
    lane::CloseCode,
    tls::{ALPN_BULK, ALPN_CLIENT, ALPN_HTTP3, ALPN_MESH},
};
use self::{
    lane::{Lane, LaneKind},
    pulse::PulseListener,
};
pub use crate::config::mesh::Limits;
use crate::identity::{
    ClusterId,
    pki::{Credentials, PkiError},
};

/// Accept backlog for client connections; further ones are refused.
const CLIENT_BACKLOG: usize = 256;
/// Requested socket buffer size in bytes. The operating system may grant less.
const SOCKET_BUFFER: usize = 4 << 20;
/// Time allowed for close frames to reach the peers.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);

/// Why the mesh failed to start.
#[derive(Debug, thiserror::Error)]
pub enum MeshError {
    #[error("The UDP address {address} is taken; stop the process that uses it or set `listen.quic` to another.")]
    Taken { address: SocketAddr },
    #[error("The UDP address {address} cannot be used ({error}); set `listen.quic` to an address of this machine.")]
    Bind { address: SocketAddr, error: io::Error },
    #[error("TLS cannot be set up: {0}.")]
    Tls(String),
    #[error(transparent)]
    Pki(#[from] PkiError),
}

impl MeshError {
    pub(crate) fn binding(address: SocketAddr, error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::AddrInUse => Self::Taken { address },
            _ => Self::Bind { address, error },
        }
    }
}

/// This node's identity, address and limits.
#[derive(Clone, Debug)]
pub struct MeshConfig {
    pub node: NodeId,
    pub cluster: ClusterId,
    /// Process start time, in milliseconds since the Unix epoch. If two processes claim the same node id, peers keep
    /// the newer one.
    pub life: u64,
    pub listen: SocketAddr,
    pub limits: Limits,
}

/// A client connection that has completed its handshake, for the QUIC front end.
pub type ClientConnection = Connection;

/// The node's QUIC endpoint. Bind it, create the [`Inbound`], then call [`start`](Mesh::start).
pub struct Mesh {
    config: MeshConfig,
    credentials: Credentials,
    endpoint: Endpoint,
    pulses: Arc<PulseListener>,
    started: OnceLock<peers::Started>,
    peers: RwLock<BTreeMap<NodeId, peers::Peer>>,
    /// The front end for each client ALPN.
    clients: Mutex<BTreeMap<&'static [u8], mpsc::Sender<ClientConnection>>>,
}

impl std::fmt::Debug for Mesh {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Mesh").field("config", &self.config).finish_non_exhaustive()
    }
}

impl Mesh {
    /// Binds the UDP port. No connection is accepted or dialled before [`start`](Self::start). Requires a tokio
    /// runtime; `now_ms` is the wall clock.
    ///
    /// # Errors
    /// If the port is unavailable, or the certificate is not this node's.
    pub fn bind(config: MeshConfig, credentials: Credentials, now_ms: u64) -> Result<Arc<Self>, MeshError> {
        // Report a wrong certificate in preference to a port conflict.
        credentials.check(config.node, config.cluster, now_ms)?;
        let address = config.listen;
        let failed = |error| MeshError::binding(address, error);
        let socket = UdpSocket::bind(address).map_err(failed)?;
        // Best effort: smaller buffers only cause more retransmissions.
        let _ = rustix::net::sockopt::set_socket_recv_buffer_size(&socket, SOCKET_BUFFER);
        let _ = rustix::net::sockopt::set_socket_send_buffer_size(&socket, SOCKET_BUFFER);
        let socket = TokioRuntime.wrap_udp_socket(socket).map_err(failed)?;
        let mesh = Self::from_socket(socket, config, credentials)?;
        let alive = Arc::downgrade(&mesh);
        pulse::send(mesh.config.node, address, move || Some(alive.upgrade()?.peer_addresses())).map_err(failed)?;
        Ok(mesh)
    }

    /// Like [`bind`](Self::bind), on an existing socket.
    ///
    /// # Errors
    /// When the certificate is not this node's, or the socket cannot be used.
    pub fn over(
        socket: Arc<dyn AsyncUdpSocket>,
        config: MeshConfig,
        credentials: Credentials,
        now_ms: u64,
    ) -> Result<Arc<Self>, MeshError> {
        credentials.check(config.node, config.cluster, now_ms)?;
        Self::from_socket(socket, config, credentials)
    }

    fn from_socket(
        socket: Arc<dyn AsyncUdpSocket>,
        config: MeshConfig,
        credentials: Credentials,
    ) -> Result<Arc<Self>, MeshError> {
        let server = tls::server(&credentials)?;
        let endpoint = tls::endpoint(&credentials, config.life);
        let pulses = Arc::new(PulseListener::new(socket));
        let endpoint =
            Endpoint::new_with_abstract_socket(endpoint, Some(server), pulses.clone(), Arc::new(TokioRuntime))
                .map_err(|error| MeshError::Bind { address: config.listen, error })?;
        let (started, peers, clients) = Default::default();
        Ok(Arc::new(Self { config, credentials, endpoint, pulses, started, peers, clients }))
    }

    /// The bound address, with the actual port if 0 was requested.
    ///
    /// # Errors
    /// If the socket cannot be queried.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.endpoint.local_addr()
    }

    /// Starts accepting connections and dials the peers with higher ids. `peers` has the `host:port` of every other
    /// node; all addresses of a host name are tried (see [`resolve`]).
    ///
    /// # Errors
    /// When TLS cannot be set up.
    ///
    /// # Panics
    /// When called twice.
    pub fn start(
        self: &Arc<Self>,
        peers: BTreeMap<NodeId, String>,
        inbound: Arc<dyn Inbound>,
    ) -> Result<(), MeshError> {
        self.start_with_groups(peers, None, inbound)
    }

    /// As [`start`](Self::start). No frame is exchanged with a peer whose founding record has other `groups`.
    pub(crate) fn start_with_groups(
        self: &Arc<Self>,
        peers: BTreeMap<NodeId, String>,
        groups: Option<u16>,
        inbound: Arc<dyn Inbound>,
    ) -> Result<(), MeshError> {
        let started = peers::Started::new(&self.credentials, groups, &inbound)?;
        assert!(self.started.set(started).is_ok(), "a mesh is started once");
        self.set_peers(&peers);
        tokio::spawn(accept::run(self.clone(), inbound));
        Ok(())
    }

    /// Returns the channel of new client connections. Clients are refused while it is full or has no receiver.
    pub(crate) fn accept_clients(&self) -> mpsc::Receiver<ClientConnection> {
        self.accept(ALPN_CLIENT)
    }

    /// As [`accept_clients`](Self::accept_clients), for HTTP/3 connections.
    pub(crate) fn accept_http3(&self) -> mpsc::Receiver<ClientConnection> {
        self.accept(ALPN_HTTP3)
    }

    /// As [`accept_clients`](Self::accept_clients), for joins and introductions.
    pub(crate) fn accept_admissions(&self) -> mpsc::Receiver<Connection> {
        self.accept(ALPN_ADMISSION)
    }

    fn accept(&self, alpn: &'static [u8]) -> mpsc::Receiver<ClientConnection> {
        let (sender, receiver) = mpsc::channel(CLIENT_BACKLOG);
        self.clients.lock().unwrap_or_else(PoisonError::into_inner).insert(alpn, sender);
        receiver
    }

    /// Bytes queued for a peer across all classes, for metrics.
    #[cfg(test)]
    pub(crate) fn queued_bytes(&self, peer: NodeId) -> usize {
        [LaneKind::Main, LaneKind::Bulk].iter().filter_map(|kind| self.lane(peer, *kind)).map(|l| l.held()).sum()
    }

    /// Closes all connections. Nothing is sent or received afterwards.
    pub async fn close(&self) {
        self.endpoint.close(CloseCode::Draining.code(), b"the node is stopping");
        let _ = tokio::time::timeout(CLOSE_TIMEOUT, self.endpoint.wait_idle()).await;
    }

    fn peer_addresses(&self) -> Vec<SocketAddr> {
        let peers = self.peers.read().unwrap_or_else(PoisonError::into_inner);
        peers.values().filter_map(|peer| peer.lane(LaneKind::Main).address()).collect()
    }

    fn lane(&self, peer: NodeId, kind: LaneKind) -> Option<Arc<Lane>> {
        Some(self.peers.read().unwrap_or_else(PoisonError::into_inner).get(&peer)?.lane(kind).clone())
    }
}

impl Transport for Mesh {
    fn send(&self, to: NodeId, class: Class, frame: Bytes) -> bool {
        self.lane(to, LaneKind::of(class)).is_some_and(|lane| lane.push(class, frame))
    }

    fn connected(&self, to: NodeId) -> bool {
        self.lane(to, LaneKind::Main).is_some_and(|lane| lane.is_up())
    }

    fn seems_dead(&self, peer: NodeId) -> bool {
        self.pulses.has_stopped(peer)
    }

    fn largest(&self) -> usize {
        let limits = &self.config.limits;
        let queues = Class::ALL.map(|class| limits.queue_bytes(class).saturating_sub(queue::LENGTH_BYTES));
        queues.into_iter().fold(limits.frame_bytes, usize::min)
    }
}

#[cfg(test)]
mod lossy_tests;
#[cfg(test)]
mod tests;
