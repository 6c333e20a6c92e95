//! Whether a follower keeps up with what its leader says is committed.
//!
//! Its own commit index does not tell: that is never beyond its log. One that waits for a snapshot gets every heartbeat,
//! has applied all that it has, and may be hours behind.

use std::{sync::MutexGuard, time::Duration};

use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;

use super::Engine;

impl Engine {
    /// Whether this replica is known to lack what was committed more than a moment ago.
    pub fn is_behind(&self) -> bool {
        self.arrears().is_behind(self.applied())
    }

    /// Whether it has applied an entry of the present term. Before he has committed one, a leader who was started anew
    /// does not know himself how much is committed, and nobody seems to be behind.
    pub fn has_reached_its_term(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.last_applied.is_some_and(|id| id.leader_id.term == metrics.current_term)
    }

    pub(super) fn hear_of_commit(&self, index: u64) {
        self.arrears().told(index, self.applied(), self.election * 2);
    }

    fn applied(&self) -> u64 {
        self.raft.metrics().borrow_watched().last_applied.map_or(0, |id| id.index)
    }

    fn arrears(&self) -> MutexGuard<'_, Arrears> {
        self.arrears.lock().expect("no code that holds this lock panics")
    }
}

/// One commit index at a time, until it is applied.
#[derive(Debug, Default)]
pub(super) struct Arrears(Option<Owed>);

#[derive(Clone, Copy, Debug)]
struct Owed {
    index: u64,
    since: Instant,
    /// How long it may take. No time at all for one that has just begun, was out of touch, or was late with the last.
    grace: Duration,
}

impl Arrears {
    /// A leader says how much is `committed`.
    fn told(&mut self, committed: u64, applied: u64, grace: Duration) {
        if self.0.is_none_or(|owed| applied >= owed.index) {
            let since = Instant::now();
            let kept_up = self.0.is_some_and(|owed| since - owed.since <= grace);
            self.0 = Some(Owed { index: committed, since, grace: if kept_up { grace } else { Duration::ZERO } });
        }
    }

    fn is_behind(&self, applied: u64) -> bool {
        self.0.is_some_and(|owed| applied < owed.index && owed.since.elapsed() >= owed.grace)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const GRACE: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn who_is_always_a_moment_late_is_not_behind_until_he_stands_still() {
        let mut arrears = Arrears::default();
        arrears.told(0, 0, GRACE);
        for applied in 0..100 {
            advance(GRACE / 10).await;
            arrears.told(applied + 3, applied, GRACE);
            assert!(!arrears.is_behind(applied));
        }
        for committed in 103..113 {
            advance(GRACE / 10).await;
            arrears.told(committed, 99, GRACE);
        }
        assert!(arrears.is_behind(99));
    }

    #[tokio::test(start_paused = true)]
    async fn who_comes_back_is_behind_at_once_and_until_he_has_what_came_meanwhile() {
        let mut arrears = Arrears::default();
        arrears.told(500, 7, GRACE);
        assert!(arrears.is_behind(7));
        advance(GRACE * 9).await;
        arrears.told(900, 500, GRACE);
        assert!(arrears.is_behind(899) && !arrears.is_behind(900));
    }
}
