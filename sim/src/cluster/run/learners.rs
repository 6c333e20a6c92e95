//! Checks that a replica that lost its data rejoins as a learner and votes only after catching up. Otherwise it would
//! count towards quorums that it cannot help to form.

use std::collections::BTreeSet;

use stakehold_raft::{CellId, host::Role, ids::RaftId};

use super::Run;
use crate::{cluster::node::SimNode, oracles::Violation};

/// Rebuilt replicas that have been seen to vote.
pub(super) type Voting = BTreeSet<(CellId, RaftId)>;

impl Run {
    /// What a rebuilt replica has when its cell's leader first counts its vote.
    pub(super) fn look_at_newcomers(&mut self) {
        let groups = self.nodes.values().filter_map(SimNode::kernel).flat_map(|kernel| kernel.host.replicas());
        let rebuilt: Vec<_> = groups
            .filter(|group| group.raft_id().incarnation() > 0)
            .filter(|group| !self.voting.contains(&(group.id(), group.raft_id())))
            .collect();
        for newcomer in rebuilt {
            let (cell, id) = (newcomer.id(), newcomer.raft_id());
            let replicas = self.nodes.values().filter_map(|node| node.kernel()?.host.replica(cell));
            let votes = replicas
                .filter(|replica| replica.leadership().leading)
                .any(|leader| leader.status().voters.contains(&id));
            if !votes {
                continue;
            }
            let status = newcomer.status();
            if status.last_log == 0 && status.role != Role::Stopped {
                let message = format!("{id} votes in {cell}, and has no entry yet");
                self.watch.violated(Violation::new("Raft", message));
            }
            self.voting.insert((cell, id));
        }
    }
}
