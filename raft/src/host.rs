//! The group host: runs all cell replicas of one node, for any machine.
//!
//! [`Host::start`] opens the log, starts every local replica and returns the handler for inbound frames. Each replica
//! is a [`Group`], through which callers propose, read and subscribe. The other modules work in the background:
//!
//! - `group` runs a Raft group, which has one or more cells.
//! - `batcher` collects proposals, deliveries and frames, and `rounds` decides when they go out.
//! - `lead` founds groups and balances leadership; `leaders` tracks the leader of each cell.
//! - `health` detects clock skew, CPU starvation and broken or slow links.
//! - `membership` brings back replicas that lost their data.
//! - `compact` bounds the size of the log.
//! - `scrub` repairs corruption in the log and snapshots; `volumes` does so for the archive.
//! - [`formats`] determines the newest format that all nodes support.
//! - `crate::outbox` delivers messages between cells.
//!
//! openraft types, sockets and betting rules do not belong here.

mod batcher;
mod cell;
mod compact;
mod config;
mod effects;
mod error;
pub mod formats;
mod group;
mod health;
mod lead;
mod leaders;
mod membership;
mod requests;
mod rounds;
mod scrub;
mod status;
mod volumes;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    future::Future,
    panic::AssertUnwindSafe,
    pin::pin,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use tokio::{
    sync::{mpsc, watch},
    task::JoinHandle,
};

pub use crate::{consensus::Role, mesh::MeshStatus};
pub(crate) use batcher::{Alarm, Batcher};
pub use cell::Group;
pub use config::HostConfig;
pub use effects::{Effects, Subscription};
pub use error::{EffectsError, HostError, ProposeError, ReadError, RequestError};
use group::RaftGroup;
pub use group::{Leadership, Proposal};
use health::{clocks, cpu_lag, reach, round_trips};
use membership::{incarnation, rejoin};
pub use requests::Replier;
pub use status::{CellStatus, Halted, HostStatus, LogStatus};

use crate::{
    archive::Archive,
    cell_set::CellSet,
    consensus::{Answer, Answers, Engine, GroupLog, Leases, Links, Start, Timing, panic_message},
    grouping::Grouping,
    ids::{CellId, NodeId, RaftId},
    machine::Machine,
    mesh::{Incoming, Kind, Mesh},
    outbox::{self, Cells, OutboxSender},
    placement::Placement,
    replica::Replica,
    seam::{Class, Inbound, World},
    snapshots::SnapshotStore,
    timer,
    wal::{Wal, WalConfig},
};

const SNAPSHOT_DIR: &str = "snapshots";

/// All cells of one node.
pub struct Host<M: Machine> {
    world: World,
    config: HostConfig,
    placement: Placement,
    batcher: Arc<Batcher>,
    mesh: Arc<Mesh>,
    outbox: Arc<OutboxSender<M>>,
    wal: Arc<Wal>,
    snapshots: SnapshotStore,
    archive: Archive,
    fetch_latencies: volumes::FetchLatencies,
    grouping: Grouping,
    groups: BTreeMap<CellId, Arc<RaftGroup<M>>>,
    cells: BTreeMap<CellId, Arc<Group<M>>>,
    /// Includes the logs of replicas that halted during start-up and therefore have no engine.
    logs: BTreeMap<CellId, GroupLog>,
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
    leases: Arc<Leases>,
    reach: reach::Reach,
    round_trips: round_trips::RoundTrips,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl<M: Machine> fmt::Debug for Host<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Host").field("node", &self.world.node).field("cells", &self.cells.len()).finish_non_exhaustive()
    }
}

