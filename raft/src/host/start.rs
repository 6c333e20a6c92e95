//! Opens a node's data, and starts its replicas and background tasks.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, OnceLock, RwLock, Weak, atomic::AtomicBool},
};

use tokio::sync::{mpsc, watch};

use super::{
    Batcher, Host, HostConfig, HostError, HostInbound, RaftGroup, SNAPSHOT_DIR, clocks, compact, cpu_lag, incarnation,
    lead::{self, StartMode},
    membership::notes,
    poll_answers, reach, requests, rotation, round_trips, rounds, run_alarms, scrub,
    view::View,
    volumes,
};
use crate::{
    archive::Archive,
    cell_set::CellSet,
    consensus::{Answers, Engine, GroupLog, Leases, Links, Start, Timing},
    ids::{CellId, RaftId},
    machine::Machine,
    mesh::{Incoming, Mesh},
    outbox::{self, OutboxSender},
    placement::Placement,
    replica::Replica,
    seal::Sealer,
    seam::{Inbound, World},
    snapshots::SnapshotStore,
    topology::Topology,
    wal::{GroupState, Recovered, Wal, WalConfig},
};

/// What distinguishes the start of an elastic host.
pub(super) struct Elastic {
    pub topology: Topology,
    pub requests: mpsc::UnboundedSender<Incoming>,
}

impl<M: Machine> Host<M> {
    /// Opens the log and starts every local replica. The transport must feed the returned [`Inbound`] from the same
    /// runtime. Members and replicas stay as configured; [`Cluster::start`](super::Cluster::start) lets them change.
    ///
    /// Two failures do not prevent the start and are reported by [`Host::status`]. A replica that halts on a committed
    /// entry stays stopped. One whose log or snapshot is corrupt or missing starts empty under a new incarnation and
    /// rejoins the cell's other replicas.
    ///
    /// # Errors
    /// Fails if the settings are inconsistent, the log or a snapshot cannot be read or needs another key, the whole log
    /// or all snapshots are missing while the other needs them, or a cell's only replica is corrupt.
    pub async fn start(
        world: World,
        config: HostConfig,
        make: impl Fn(CellId) -> M,
    ) -> Result<(Arc<Self>, Arc<dyn Inbound>), HostError> {
        config.check(world.node).map_err(HostError::Config)?;
        let (host, inbound) = Self::open(world, config, make, None).await?;
        host.permanent.get_or_init(|| host.local().serving.clone());
        Ok((host, inbound))
    }

