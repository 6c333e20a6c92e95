//! Detects a slow log disk. The sync in flight counts too, because a hung disk never completes it.

use std::time::Duration;

use tokio::time::Instant;

#[derive(Debug)]
pub(super) struct SyncLatency {
    /// A sync that takes at least this long is slow.
    limit: Duration,
    in_flight_since: Option<Instant>,
    /// Start of the current streak of slow syncs.
    slow_since: Option<Instant>,
}

impl SyncLatency {
    pub fn new(limit: Duration) -> Self {
        Self { limit, in_flight_since: None, slow_since: None }
    }

    pub fn begin(&mut self) {
        self.in_flight_since = Some(Instant::now());
    }

    pub fn end(&mut self) {
        self.slow_since = self.overdue().map(|since| self.slow_since.unwrap_or(since));
        self.in_flight_since = None;
    }

    /// How long syncs have been continuously slow. `None` unless the last or the current sync is slow.
    pub fn slow_for(&self) -> Option<Duration> {
        self.slow_since.or_else(|| self.overdue()).map(|since| since.elapsed())
    }

    fn overdue(&self) -> Option<Instant> {
        self.in_flight_since.filter(|since| since.elapsed() >= self.limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_disk_is_slow_from_when_a_sync_is_overdue_until_one_is_quick() {
        let limit = Duration::from_millis(100);
        let mut latency = SyncLatency::new(limit);
        latency.begin();
        assert_eq!(latency.slow_for(), None);
        for syncs in 1..=3 {
            tokio::time::advance(limit).await;
            assert_eq!(latency.slow_for(), Some(syncs * limit), "the sync in flight counts");
            latency.end();
            latency.begin();
        }
        assert_eq!(latency.slow_for(), Some(3 * limit));
        latency.end();
        assert_eq!(latency.slow_for(), None);
    }
}
