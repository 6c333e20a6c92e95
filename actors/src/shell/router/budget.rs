//! Limits how long one call searches for a leader, and how quickly it retries.

use std::time::Duration;

use stakehold_raft::{CellId, reached};
use tokio::time::Instant;

use super::{RETRY_PAUSE, Router};

/// Attempts made even in a known [outage](super::outages): the cell may be back under a leader that not every replica
/// knows yet.
const ATTEMPTS_IN_AN_OUTAGE: u32 = 5;
/// Attempts with an unknown outcome before the exponential backoff begins.
const QUICK_RETRIES: u32 = 5;

pub struct RetryBudget<'a> {
    router: &'a Router,
    cell: CellId,
    /// Attempts that had no effect.
    failed: u32,
    /// Attempts that a leader accepted and did not finish.
    unfinished: u32,
    leaderless_since: Option<Instant>,
}

impl<'a> RetryBudget<'a> {
    pub fn new(router: &'a Router, cell: CellId) -> Self {
        Self { router, cell, failed: 0, unfinished: 0, leaderless_since: None }
    }

    /// Records an unfinished attempt and returns the pause before the next. The pause grows because each attempt takes
    /// capacity, and some of the call's orders may be waiting for a wallet that is down.
    pub fn back_off(&mut self, good_until: u64) -> Duration {
        self.leaderless_since = None;
        self.unfinished += 1;
        let pause = RETRY_PAUSE * 2u32.saturating_pow(self.unfinished.saturating_sub(QUICK_RETRIES));
        pause.min(self.router.host.config().election.1).min(self.router.time_until(good_until) / 2).max(RETRY_PAUSE)
    }

    /// Records a failed attempt and returns whether to give up. A call gives up early if no quorum is reachable, or if
    /// earlier calls have already waited out the limit.
    pub fn is_exhausted(&mut self) -> bool {
        let (Router { host, world, .. }, limit) = (self.router, self.router.leaderless_limit());
        self.failed += 1;
        let others_waited =
            self.router.outage(self.cell).has_outlasted(limit.as_nanos() as u64, world.clock.monotonic_ns());
        if self.leaderless_since.get_or_insert_with(Instant::now).elapsed() >= limit {
            return true;
        }
        let has_no_quorum = host.is_cut_off(self.cell, limit);
        reached!("gateway.nobody_can_lead", has_no_quorum);
        let is_known_outage = others_waited && self.failed >= ATTEMPTS_IN_AN_OUTAGE;
        reached!("gateway.outage_known", is_known_outage);
        has_no_quorum || is_known_outage
    }
}
