//! Tracks a group's leader, for proposing and routing.
//!
//! openraft reports a new leader only after persisting its vote. On a full or hung disk that never happens, and the
//! node would keep accepting requests for a cell that it no longer leads. A leader is therefore recognised as soon as
//! its first append arrives. This is safe because it acknowledges nothing.

use openraft::{ServerState, async_runtime::WatchReceiver};
use tokio::time::Instant;

use super::Engine;
use crate::ids::RaftId;

/// The group's leader as known to this node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Lead {
    pub term: u64,
    pub leader: Option<RaftId>,
    pub here: bool,
}

impl Engine {
    /// Records the sender of an append, which must be the elected leader of `term`.
    pub(super) fn observe_leader(&self, term: u64, leader: RaftId) {
        if term > self.newest_leader.borrow().term {
            self.newest_leader.send_replace(Lead { term, leader: Some(leader), here: false });
        }
    }

    /// Whether a leader of a later term has been heard. Delayed appends from a deposed leader must not make its
    /// successor appear silent.
    pub(super) fn is_deposed(&self, term: u64) -> bool {
        term < self.newest_leader.borrow().term
    }

    /// Calls `changed` with the current leader and on every change, until the group stops.
    pub async fn follow_leadership(&self, mut changed: impl FnMut(Lead)) {
        let (mut metrics, mut newest) = (self.raft.server_metrics(), self.newest_leader.subscribe());
        let mut last = None;
        loop {
            let written = {
                let m = metrics.borrow_watched();
                let here = m.state == ServerState::Leader && m.vote.leader_id.voted_for == self.id;
                Lead { term: m.vote.leader_id.term, leader: m.current_leader, here }
            };
            let heard = *newest.borrow_and_update();
            let lead = if heard.term >= written.term && heard.leader.is_some() { heard } else { written };
            if last != Some(lead) {
                if last.is_some_and(|last| last.here) && lead != heard {
                    *self.last_leader() = (self.id, Instant::now());
                }
                last = Some(lead);
                changed(lead);
            }
            tokio::select! {
                biased;
                runs = metrics.changed() => if runs.is_err() {
                    return;
                },
                _ = newest.changed() => {}
            }
        }
    }
}
