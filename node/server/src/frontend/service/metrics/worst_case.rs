//! The latest measurement of the [winnings that corrections could not get back](super::super::worst_case).

use std::{
    fmt,
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use super::Encoder;

/// Anyone can scrape, and a measurement reads every cell.
const RENEWAL_MS: u64 = 60_000;

#[derive(Default)]
pub(in crate::frontend::service) struct WorstCaseMetrics {
    winnings: Mutex<Option<i128>>,
    /// By the monotonic clock.
    due_ms: AtomicU64,
}

impl WorstCaseMetrics {
    pub fn set(&self, winnings: Option<i128>) {
        *self.winnings.lock().unwrap_or_else(PoisonError::into_inner) = winnings;
    }

    /// Whether the caller is to measure again.
    pub fn take_turn(&self, now_ms: u64) -> bool {
        let due_ms = self.due_ms.load(Relaxed);
        now_ms >= due_ms && self.due_ms.compare_exchange(due_ms, now_ms + RENEWAL_MS, Relaxed, Relaxed).is_ok()
    }

    pub(super) fn encode(&self, to: &mut Encoder<'_>) -> fmt::Result {
        let Some(winnings) = *self.winnings.lock().unwrap_or_else(PoisonError::into_inner) else { return Ok(()) };
        let help = "What corrections could collect beyond the wallets' balances, in minor units, over all cells";
        to.gauge("unrecoverable_winnings", help, i64::try_from(winnings).unwrap_or(i64::MAX))
    }
}
