//! Whether the log's disk keeps up. One that hangs never says how long it took: what is under way counts as well.

use std::time::Duration;

use tokio::time::Instant;

#[derive(Debug)]
pub(super) struct Pace {
    /// A sync that takes so long is slow.
    limit: Duration,
    under_way: Option<Instant>,
    /// When the first slow one began that no quick one has followed.
    slow_since: Option<Instant>,
}

impl Pace {
    pub fn new(limit: Duration) -> Self {
        Self { limit, under_way: None, slow_since: None }
    }

    pub fn begin(&mut self) {
        self.under_way = Some(Instant::now());
    }

    pub fn end(&mut self) {
        self.slow_since = self.overdue().map(|since| self.slow_since.unwrap_or(since));
        self.under_way = None;
    }

    /// For how long every sync has been slow, if the last one was or the present one is.
    pub fn slow_for(&self) -> Option<Duration> {
        self.slow_since.or_else(|| self.overdue()).map(|since| since.elapsed())
    }

    fn overdue(&self) -> Option<Instant> {
        self.under_way.filter(|since| since.elapsed() >= self.limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_disk_is_slow_from_when_a_sync_is_overdue_until_one_is_quick() {
        let limit = Duration::from_millis(100);
        let mut pace = Pace::new(limit);
        pace.begin();
        assert_eq!(pace.slow_for(), None);
        for syncs in 1..=3 {
            tokio::time::advance(limit).await;
            assert_eq!(pace.slow_for(), Some(syncs * limit), "it may never end");
            pace.end();
            pace.begin();
        }
        assert_eq!(pace.slow_for(), Some(3 * limit));
        pace.end();
        assert_eq!(pace.slow_for(), None);
    }
}
