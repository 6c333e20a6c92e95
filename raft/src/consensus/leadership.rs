//! Who leads a group, for those who propose, or look for whom to ask.
//!
//! openraft tells of a new leader when it has written down his vote. On a disk that is full or hangs that is never: the
//! node would go on taking calls for a cell that it has lost. So a leader counts from when he is heard. Nothing is
//! promised to anybody by that.

use openraft::{ServerState, async_runtime::WatchReceiver};
use tokio::time::Instant;

use super::Engine;
use crate::{ids::RaftId, mistake};

/// Who leads, as far as this node knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Lead {
    pub term: u64,
    pub leader: Option<RaftId>,
    pub here: bool,
}

impl Engine {
    /// An append has come: only who was elected sends any.
    pub(super) fn hear_of_leader(&self, term: u64, leader: RaftId) {
        if term > self.newest_leader.borrow().term && !mistake!("lead.successor_unknown_until_written") {
            self.newest_leader.send_replace(Lead { term, leader: Some(leader), here: false });
        }
    }

    /// Whether the leader of this term has a successor who was heard here. What he still says, after a pause or over a
    /// slow link, must not make it look as if the successor had fallen silent.
    pub(super) fn is_deposed(&self, term: u64) -> bool {
        term < self.newest_leader.borrow().term && !mistake!("ready.deposed_leader_hides_his_successor")
    }

    /// Follows who leads, until the group stops; `changed` is called for each change and at first.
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
                    *self.led_last() = (self.id, Instant::now());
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
