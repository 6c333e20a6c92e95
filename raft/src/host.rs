//! The group host: runs all cell replicas of one node, for any machine.
//!
//! [`Host::start`] opens the log, starts every local replica and returns the handler for inbound frames. Each replica
//! is a [`Group`], through which callers propose, read and subscribe. The other modules work in the background:
//!
//! - `group` runs a Raft group, which has one or more cells. `local` lists those on this node.
//! - `cluster` lets members and replicas change; `view` holds the latest topology.
//! - `batcher` collects proposals, deliveries and frames, and `rounds` decides when they go out.
//! - `lead` founds groups and balances leadership; `leaders` tracks the leader of each cell.
//! - `health` detects clock skew, CPU starvation and broken or slow links.
//! - `membership` brings back replicas that lost their data.
//! - `compact` bounds the size of the log.
//! - `scrub` repairs corruption in the log and snapshots; `volumes` does so for the archive.
//! - `rotation` rewrites files under the current encryption key.
//! - `shipping` serves a backup, and `seed` writes a restored node's data.
//! - [`formats`] determines the newest format that all nodes support.
//! - `crate::outbox` delivers messages between cells.
//!
//! openraft types, sockets and betting rules do not belong here.

mod batcher;
mod cell;
mod cluster;
mod compact;
mod config;
mod effects;
mod error;
pub mod formats;
mod group;
mod health;
mod lead;
mod leaders;
mod local;
mod membership;
mod requests;
mod rotation;
mod rounds;
mod scrub;
mod seed;
mod shipping;
mod start;
mod status;
mod survivors;
mod view;
mod volumes;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    future::Future,
    panic::AssertUnwindSafe,
    pin::pin,
    sync::{
        Arc, Mutex, OnceLock, RwLock, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use tokio::{
    sync::{mpsc, watch},
    task::{AbortHandle, JoinHandle},
    time::Instant,
};

pub use crate::{consensus::Role, mesh::MeshStatus};
pub(crate) use batcher::{Alarm, Batcher};
pub use cell::Group;
pub use cluster::{Cluster, ClusterConfig, Overview};
pub use config::HostConfig;
pub use effects::{Effects, Subscription};
pub use error::{EffectsError, HostError, ProposeError, ReadError, RequestError};
use group::RaftGroup;
pub use group::{Leadership, Proposal};
use health::{clocks, cpu_lag, reach, round_trips};
use membership::{incarnation, rejoin};
pub use requests::Replier;
pub use seed::{SeedError, seed_node};
pub use status::{CellStatus, Halted, HostStatus, LogStatus};
pub use {
    seed::{Volumes, seed_node_from},
    survivors::{Remains, Survivors},
};

use crate::{
    archive::Archive,
    consensus::{Answer, Leases, panic_message},
    ids::{CellId, NodeId},
    machine::Machine,
    mesh::{Incoming, Kind, Mesh},
    outbox::{Cells, OutboxSender},
    placement::Placement,
    reached,
    seam::{Class, Inbound, World},
    snapshots::SnapshotStore,
    timer,
    wal::Wal,
};

const SNAPSHOT_DIR: &str = "snapshots";

/// All cells of one node.
pub struct Host<M: Machine> {
    world: World,
    config: HostConfig,
    /// At founding.
    placement: Placement,
    view: RwLock<Arc<view::View>>,
    batcher: Arc<Batcher>,
    mesh: Arc<Mesh>,
    outbox: Arc<OutboxSender<M>>,
    wal: Arc<Wal>,
    snapshots: SnapshotStore,
    archive: Archive,
    fetch_latencies: volumes::FetchLatencies,
    exports: shipping::Exports,
    local: RwLock<Arc<local::Local<M>>>,
    /// The replicas that stay for as long as the host runs.
    permanent: OnceLock<BTreeMap<CellId, Arc<Group<M>>>>,
    /// Notified whenever the view or the serving replicas change.
    changes: watch::Sender<()>,
    /// Set on an elastic host.
    cluster_requests: Option<mpsc::UnboundedSender<Incoming>>,
    rejoins: Arc<rejoin::Rejoins>,
    /// For each group, the leader reported by a peer or the next replica to try. A local replica takes precedence.
    hints: Mutex<BTreeMap<CellId, NodeId>>,
    /// Notified whenever the known leader of a cell changes.
    moves: watch::Sender<()>,
    requests: requests::Requests,
    answers: mpsc::UnboundedSender<Answer>,
    draining: AtomicBool,
    /// Whether this node is starved of CPU time.
    starved: AtomicBool,
    /// Peers that decline leadership: they are draining, out of disk space or CPU-starved, or their clock is ahead.
    declining: Mutex<BTreeSet<NodeId>>,
    /// All groups send their heartbeats at multiples of the interval after this.
    beat_origin: OnceLock<Instant>,
    leases: Arc<Leases>,
    reach: reach::Reach,
    round_trips: round_trips::RoundTrips,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl<M: Machine> fmt::Debug for Host<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Host")
            .field("node", &self.world.node)
            .field("cells", &self.local().held.len())
            .finish_non_exhaustive()
    }
}

