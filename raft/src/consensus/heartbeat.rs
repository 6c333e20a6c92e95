//! A group's heartbeats, and when it needs openraft's ticks.
//!
//! Left to itself openraft wakes every replica five times a heartbeat, each at a phase of its own, to send a leader's
//! heartbeats and to see whether a follower's time is up. Here all groups of a node beat at the same moments instead:
//! their heartbeats to a peer are one frame, and so are the answers. A replica ticks only while it misses its leader.
//!
//! What must hold here: ticks go on again before a follower's time is up. Without them nobody campaigns.

use std::time::Duration;

use openraft::{ServerState, async_runtime::WatchReceiver};
use tokio::time::Instant;

use super::Engine;
use crate::{mistake, timer};

/// A leader that was silent for so many heartbeats is missed. It leaves one out only after an append.
const MISSED_AFTER: u32 = 2;

impl Engine {
    /// Beats at each multiple of `every` after `origin`, which all groups of a node share, until the group stops.
    pub async fn beat(&self, origin: Instant, every: Duration) {
        let metrics = self.raft.server_metrics();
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
                    leader != Some(by) || silent
                }
            };
            self.raft.runtime_config().tick(missed);
            if state == ServerState::Leader && self.raft.trigger().heartbeat().await.is_err() {
                return;
            }
        }
    }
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
    fn however_late_a_group_wakes_it_keeps_to_the_beat_of_the_others() {
        let (origin, ms) = (Instant::now(), Duration::from_millis);
        let next = |after| next_beat(origin, ms(100), origin + ms(after)) - origin;
        assert_eq!([next(0), next(99), next(100), next(137), next(5_001)], [100, 100, 200, 200, 5_100].map(ms));
    }
}
