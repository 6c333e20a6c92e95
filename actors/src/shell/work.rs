//! Measures the processor time that a client causes, and keeps each account's debt for it.

use std::{
    cell::Cell,
    collections::BTreeMap,
    future::poll_fn,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use stakehold_raft::{seam::Clock, timer};
use tokio::{sync::Notify, time::Instant};

use crate::domain::types::AccountId;

/// The part of each poll that the rate limit pays for.
const FREE_NS: u64 = 200_000;
/// Reading the thread's clock is a system call, so polls within this time share a reading.
const READING_NS: u64 = 500_000;
/// An unoptimised build would otherwise throttle ordinary requests.
const SLOWDOWN: u64 = if cfg!(debug_assertions) { 20 } else { 1 };
/// Work that an account may do at once.
const CREDIT: Duration = Duration::from_millis(5);
/// Number of debts from which repaid ones are dropped.
const SWEEP_MIN: usize = 1_024;

thread_local! {
    /// The monotonic clock and the thread's processor time.
    static READING: Cell<(u64, u64)> = const { Cell::new((u64::MAX, 0)) };
}

/// Runs `work`, and charges each poll for its processor time beyond the free part. Time in which the operating system
/// ran another thread is never charged.
pub async fn metered<T>(
    clock: &dyn Clock,
    mut work: Pin<&mut impl Future<Output = T>>,
    mut charge: impl FnMut(Duration),
) -> T {
    poll_fn(|cx| {
        let began = clock.monotonic_ns();
        if began.checked_sub(READING.get().0).is_none_or(|age| age > READING_NS) {
            READING.set((began, clock.busy_ns()));
        }
        let (read_at, busy) = READING.get();
        let polled = work.as_mut().poll(cx);
        if clock.monotonic_ns().saturating_sub(began) > FREE_NS {
            // All the time between the reading and the poll counts as the work of others.
            let used = clock.busy_ns().saturating_sub(busy + (began - read_at)) / SLOWDOWN;
            if used > FREE_NS {
                charge(Duration::from_nanos(used - FREE_NS));
            }
        }
        polled
    })
    .await
}

/// Debts that are repaid at a fixed rate.
pub(super) struct Debts {
    ms_per_second: u32,
    accounts: Mutex<Accounts>,
}

#[derive(Default)]
struct Accounts {
    debts: BTreeMap<AccountId, Debt>,
    sweep_at: usize,
}

struct Debt {
    repaid_at: Instant,
    queue: Arc<Queue>,
}

#[derive(Default)]
struct Queue {
    /// Only the first waiter sleeps, since its work will move the others' turn.
    first: tokio::sync::Mutex<()>,
    refunded: Notify,
}

impl Debts {
    /// `None` for a rate of 0, which is no limit.
    pub fn new(ms_per_second: u32) -> Option<Self> {
        (ms_per_second > 0).then(|| Self { ms_per_second, accounts: Mutex::default() })
    }

    fn accounts(&self) -> MutexGuard<'_, Accounts> {
        self.accounts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn time_to_repay(&self, work: Duration) -> Duration {
        work * 1_000 / self.ms_per_second
    }

    pub fn charge(&self, account: AccountId, work: Duration) {
        let (now, mut accounts) = (Instant::now(), self.accounts());
        if accounts.debts.len() >= accounts.sweep_at {
            accounts.debts.retain(|_, debt| debt.repaid_at > now);
            accounts.sweep_at = SWEEP_MIN.max(2 * accounts.debts.len());
        }
        let debt = accounts.debts.entry(account).or_insert_with(|| Debt { repaid_at: now, queue: Arc::default() });
        debt.repaid_at = debt.repaid_at.max(now) + self.time_to_repay(work);
    }

    /// Takes back a charge for work that was not needed.
    pub fn refund(&self, account: AccountId, work: Duration) {
        if let Some(debt) = self.accounts().debts.get_mut(&account) {
            debt.repaid_at = debt.repaid_at.checked_sub(self.time_to_repay(work)).unwrap_or_else(Instant::now);
            debt.queue.refunded.notify_one();
        }
    }

    /// The time until the account's debt is within its credit. `None` if it is now.
    pub fn wait(&self, account: AccountId) -> Option<Duration> {
        let owed = self.accounts().debts.get(&account)?.repaid_at.saturating_duration_since(Instant::now());
        owed.checked_sub(self.time_to_repay(CREDIT)).filter(|wait| !wait.is_zero())
    }

    /// Waits behind the account's earlier callers until its debt is within its credit.
    pub(crate) async fn until_repaid(&self, account: AccountId) {
        let Some(queue) = self.accounts().debts.get(&account).map(|debt| debt.queue.clone()) else { return };
        let _first = queue.first.lock().await;
        while let Some(wait) = self.wait(account) {
            let _ = timer::timeout(wait, queue.refunded.notified()).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        pin::pin,
        sync::atomic::{AtomicU64, Ordering::Relaxed},
    };

    use futures::{FutureExt, future::join_all};

    use super::*;

    const ADA: AccountId = AccountId(1);

    #[derive(Default)]
    struct TestClock {
        passed: AtomicU64,
        busy: AtomicU64,
    }

    impl Clock for TestClock {
        fn now_ms(&self) -> u64 {
            0
        }

        fn monotonic_ns(&self) -> u64 {
            self.passed.load(Relaxed)
        }

        fn busy_ns(&self) -> u64 {
            self.busy.load(Relaxed)
        }
    }

    #[test]
    fn a_poll_pays_for_its_own_processor_time_beyond_the_free_part() {
        let (clock, free) = (TestClock::default(), FREE_NS * SLOWDOWN);
        let spend = |passed, busy| (clock.passed.fetch_add(passed, Relaxed), clock.busy.fetch_add(busy, Relaxed));
        let charged = |passed, busy| {
            let mut total = Duration::ZERO;
            metered(&clock, pin!(async { spend(passed, busy) }), |work| total += work).now_or_never().unwrap();
            total.as_nanos() as u64
        };
        assert_eq!(charged(free, free), 0);
        assert_eq!(charged(100 * free, free), 0, "the thread was preempted");
        assert_eq!(charged(3 * free, 3 * free), 2 * FREE_NS);
        assert_eq!(charged(0, 0), 0);
        spend(READING_NS / 2, READING_NS / 2);
        assert_eq!(charged(3 * free, 3 * free), 2 * FREE_NS, "another task ran since the reading");
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_callers_work_at_the_rate_and_in_order() {
        let (debts, began) = (Debts::new(50).unwrap(), Instant::now());
        let work = async |account| {
            debts.until_repaid(account).await;
            debts.charge(account, Duration::from_millis(4));
            began.elapsed().as_millis()
        };
        assert_eq!(join_all([ADA, ADA, ADA, ADA, AccountId(2)].map(work)).await, [0, 0, 60, 140, 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn repaid_debts_are_dropped() {
        let debts = Debts::new(1_000).unwrap();
        debts.charge(ADA, Duration::from_secs(60));
        for account in 2..3 * SWEEP_MIN as u64 {
            debts.charge(AccountId(account), Duration::from_millis(1));
            tokio::time::advance(Duration::from_millis(1)).await;
        }
        assert!(debts.accounts().debts.len() <= SWEEP_MIN && debts.wait(ADA).is_some());
    }
}