impl<M: Machine> Host<M> {
    /// Runs a task until the host is stopped.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> AbortHandle {
        let mut tasks = self.tasks.lock().expect("no code that holds this lock panics");
        tasks.retain(|task| !task.is_finished());
        let task = self.run_vital(task);
        let abort = task.abort_handle();
        tasks.push(task);
        abort
    }

    /// Spawns an essential task. If it panics, the node terminates: a restart recovers, whereas a dead task would go
    /// unnoticed.
    #[track_caller]
    pub fn run_vital(&self, task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        let fate = self.world.fate.clone();
        tokio::spawn(async move {
            if let Err(panic) = AssertUnwindSafe(task).catch_unwind().await {
                fate.end(&format!("a task of this node has panicked: {}", panic_message(panic)));
            }
        })
    }

    /// Milliseconds since the Unix epoch. Corrected to the peers' time if the local clock is too far ahead.
    pub fn now_ms(&self) -> u64 {
        let Batcher { clock, clocks, .. } = &*self.batcher;
        // `stamp` rechecks the skew, in case the clock has just been stepped.
        let trusted = clocks.stamp(&**clock);
        trusted.unwrap_or_else(|| clock.now_ms().saturating_sub(clocks.ahead().unwrap_or(0)))
    }

    pub fn node(&self) -> NodeId {
        self.world.node
    }

    pub fn config(&self) -> &HostConfig {
        &self.config
    }

    /// The placement at founding. [`replicas_of`](Self::replicas_of) follows moves.
    pub fn placement(&self) -> &Placement {
        &self.placement
    }

    /// Whether the log's disk lacks space for another segment. Callers should then refuse new work, which leaves the
    /// preallocated space for essential commands.
    pub fn disk_is_full(&self) -> bool {
        self.wal.stats().full
    }

    /// Number of times since start-up that a log segment, snapshot or volume was read back and found corrupt.
    pub fn damage_found(&self) -> u64 {
        self.wal.stats().damage_found + self.snapshots.damage_found() + self.archive.damage_found()
    }

    pub fn status(&self) -> HostStatus {
        let log = self.wal.stats();
        HostStatus {
            node: self.world.node,
            cells: self.replicas().map(|group| (group.id(), group.status())).collect(),
            notices: self.notices(),
            clock_ahead_ms: self.batcher.clocks.ahead(),
            starved: self.is_starved(),
            unreached: self.unreached(),
            log: LogStatus {
                syncs: log.fsyncs,
                bytes: log.bytes,
                records: log.records,
                entries: log.entries,
                segments: log.segments,
                segments_kept: self.segments_kept(log.full),
                full: log.full,
                nearly_full: self.disk_is_nearly_full() && self.peers().next().is_some(),
                slow: self.disk_is_slow(),
            },
            mesh: self.mesh.status(),
        }
    }

    /// Transfers leadership away and finishes in-flight proposals, waiting at most `limit`. Until [`stop`](Self::stop),
    /// the node keeps following and serving requests, but declines leadership.
    pub async fn drain(self: &Arc<Self>, limit: Duration) {
        self.draining.store(true, Ordering::Relaxed);
        // The next leader completes any work that is left at the timeout.
        let _ = timer::timeout(limit, lead::drain(self)).await;
        lead::report_kept(self);
    }

    /// Stops every group and closes the log. All acknowledged writes are on disk.
    pub async fn stop(&self) {
        const CHECK_INTERVAL: Duration = Duration::from_millis(100);
        for task in self.tasks.lock().expect("no code that holds this lock panics").drain(..) {
            task.abort();
        }
        let mut groups = pin!(async {
            for group in self.local().groups.values() {
                if let Some(engine) = group.engine() {
                    engine.stop().await;
                }
                group.stopped();
            }
        });
        // On a full disk a group can block indefinitely on writing its vote. Closing the log releases it.
        while timer::timeout(CHECK_INTERVAL, groups.as_mut()).await.is_err() {
            if self.wal.stats().full {
                self.wal.begin_close();
            }
        }
        self.wal.close().await;
    }

    fn take(&self, incoming: Incoming) {
        if self.batcher.formats.refuses(incoming.from) && incoming.kind != Kind::Time {
            return requests::refuse(&self.mesh, &incoming);
        }
        if !self.view().admits(incoming.from, incoming.kind) {
            reached!("cluster.peer_refused");
            return requests::refuse(&self.mesh, &incoming);
        }
        match incoming.kind {
            Kind::Cluster => match &self.cluster_requests {
                // The receiver is gone once the host has stopped.
                Some(requests) => drop(requests.send(incoming)),
                None => self.mesh.reply(incoming.reply, |_| {}),
            },
            Kind::Request => self.requests.take(&self.mesh, incoming),
            Kind::Deliver => self.outbox.incoming(&incoming),
            Kind::Join => self.handle_join(&incoming),
            Kind::Volume => self.handle_volume_request(incoming),
            Kind::Time => {
                self.note_declining(incoming.from, clocks::declines(&incoming));
                clocks::handle_time_request(self, &incoming);
            }
            Kind::Append | Kind::Vote | Kind::PreVote | Kind::Transfer | Kind::SnapshotChunk => {
                let local = self.local();
                let engine = local.groups.get(&CellId(incoming.group)).and_then(|group| group.engine());
                match engine {
                    Some(engine) => {
                        if let Some(answer) = engine.answer(&self.mesh, incoming, || self.join_round()) {
                            // The task that polls answers lives as long as the host.
                            let _ = self.answers.send(answer);
                        }
                    }
                    None => self.mesh.reply(incoming.reply, |_| {}),
                }
            }
        }
    }
}

