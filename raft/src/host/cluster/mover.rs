//! Carries out a group's move or split, on its leader.
//!
//! Each step notes the leader's term and membership, then reads the task linearizably, then makes at most one change,
//! on condition that term and membership are the same. So a leader never acts on a task that has ended, and a new
//! leader resumes from the membership that it finds.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use super::Cluster;
use crate::{
    consensus::{Basis, Engine, MAX_LAG},
    host::{RaftGroup, lead},
    ids::{CellId, NodeId, RaftId},
    machine::Machine,
    meta::WithMeta,
    reached, seldom, timer,
    topology::{Change, GroupPlan, NodeState, Task, TaskKind, TaskReport},
};

const STEP_PAUSE: Duration = Duration::from_millis(100);
/// A group without a task is checked for leftover learners this often.
const IDLE_PAUSE: Duration = Duration::from_secs(1);

/// The stage that a task has reached, or why its step failed.
type Stage = Result<String, String>;

fn nodes_of(ids: &BTreeSet<RaftId>) -> BTreeSet<NodeId> {
    ids.iter().map(|id| id.node()).collect()
}

impl<M: Machine> Cluster<M> {
    pub(super) fn spawn_mover(self: &Arc<Self>, group: &Arc<RaftGroup<WithMeta<M>>>) {
        group.own_task(self.host.spawn(self.clone().run_mover(group.clone())));
    }

    async fn run_mover(self: Arc<Self>, group: Arc<RaftGroup<WithMeta<M>>>) {
        let (Some(engine), id) = (group.engine(), group.id()) else { return };
        let mut changes = self.host.changes();
        loop {
            let has_task = self.host.topology().groups.get(&id).is_some_and(|plan| plan.task.is_some());
            let basis = engine.basis().filter(|_| group.is_leader());
            let mover = basis.map(|basis| Mover { cluster: &self, group: &group, engine, basis });
            let stage = match mover {
                Some(mover) if has_task => Some(mover.step().await.unwrap_or_else(|why| format!("waiting: {why}"))),
                Some(mover) => {
                    // The next check repeats a change that failed.
                    let _ = mover.remove_leftover_learners().await;
                    None
                }
                None => None,
            };
            let before = match &stage {
                Some(stage) => self.state().stages.insert(id, stage.clone()),
                None => self.state().stages.remove(&id),
            };
            if let Some(stage) = stage.filter(|stage| before.as_ref() != Some(stage)) {
                tracing::debug!(group = %id, stage, "a change of the group goes on");
            }
            if has_task {
                timer::sleep(STEP_PAUSE).await;
            } else {
                let _ = timer::timeout(IDLE_PAUSE, changes.changed()).await;
            }
        }
    }
}

/// One step of a group's leader.
struct Mover<'a, M: Machine> {
    cluster: &'a Cluster<M>,
    group: &'a Arc<RaftGroup<WithMeta<M>>>,
    engine: &'a Engine,
    basis: Basis,
}

