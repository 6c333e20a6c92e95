//! The openraft integration. No other module names openraft's types.
//!
//! An [`Engine`] is one Raft group on this node. It proposes encoded batches, applies committed ones to the replica and
//! handles peers' RPCs. [`config`] explains the openraft settings.
//!
//! - Storage: [`log`], [`applier`], [`state`], [`body`], [`shipping`], [`stored`].
//! - Replication: [`network`], [`backlog`], [`transfer`], [`commit_lag`].
//! - Leadership: [`leadership`], [`heartbeat`], [`answers`], [`leases`].
//! - Membership: [`founding`], [`members`], [`offspring`].
//! - Adapters: [`types`], [`codec`], [`runtime`], [`watch`].
//!
//! Batching policy, waiting clients and betting rules do not belong here.

mod answers;
mod applier;
mod backlog;
mod body;
mod codec;
mod commit_lag;
mod founding;
mod heartbeat;
mod leadership;
mod leases;
mod log;
mod members;
mod network;
mod offspring;
mod queue;
#[cfg(feature = "simulation")]
mod report;
mod runtime;
mod shipping;
mod state;
mod stored;
mod transfer;
mod types;
mod watch;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    future::Future,
    pin::Pin,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    task::{Context, Waker},
    time::Duration,
};

use bytes::Bytes;
use futures::future::BoxFuture;
use openraft::{
    Raft, ReadPolicy, ServerState, SnapshotPolicy,
    async_runtime::WatchReceiver,
    errors::{ClientWriteError, LinearizableReadError, RaftError},
    raft::{AppendEntriesRequest, TransferLeaderRequest},
};
use serde::Serialize;
use tokio::time::Instant;

pub(crate) use answers::Answers;
pub(crate) use applier::DynReplica;
pub(crate) use codec::{BATCH, SPLIT};
pub(crate) use leadership::Lead;
pub(crate) use leases::Leases;
pub(crate) use log::GroupLog;
pub(crate) use members::{Basis, MAX_LAG, Members};
pub(crate) use network::Links;
pub(crate) use offspring::{write_first_snapshot, write_seed_snapshot};
pub(crate) use runtime::with_entropy;
pub(crate) use state::{LogPosition, Shared, Watched, Watcher, panic_message};
pub(crate) use stored::StoredLog;
use types::{Outcome, Payload, Types};

use crate::{
    archive::Archive,
    ids::{CellId, RaftId},
    mesh::{Incoming, Kind, Mesh, ReplyTo},
    reached,
    seam::Entropy,
    snapshots::SnapshotStore,
    timer,
};

/// Maximum number of appends waiting for this replica's disk. A leader's window is far smaller, but it resends after a
/// timeout, so on a full disk they would accumulate without bound.
const MAX_PENDING_APPENDS: usize = 4 * backlog::WINDOW;

/// Parameters of [`Engine::start`].
pub(crate) struct Start {
    pub cell: CellId,
    pub id: RaftId,
    pub timing: Timing,
    pub leases: Arc<Leases>,
    pub links: Links,
    /// The recovered log, or why it is unreadable.
    pub log: Result<GroupLog, String>,
    /// The initial voters, if this replica is one of them and its log is empty. It then does not campaign before
    /// [`Engine::found`].
    pub founders: Option<BTreeSet<RaftId>>,
    pub snapshots: SnapshotStore,
    pub archive: Archive,
    pub replica: Arc<dyn DynReplica>,
    pub entropy: Arc<dyn Entropy>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Timing {
    pub heartbeat: Duration,
    pub election: (Duration, Duration),
    pub snapshot_every: u64,
    pub keep_log: u64,
}

/// Why a proposal failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rejected {
    /// It was never appended.
    NotLeader(Option<RaftId>),
    /// It was appended, but another leader may have truncated it.
    Discarded,
}

/// A replica's current Raft role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Leader,
    Candidate,
    Follower,
    Learner,
    Stopped,
}