    pub(super) async fn open(
        world: World,
        config: HostConfig,
        make: impl Fn(CellId) -> M,
        elastic: Option<Elastic>,
    ) -> Result<(Arc<Self>, Arc<dyn Inbound>), HostError> {
        incarnation::refuse_a_missing_log(&*world.disk, &config.log_dir).await?;
        let sealer = Sealer::new(config.keys.clone(), world.entropy.clone());
        let is_encrypted = sealer.current().is_some();
        if is_encrypted {
            // Before the log's recovery, which writes.
            let checked = SnapshotStore::check_keys(&*world.disk, SNAPSHOT_DIR, &sealer).await;
            checked.map_err(|e| HostError::Snapshots(e.to_string()))?;
        }
        let (wal, recovered) =
            Wal::open(&world, wal_config(&config)).await.map_err(|e| HostError::Log(e.to_string()))?;
        let snapshots = SnapshotStore::open_sealed(world.disk.clone(), SNAPSHOT_DIR, sealer.clone(), config.identity)
            .await
            .map_err(|e| HostError::Snapshots(e.to_string()))?;
        let archive =
            Archive::open_sealed(world.disk.clone(), sealer).await.map_err(|e| HostError::Snapshots(e.to_string()))?;
        let (topology, cluster_requests) = match elastic {
            Some(Elastic { topology, requests }) => (topology, Some(requests)),
            None => (config.topology(), None),
        };
        let view = View::new(Arc::new(topology), world.node);
        let batcher = Arc::new(Batcher::new(&world, &config, &view));
        let mesh = Arc::new(Mesh::new(world.net.clone(), batcher.wake.clone(), config.max_pending, batcher.boot_id));
        let (answers, to_poll) = mpsc::unbounded_channel();
        let host = Arc::new_cyclic(|this: &Weak<Self>| Self {
            outbox: OutboxSender::new(this.clone(), mesh.clone(), batcher.clone(), (config.max_run, config.max_runs)),
            world,
            placement: config.placement(),
            view: RwLock::new(Arc::new(view)),
            batcher,
            mesh,
            wal: Arc::new(wal),
            snapshots,
            archive,
            fetch_latencies: volumes::FetchLatencies::default(),
            exports: Default::default(),
            local: RwLock::default(),
            permanent: OnceLock::new(),
            changes: watch::Sender::new(()),
            cluster_requests,
            rejoins: Arc::default(),
            hints: Mutex::default(),
            moves: watch::Sender::new(()),
            requests: requests::Requests::default(),
            answers,
            draining: AtomicBool::new(false),
            starved: AtomicBool::new(false),
            declining: Mutex::default(),
            beat_origin: OnceLock::new(),
            leases: Arc::new(Leases::new(config.election.1)),
            reach: reach::Reach::new(clocks::stale_after(&config)),
            round_trips: round_trips::RoundTrips::default(),
            tasks: Mutex::default(),
            config,
        });
        let start_modes = host.recover(recovered, make).await?;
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
        if let Some(every) = host.config.renew_log_every {
            host.spawn(rotation::renew_log(Arc::downgrade(&host), every));
        }
        if is_encrypted {
            host.spawn(rotation::rotate_log_and_snapshots(Arc::downgrade(&host)));
            host.spawn(rotation::rotate_volumes(Arc::downgrade(&host)));
        }
        let inbound = Arc::new(HostInbound { host: host.clone() });
        Ok((host, inbound))
    }

    /// The first cells and the replicas of the groups to start: those in the log, and the founding groups in which the
    /// topology has this node vote. A split group without its note of cells never ran here.
    fn groups_to_start(&self, recovered: &Recovered) -> (BTreeMap<CellId, BTreeSet<CellId>>, Placement) {
        let (view, grouping, own) = (self.view(), self.config.grouping(), self.world.node);
        let in_log = recovered.groups.keys().chain(recovered.damaged.keys()).map(|group| CellId(*group));
        let voting = view.topology.groups.iter().filter(|(_, plan)| plan.voters.contains(&own));
        let (mut cells, mut placement) = (BTreeMap::new(), Placement::new());
        for group in in_log.filter(|_| self.is_elastic()).chain(voting.map(|(group, _)| *group)) {
            let first_cells = if grouping.group_of(group) == group {
                Some(grouping.cells_of(group).collect())
            } else {
                // Damage may have taken the note, and the remains of an only replica must not be discarded.
                let is_damaged = recovered.damaged.contains_key(&group.0) || recovered.lost.is_some();
                let planned = view.topology.groups.get(&group).filter(|_| is_damaged).map(|plan| &plan.first_cells);
                recovered.groups.get(&group.0).and_then(notes::first_cells).or_else(|| planned.cloned())
            };
            let Some(first_cells) = first_cells else { continue };
            let others = view.voters_of(group).iter().copied().filter(|node| *node != own);
            placement.insert(group, others.chain([own]).collect());
            cells.insert(group, first_cells);
        }
        (cells, placement)
    }