impl<M: Machine> Mover<'_, M> {
    async fn step(&self) -> Stage {
        while seldom!("move.step_held") {
            timer::sleep(STEP_PAUSE).await;
        }
        let topology = self.cluster.read_linearizably().await.ok_or("the meta cell does not answer")?;
        let Some(plan) = topology.groups.get(&self.group.id()) else { return Ok("done".into()) };
        let Some(task) = &plan.task else { return Ok("done".into()) };
        let members = &self.basis.members;
        reached!("move.task_read");
        if members.configs.len() > 1 {
            reached!("move.joint_change_resumed");
            return self.change_voters(members.target()).await;
        }
        if !members.settled {
            return Err("the last change of members is not committed".into());
        }
        match &task.kind {
            TaskKind::Split { cells } => self.split(task, cells).await,
            TaskKind::Move { to, is_cancelled, .. } if *is_cancelled || nodes_of(&members.target()) == *to => {
                reached!("move.cancelled", *is_cancelled);
                // A deposed leader's membership may be out of date.
                self.group.read_index().await.map_err(|error| error.to_string())?;
                if !self.engine.is_current(&self.basis) {
                    return Err("the members have changed".into());
                }
                self.report(task, members.target()).await
            }
            TaskKind::Move { to, .. } => self.advance_move(plan, to).await,
        }
    }

    async fn split(&self, task: &Task, cells: &BTreeSet<CellId>) -> Stage {
        let done = self.group.read_cells(|set| set.splits().iter().find(|split| split.cells == *cells).cloned());
        match done {
            Some(split) => self.report(task, split.voters).await,
            None => {
                reached!("split.proposed");
                self.group.propose_split(cells).await;
                Ok("splitting".into())
            }
        }
    }

    async fn report(&self, task: &Task, voters: BTreeSet<RaftId>) -> Stage {
        let report = TaskReport { group: self.group.id(), task: task.id, voters: voters.clone() };
        self.cluster.change(Change::Report(report)).await.map_err(|refusal| refusal.message)?;
        reached!("move.reported", matches!(task.kind, TaskKind::Move { .. }));
        tracing::info!(group = %self.group.id(), ?voters, "a change of the group has ended");
        Ok("done".into())
    }

    async fn advance_move(&self, plan: &GroupPlan, to: &BTreeSet<NodeId>) -> Stage {
        let (id, members) = (self.group.id(), &self.basis.members);
        let (voters, committed) = (members.target(), self.engine.raft_status().committed);
        let reports = self.cluster.poll(&to.iter().copied().collect::<Vec<_>>()).await;
        let replica = |node: &NodeId| reports.get(node)?.replicas.get(&id);
        let mut incoming = BTreeSet::new();
        for node in to.difference(&nodes_of(&voters)) {
            // A replica of the meta cell keeps its id from learner to voter and back.
            let is_new = |new: &RaftId| id == CellId::META || Some(&new.incarnation()) > plan.incarnations.get(node);
            let new = replica(node).map(|replica| replica.id).filter(is_new);
            incoming.insert(new.ok_or_else(|| format!("{node} has no new replica yet"))?);
        }
        if !incoming.is_subset(&members.learners) {
            let is_replaced = |old: &&RaftId| nodes_of(&incoming).contains(&old.node()) && !incoming.contains(old);
            let replaced = members.learners.iter().filter(is_replaced).copied().collect();
            self.engine.change_learners(&self.basis, incoming, replaced).await?;
            reached!("move.learner_added");
            return Ok("adding a learner".into());
        }
        for new in &incoming {
            let (node, applied) = (new.node(), replica(&new.node()).map_or(0, |replica| replica.applied));
            if applied + MAX_LAG < committed || applied < self.basis.index() {
                return Ok(format!("copying to {node}: entry {applied} of {committed}"));
            }
            // A snapshot does not carry them, and the outgoing replica may have the last copies.
            if !replica(&node).is_some_and(|replica| replica.has_volumes) {
                reached!("move.waits_for_volumes");
                return Ok(format!("copying archive volumes to {node}"));
            }
        }
        let staying = voters.iter().copied().filter(|voter| to.contains(&voter.node()));
        let next: BTreeSet<RaftId> = staying.chain(incoming.iter().copied()).collect();
        let heard = self.engine.heard(self.cluster.host.config.election.1 * 2);
        let is_complete = |voter: &&RaftId| {
            heard.contains(voter) && replica(&voter.node()).is_some_and(|its| its.id == **voter && its.has_volumes)
        };
        if !members.is_quorum(&heard) || next.iter().filter(is_complete).count() <= next.len() / 2 {
            return Err("too few of the old or the new voters answer".into());
        }
        if !next.contains(&self.group.raft_id) && self.successor(&next).is_none() && !incoming.is_empty() {
            // Only a voter can take over, so the incoming replicas are promoted before this one leaves.
            reached!("move.promoted_beside_the_leader");
            return self.change_voters(voters.union(&incoming).copied().collect()).await;
        }
        self.change_voters(next).await
    }

    fn successor(&self, voters: &BTreeSet<RaftId>) -> Option<RaftId> {
        let (host, nodes) = (&self.cluster.host, nodes_of(voters));
        lead::successor(host, self.engine, host.replicas_of(self.group.id()).iter().filter(|id| nodes.contains(id)))
    }

    /// Drained and leaving nodes decline leadership. If no other voter answers, one of them must still take over, or the
    /// move would never end.
    fn declining_successor(&self, voters: &BTreeSet<RaftId>) -> Option<RaftId> {
        let (host, status) = (&self.cluster.host, self.engine.raft_status());
        let (topology, heard) = (host.topology(), self.engine.heard(host.config.election.1 * 2));
        let answering = || voters.intersection(&heard).copied();
        if answering().any(|id| topology.state_of(id.node()) == Some(NodeState::Active)) {
            return None;
        }
        let is_near = |id: &RaftId| status.matched.get(id).is_some_and(|at| at + MAX_LAG >= status.last_log);
        answering().filter(is_near).max_by_key(|id| status.matched[id])
    }

    /// A leader that is not among `voters` hands over instead, and leaves the change to its successor.
    async fn change_voters(&self, voters: BTreeSet<RaftId>) -> Stage {
        if voters.contains(&self.group.raft_id) {
            reached!("move.voters_change");
            self.engine.change_voters(&self.basis, voters, self.group.id() == CellId::META).await?;
            return Ok("changing the voters".into());
        }
        let to = self.successor(&voters).or_else(|| self.declining_successor(&voters));
        let to = to.ok_or("no replica that stays can take over as leader")?;
        reached!("move.handed_over");
        lead::hand_over(&self.cluster.host, self.group, to).await;
        Ok(format!("handing over to {}", to.node()))
    }

    /// Removes the learners of cancelled moves. This is safe even by an old topology: a move adds its learner again.
    async fn remove_leftover_learners(&self) -> Result<(), String> {
        let (id, members) = (self.group.id(), &self.basis.members);
        let (voters, replicas) = (nodes_of(&members.voters()), self.cluster.host.replicas_of(id));
        let is_leftover = |learner: &&RaftId| !voters.contains(&learner.node()) && !replicas.contains(&learner.node());
        let leftover: BTreeSet<RaftId> = members.learners.iter().filter(is_leftover).copied().collect();
        if id == CellId::META || leftover.is_empty() || !members.settled {
            return Ok(());
        }
        self.engine.change_learners(&self.basis, BTreeSet::new(), leftover).await
    }
}
