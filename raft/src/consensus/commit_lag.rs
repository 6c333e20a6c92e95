//! Tracks whether a follower keeps up with the leader's commit index.
//!
//! The follower's own commit index cannot show this, since it never exceeds the local log. A follower that waits for a
//! snapshot receives every heartbeat and has applied its whole log, yet may be hours behind.

use std::{sync::MutexGuard, time::Duration};

use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;

use super::Engine;

impl Engine {
    /// Whether this replica has failed to apply a known commit index within the grace period.
    pub fn is_behind(&self) -> bool {
        self.commit_lag().is_behind(self.applied())
    }

    /// Whether this replica has applied an entry of the current term. Until it commits one, a restarted leader does not
    /// know the true commit index, and no follower appears to lag.
    pub fn has_reached_its_term(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.last_applied.is_some_and(|id| id.leader_id.term == metrics.current_term)
    }

    pub(super) fn observe_commit(&self, index: u64) {
        self.commit_lag().observe(index, self.applied(), self.election * 2);
    }

    fn applied(&self) -> u64 {
        self.raft.metrics().borrow_watched().last_applied.map_or(0, |id| id.index)
    }

    fn commit_lag(&self) -> MutexGuard<'_, CommitLag> {
        self.commit_lag.lock().expect("no code that holds this lock panics")
    }
}

/// Tracks one commit index at a time, until it is applied.
#[derive(Debug, Default)]
pub(super) struct CommitLag(Option<Target>);

#[derive(Clone, Copy, Debug)]
struct Target {
    index: u64,
    since: Instant,
    /// Time allowed to apply it. Zero after start-up, after losing contact, or if the previous target was applied late.
    grace: Duration,
}

impl CommitLag {
    /// Records the commit index from a leader's append.
    fn observe(&mut self, committed: u64, applied: u64, grace: Duration) {
        if self.0.is_none_or(|target| applied >= target.index) {
            let since = Instant::now();
            let kept_up = self.0.is_some_and(|target| since - target.since <= grace);
            self.0 = Some(Target { index: committed, since, grace: if kept_up { grace } else { Duration::ZERO } });
        }
    }

    fn is_behind(&self, applied: u64) -> bool {
        self.0.is_some_and(|target| applied < target.index && target.since.elapsed() >= target.grace)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const GRACE: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_slightly_lagging_follower_is_behind_only_once_it_stalls() {
        let mut commit_lag = CommitLag::default();
        commit_lag.observe(0, 0, GRACE);
        for applied in 0..100 {
            advance(GRACE / 10).await;
            commit_lag.observe(applied + 3, applied, GRACE);
            assert!(!commit_lag.is_behind(applied));
        }
        for committed in 103..113 {
            advance(GRACE / 10).await;
            commit_lag.observe(committed, 99, GRACE);
        }
        assert!(commit_lag.is_behind(99));
    }

    #[tokio::test(start_paused = true)]
    async fn a_returning_follower_is_behind_until_it_has_caught_up() {
        let mut commit_lag = CommitLag::default();
        commit_lag.observe(500, 7, GRACE);
        assert!(commit_lag.is_behind(7));
        advance(GRACE * 9).await;
        commit_lag.observe(900, 500, GRACE);
        assert!(commit_lag.is_behind(899) && !commit_lag.is_behind(900));
    }
}
