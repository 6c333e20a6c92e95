//! A group's heartbeats, and when it needs openraft's ticks.
//!
//! Left to itself openraft wakes every replica five times a heartbeat, each at a phase of its own, to send a leader's
//! heartbeats and to see whether a follower's time is up. Here all groups of a node beat at the same moments instead:
//! their heartbeats to a peer are one frame, and so are the answers. A replica ticks only while it misses its leader.
//!
//! A leader whose followers' answers come too late commits next to nothing, and as long as they hear him they elect
//! nobody else. So he falls silent now and then. openraft has a setting for that, which begins as soon as his lease is
//! over: each stall of half a second could cost an election.
//!
//! He is silent, too, while he is cut off together with a minority, as can be with five replicas. Who heard him would
//! take his own state for the present one, while the others have gone on under another leader.
//!
//! What must hold here: ticks go on again before a follower's time is up. Without them nobody campaigns.

use std::{collections::BTreeSet, sync::atomic::Ordering, time::Duration};

use openraft::{ServerState, async_runtime::WatchReceiver};
use tokio::time::Instant;

use super::Engine;
use crate::{ids::RaftId, mistake, reached, seam::Transport, timer};

/// A leader that was silent for so many heartbeats is missed. It leaves one out only after an append.
const MISSED_AFTER: u32 = 2;
/// A leader who is not answered beats on for so many election timeouts, and then is silent for twice as many: enough
/// for what is under way to arrive, for his lease to end, and for others to stand.
const IN_VAIN: u32 = 4;

impl Engine {
    /// Beats at each multiple of `every` after `origin`, which all groups of a node share, until the group stops.
    pub async fn beat(&self, origin: Instant, every: Duration, net: &dyn Transport) {
        let metrics = self.raft.server_metrics();
        let mut unanswered_since = None;
        loop {
            let too_long = mistake!("beat.idle_leader_too_seldom") && metrics.borrow_watched().state.is_leader();
            timer::sleep_until(next_beat(origin, if too_long { every * 8 } else { every }, Instant::now())).await;
            let (state, leader) = {
                let m = metrics.borrow_watched();
                (m.state, m.current_leader)
            };
            let missed = match state {
                ServerState::Shutdown => return,
                ServerState::Leader => false,
                ServerState::Candidate => true,
                ServerState::Follower | ServerState::Learner => {
                    // Whoever still sends although he was deposed is no reason to wait.
                    let (by, at) = *self.led_last();
                    let beats = if mistake!("beat.silent_leader_missed_late") { 20 } else { MISSED_AFTER };
                    let silent = at.elapsed() > every * beats && !mistake!("beat.silent_leader_not_missed");
                    leader != Some(by) || (silent && !self.may_be_silent(by, at.elapsed()))
                }
            };
            self.raft.runtime_config().tick(missed);
            let leads = state == ServerState::Leader;
            let lapsed = leads && !self.is_quorum_with(self.answers.to(|sent| sent.at.elapsed() <= self.election));
            self.lapsed.store(lapsed, Ordering::Relaxed);
            // Without a quorum in reach he takes no turns: whoever comes back and makes one is to hear of him at once.
            unanswered_since = (lapsed && self.is_quorum_with(self.in_reach(net)))
                .then(|| unanswered_since.unwrap_or_else(Instant::now));
            let silent = unanswered_since.is_some_and(|since| is_silent(since.elapsed(), self.election * IN_VAIN));
            reached!("lead.silent_when_unanswered", silent);
            let silent = silent && !mistake!("beat.in_vain_for_ever");
            let silent = silent || (lapsed && self.leads_a_minority(net));
            self.silent.store(silent, Ordering::Relaxed);
            if leads && !silent && self.raft.trigger().heartbeat().await.is_err() {
                return;
            }
        }
    }

    /// Whether a leader has [slower timers](super::leases) than this replica, by which that is not long.
    fn may_be_silent(&self, leader: RaftId, for_so_long: Duration) -> bool {
        self.leases.longer(leader.node()).is_some_and(|lease| for_so_long <= lease)
            && !mistake!("beat.slower_leader_deposed")
    }

    /// The voters on other nodes to which there is a connection.
    fn in_reach(&self, net: &dyn Transport) -> BTreeSet<RaftId> {
        let is_reached = |id: &RaftId| id.node() != self.id.node() && net.connected(id.node());
        self.members().voters().into_iter().filter(is_reached).collect()
    }

    /// Whether some would hear him, and too few.
    fn leads_a_minority(&self, net: &dyn Transport) -> bool {
        let reached = self.in_reach(net);
        !reached.is_empty() && !self.is_quorum_with(reached) && !mistake!("beat.goes_on_in_a_minority")
    }

    /// On the leader: whether no quorum has answered him lately. While one does, this is cheap enough for every read.
    pub fn has_lost_quorum(&self) -> bool {
        self.lapsed.load(Ordering::Relaxed) && !self.is_led()
    }

    /// On the leader: whether a quorum has answered him so lately that it votes for no other yet.
    pub fn holds_lease(&self) -> bool {
        self.answers.grant(self.election, |followers| self.is_quorum_with(followers))
    }
}

/// Whether a leader who has not been answered for so long is silent: in two of three `turn`s.
fn is_silent(unanswered: Duration, turn: Duration) -> bool {
    matches!(unanswered.as_nanos() / turn.as_nanos() % 3, 1 | 2)
}

/// The first beat after `now`. Those that a pause has covered are left out.
fn next_beat(origin: Instant, every: Duration, now: Instant) -> Instant {
    let past = (now - origin).as_nanos() % every.as_nanos();
    now + (every - Duration::from_nanos_u128(past))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_whom_nobody_has_replaced_meanwhile_beats_again() {
        let silent = |ms| is_silent(Duration::from_millis(ms), Duration::from_secs(2));
        assert_eq!([0, 1_999, 2_000, 5_999, 6_000, 8_000].map(silent), [false, false, true, true, false, true]);
    }

    #[test]
    fn however_late_a_group_wakes_it_keeps_to_the_beat_of_the_others() {
        let (origin, ms) = (Instant::now(), Duration::from_millis);
        let next = |after| next_beat(origin, ms(100), origin + ms(after)) - origin;
        assert_eq!([next(0), next(99), next(100), next(137), next(5_001)], [100, 100, 200, 200, 5_100].map(ms));
    }
}
