//! Releases tasks in batches, so that their reads share packets and ReadIndex rounds.

use std::{
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    time::Duration,
};

use tokio::sync::Notify;

const WAIT_MAX: Duration = Duration::from_millis(250);
/// A larger batch would save little, and delay the bets behind it.
const BATCH_MAX: usize = 64;

#[derive(Default)]
pub(super) struct Gathering {
    waiting: AtomicUsize,
    released: Notify,
}

impl Gathering {
    /// Returns when the batch is full, or its first task has waited for [`WAIT_MAX`].
    pub async fn wait(&self) {
        let released = self.released.notified();
        let is_full = self.waiting.fetch_add(1, Relaxed) + 1 >= BATCH_MAX;
        if is_full || tokio::time::timeout(WAIT_MAX, released).await.is_err() {
            self.waiting.store(0, Relaxed);
            self.released.notify_waiters();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use tokio::time::{Instant, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_batch_is_released_when_it_is_full_or_due() {
        let (gathering, start) = (&Gathering::default(), Instant::now());
        let released = join_all((0..70).map(|ms| async move {
            sleep(Duration::from_millis(ms)).await;
            gathering.wait().await;
            start.elapsed().as_millis()
        }));
        assert_eq!(released.await, [vec![63; 64], vec![64 + 250; 6]].concat());
    }
}
