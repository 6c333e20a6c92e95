//! Measures the cost of one entry in openraft alone, which is a lower bound for a node and for the simulator.
//!
//! Three replicas share one thread. The log is a vector, an RPC is a function call, entries are empty, applying is a
//! no-op, and there are no heartbeats. Followers learn of a commit only with the next entry. One entry is in flight at
//! a time, as in a lightly loaded cell.
//!
//! `cargo run --profile dist -p stakehold-raft --features spike --example floor`

#![expect(clippy::disallowed_methods, reason = "it measures the real world, beside the seam")]

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
    io,
    ops::RangeBounds,
    sync::{Arc, Mutex, MutexGuard, OnceLock},
    time::Instant,
};

use futures::{Stream, StreamExt};
use openraft::{
    Config, EmptyNode, LogState, RaftLogReader, RaftNetworkFactory, RaftNetworkV2, RaftSnapshotBuilder, RaftTypeConfig,
    ServerState, SnapshotPolicy,
    errors::{RPCError, ReplicationClosed, StreamingError},
    network::RPCOption,
    raft::{AppendEntriesRequest, AppendResult, SnapshotResponse, VoteRequest, VoteResponse},
    storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine},
    vote::RaftLeaderId,
};

const ENTRIES: u32 = 20_000;
const RUNS: usize = 7;

openraft::declare_raft_types!(Types: D = u8, R = (), Node = EmptyNode);
type Raft = openraft::Raft<Types, Nothing>;
type Leader = <<Types as RaftTypeConfig>::LeaderId as RaftLeaderId>::Committed;
type LogId = openraft::LogId<Leader>;
type Entry = <Types as RaftTypeConfig>::Entry;
type Vote = <Types as RaftTypeConfig>::Vote;
type Members = <Types as RaftTypeConfig>::Membership;
type Membership = openraft::StoredMembership<Leader, Members>;
type SnapshotMeta = openraft::SnapshotMeta<Leader, Members>;
type Snapshot = openraft::Snapshot<Leader, Members, ()>;

static REPLICAS: OnceLock<BTreeMap<u64, Raft>> = OnceLock::new();

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let config = Arc::new(Config { enable_tick: false, snapshot_policy: SnapshotPolicy::Never, ..Config::default() });
    let ids = BTreeSet::from([1, 2, 3]);
    let mut replicas = BTreeMap::new();
    for id in ids.iter().copied() {
        let replica = Raft::new(id, config.clone(), Peer(id), Log::default(), Nothing).await;
        replicas.insert(id, replica.expect("an empty log is readable"));
    }
    let leader = &REPLICAS.get_or_init(|| replicas)[&1];
    leader.initialize(ids).await.expect("the group is new");
    leader.wait(None).state(ServerState::Leader, "founding").await.expect("there is no other candidate");

    let mut micros = Vec::new();
    for _ in 0..RUNS {
        let began = Instant::now();
        for _ in 0..ENTRIES {
            leader.client_write(0).await.expect("it goes on leading");
        }
        micros.push(began.elapsed().as_secs_f64() * 1e6 / f64::from(ENTRIES));
    }
    micros.sort_by(f64::total_cmp);
    let (least, median, most) = (micros[0], micros[RUNS / 2], micros[RUNS - 1]);
    println!("{median:.0} us an entry on three replicas ({least:.0} to {most:.0}): {:.0} a second", 1e6 / median);
}

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<Entry>>>);

impl Log {
    fn entries(&self) -> MutexGuard<'_, Vec<Entry>> {
        self.0.lock().expect("no code that holds this lock panics")
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<Entry>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        let places = (range.start_bound().map(|at| *at as usize), range.end_bound().map(|at| *at as usize));
        Ok(self.entries()[places].to_vec())
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(None)
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        Ok(LogState::default())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, _: &Vote) -> io::Result<()> {
        Ok(())
    }

    async fn append<I: IntoIterator<Item = Entry>>(&mut self, new: I, done: IOFlushed<Types>) -> io::Result<()> {
        self.entries().extend(new);
        done.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, _: Option<LogId>) -> io::Result<()> {
        unreachable!("there is only ever one leader")
    }

    async fn purge(&mut self, _: LogId) -> io::Result<()> {
        unreachable!("there are no snapshots")
    }
}

struct Nothing;

impl RaftStateMachine<Types> for Nothing {
    type SnapshotData = ();
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, Membership)> {
        Ok(Default::default())
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some(entry) = entries.next().await {
            if let (_, Some(responder)) = entry? {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        Self
    }

    async fn install_snapshot(&mut self, _: &SnapshotMeta, (): ()) -> io::Result<()> {
        unreachable!("there are no snapshots")
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(None)
    }
}

impl RaftSnapshotBuilder<Types> for Nothing {
    type SnapshotData = ();

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        unreachable!("there are no snapshots")
    }
}

struct Peer(u64);

impl Peer {
    fn replica(&self) -> &'static Raft {
        &REPLICAS.get().expect("no RPC precedes initialisation")[&self.0]
    }
}

impl RaftNetworkFactory<Types> for Peer {
    type Network = Self;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> Self {
        Self(target)
    }
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = ();

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        if request.entries.is_empty() {
            return Ok(Ok(request.prev_log_id));
        }
        Ok(self.replica().append_entries(request).await.expect("no replica stops"))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        Ok(self.replica().vote(request).await.expect("no replica stops"))
    }

    async fn full_snapshot(
        &mut self,
        _: Vote,
        _: Snapshot,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        unreachable!("there are no snapshots")
    }
}
