//! The group host: all cells of one node over one seam, for any machine.
//!
//! [`Host::start`] opens the log, starts every cell that has a replica here, and returns what the
//! transport must feed. Each cell is a [`Group`]: propose, read, subscribe. The rest keeps the
//! whole moving: `turn` gathers, `lead` founds groups and spreads leaders, `leaders` knows who they are, `incarnation`
//! and `rejoin` bring back replicas that lost their data, `volumes` keeps histories whole, `clocks` keeps wrong clocks
//! from leading, `pulse` starved nodes and `reach` those behind a broken link, `round_trips` tells when nodes are too
//! far apart, `compact` keeps the log small, `scrub` finds what rots on the disk, `formats` knows what all nodes can
//! read, and [`crate::pump`] carries messages between cells.
//!
//! What must never live here: openraft's names, sockets, betting.

mod batcher;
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
mod scrub;
mod status;
mod volumes;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    future::Future,
    mem,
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
    time::Instant,
};

pub use crate::{consensus::Role, mesh::MeshStatus};
pub(crate) use batcher::{Alarm, Turn};
pub use config::HostConfig;
pub use effects::{Effects, Subscription};
pub use error::{EffectsError, HostError, ProposeError, ReadError, RequestError};
pub use group::{Group, Leadership, Proposal};
use health::{clocks, cpu_lag, reach, round_trips};
use membership::{incarnation, rejoin};
pub use requests::Replier;
pub use status::{CellStatus, Halted, HostStatus, LogStatus};

use crate::{
    archive::Archive,
    consensus::{Answer, Answers, Engine, GroupLog, Leases, Links, Start, Timing, message_of},
    ids::{CellId, NodeId, RaftId},
    machine::Machine,
    mesh::{Incoming, Kind, Mesh},
    mistake,
    outbox::{self, Cells, Pump},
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
    turn: Arc<Turn>,
    mesh: Arc<Mesh>,
    pump: Arc<Pump<M>>,
    wal: Arc<Wal>,
    snapshots: SnapshotStore,
    archive: Archive,
    lenders: volumes::Lenders,
    groups: BTreeMap<CellId, Arc<Group<M>>>,
    /// Also those of cells that halted when they were started, and so have no engine.
    logs: BTreeMap<CellId, GroupLog>,
    rejoins: Arc<rejoin::Rejoins>,
    /// Leaders of cells, as other nodes named them, or whom to ask next; what a replica here knows is better.
    hints: Mutex<BTreeMap<CellId, NodeId>>,
    /// Told whenever a cell has another leader, as far as this node knows.
    moves: watch::Sender<()>,
    requests: requests::Requests,
    answers: mpsc::UnboundedSender<Answer>,
    draining: AtomicBool,
    /// This node gets too little of its processor's time.
    starved: AtomicBool,
    /// Peers that are to be handed nothing: they are leaving, have no room, are starved, or their clock is ahead.
    declining: Mutex<BTreeSet<NodeId>>,
    leases: Arc<Leases>,
    reach: reach::Reach,
    round_trips: round_trips::RoundTrips,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl<M: Machine> fmt::Debug for Host<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Host")
            .field("node", &self.world.node)
            .field("cells", &self.groups.len())
            .finish_non_exhaustive()
    }
}

impl<M: Machine> Host<M> {
    /// Opens the log and starts every cell with a replica here. What is returned second must be fed
    /// by the transport, from the same runtime.
    ///
    /// # Errors
    /// When the settings do not fit together, the log or a snapshot cannot be read, there is only the log or only the
    /// snapshots where both are needed, or a cell's only replica is damaged. A cell that halts on a committed entry is
    /// left out; one that others have too, and whose log or snapshot is damaged or gone, comes back under a new
    /// incarnation, empty, and asks to be taken in. Both are named in [`Host::status`].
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
        let turn = Arc::new(Turn::new(&world, &config));
        let mesh = Arc::new(Mesh::new(world.net.clone(), turn.wake.clone(), config.max_pending, turn.life));
        let placement = config.placement();
        let standings = incarnation::settle(&world, &wal, &snapshots, recovered, &placement, config.found).await?;

