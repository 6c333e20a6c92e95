//! Group membership: conditional changes, and the replacement of one voter by another.
//!
//! Invariants: a voter is replaced only by a replica that has caught up, and through joint consensus, so that the
//! quorums of successive steps intersect. A timeout or leader change can interrupt any step, and [`Engine::replace`]
//! resumes from the membership that it finds.

use std::{collections::BTreeSet, time::Duration};

use openraft::{ChangeMembers, EmptyNode, ServerState, async_runtime::WatchReceiver, raft::Precondition};
use openraft_rt::Instant as _;
use openraft_rt_tokio::TokioInstant;
use tokio::time::Instant;

use super::{
    Engine,
    types::{CommittedLeaderId, LogId},
};
use crate::{ids::RaftId, reached, timer};

/// Maximum lag, in entries, at which a learner is promoted.
pub(crate) const MAX_LAG: u64 = 100;
/// Interval between checks of a learner's progress.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// Stall timeouts that a responsive learner may spend without progress, since it may be receiving a snapshot.
const SNAPSHOT_STALLS: u32 = 12;
/// Election timeouts to wait for a membership change to commit before leaving it to the next attempt.
const COMMIT_ELECTIONS: u32 = 20;
const NOT_LEADING: &str = "this node no longer leads the cell";

/// The members of a group, as this replica knows them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Members {
    /// One set of voters, or the old and then the new set in a joint configuration.
    pub configs: Vec<BTreeSet<RaftId>>,
    pub learners: BTreeSet<RaftId>,
    /// Whether the configuration is committed and not joint.
    pub settled: bool,
}

impl Members {
    /// All voters, old and new.
    pub fn voters(&self) -> BTreeSet<RaftId> {
        self.configs.iter().flatten().copied().collect()
    }

    /// The voters once the latest change completes.
    pub fn target(&self) -> BTreeSet<RaftId> {
        self.configs.last().cloned().unwrap_or_default()
    }

    /// Whether `healthy` contains a majority of every voter set.
    pub fn is_quorum(&self, healthy: &BTreeSet<RaftId>) -> bool {
        is_quorum(&self.configs, |id| healthy.contains(&id))
    }
}

fn is_quorum(configs: &[BTreeSet<RaftId>], counts: impl Fn(RaftId) -> bool) -> bool {
    !configs.is_empty()
        && configs.iter().all(|config| config.iter().filter(|id| counts(**id)).count() > config.len() / 2)
}

/// What a leader saw when it decided on a change. The change fails if the leader or the membership is another by then.
#[derive(Clone, Debug)]
pub(crate) struct Basis {
    pub members: Members,
    term: u64,
    membership: Option<LogId>,
}

impl Basis {
    /// The log index of the membership.
    pub fn index(&self) -> u64 {
        self.membership.map_or(0, |id| id.index)
    }
}

impl Engine {
    /// `None` unless this replica leads.
    pub fn basis(&self) -> Option<Basis> {
        let (state, term, membership) = {
            let metrics = self.raft.server_metrics();
            let m = metrics.borrow_watched();
            (m.state, m.vote.leader_id.term, *m.membership_config.log_id())
        };
        (state == ServerState::Leader).then(|| Basis { members: self.members(), term, membership })
    }

    /// Whether this replica still leads in the same term, with the same membership.
    pub fn is_current(&self, basis: &Basis) -> bool {
        self.basis().is_some_and(|now| (now.term, now.membership) == (basis.term, basis.membership))
    }

    /// Adds and removes learners in one entry.
    pub async fn change_learners(
        &self,
        basis: &Basis,
        add: BTreeSet<RaftId>,
        remove: BTreeSet<RaftId>,
    ) -> Result<(), String> {
        let add = ChangeMembers::AddNodes(add.into_iter().map(|id| (id, EmptyNode {})).collect());
        self.change_if(basis, ChangeMembers::Batch(vec![ChangeMembers::RemoveNodes(remove), add]), true).await
    }

    /// Replaces the voters through joint consensus. With `retain`, former voters become learners.
    pub async fn change_voters(&self, basis: &Basis, voters: BTreeSet<RaftId>, retain: bool) -> Result<(), String> {
        self.change_if(basis, ChangeMembers::ReplaceAllVoters(voters), retain).await
    }

    pub fn members(&self) -> Members {
        let metrics = self.raft.server_metrics();
        let m = metrics.borrow_watched();
        let config = &m.membership_config;
        let configs = config.get_joint_config().clone();
        let voters: BTreeSet<RaftId> = config.voter_ids().collect();
        let learners = config.nodes().map(|(id, _)| *id).filter(|id| !voters.contains(id)).collect();
        let settled = configs.len() == 1 && config.log_id() == m.committed_membership_config.log_id();
        Members { configs, learners, settled }
    }

    /// Whether this replica and `others` form a quorum.
    pub(super) fn is_quorum_with(&self, others: BTreeSet<RaftId>) -> bool {
        let metrics = self.raft.server_metrics();
        let m = metrics.borrow_watched();
        is_quorum(m.membership_config.get_joint_config(), |id| id == self.id || others.contains(&id))
    }

    /// On the leader: whether the replicas that it has [`heard`](Self::heard) form a quorum.
    pub(super) fn has_heard_quorum(&self, recently: Duration) -> bool {
        let metrics = self.raft.metrics();
        let (m, now) = (metrics.borrow_watched(), TokioInstant::now());
        let replied = |id| *m.heartbeat.as_ref()?.get(&id)?;
        let is_heard =
            |id| id == self.id || replied(id).is_some_and(|at| now.saturating_duration_since(*at) <= recently);
        is_quorum(m.membership_config.get_joint_config(), is_heard)
    }

