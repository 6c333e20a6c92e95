//! Counters of one replica. They are relaxed atomics: a value may be slightly stale, but is never torn.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Upper bounds of the latency buckets. Longer latencies count only in the sum and the total.
pub const BOUNDS_US: [u64; 12] =
    [250, 500, 1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 64_000, 128_000, 512_000, 2_048_000];
const NOT_STALLED: u64 = u64::MAX;

/// A histogram of the time from proposal to verdict.
#[derive(Default)]
pub struct CommitLatency {
    pub sum_us: AtomicU64,
    pub count: AtomicU64,
    pub buckets: [AtomicU64; BOUNDS_US.len()],
}

impl CommitLatency {
    pub fn record(&self, ns: u64) {
        let us = ns / 1_000;
        self.sum_us.fetch_add(us, Relaxed);
        self.count.fetch_add(1, Relaxed);
        if let Some(bucket) = BOUNDS_US.iter().position(|bound| us <= *bound) {
            self.buckets[bucket].fetch_add(1, Relaxed);
        }
    }
}

/// How long messages to other cells have waited without any being acknowledged.
pub struct OutboxAge {
    /// Total of acknowledged messages at the last sample.
    acknowledged: AtomicU64,
    stalled_since_ms: AtomicU64,
}

impl Default for OutboxAge {
    fn default() -> Self {
        Self { acknowledged: AtomicU64::new(0), stalled_since_ms: AtomicU64::new(NOT_STALLED) }
    }
}

impl OutboxAge {
    pub fn sample(&self, has_backlog: bool, acknowledged: u64, now_ms: u64) {
        let progressed = self.acknowledged.swap(acknowledged, Relaxed) != acknowledged;
        if !has_backlog {
            self.stalled_since_ms.store(NOT_STALLED, Relaxed);
        } else if progressed || self.stalled_since_ms.load(Relaxed) == NOT_STALLED {
            self.stalled_since_ms.store(now_ms, Relaxed);
        }
    }

    pub fn age_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.stalled_since_ms.load(Relaxed))
    }
}