    async fn recover(
        &self,
        recovered: Recovered,
        make: impl Fn(CellId) -> M,
    ) -> Result<BTreeMap<CellId, StartMode>, HostError> {
        let (cells, placement) = self.groups_to_start(&recovered);
        let Self { world, wal, snapshots, config, .. } = self;
        let start_states = incarnation::settle(world, wal, snapshots, recovered, &placement, config.found).await?;
        let mut start_modes = BTreeMap::new();
        for (cell, start_state) in start_states {
            let is_split = config.grouping().group_of(cell) != cell;
            if is_split && start_state.lost.is_some() {
                notes::write(wal, vec![(cell, notes::of_first_cells(&cells[&cell]))]).await.map_err(HostError::Log)?;
            }
            let start_mode = StartMode::of(&start_state, !is_split);
            let founders = matches!(start_mode, StartMode::New)
                .then(|| self.placement[&cell].iter().map(|node| RaftId::new(*node, 0)).collect());
            let group = self.new_group(RaftId::new(world.node, start_state.incarnation), &cells[&cell], &make);
            // Corruption was handled earlier, so this is a read failure. Starting without the cell would leave it one
            // replica short, unnoticed, for the life of the process.
            if let Err(reason) = self.start_group(group, start_state.state, founders).await {
                for engine in self.local().groups.values().filter_map(|group| group.engine()) {
                    engine.stop().await;
                }
                wal.close().await;
                return Err(HostError::Cell { cell, reason });
            }
            start_modes.insert(cell, start_mode);
        }
        Ok(start_modes)
    }

    /// A replica with empty cells that does not run yet.
    pub(super) fn new_group(
        &self,
        raft_id: RaftId,
        cells: &BTreeSet<CellId>,
        make: impl Fn(CellId) -> M,
    ) -> Arc<RaftGroup<M>> {
        let replica = |cell: &CellId| Replica::new(*cell, make(*cell)).with_bound(self.config.congested_at);
        let id = *cells.first().expect("a group has a cell");
        Arc::new(RaftGroup::new(
            id,
            raft_id,
            CellSet::new(cells.iter().map(replica)),
            self.batcher.clone(),
            &self.config,
        ))
    }

    /// Starts consensus on the group's stored state, and adds the group to the local replicas.
    pub(super) async fn start_group(
        &self,
        group: Arc<RaftGroup<M>>,
        state: GroupState,
        founders: Option<BTreeSet<RaftId>>,
    ) -> Result<(), String> {
        let (cell, config) = (group.id(), &self.config);
        group.note_splits(notes::splits(&state));
        let log = GroupLog::new((cell, group.raft_id), self.wal.clone(), state);
        let start = Start {
            cell,
            id: group.raft_id,
            timing: Timing {
                heartbeat: config.heartbeat,
                election: config.election,
                snapshot_every: config.snapshot_every,
                keep_log: config.keep_log,
            },
            leases: self.leases.clone(),
            links: Links {
                mesh: self.mesh.clone(),
                group: cell.0,
                answers: Arc::new(Answers::new(self.world.clock.clone())),
                heartbeat: config.heartbeat,
                timeout: config.election.1 * 2,
                snapshot_stall: config.snapshot_stall,
                snapshot_chunk: config.snapshot_chunk,
            },
            log: log.clone(),
            founders,
            snapshots: self.snapshots.clone(),
            archive: self.archive.clone(),
            replica: group.dyn_replica(),
            entropy: self.world.entropy.clone(),
        };
        match Engine::start(start).await {
            Ok(engine) => group.set_engine(engine),
            // Keep the group without an engine, so that its status shows where it halted.
            Err(_) if group.is_halted() => {}
            Err(reason) => return Err(reason),
        }
        self.insert_group(group, log.ok());
        Ok(())
    }
}

pub(super) fn wal_config(config: &HostConfig) -> WalConfig {
    WalConfig {
        dir: config.log_dir.clone(),
        segment_bytes: config.segment_bytes,
        reserve_bytes: config.reserve_bytes,
        // A new leader syncs twice before its first append, and followers campaign after little more than two heartbeat
        // intervals.
        slow_sync: config.heartbeat,
        keys: config.keys.clone(),
        ..WalConfig::new(config.identity)
    }
}