impl<M: Machine> Host<M> {
    /// Opens the log and starts every local replica. The transport must feed the returned [`Inbound`] from the same
    /// runtime.
    ///
    /// Two failures do not prevent the start and are reported by [`Host::status`]. A replica that halts on a committed
    /// entry stays stopped. One whose log or snapshot is corrupt or missing starts empty under a new incarnation and
    /// rejoins the cell's other replicas.
    ///
    /// # Errors
    /// Fails if the settings are inconsistent, the log or a snapshot cannot be read, the whole log or all snapshots are
    /// missing while the other needs them, or a cell's only replica is corrupt.
    pub async fn start(
        world: World,
        config: HostConfig,
        make: impl Fn(CellId) -> M,
    ) -> Result<(Arc<Self>, Arc<dyn Inbound>), HostError> {
        config.check(world.node).map_err(HostError::Config)?;
        incarnation::refuse_a_missing_log(&*world.disk, &config.log_dir).await?;
        let (wal, recovered) =
            Wal::open(&world, wal_config(&config)).await.map_err(|e| HostError::Log(e.to_string()))?;
        let wal = Arc::new(wal);
        let snapshots = SnapshotStore::open(world.disk.clone(), SNAPSHOT_DIR)
            .await
            .map_err(|e| HostError::Snapshots(e.to_string()))?;
        let archive = Archive::open(world.disk.clone()).await.map_err(|e| HostError::Snapshots(e.to_string()))?;
        let batcher = Arc::new(Batcher::new(&world, &config));
        let mesh = Arc::new(Mesh::new(world.net.clone(), batcher.wake.clone(), config.max_pending, batcher.boot_id));
        let placement = config.placement();
        let grouping = config.grouping();
        let mut by_group = placement.clone();
        by_group.retain(|cell, _| grouping.group_of(*cell) == *cell);
        let start_states = incarnation::settle(&world, &wal, &snapshots, recovered, &by_group, config.found).await?;

        let leases = Arc::new(Leases::new(config.election.1));
        let mut groups = BTreeMap::new();
        let mut cells = BTreeMap::new();
        let mut logs = BTreeMap::new();
        let mut start_modes = BTreeMap::new();
        for (cell, start_state) in start_states {
            let raft_id = RaftId::new(world.node, start_state.incarnation);
            let start_mode = lead::StartMode::of(&start_state);
            let founders = matches!(start_mode, lead::StartMode::New)
                .then(|| placement[&cell].iter().map(|node| RaftId::new(*node, 0)).collect());
            let replica = |cell| Replica::new(cell, make(cell)).with_bound(config.congested_at);
            let replicas = CellSet::new(grouping.cells_of(cell).map(replica));
            let group = Arc::new(RaftGroup::new(cell, raft_id, replicas, batcher.clone(), &config));
            let log = GroupLog::new((cell, raft_id), wal.clone(), start_state.state);
            logs.extend(log.clone().map(|log| (cell, log)));
            let start = Start {
                cell,
                id: raft_id,
                timing: Timing {
                    heartbeat: config.heartbeat,
                    election: config.election,
                    snapshot_every: config.snapshot_every,
                    keep_log: config.keep_log,
                },
                leases: leases.clone(),
                links: Links {
                    mesh: mesh.clone(),
                    group: cell.0,
                    answers: Arc::new(Answers::new(world.clock.clone())),
                    heartbeat: config.heartbeat,
                    timeout: config.election.1 * 2,
                    snapshot_stall: config.snapshot_stall,
                    snapshot_chunk: config.snapshot_chunk,
                },
                log,
                founders,
                snapshots: snapshots.clone(),
                archive: archive.clone(),
                replica: group.dyn_replica(),
                entropy: world.entropy.clone(),
            };
            match Engine::start(start).await {
                Ok(engine) => group.set_engine(engine),
                // Keep the group without an engine, so that its status shows where it halted.
                Err(_) if group.is_halted() => {}
                // Corruption was handled earlier, so this is a read failure. Starting without the cell would leave it
                // one replica short, unnoticed, for the life of the process.
                Err(reason) => {
                    for engine in groups.values().filter_map(|group: &Arc<RaftGroup<M>>| group.engine()) {
                        engine.stop().await;
                    }
                    wal.close().await;
                    return Err(HostError::Cell { cell, reason });
                }
            }
            cells.extend(group.cells().map(|cell| (cell, Arc::new(Group::new(cell, group.clone())))));
            groups.insert(cell, group);
            start_modes.insert(cell, start_mode);
        }

        let (answers, to_poll) = mpsc::unbounded_channel();
        let host = Arc::new_cyclic(|this: &Weak<Self>| {
            let outbox =
                OutboxSender::new(this.clone(), mesh.clone(), batcher.clone(), (config.max_run, config.max_runs));
            Self {
                world,
                placement,
                batcher,
                mesh,
                outbox,
                wal,
                snapshots,
                archive,
                fetch_latencies: volumes::FetchLatencies::default(),
                grouping,
                groups,
                cells,
                logs,
                rejoins: Arc::default(),
                hints: Mutex::default(),
                moves: watch::Sender::new(()),
                requests: requests::Requests::default(),
                answers,
                draining: AtomicBool::new(false),
                starved: AtomicBool::new(false),
                declining: Mutex::default(),
                leases,
                reach: reach::Reach::new(clocks::stale_after(&config)),
                round_trips: round_trips::RoundTrips::default(),
                tasks: Mutex::default(),
                config,
            }
        });
        host.spawn(poll_answers(to_poll));
        host.spawn(rounds::run(Arc::downgrade(&host), host.batcher.clone()));
        host.spawn(run_alarms(Arc::downgrade(&host), host.batcher.clone()));
        host.spawn(compact::compact(Arc::downgrade(&host)));
        host.spawn(volumes::fetch_missing(Arc::downgrade(&host)));
        host.spawn(volumes::scrub_volumes(Arc::downgrade(&host)));
        host.spawn(outbox::watch(Arc::downgrade(&host.outbox), host.config.election.1));
        host.spawn(clocks::watch(Arc::downgrade(&host)));
        host.spawn(cpu_lag::watch(Arc::downgrade(&host)));
        lead::spawn(&host, start_modes);
        host.spawn(scrub::scrub(Arc::downgrade(&host)));
        let inbound = Arc::new(HostInbound { host: host.clone() });
        Ok((host, inbound))
    }