/// A point-in-time copy of a group's Raft metrics.
#[derive(Clone, Debug)]
pub(crate) struct RaftStatus {
    pub role: Role,
    pub leader: Option<RaftId>,
    pub term: u64,
    pub last_log: u64,
    pub committed: u64,
    pub snapshot: u64,
    pub purged: u64,
    pub members: Members,
    /// On the leader: the last entry each follower is known to have.
    pub matched: BTreeMap<RaftId, u64>,
}

impl RaftStatus {
    /// Whether this replica leads and any of `replicas` lacks entries up to `upto`. That follower may be receiving a
    /// snapshot. A purge would remove the entries that it needs next, and under steady load it would never catch up.
    fn is_missed_by(&self, upto: u64, replicas: &BTreeSet<RaftId>) -> bool {
        let behind = |id: &RaftId| self.matched.get(id).is_some_and(|at| *at < upto);
        self.role == Role::Leader && replicas.iter().any(behind)
    }
}

/// One Raft group on this node.
pub(crate) struct Engine {
    id: RaftId,
    raft: Raft<Types, applier::Applier>,
    answers: Arc<Answers>,
    receiving: Arc<transfer::Receiving>,
    /// Counts pending appends: each holds a clone.
    appending: Arc<()>,
    election: Duration,
    leases: Arc<Leases>,
    keep_log: u64,
    /// Index of the snapshot up to which a purge was last requested.
    purging: AtomicU64,
    /// The last entry that a backup's shipper has stored, and when it said so.
    shipped: Mutex<Option<(u64, Instant)>>,
    /// The last active leader and when it was last seen. Initially this replica and its start time.
    last_leader: Mutex<(RaftId, Instant)>,
    /// The sender of the append with the highest term so far.
    newest_leader: tokio::sync::watch::Sender<Lead>,
    commit_lag: Mutex<commit_lag::CommitLag>,
    /// Whether this leader has suspended its heartbeats so that another can be elected. See [`heartbeat`].
    silent: AtomicBool,
    /// Whether, at the last heartbeat, this replica led with an expired lease.
    lapsed: AtomicBool,
    /// Whether this founder still waits for its turn to campaign. See [`founding`].
    founding: AtomicBool,
}

impl fmt::Debug for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Engine").field("id", &self.id).finish_non_exhaustive()
    }
}

/// A future that completes an RPC and sends the reply.
pub(crate) type Answer = Pin<Box<dyn Future<Output = ()> + Send>>;