    /// On the leader: itself and the replicas that replied within `recently`.
    pub fn heard(&self, recently: Duration) -> BTreeSet<RaftId> {
        let metrics = self.raft.metrics();
        let m = metrics.borrow_watched();
        let answered = m.heartbeat.iter().flatten();
        let recent = answered.filter(|(_, at)| at.is_some_and(|at| at.elapsed() <= recently));
        recent.map(|(id, _)| *id).chain([self.id]).collect()
    }

    /// On the leader: whether the replica refuses appends, because it has halted, is overloaded or has lost its data.
    pub fn is_refused_by(&self, id: RaftId) -> bool {
        self.answers.refuses(id, self.election * 2)
    }

    /// On the leader: whether the replica, which has all entries up to `matched`, still awaits some in the bulk class.
    /// However few they are, a leadership transfer would overtake them.
    pub fn is_catching_up(&self, id: RaftId, matched: u64) -> bool {
        matched < self.answers.end_of_backlog(id)
    }

    /// Whether the membership has a later incarnation on the sender's node. The message then predates a data loss and
    /// must be ignored.
    pub(super) fn is_superseded(&self, sender: RaftId) -> bool {
        let metrics = self.raft.server_metrics();
        let m = metrics.borrow_watched();
        m.membership_config.nodes().any(|(id, _)| id.node() == sender.node() && *id > sender)
    }

    /// Replaces voter `old` with `new`, which joins as a learner and is promoted once it has caught up. Idempotent:
    /// after a failure, call it again on the current leader.
    ///
    /// # Errors
    /// Fails if this node does not lead, another change is in progress, no quorum replies, or the learner is
    /// unresponsive for `stall` or makes no progress for much longer.
    pub async fn replace(&self, old: RaftId, new: RaftId, stall: Duration) -> Result<(), String> {
        let found = self.members();
        if found.configs.len() > 1 {
            // Complete an interrupted joint change first.
            self.change_voters(&self.basis().ok_or(NOT_LEADING)?, found.target(), false).await?;
        }
        let members = self.members();
        let voters = members.target();
        if voters.contains(&new) && (old == new || !voters.contains(&old)) {
            return Ok(());
        }
        if !voters.contains(&old) {
            return Err(format!("{old} is not a voter"));
        }
        // Remove earlier learners of the same node, which lost their data before being promoted.
        let stale: BTreeSet<RaftId> =
            members.learners.iter().copied().filter(|id| id.node() == new.node() && *id != new).collect();
        if !stale.is_empty() {
            self.change(ChangeMembers::RemoveNodes(stale), true).await?;
        }
        if !members.learners.contains(&new) {
            self.change(ChangeMembers::AddNodes([(new, EmptyNode {})].into()), true).await?;
        }
        self.caught_up(new, stall).await?;
        // A move may have changed the voters during the wait.
        let basis = self.basis().ok_or(NOT_LEADING)?;
        let mut voters = basis.members.target();
        if basis.members.configs.len() > 1 || !voters.remove(&old) {
            return Err("the voters have changed".into());
        }
        voters.insert(new);
        self.change_voters(&basis, voters, false).await?;
        reached!("rejoin.voter_replaced");
        Ok(())
    }

    async fn change(&self, change: ChangeMembers<RaftId, EmptyNode>, retain: bool) -> Result<(), String> {
        self.await_change(self.raft.change_membership(change, retain)).await
    }

    async fn change_if(
        &self,
        basis: &Basis,
        change: ChangeMembers<RaftId, EmptyNode>,
        retain: bool,
    ) -> Result<(), String> {
        let conditions = [
            Precondition::CommittedLeaderId { committed_leader_id: CommittedLeaderId::new(basis.term) },
            Precondition::LastMembershipLogId { last_membership_log_id: basis.membership },
        ];
        self.await_change(self.raft.change_membership_if(change, retain, conditions)).await
    }

    async fn await_change<T, E: ToString>(&self, change: impl Future<Output = Result<T, E>>) -> Result<(), String> {
        let changed = timer::timeout(self.election * COMMIT_ELECTIONS, change);
        match changed.await {
            Ok(result) => result.map(|_| ()).map_err(|e| e.to_string()),
            Err(_) => Err("no quorum committed the change of members".into()),
        }
    }

    /// Waits until the learner has nearly caught up. Fails if it stops replying or making progress.
    async fn caught_up(&self, learner: RaftId, stall: Duration) -> Result<(), String> {
        let mut best = None;
        let started = Instant::now();
        let mut moved = started;
        loop {
            let status = self.raft_status();
            if status.leader != Some(self.id) {
                return Err(NOT_LEADING.into());
            }
            let matched = status.matched.get(&learner).copied();
            if matched.is_some_and(|at| at > 0 && status.last_log.saturating_sub(at) <= MAX_LAG) {
                return Ok(());
            }
            if matched > best {
                (best, moved) = (matched, Instant::now());
            }
            let silent = started.elapsed() > stall && !self.heard(stall).contains(&learner);
            if silent || moved.elapsed() > stall * SNAPSHOT_STALLS {
                return Err(format!("{learner} does not catch up"));
            }
            timer::sleep(CHECK_INTERVAL).await;
        }
    }
}
