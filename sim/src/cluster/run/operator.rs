//! Carries out the plan's membership operations, one at a time, each through a random running node. Rebuilds and
//! restarts follow the manual, and see only what its gates show.

use std::{collections::VecDeque, sync::Arc};

use futures::FutureExt;
use stakehold_raft::{
    NodeId,
    topology::{Applicant, Change, GroupPlan, JoinToken, NodeState, Refusal, RefusalKind, Topology},
};
use tokio::task::JoinHandle;

use super::Run;
use crate::{
    cluster::EPOCH_MS,
    plan::{Fault, Operation},
    rng,
};

/// The time after which the operator asks another node.
const PATIENCE_US: u64 = 3_000_000;
const TOKEN_LIFE_MS: u64 = 86_400_000;

#[derive(Debug, Default)]
pub(super) struct Operator {
    /// The unfinished operations.
    queue: VecDeque<Job>,
    /// The node that was restarted last, until it says that it has caught up.
    awaited: Option<NodeId>,
    /// The attempt at the first of them, and its deadline.
    attempt: Option<(JoinHandle<Result<(), Refusal>>, u64)>,
    joins: u16,
}

#[derive(Debug)]
enum Job {
    Changes(Vec<Change>),
    Restart { node: NodeId, is_emptied: bool },
}

impl Operator {
    pub fn is_idle(&self) -> bool {
        self.queue.is_empty()
    }
}

impl Run {
    pub(super) fn operate(&mut self, operation: &Operation) {
        let changes = match operation.clone() {
            Operation::Join { .. } if self.founders() + self.operator.joins == self.setup.nodes => return,
            Operation::Join { role, zone, replaces } => {
                self.operator.joins += 1;
                let (hash, address) = ([self.operator.joins as u8; 32], format!("joiner-{}", self.operator.joins));
                let expires_ms = EPOCH_MS + self.now / 1_000 + TOKEN_LIFE_MS;
                let token = JoinToken { role, expires_ms, uses: 1, replaces: replaces.map(NodeId) };
                let (quic, http) = (format!("{address}:1"), format!("http://{address}"));
                let applicant = Applicant { token: hash, key: hash, name: None, role, quic, http, zone };
                vec![Change::AddToken(hash, token), Change::Join(applicant)]
            }
            Operation::Drain { node } => vec![Change::Drain(NodeId(node))],
            Operation::Undrain { node } => vec![Change::Undrain(NodeId(node))],
            Operation::Decommission { node } => vec![Change::Decommission(NodeId(node))],
            Operation::Zone { node, zone } => {
                vec![Change::Update { node: NodeId(node), zone: Some(zone), quic: None, http: None }]
            }
            Operation::Rebalance => vec![Change::Rebalance],
            Operation::Configure(settings) => vec![Change::Configure(settings)],
            Operation::Rebuild { node } | Operation::Rotate { node } => {
                let is_emptied = matches!(operation, Operation::Rebuild { .. });
                return self.operator.queue.push_back(Job::Restart { node: NodeId(node), is_emptied });
            }
        };
        self.operator.queue.push_back(Job::Changes(changes));
    }

    /// Runs in every window, like a script that polls without a pause.
    pub(super) fn tend_restarts(&mut self) {
        if let Some(node) = self.operator.awaited.and_then(|id| self.nodes.get(&id)).filter(|_| !self.resting) {
            let _inside = node.enter();
            let kernel = node.life.as_ref().filter(|life| !life.paused).and_then(|life| life.kernel());
            if kernel.is_none_or(|kernel| kernel.exchange.ready().and_then(|()| kernel.exchange.caught_up()).is_err()) {
                return;
            }
        }
        self.operator.awaited = None;
        let Some(&Job::Restart { node, is_emptied }) = self.operator.queue.front() else { return };
        let is_idle = |plan: &GroupPlan| plan.task.is_none();
        let is_settled = |topology: Arc<Topology>| topology.groups.values().all(is_idle) && topology.is_settled();
        if self.resting || !self.nodes.contains_key(&node) || is_emptied && !self.may_rebuild(node) {
            return self.end_operation("Skipped.".into());
        }
        if !self.topology().is_some_and(is_settled) {
            return;
        }
        if is_emptied {
            self.note_victim(node);
            self.inject(&Fault::Wipe { node: node.0 });
        } else {
            [Fault::Kill { node: node.0 }, Fault::Start { node: node.0 }].iter().for_each(|fault| self.inject(fault));
        }
        self.operator.awaited = Some(node);
        self.end_operation("Begun.".into());
    }

    pub(super) fn tend_operator(&mut self) {
        let now = self.now;
        if let Some((task, _)) = self.operator.attempt.take_if(|(task, until)| task.is_finished() || now >= *until) {
            task.abort();
            match task.now_or_never() {
                Some(Ok(Ok(()))) => self.end_operation("Done.".into()),
                Some(Ok(Err(refusal))) if refusal.kind != RefusalKind::Unavailable => {
                    self.end_operation(refusal.message)
                }
                // The outcome is unknown, and a change can be repeated.
                _ => {}
            }
        }
        let Some(topology) = self.topology().filter(|topology| topology.version > 0) else { return };
        // A drained node blocks moves and is not ready, so the operator ends that together with the faults.
        if self.resting
            && self.operator.is_idle()
            && let Some((id, _)) = topology.members().find(|(_, node)| node.state == NodeState::Drained)
        {
            self.operate(&Operation::Undrain { node: id.0 });
        }
        let is_free = self.operator.attempt.is_none() && self.operator.awaited.is_none();
        let Some(Job::Changes(changes)) = self.operator.queue.front().filter(|_| is_free) else { return };
        let nth = rng::of(self.setup.choices, &[0x09E2, now]) as usize % self.nodes.len();
        let life = self.nodes.values().nth(nth).and_then(|node| node.life.as_ref()).filter(|life| !life.paused);
        // A node that has not seen the first topology would refuse every change.
        let life = life.filter(|life| life.kernel().is_some_and(|kernel| kernel.host.topology().version > 0));
        let task = life.and_then(|life| life.change(changes.clone()));
        self.operator.attempt = task.map(|task| (task, now + self.setup.tuning.stretched(PATIENCE_US)));
    }

    fn end_operation(&mut self, outcome: String) {
        let Some(job) = self.operator.queue.pop_front() else { return };
        self.watch.note("operated", None, &[], || format!("{outcome} ({job:?})"));
    }
}
