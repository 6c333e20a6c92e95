//! L1 for followers: a healthy follower that can reach its leader catches up, regardless of faults elsewhere.
//!
//! Clients cannot observe this while the other replicas form a quorum, but one more fault would stop the cell.

use std::collections::BTreeMap;

use stakehold_raft::{CellId, NodeId, RaftId, host::Role};

use super::Run;
use crate::{cluster::EVEN_PACE, oracles::Violation, plan::Setup};

/// A leader waits so long at most before it tries a follower again, in virtual microseconds.
const BACKOFF_US: u64 = 500_000;
/// Reads that a snapshot takes: two for its header, and one for its body.
const SNAPSHOT_READS: u64 = 3;

/// A follower who lacks what his leader has committed. While all this stays the same, he does not move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Behind {
    cell: CellId,
    follower: RaftId,
    applied: u64,
    leader: NodeId,
    term: u64,
    /// The number of the connection between the two.
    connection: u64,
}

/// Since when, in virtual microseconds.
pub(super) type Stalls = BTreeMap<Behind, u64>;

/// For so long a follower may stand still, in virtual microseconds: an append that was under way when he went is waited
/// for, the leader backs off, and then looks for where their logs part, by halves. Then it may read a snapshot.
fn stands_still_us(setup: &Setup, read_us: u64) -> u64 {
    const HALVINGS: u64 = 12;
    let timers_us = 2 * setup.tuning.election_ms.1 * 1_000 + BACKOFF_US + SNAPSHOT_READS * read_us;
    let way_us = 2 * setup.net.most_us + setup.disk.sync_us.1;
    timers_us * EVEN_PACE / (EVEN_PACE - u64::from(setup.drift)) + HALVINGS * way_us
}

impl Run {
    pub(super) fn look_at_followers(&mut self) {
        // Answers are lost then on connections that stay, any number in a row.
        if self.setup.seldom > 0 {
            return;
        }
        let before = std::mem::take(&mut self.stalls);
        for behind in self.behind() {
            let Behind { cell, follower, applied, leader, .. } = behind;
            // Of a snapshot nothing is applied until all of it is there.
            let since = before.get(&behind).map_or(self.now, |since| self.nodes[&follower.node()].bulk_at.max(*since));
            self.stalls.insert(behind, since);
            if self.now - since > stands_still_us(&self.setup, self.nodes[&leader].slow_read_us) {
                let ms = (self.now - since) / 1_000;
                let message = format!(
                    "{follower} has applied {applied} in {cell} and no more for {ms} ms; {leader} leads, has more, and reaches him"
                );
                self.watch.violated(Violation::new("L1", message));
            }
        }
    }

    /// Who lacks something, of all followers between whom and their leader nothing is in the way.
    fn behind(&self) -> Vec<Behind> {
        let well = |id: NodeId| {
            let node = self.nodes.get(&id)?;
            node.kernel().filter(|_| self.runs_at_full_speed(id) && node.disk_keeps_up(self.now))
        };
        let mut behind = Vec::new();
        for (leader, kernel) in self.nodes.keys().filter_map(|id| Some((*id, well(*id)?))) {
            for group in kernel.host.replicas().filter(|group| group.leadership().leading) {
                let (cell, led) = (group.id(), group.status());
                let lacks = |follower: &RaftId| {
                    let connection = self.wires.open(self.now, leader, follower.node())?;
                    let status = well(follower.node())?.host.replica(cell)?.status();
                    let lacks =
                        status.id == *follower && status.role != Role::Stopped && status.applied < led.committed;
                    let (follower, applied, term) = (*follower, status.applied, led.term);
                    lacks.then_some(Behind { cell, follower, applied, leader, term, connection })
                };
                behind.extend(led.voters.iter().chain(&led.learners).filter_map(lacks));
            }
        }
        behind
    }
}
