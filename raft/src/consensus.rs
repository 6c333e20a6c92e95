//! Consensus: the one module that names openraft. What leaves it are plain types.
//!
//! An [`Engine`] is one group on this node. It takes encoded batches, gives them to the replica
//! when they are committed, and answers peers. How openraft must be set, and why, is in
//! [`Engine::start`]; what it stores is in [`log`] and [`applier`], how it speaks in [`network`], and when in
//! [`heartbeat`]; who has answered it in [`answers`]; how long its peers may be silent in [`leases`]; how it begins in
//! [`founding`]; whether it keeps up in [`arrears`]; what a follower lacks in [`sounding`], and how that is sent in
//! [`backlog`]; who leads in [`leadership`]. What must never live here: when to propose, who waits for what, and
//! anything of betting.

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
mod probe;
mod runtime;
mod state;
mod transfer;
mod types;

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
use tokio::{sync::watch, time::Instant};

pub(crate) use answers::Answers;
pub(crate) use applier::Driven;
pub(crate) use codec::BATCH;
pub(crate) use leadership::Lead;
pub(crate) use leases::Leases;
pub(crate) use log::GroupLog;
pub(crate) use members::Members;
pub(crate) use network::Links;
pub(crate) use runtime::with_entropy;
pub(crate) use state::{At, Shared, Watched, Watcher, message_of};
use types::{Outcome, Payload, Types};

use crate::{
    archive::Archive,
    ids::{CellId, RaftId},
    mesh::{Incoming, Kind, Mesh, ReplyTo},
    mistake, reached,
    seam::Entropy,
    snapshots::SnapshotStore,
    timer,
};

/// Appends that may wait for this replica's disk. A leader has far fewer under way, but begins again when they take
/// too long: on a disk without any room they would be more and more.
const APPENDS_WAITING: usize = 4 * backlog::WINDOW;

/// What a group is started with.
pub(crate) struct Start {
    pub cell: CellId,
    pub id: RaftId,
    pub timing: Timing,
    pub leases: Arc<Leases>,
    pub links: Links,
    /// Or why it cannot be read.
    pub log: Result<GroupLog, String>,
    /// The first voters, if this is one of them and has no entry yet. Then it waits for [`Engine::found`].
    pub founders: Option<BTreeSet<RaftId>>,
    pub snapshots: SnapshotStore,
    pub archive: Archive,
    pub replica: Arc<dyn Driven>,
    pub entropy: Arc<dyn Entropy>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Timing {
    pub heartbeat: Duration,
    pub election: (Duration, Duration),
    pub snapshot_every: u64,
    pub keep_log: u64,
}

/// Why a proposal did not become an entry, or is not known to have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rejected {
    /// Not in the log.
    NotLeader(Option<RaftId>),
    /// It was in the log, and another leader may have cut it off.
    Discarded,
}

/// What a replica is in its group now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Leader,
    Candidate,
    Follower,
    Learner,
    Stopped,
}

/// One look at a group.
#[derive(Clone, Debug)]
pub(crate) struct Facts {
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

impl Facts {
    /// On the leader: whether one of these replicas lacks entries up to this index. A snapshot may be on its way to it:
    /// if they were purged now, the next ones it needs would be gone when that has arrived, and under steady load it
    /// would never catch up.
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
    /// Each append that waits for its answer has one.
    appending: Arc<()>,
    election: Duration,
    leases: Arc<Leases>,
    keep_log: u64,
    /// The snapshot up to which the log was to be purged last.
    purging: AtomicU64,
    /// Who led last as far as was seen here, and until when. This replica, when it has just begun.
    led_last: Mutex<(RaftId, Instant)>,
    /// Of all who have sent an append, the one with the highest term.
    newest_leader: watch::Sender<Lead>,
    arrears: Mutex<commit_lag::Arrears>,
    /// It leads, and says nothing, so that another is elected: see [`heartbeat`].
    silent: AtomicBool,
    /// At its last heartbeat it led, and its lease was over.
    lapsed: AtomicBool,
}

impl fmt::Debug for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Engine").field("id", &self.id).finish_non_exhaustive()
    }
}

/// An answer under way, to be polled until it is sent.
pub(crate) type Answer = Pin<Box<dyn Future<Output = ()> + Send>>;