impl Engine {
    /// Starts or restarts a group from its recovered log and snapshot.
    ///
    /// # Errors
    /// Fails if the log or the snapshot is unreadable, or an entry halts the replica.
    // Boxed: an `async fn` would be compiled, with all of openraft, in every crate that awaits it.
    pub fn start(start: Start) -> BoxFuture<'static, Result<Self, String>> {
        let Start { cell, id, timing, leases, links, log, founders, snapshots, archive, replica, entropy } = start;
        Box::pin(async move {
            let (mut config, log, answers) = (config(cell, &timing)?, log?, links.answers.clone());
            let founding = AtomicBool::new(founders.is_some());
            if let Some(founders) = founders {
                log.begin_with(founding::first_entry(founders));
                config.enable_elect = false;
            }
            let applier = applier::Applier::new(cell, replica, (snapshots, archive));
            let raft = with_entropy(entropy, Raft::new(id, Arc::new(config), links, log, applier));
            let raft = raft.await.map_err(|e| e.to_string())?;
            Ok(Self {
                id,
                raft,
                answers,
                receiving: Arc::default(),
                appending: Arc::default(),
                election: timing.election.1,
                leases,
                keep_log: timing.keep_log,
                purging: AtomicU64::new(0),
                shipped: Mutex::default(),
                last_leader: Mutex::new((id, Instant::now())),
                newest_leader: tokio::sync::watch::Sender::default(),
                commit_lag: Mutex::default(),
                silent: AtomicBool::new(false),
                lapsed: AtomicBool::new(false),
                founding,
            })
        })
    }

    /// Proposes an encoded batch. `rejected` is called if and only if this leader does not append the entry or later
    /// discards it. Otherwise the batch is eventually applied.
    pub async fn propose(&self, body: Bytes, rejected: impl FnOnce(Rejected) + Send + 'static) {
        let outcome = Outcome(Box::new(move |result: Result<_, ClientWriteError<Types>>| match result {
            Ok(_) => {}
            Err(ClientWriteError::ForwardToLeader(to)) => rejected(Rejected::NotLeader(to.leader_id)),
            Err(_) => rejected(Rejected::Discarded),
        }));
        // A stopped group drops the callback. The host fails its waiters when it sees the stop.
        let _ = self.raft.client_write_ff(Payload(body), Some(outcome)).await;
    }

    /// Confirms leadership with a quorum, and waits until all previously committed entries are applied.
    ///
    /// # Errors
    /// `Some(leader)` if this replica does not lead, or `None` if no quorum replied.
    pub async fn read_index(&self) -> Result<(), Option<Option<RaftId>>> {
        // A silent leader must not send the heartbeats of a ReadIndex round. One without a quorum fails fast, since its
        // regular heartbeats detect when the quorum returns.
        if self.is_silent() || self.has_lost_quorum() {
            return Err(None);
        }
        let limit = self.election * 2;
        let read = self.answers.begin_read();
        let confirm = async {
            let linearizer = self.raft.get_read_linearizer(ReadPolicy::ReadIndex).await.map_err(|e| match e {
                RaftError::APIError(LinearizableReadError::ForwardToLeader(to)) => Some(to.leader_id),
                _ => None,
            })?;
            let term = linearizer.read_log_id().committed_leader_id().term;
            self.answers.confirmed(read, term, |followers| self.is_quorum_with(followers)).await;
            linearizer.await_ready(&self.raft).await.map(|_| ()).map_err(|_| None)
        };
        timer::timeout(limit, confirm).await.unwrap_or(Err(None))
    }

    /// Transfers leadership to a voter. This cannot be cancelled, and openraft stops accepting proposals at once.
    pub async fn hand_over(&self, to: RaftId) {
        // Fails only if the group has stopped.
        let _ = self.raft.trigger().transfer_leader(to).await;
    }

    /// After each snapshot, purges the entries more than `keep_log` behind it. Runs until the group stops. Entries that
    /// a responsive follower lacks are kept until [`compact`](Self::compact) is urgent.
    ///
    /// openraft's own purge policy conflicts with [`compact`](Self::compact): it would lower the index of a requested
    /// but deferred purge, which fails an assertion in openraft.
    pub async fn purge_behind_snapshots(&self) {
        let mut snapshots = self.raft.watch_snapshot_progress();
        while snapshots.changed().await.is_ok() {
            let upto = snapshots.get().map_or(0, |id| id.index.saturating_sub(self.keep_log));
            let missed = self.is_needed(&self.raft_status(), upto);
            if upto > 0 && !missed && self.raft.trigger().purge_log(upto).await.is_err() {
                return;
            }
        }
    }

    /// Takes one compaction step: purges the log up to the snapshot, or else takes a new snapshot. Unless `urgent`, it
    /// does nothing while a responsive follower needs those entries. Unresponsive followers get the snapshot later.
    pub async fn compact(&self, urgent: bool) {
        let status = self.raft_status();
        if !urgent && self.is_needed(&status, status.snapshot) {
            return;
        }
        let asked = self.purging.swap(status.snapshot, Ordering::Relaxed);
        // openraft neither runs nor reschedules a purge that it deferred as leader once the replica is a follower. Only
        // a newer snapshot helps, and the new leader's first entry makes one possible.
        let purge_stuck = asked == status.snapshot;
        // The trigger fails only if the group has stopped.
        if status.snapshot > status.purged && !purge_stuck {
            let _ = self.raft.trigger().purge_log(status.snapshot).await;
        } else {
            self.make_snapshot().await;
        }
    }

    /// Whether a non-urgent [`compact`](Self::compact) would take a snapshot.
    pub fn needs_snapshot(&self) -> bool {
        let status = self.raft_status();
        !self.can_purge(&status) && !self.is_needed(&status, status.snapshot)
    }

    /// Whether a responsive follower or a backup's shipper lacks entries up to `upto`.
    fn is_needed(&self, status: &RaftStatus, upto: u64) -> bool {
        status.is_missed_by(upto, &self.heard(self.election * 2)) || self.is_unshipped(upto)
    }

    fn can_purge(&self, status: &RaftStatus) -> bool {
        status.snapshot > status.purged && self.purging.load(Ordering::Relaxed) != status.snapshot
    }

    /// Triggers a snapshot and waits at most `limit` for it.
    pub async fn snapshot_within(&self, limit: Duration) {
        let mut snapshots = self.raft.watch_snapshot_progress();
        let before = snapshots.get();
        self.make_snapshot().await;
        let written = async { while snapshots.get() == before && snapshots.changed().await.is_ok() {} };
        let _ = timer::timeout(limit, written).await;
    }

    /// Triggers a snapshot, even if nothing was applied since the last one. Does nothing if one is being written.
    pub async fn make_snapshot(&self) {
        // Fails only if the group has stopped.
        let _ = self.raft.trigger().snapshot().await;
    }

    /// Frees a partly received snapshot that its sender has abandoned. `stall` is the transfer's stall timeout.
    pub fn forget_abandoned_snapshot(&self, stall: Duration) {
        self.receiving.forget_abandoned(stall);
    }

    /// Whether [`compact`](Self::compact) can make progress. It cannot if the group has stopped, or if the snapshot
    /// covers all committed entries and the log only waits for a quorum or a deferred purge.
    pub fn can_compact(&self) -> bool {
        let status = self.raft_status();
        let to_purge = self.can_purge(&status);
        status.role != Role::Stopped && (status.committed > status.snapshot || to_purge)
    }

    /// The error that stopped the group, such as a disk error. `None` after a panic.
    pub fn failure(&self) -> Option<String> {
        self.raft.metrics().borrow_watched().running_state.as_ref().err().map(ToString::to_string)
    }

    pub fn raft_status(&self) -> RaftStatus {
        let metrics = self.raft.metrics();
        let m = metrics.borrow_watched();
        let index = |id: &Option<types::LogId>| id.map_or(0, |id| id.index);
        RaftStatus {
            role: role(m.state, m.running_state.is_ok()),
            leader: m.current_leader,
            term: m.current_term,
            last_log: m.last_log_index.unwrap_or(0),
            committed: index(&m.local_committed),
            snapshot: index(&m.snapshot),
            purged: index(&m.purged),
            members: self.members(),
            matched: m.replication.iter().flatten().map(|(id, at)| (*id, index(at))).collect(),
        }
    }

    /// Whether the group has a live leader: this replica with recent replies from a quorum, or another that sent an
    /// append recently. openraft's `current_leader` alone may name a dead node.
    pub fn is_led(&self) -> bool {
        let window = self.election * 2;
        let leader = self.raft.metrics().borrow_watched().current_leader;
        if leader == Some(self.id) {
            return self.has_heard_quorum(window);
        }
        let (by, at) = *self.last_leader();
        let longer = self.leases.longer(by.node());
        leader == Some(by) && at.elapsed() <= longer.map_or(window, |lease| lease * 2)
    }

    /// Whether this leader has suspended its heartbeats, because its followers reply too late or are a minority.
    pub fn is_silent(&self) -> bool {
        self.silent.load(Ordering::Relaxed)
    }

    /// Whether this replica has seen no live leader for `longer_than`.
    pub fn is_leaderless(&self, longer_than: Duration) -> bool {
        self.last_leader().1.elapsed() > longer_than && !self.has_heard_quorum(longer_than)
    }

    fn vote(&self) -> types::RaftVote {
        self.raft.server_metrics().borrow_watched().vote
    }

    fn last_leader(&self) -> MutexGuard<'_, (RaftId, Instant)> {
        self.last_leader.lock().expect("no code that holds this lock panics")
    }

    /// Handles a peer's Raft RPC. One that is addressed to another incarnation, or sent by a superseded one, gets an
    /// empty reply.
    ///
    /// Appends reach openraft before this returns, which preserves their order. The caller must poll the returned
    /// future to completion. `on_entries` is called for an append that is not just a heartbeat.
    pub fn answer(&self, mesh: &Arc<Mesh>, incoming: Incoming, on_entries: impl FnOnce()) -> Option<Answer> {
        let Incoming { from, kind, mut body, reply, .. } = incoming;
        let for_me = codec::take_target(&mut body) == Some(self.id);
        let sender = codec::sender(&body).filter(|id| id.node() == from && !self.is_superseded(*id));
        let Some(sender) = sender.filter(|_| for_me) else {
            reached!("rejoin.former_incarnation_ignored");
            mesh.reply(reply, |_| {});
            return None;
        };
        let mesh = mesh.clone();
        let raft = self.raft.clone();
        let answer: Option<Answer> = match kind {
            Kind::Append => {
                let has_capacity = Arc::strong_count(&self.appending) <= MAX_PENDING_APPENDS;
                let request = codec::take_append(&mut body);
                if !request.as_ref().is_some_and(|request| self.is_deposed(request.vote.leader_id.term)) {
                    *self.last_leader() = (sender, Instant::now());
                }
                // Do this even for an append over the limit: a replica that cannot write has no other way to learn the
                // leader and the commit index.
                if let Some(request) = &request {
                    self.observe_leader(request.vote.leader_id.term, sender);
                    request.leader_commit.inspect(|committed| self.observe_commit(committed.index));
                }
                let request = request.filter(|_| has_capacity);
                if request.as_ref().is_some_and(|request| !request.entries.is_empty()) {
                    on_entries();
                }
                request.map(|request| append(raft, request, mesh.clone(), reply, self.appending.clone()))
            }
            Kind::Vote | Kind::PreVote => codec::take_vote_request(&mut body, self.vote()).map(|request| {
                let mesh = mesh.clone();
                Box::pin(async move {
                    let response = match kind {
                        Kind::PreVote => raft.pre_vote(request).await,
                        _ => raft.vote(request).await,
                    };
                    let refused = matches!(&response, Ok(response) if !response.vote_granted);
                    reached!("vote.pre_vote_refused", refused && kind == Kind::PreVote);
                    reached!("vote.refused", refused && kind == Kind::Vote);
                    mesh.reply(reply, |to| {
                        if let Ok(response) = &response {
                            codec::put_vote_response(to, response);
                        }
                    });
                }) as Answer
            }),
            Kind::Transfer => transfer_request(&mut body).map(|request| {
                let mesh = mesh.clone();
                Box::pin(async move {
                    let accepted = matches!(raft.handle_transfer_leader(request).await, Ok(Ok(())));
                    reached!("lead.transferred", accepted);
                    mesh.reply(reply, |to| to.push(u8::from(accepted)));
                }) as Answer
            }),
            Kind::SnapshotChunk => match self.receiving.take(body) {
                transfer::ChunkOutcome::Refuse => None,
                transfer::ChunkOutcome::Answer(bytes) => {
                    mesh.reply(reply, |to| to.extend_from_slice(&bytes));
                    return None;
                }
                transfer::ChunkOutcome::Install(vote, snapshot) => {
                    reached!("snapshot.received");
                    let mesh = mesh.clone();
                    Some(Box::pin(async move {
                        let response = raft.install_full_snapshot(vote, snapshot).await;
                        mesh.reply(reply, |to| {
                            if let Ok(response) = &response {
                                to.extend_from_slice(&transfer::done(response));
                            }
                        });
                    }))
                }
            },
            Kind::Deliver | Kind::Request | Kind::Join | Kind::Time | Kind::Volume | Kind::Cluster => None,
        };
        let Some(mut answer) = answer else {
            mesh.reply(reply, |_| {});
            return None;
        };
        let first = tokio::task::coop::unconstrained(answer.as_mut());
        let mut first = std::pin::pin!(first);
        match first.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            std::task::Poll::Ready(()) => None,
            std::task::Poll::Pending => reply.is_wanted().then_some(answer),
        }
    }

    pub async fn stop(&self) {
        // A join error means that openraft's core panicked, which is already reported.
        let _ = self.raft.shutdown().await;
    }
}