    /// Runs a task until the host is stopped.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock().expect("no code that holds this lock panics");
        tasks.retain(|task| !task.is_finished());
        tasks.push(self.run_vital(task));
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

    pub fn placement(&self) -> &Placement {
        &self.placement
    }

    /// The cell's replica on this node, if there is one.
    pub fn cell(&self, id: CellId) -> Option<&Arc<Group<M>>> {
        self.cells.get(&id)
    }

    /// Like [`cell`](Self::cell), but `None` for a halted replica, which no longer knows the cell's leader.
    pub fn live_cell(&self, id: CellId) -> Option<&Arc<Group<M>>> {
        self.cell(id).filter(|group| !group.is_halted())
    }

    /// All cells with a replica here.
    pub fn cells(&self) -> impl Iterator<Item = &Arc<Group<M>>> {
        self.cells.values()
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
            cells: self.cells.iter().map(|(cell, group)| (*cell, group.status())).collect(),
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
            for group in self.groups.values() {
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
        match incoming.kind {
            Kind::Request => self.requests.take(&self.mesh, incoming),
            Kind::Deliver => self.outbox.incoming(&incoming),
            Kind::Join => self.handle_join(&incoming),
            Kind::Volume => self.handle_volume_request(incoming),
            Kind::Time => {
                self.note_declining(incoming.from, clocks::declines(&incoming));
                clocks::handle_time_request(self, &incoming);
            }
            Kind::Append | Kind::Vote | Kind::PreVote | Kind::Transfer | Kind::SnapshotChunk => {
                let engine = self.groups.get(&CellId(incoming.group)).and_then(|group| group.engine());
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

fn wal_config(config: &HostConfig) -> WalConfig {
    WalConfig {
        dir: config.log_dir.clone(),
        segment_bytes: config.segment_bytes,
        reserve_bytes: config.reserve_bytes,
        // A new leader syncs twice before its first append, and followers campaign after little more than two heartbeat
        // intervals.
        slow_sync: config.heartbeat,
        ..WalConfig::new(config.identity)
    }
}

impl<M: Machine> Cells<M> for Host<M> {
    fn group(&self, cell: CellId) -> Option<Arc<Group<M>>> {
        self.cell(cell).cloned()
    }

    fn route(&self, cell: CellId, attempt: u32) -> Option<NodeId> {
        let replicas = self.placement.get(&cell)?;
        match self.live_cell(cell) {
            // Without a local replica the leader is only a hint, so retries rotate through the replicas.
            None if attempt > 0 => replicas.get(attempt as usize % replicas.len()).copied(),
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
                    if let Some(group) = host.groups.get(&cell) {
                        group.alarm(alarm);
                    }
                }
            }
        }
    }
}