impl Engine {
    /// Starts or restarts a group from what the log and the snapshot store hold of it.
    ///
    /// # Errors
    /// A sentence: the log or the snapshot is unreadable, or an entry halts the replica.
    // An `async fn` would be compiled where it is awaited, and all of openraft with it, in each program anew.
    pub fn start(start: Start) -> BoxFuture<'static, Result<Self, String>> {
        let Start { cell, id, timing, leases, links, log, founders, snapshots, archive, replica, entropy } = start;
        Box::pin(async move {
            let (mut config, log, answers) = (config(cell, &timing)?, log?, links.answers.clone());
            if let Some(founders) = founders {
                log.begin_with(founding::first_entry(founders));
                config.enable_elect = false;
            }
            let applier = applier::Applier::new(cell, replica, (snapshots, archive));
            let network = network::Network { links, log: log.clone() };
            let raft = with_entropy(entropy, Raft::new(id, Arc::new(config), network, log, applier));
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
                led_last: Mutex::new((id, Instant::now())),
                newest_leader: watch::Sender::default(),
                arrears: Mutex::default(),
                silent: AtomicBool::new(false),
                lapsed: AtomicBool::new(false),
            })
        })
    }

    /// Proposes an encoded batch. `rejected` is called if, and only if, it does not become an
    /// entry of this leader, or stops being one; else the batch is applied some time.
    pub async fn propose(&self, body: Bytes, rejected: impl FnOnce(Rejected) + Send + 'static) {
        let outcome = Outcome(Box::new(move |result: Result<_, ClientWriteError<Types>>| match result {
            Ok(_) => {}
            Err(ClientWriteError::ForwardToLeader(to)) => rejected(Rejected::NotLeader(to.leader_id)),
            Err(_) => rejected(Rejected::Discarded),
        }));
        // A group that has stopped drops the outcome; whoever waits learns it from the watcher.
        let _ = self.raft.client_write_ff(Payload(body), Some(outcome)).await;
    }

    /// Confirms with a quorum that this node leads, and waits until everything that was committed
    /// before is applied.
    ///
    /// # Errors
    /// The leader, if another leads; or None when no quorum answered.
    pub async fn read_index(&self) -> Result<(), Option<Option<RaftId>>> {
        let refuses = if self.is_silent() {
            // To ask a quorum is to send it a heartbeat.
            !mistake!("read.breaks_the_silence")
        } else {
            // Heartbeats show when there is one again: no reader need wait to find out.
            self.has_lost_quorum() && !mistake!("read.waits_for_a_quorum_that_is_gone")
        };
        if refuses {
            return Err(None);
        }
        let limit = self.election * 2;
        let read = self.answers.begin_read();
        let confirm = async {
            let linearizer = self.raft.get_read_linearizer(ReadPolicy::ReadIndex).await.map_err(|e| match e {
                RaftError::APIError(LinearizableReadError::ForwardToLeader(to)) => Some(to.leader_id),
                _ => None,
            })?;
            if !mistake!("read.confirmed_by_an_earlier_append") {
                let term = linearizer.read_log_id().committed_leader_id().term;
                self.answers.confirmed(read, term, |followers| self.is_quorum_with(followers)).await;
            }
            if mistake!("lead.reads_before_it_has_applied") {
                return Ok(());
            }
            linearizer.await_ready(&self.raft).await.map(|_| ()).map_err(|_| None)
        };
        timer::timeout(limit, confirm).await.unwrap_or(Err(None))
    }

    /// Hands leadership to a voter. One way: this node stops accepting proposals at once.
    pub async fn hand_over(&self, to: RaftId) {
        // A group that has stopped leads nothing.
        let _ = self.raft.trigger().transfer_leader(to).await;
    }

    /// With each snapshot, lets the log forget what is so far behind it that whoever lacks it is sent the snapshot;
    /// until the group stops. What a follower lacks who answers is left, until [`compact`](Self::compact) is urgent.
    ///
    /// openraft has a policy for that, which does not go together with [`compact`](Self::compact): it would lower
    /// the mark of a purge that was asked for and put off, and asserts that nobody does.
    pub async fn purge_behind_snapshots(&self) {
        let mut snapshots = self.raft.watch_snapshot_progress();
        while snapshots.changed().await.is_ok() {
            let upto = snapshots.get().map_or(0, |id| id.index.saturating_sub(self.keep_log));
            let missed = self.facts().is_missed_by(upto, &self.heard(self.election * 2));
            if upto > 0 && !missed && self.raft.trigger().purge_log(upto).await.is_err() {
                return;
            }
        }
    }

    /// Lets the log forget what this group keeps in it: a snapshot of what is applied, and when
    /// that is there, no entry behind it. Followers that answer and lag are waited for, unless it is `urgent`; the
    /// others get the snapshot.
    pub async fn compact(&self, urgent: bool) {
        let facts = self.facts();
        if !urgent && facts.is_missed_by(facts.snapshot, &self.heard(self.election * 2)) {
            return;
        }
        let asked = self.purging.swap(facts.snapshot, Ordering::Relaxed);
        // A purge that openraft put off while this replica led is not done when it follows, and not scheduled
        // again either. Then only a newer snapshot helps; since then there is an entry of another leader.
        let in_vain = asked == facts.snapshot && !mistake!("log.purge_asked_for_ever");
        // A group that has stopped forgets nothing.
        if facts.snapshot > facts.purged && !in_vain {
            let _ = self.raft.trigger().purge_log(facts.snapshot).await;
        } else {
            self.make_snapshot().await;
        }
    }

    /// Has a snapshot written, even if nothing was applied since the last one; unless one is being written.
    pub async fn make_snapshot(&self) {
        // A group that has stopped writes none.
        let _ = self.raft.trigger().snapshot().await;
    }

    /// Lets go of a snapshot that a leader has begun to send, and will not go on with. `stall` is how long a transfer
    /// may stand still.
    pub fn forget_abandoned_snapshot(&self, stall: Duration) {
        self.receiving.forget_abandoned(stall);
    }

    /// Whether [`compact`](Self::compact) can do anything. Not where all that is committed is in the snapshot, and
    /// what is left waits for a quorum or for a purge that openraft has put off; and not once the group has
    /// stopped.
    pub fn can_compact(&self) -> bool {
        let facts = self.facts();
        let to_purge = facts.snapshot > facts.purged && self.purging.load(Ordering::Relaxed) != facts.snapshot;
        facts.role != Role::Stopped && (facts.committed > facts.snapshot || to_purge)
    }

    /// The error that has ended the group, such as that of its disk. A panic leaves none.
    pub fn failure(&self) -> Option<String> {
        self.raft.metrics().borrow_watched().running_state.as_ref().err().map(ToString::to_string)
    }

    pub fn facts(&self) -> Facts {
        let metrics = self.raft.metrics();
        let m = metrics.borrow_watched();
        let index = |id: &Option<types::LogId>| id.map_or(0, |id| id.index);
        Facts {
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

    /// Whether the leader is there: this replica, with a quorum that has answered it lately, or another
    /// that was heard lately. A leader that is only remembered may be dead, and then nobody decides.
    pub fn is_led(&self) -> bool {
        let lately = self.election * 2;
        let leader = self.raft.metrics().borrow_watched().current_leader;
        if leader == Some(self.id) {
            let (members, heard) = (self.members(), self.heard(lately));
            return members.is_quorum(&heard)
                && (members.voters().is_subset(&heard) || !mistake!("lead.led_only_by_all"));
        }
        let (by, at) = *self.led_last();
        let longer = self.leases.longer(by.node()).filter(|_| !mistake!("ready.only_with_a_leader_as_quick"));
        let heard = leader == Some(by) && at.elapsed() <= longer.map_or(lately, |lease| lease * 2);
        heard || (leader.is_some() && mistake!("ready.while_cut_off"))
    }

    /// Whether it leads, and is to say nothing: its followers answer too late, and shall elect another, or are too few.
    pub fn is_silent(&self) -> bool {
        self.silent.load(Ordering::Relaxed)
    }

    /// Whether nobody has led for longer than this, as far as can be seen from here.
    pub fn is_deserted(&self, longer_than: Duration) -> bool {
        self.led_last().1.elapsed() > longer_than && !self.members().is_quorum(&self.heard(longer_than))
    }

    fn led_last(&self) -> MutexGuard<'_, (RaftId, Instant)> {
        self.led_last.lock().expect("no code that holds this lock panics")
    }

    /// Answers a peer, if it speaks to this incarnation and is itself the latest that is known: what
    /// was said to or by an earlier one gets no answer. Appends are handed to openraft before this returns, so that they stay in
    /// order; what is returned must be polled until it is done.
    pub fn answer(&self, mesh: &Arc<Mesh>, incoming: Incoming) -> Option<Answer> {
        let Incoming { from, kind, mut body, reply, .. } = incoming;
        let for_me = codec::take_target(&mut body) == Some(self.id) || mistake!("members.removed_voter_alive");
        let speaker = codec::speaker(&body).filter(|id| id.node() == from && !self.is_superseded(*id));
        let Some(speaker) = speaker.filter(|_| for_me) else {
            reached!("rejoin.former_incarnation_ignored");
            mesh.reply(reply, |_| {});
            return None;
        };
        let mesh = mesh.clone();
        let raft = self.raft.clone();
        let answer: Option<Answer> = match kind {
            Kind::Append => {
                let has_room = Arc::strong_count(&self.appending) <= APPENDS_WAITING;
                let request = codec::take_append(&mut body);
                if !request.as_ref().is_some_and(|request| self.is_deposed(request.vote.leader_id.term)) {
                    *self.led_last() = (speaker, Instant::now());
                }
                // Also one that finds no room: nothing else tells a replica that cannot write what it misses.
                if let Some(request) = request.as_ref().filter(|_| has_room || !mistake!("append.unread_without_room"))
                {
                    self.hear_of_leader(request.vote.leader_id.term, speaker);
                    request.leader_commit.inspect(|committed| self.hear_of_commit(committed.index));
                }
                let request = request.filter(|_| has_room);
                request.map(|request| append(raft, request, mesh.clone(), reply, self.appending.clone()))
            }
            Kind::Vote | Kind::PreVote => codec::take_vote_request(&mut body).map(|mut request| {
                if mistake!("raft.vote_without_log") {
                    request.last_log_id = Some(codec::log_id(u64::MAX, u64::MAX));
                }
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
                transfer::Taken::Refuse => None,
                transfer::Taken::Answer(bytes) => {
                    mesh.reply(reply, |to| to.extend_from_slice(&bytes));
                    return None;
                }
                transfer::Taken::Install(vote, snapshot) => {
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
            Kind::Deliver | Kind::Request | Kind::Join | Kind::Time | Kind::Volume => None,
        };
        let Some(mut answer) = answer else {
            mesh.reply(reply, |_| {});
            return None;
        };
        let first = tokio::task::coop::unconstrained(answer.as_mut());
        let mut first = std::pin::pin!(first);
        match first.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            std::task::Poll::Ready(()) => None,
            std::task::Poll::Pending => Some(answer),
        }
    }

    pub async fn stop(&self) {
        // A join error is a panic of openraft's core, which it has reported itself.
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
        let prev = request.prev_log_id;
        let last = request.entries.last().map(|e| e.log_id).or(prev);
        let response = raft.append_entries(request).await;
        mesh.reply(reply, |to| {
            if let Ok(response) = response {
                codec::put_append_reply(to, &response.into_stream_result(prev, last));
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

/// Every setting that matters, and why.
fn config(cell: CellId, timing: &Timing) -> Result<openraft::Config, String> {
    let ms = |d: Duration| d.as_millis() as u64;
    let config = openraft::Config {
        cluster_name: cell.to_string(),
        heartbeat_interval: ms(timing.heartbeat),
        // An answered append is as good as a heartbeat.
        heartbeat_min_interval: Some(ms(timing.heartbeat * 3 / 4)),
        election_timeout_min: ms(timing.election.0),
        election_timeout_max: ms(timing.election.1),
        // A leader that restarts in its own term with a log that lost its unflushed tail would
        // write other entries at the same places: an acknowledged bet gone.
        enable_leader_restore: Some(mistake!("raft.leader_restore")),
        // A follower that no longer has what it had acknowledged is its disk's fault and must not take
        // the leader down with it. What it lacks is sent again, and until then it counts for nothing.
        allow_log_reversion: Some(!mistake!("raft.follower_never_forgets")),
        // A node that cannot win must not disturb those who can.
        enable_pre_vote: Some(!mistake!("raft.no_pre_vote")),
        snapshot_policy: SnapshotPolicy::LogsSinceLast(timing.snapshot_every),
        // Whoever lags by more is sent a snapshot; what is kept must cover that distance.
        replication_lag_threshold: timing.keep_log,
        // Never by itself, see [`Engine::purge_behind_snapshots`].
        max_in_snapshot_log_to_keep: u64::MAX,
        // The transfer itself is bounded by progress, see `transfer`.
        install_snapshot_timeout: ms(Duration::from_secs(24 * 3600)),
        max_payload_entries: 64,
        backoff: "20ms 40ms 80ms ...500ms".into(),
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
        let facts = |role, matched: [u64; 2]| Facts {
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
        assert!(!facts(Role::Leader, [500, 899]).is_missed_by(500, &all));
        assert!(facts(Role::Leader, [100, 899]).is_missed_by(500, &all));
        assert!(
            !facts(Role::Leader, [100, 899]).is_missed_by(500, &BTreeSet::from([id(1), id(3)])),
            "it does not answer"
        );
        assert!(!facts(Role::Follower, [0, 0]).is_missed_by(500, &all));
    }
}