impl<M: Machine> Cells<M> for Host<M> {
    fn group(&self, cell: CellId) -> Option<Arc<Group<M>>> {
        self.replica(cell)
    }

    fn route(&self, cell: CellId, attempt: u32) -> Option<NodeId> {
        let view = self.view();
        let replicas = view.replicas_of(cell);
        match self.live_replica(cell) {
            // Without a local replica the leader is only a hint, so retries rotate through the replicas.
            None if attempt > 0 => replicas.get((attempt as usize).checked_rem(replicas.len())?).copied(),
            _ => self.leader_of(cell),
        }
    }

    fn hint(&self, cell: CellId, leader: NodeId) {
        self.hint_leader(cell, leader);
    }

    fn here(&self) -> NodeId {
        self.world.node
    }
}

/// Passes the transport's frames and disconnects to the mesh.
struct HostInbound<M: Machine> {
    host: Arc<Host<M>>,
}

impl<M: Machine> Inbound for HostInbound<M> {
    fn frame(&self, from: NodeId, class: Class, frame: Bytes) {
        self.host.mesh.receive(from, class, frame, |incoming| self.host.take(incoming));
    }

    fn disconnected(&self, from: NodeId, classes: &[Class]) {
        self.host.mesh.disconnected(from, classes);
    }
}

/// Drives the reply futures of all groups to completion on a single task.
async fn poll_answers(mut new: mpsc::UnboundedReceiver<Answer>) {
    let mut in_flight = FuturesUnordered::new();
    loop {
        tokio::select! {
            biased;
            answer = new.recv() => match answer {
                Some(answer) => in_flight.push(answer),
                None => return,
            },
            Some(()) = in_flight.next() => {}
        }
    }
}

async fn run_alarms<M: Machine>(host: Weak<Host<M>>, batcher: Arc<Batcher>) {
    loop {
        let due = batcher.due_alarms().await;
        let Some(host) = host.upgrade() else { return };
        for alarm in due {
            match alarm {
                Alarm::Stream(from, to) => host.outbox.resume(from, to),
                Alarm::Deadline(cell) | Alarm::Acks(cell) => {
                    if let Some(group) = host.local().groups.get(&cell) {
                        group.alarm(alarm);
                    }
                }
            }
        }
    }
}