fn append(
    raft: Raft<Types, applier::Applier>,
    request: AppendEntriesRequest<Types>,
    mesh: Arc<Mesh>,
    reply: ReplyTo,
    waiting: Arc<()>,
) -> Answer {
    Box::pin(async move {
        let response = raft.append_entries(request).await;
        mesh.reply(reply, |to| {
            if let Ok(response) = response {
                codec::put_append_reply(to, &response);
            }
        });
        drop(waiting);
    })
}

fn transfer_request(body: &mut Bytes) -> Option<TransferLeaderRequest<Types>> {
    let vote = codec::take_vote(body)?;
    let to = codec::take_target(body)?;
    Some(TransferLeaderRequest::new(vote, to, codec::take_optional_log_id(body)?))
}

fn role(state: ServerState, running: bool) -> Role {
    match state {
        _ if !running => Role::Stopped,
        ServerState::Leader => Role::Leader,
        ServerState::Candidate => Role::Candidate,
        ServerState::Follower => Role::Follower,
        ServerState::Learner => Role::Learner,
        ServerState::Shutdown => Role::Stopped,
    }
}

/// The openraft settings for a group.
fn config(cell: CellId, timing: &Timing) -> Result<openraft::Config, String> {
    let ms = |d: Duration| d.as_millis() as u64;
    let config = openraft::Config {
        cluster_name: cell.to_string(),
        heartbeat_interval: ms(timing.heartbeat),
        // An answered append is as good as a heartbeat.
        heartbeat_min_interval: Some(ms(timing.heartbeat * 3 / 4)),
        election_timeout_min: ms(timing.election.0),
        election_timeout_max: ms(timing.election.1),
        // A restarted leader would campaign at once and without a pre-vote, deposing its successor.
        enable_leader_restore: Some(false),
        // A follower whose disk lost acknowledged entries must not crash the leader. The leader resends them, and does
        // not count the follower for them until then.
        allow_log_reversion: Some(true),
        // A replica that cannot win an election must not disrupt the group.
        enable_pre_vote: Some(true),
        snapshot_policy: SnapshotPolicy::LogsSinceLast(timing.snapshot_every),
        // A follower that lags further gets a snapshot, so the retained log must cover this distance.
        replication_lag_threshold: timing.keep_log,
        // Disables automatic purging. See `Engine::purge_behind_snapshots`.
        max_in_snapshot_log_to_keep: u64::MAX,
        // Effectively unlimited: `transfer` times out on lack of progress instead.
        install_snapshot_timeout: ms(Duration::from_secs(24 * 3600)),
        max_payload_entries: 64,
        // See `heartbeat`.
        enable_tick: false,
        ..openraft::Config::default()
    };
    config.validate().map_err(|e| e.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::NodeId;

    #[test]
    fn a_leader_keeps_its_log_for_followers_that_answer_and_lag() {
        let id = |node| RaftId::new(NodeId(node), 0);
        let status = |role, matched: [u64; 2]| RaftStatus {
            role,
            leader: None,
            term: 1,
            last_log: 900,
            committed: 900,
            snapshot: 500,
            purged: 400,
            members: Members::default(),
            matched: [id(2), id(3)].into_iter().zip(matched).collect(),
        };
        let all = BTreeSet::from([id(1), id(2), id(3)]);
        assert!(!status(Role::Leader, [500, 899]).is_missed_by(500, &all));
        assert!(status(Role::Leader, [100, 899]).is_missed_by(500, &all));
        assert!(
            !status(Role::Leader, [100, 899]).is_missed_by(500, &BTreeSet::from([id(1), id(3)])),
            "it does not answer"
        );
        assert!(!status(Role::Follower, [0, 0]).is_missed_by(500, &all));
    }
}