        let leases = Arc::new(Leases::new(config.election.1));
        let mut groups = BTreeMap::new();
        let mut logs = BTreeMap::new();
        let mut beginnings = BTreeMap::new();
        for (cell, standing) in standings {
            let raft_id = RaftId::new(world.node, standing.incarnation);
            let beginning = lead::Beginning::of(&standing);
            let founders = matches!(beginning, lead::Beginning::New)
                .then(|| placement[&cell].iter().map(|node| RaftId::new(*node, 0)).collect());
            let replica = Replica::new(cell, make(cell)).with_bound(config.congested_at);
            let group = Arc::new(Group::new(cell, raft_id, replica, turn.clone(), &config));
            let log = GroupLog::new((cell, raft_id), wal.clone(), standing.state);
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
                    patience: config.election.1 * 2,
                    snapshot_stall: config.snapshot_stall,
                    snapshot_chunk: config.snapshot_chunk,
                },
                log,
                founders,
                snapshots: snapshots.clone(),
                archive: archive.clone(),
                replica: group.driven(),
                entropy: world.entropy.clone(),
            };
            match Engine::start(start).await {
                Ok(engine) => group.set_engine(engine),
                // The group stays, without an engine, to show where it halted.
                Err(_) if group.is_halted() || mistake!("start.a_cell_short") => {}
                // Damage was found before. This is a disk that cannot be read: with some of its cells only,
                // the node would be a replica short for as long as it lives, and nobody would look.
                Err(reason) => {
                    for engine in groups.values().filter_map(|group: &Arc<Group<M>>| group.engine()) {
                        engine.stop().await;
                    }
                    wal.close().await;
                    return Err(HostError::Cell { cell, reason });
                }
            }
            groups.insert(cell, group);
            beginnings.insert(cell, beginning);
        }

        let (answers, to_poll) = mpsc::unbounded_channel();
        let host = Arc::new_cyclic(|this: &Weak<Self>| {
            let pump = Pump::new(this.clone(), mesh.clone(), turn.clone(), (config.max_run, config.max_runs));
            Self {
                world,
                placement,
                turn,
                mesh,
                pump,
                wal,
                snapshots,
                archive,
                lenders: volumes::Lenders::default(),
                groups,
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
        host.spawn(turns(Arc::downgrade(&host), host.turn.clone()));
        host.spawn(alarms(Arc::downgrade(&host), host.turn.clone()));
        host.spawn(compact::compact(Arc::downgrade(&host)));
        host.spawn(volumes::fetch_missing(Arc::downgrade(&host)));
        host.spawn(volumes::read_back(Arc::downgrade(&host)));
        host.spawn(outbox::watch(Arc::downgrade(&host.pump), host.config.election.1));
        host.spawn(clocks::watch(Arc::downgrade(&host)));
        host.spawn(cpu_lag::watch(Arc::downgrade(&host)));
        lead::spawn(&host, beginnings);
        host.spawn(scrub::scrub(Arc::downgrade(&host)));
        let inbound = Arc::new(Inlet { host: host.clone() });
        Ok((host, inbound))
    }

    /// Runs a task until the host is stopped.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock().expect("no code that holds this lock panics");
        tasks.retain(|task| !task.is_finished());
        tasks.push(self.run_vital(task));
    }

    /// Runs a task that the node cannot do without: when it panics, the node ends. It would go on with a part of it
    /// dead, and nobody would look; started again it is whole.
    #[track_caller]
    pub fn run_vital(&self, task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        let fate = self.world.fate.clone();
        tokio::spawn(async move {
            if let Err(panic) = AssertUnwindSafe(task).catch_unwind().await {
                fate.end(&format!("a task of this node has panicked: {}", message_of(panic)));
            }
        })
    }

    /// Milliseconds since the Unix epoch by this node's clock; by its peers', if this one is too far ahead of them.
    pub fn now_ms(&self) -> u64 {
        let Turn { clock, clocks, .. } = &*self.turn;
        // Looks at the clock once more: it may have been set just now.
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
        self.groups.get(&id)
    }

    /// The same, unless that replica has halted: then others know who leads the cell, as if there were none here.
    pub fn live_cell(&self, id: CellId) -> Option<&Arc<Group<M>>> {
        self.cell(id).filter(|group| !group.is_halted())
    }

    /// All cells with a replica here.
    pub fn cells(&self) -> impl Iterator<Item = &Arc<Group<M>>> {
        self.groups.values()
    }

    /// Whether the log's disk has no room for another segment: refuse new work, and keep what is
    /// prepared for what must get through.
    pub fn disk_is_full(&self) -> bool {
        self.wal.stats().full
    }

    /// How often a file of the log, a snapshot or a volume was read back and found damaged, since this node started.
    pub fn damage_found(&self) -> u64 {
        self.wal.stats().damage_found + self.snapshots.damage_found() + self.archive.damage_found()
    }

    pub fn status(&self) -> HostStatus {
        let log = self.wal.stats();
        HostStatus {
            node: self.world.node,
            cells: self.groups.iter().map(|(cell, group)| (*cell, group.status())).collect(),
            notices: self.notices(),
            clock_ahead_ms: self.turn.clocks.ahead(),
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

    /// Hands over what this node leads and finishes what is under way, within `limit`. It goes on following, and
    /// is handed nothing any more: whoever still asks here has time until [`stop`](Self::stop).
    pub async fn drain(self: &Arc<Self>, limit: Duration) {
        self.draining.store(true, Ordering::Relaxed);
        // What is not finished in time is finished by the next leader.
        let _ = timer::timeout(limit, lead::drain(self)).await;
        lead::report_kept(self);
    }

    /// Stops every group and closes the log. What was acknowledged is on disk.
    pub async fn stop(&self) {
        const LOOK_EVERY: Duration = Duration::from_millis(100);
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
        // On a full disk a group may wait for its vote to be written, and would for as long as there is no room.
        while timer::timeout(LOOK_EVERY, groups.as_mut()).await.is_err() {
            if self.wal.stats().full {
                self.wal.begin_close();
            }
        }
        self.wal.close().await;
    }

    fn take(&self, incoming: Incoming) {
        match incoming.kind {
            Kind::Request => self.requests.take(&self.mesh, incoming),
            Kind::Deliver => self.pump.incoming(&incoming),
            Kind::Join => self.take_join(&incoming),
            Kind::Volume => self.take_volume(incoming),
            Kind::Time => {
                self.note_declining(incoming.from, clocks::declines(&incoming));
                clocks::tell(self, &incoming);
            }
            Kind::Append | Kind::Vote | Kind::PreVote | Kind::Transfer | Kind::SnapshotChunk => {
                let engine = self.groups.get(&CellId(incoming.group)).and_then(|group| group.engine());
                match engine {
                    Some(engine) => {
                        if let Some(answer) = engine.answer(&self.mesh, incoming) {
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
        // Who is elected syncs twice before he is heard, and others stand after little more than two heartbeats.
        slow_sync: config.heartbeat,
        ..WalConfig::new(config.identity)
    }
}

impl<M: Machine> Cells<M> for Host<M> {
    fn group(&self, cell: CellId) -> Option<Arc<Group<M>>> {
        self.groups.get(&cell).cloned()
    }

    fn route(&self, cell: CellId, attempt: u32) -> Option<NodeId> {
        let replicas = self.placement.get(&cell)?;
        match self.live_cell(cell) {
            // Who only has hearsay asks each replica in turn after failures.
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

/// What the transport feeds.
struct Inlet<M: Machine> {
    host: Arc<Host<M>>,
}

impl<M: Machine> Inbound for Inlet<M> {
    fn frame(&self, from: NodeId, class: Class, frame: Bytes) {
        self.host.mesh.receive(from, class, frame, |incoming| self.host.take(incoming));
    }

    fn disconnected(&self, from: NodeId, classes: &[Class]) {
        self.host.mesh.disconnected(from, classes);
    }
}

/// Polls answers to peers until they are sent: one task for all groups.
async fn poll_answers(mut new: mpsc::UnboundedReceiver<Answer>) {
    let mut under_way = FuturesUnordered::new();
    loop {
        tokio::select! {
            biased;
            answer = new.recv() => match answer {
                Some(answer) => under_way.push(answer),
                None => return,
            },
            Some(()) = under_way.next() => {}
        }
    }
}

/// The turn: deliveries first, because they may become proposals; then proposals; then frames.
///
/// It begins when [nothing more comes](Turn::gather). Yielding lets every task that is ready run before this one goes
/// on: what the groups make of a round (an append to each peer) is in the frames of the same turn.
///
/// All cells begin their rounds together, and not before the last beginning is a [`Turn::linger`] old, or half of
/// that if another cell has sent something since: what one round costs is then shared by more, and by more cells.
async fn turns<M: Machine>(host: Weak<Host<M>>, turn: Arc<Turn>) {
    let mut held = BTreeSet::new();
    let (mut next_round, mut next_if_delivered) = (Instant::now(), Instant::now());
    loop {
        if held.is_empty() {
            turn.wake.notified().await;
        } else {
            tokio::select! {
                biased;
                () = turn.wake.notified() => {}
                () = timer::sleep_until(next_round) => {}
            }
        }
        turn.gather().await;
        let Some(host) = host.upgrade() else { return };
        loop {
            let marks = turn.take_marks();
            let mut idle = marks.streams.is_empty();
            for (from, to) in marks.streams {
                host.pump.send(from, to);
            }
            held.extend(marks.cells);
            if marks.delivered {
                next_round = next_round.min(next_if_delivered);
            }
            let now = Instant::now();
            if !held.is_empty() && now >= next_round {
                idle = false;
                let in_flight = host.groups.values().map(|group| group.in_flight()).sum();
                let linger = turn.linger(in_flight);
                (next_round, next_if_delivered) = (now + linger, now + linger / 2);
                for cell in mem::take(&mut held) {
                    if let Some(group) = host.groups.get(&cell) {
                        group.propose_rounds().await;
                    }
                }
            }
            if !idle {
                tokio::task::yield_now().await;
            }
            // Every turn, not only when nothing is left to do: under load that never comes.
            host.mesh.flush();
            if idle {
                break;
            }
        }
    }
}

async fn alarms<M: Machine>(host: Weak<Host<M>>, turn: Arc<Turn>) {
    loop {
        let due = turn.due_alarms().await;
        let Some(host) = host.upgrade() else { return };
        for alarm in due {
            match alarm {
                Alarm::Stream(from, to) => host.pump.resume(from, to),
                Alarm::Deadline(cell) | Alarm::Acks(cell) => {
                    if let Some(group) = host.groups.get(&cell) {
                        group.alarm(alarm);
                    }
                }
            }
        }
    }
}
