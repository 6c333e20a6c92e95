//! The front ends' limits and the counters that enforce them. A request over a limit is never queued: it is rejected at
//! once, with a retry delay.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use stakehold_actors::domain::types::AccountId;

#[derive(Clone, Debug, PartialEq)]
pub struct Limits {
    /// Largest request body. A full batch of 200 orders takes 30 KiB.
    pub body_bytes_max: usize,
    /// Time allowed for a request's headers, so that a slow sender cannot hold a connection. Likewise `body_time`.
    pub header_time: Duration,
    pub body_time: Duration,
    /// Open connections. Each costs a file descriptor and about 20 KiB. Over QUIC, one account may use a quarter.
    pub connections_max: usize,
    /// Requests in flight on one connection (HTTP/2 and HTTP/3 streams, calls of a QUIC client).
    pub per_connection_max: u32,
    /// Requests in flight on the node; more would only add latency. One account may use three quarters, enough for its
    /// full rate during a bet delay of five seconds.
    pub in_flight_max: usize,
    /// Total size of request bodies in memory, which `in_flight_max` alone does not bound tightly enough. One account
    /// may use a quarter. The operator has a separate budget.
    pub body_bytes_in_flight_max: usize,
    /// Total size of large responses that accounts have not read yet. One account may use a quarter.
    pub unread_bytes_max: usize,
    /// Sustained requests per second for one account; `account_burst` is the bucket size. Some requests count as
    /// several (see [`cost`]), and [`effort`](super::effort) is charged separately.
    pub account_rate: u32,
    pub account_burst: u32,
    /// Open feeds per account, over all its connections. Each unread feed pins a book in memory.
    pub account_feeds: usize,
    /// Time allowed for a call, excluding any bet delay.
    pub deadline: Duration,
    /// Timeout for a backend that overruns the deadline.
    pub answer_time_max: Duration,
    /// Interval of the heartbeats that keep idle feeds open through proxies and detect dead clients.
    pub feed_heartbeat: Duration,
    /// How long a drain waits for requests in flight.
    pub drain_time: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            body_bytes_max: 1 << 20,
            header_time: Duration::from_secs(30),
            body_time: Duration::from_secs(10),
            connections_max: 8_192,
            per_connection_max: 1_024,
            in_flight_max: 16_384,
            body_bytes_in_flight_max: 64 << 20,
            unread_bytes_max: 256 << 20,
            account_rate: 2_000,
            account_burst: 4_000,
            account_feeds: 4_096,
            deadline: Duration::from_secs(10),
            answer_time_max: Duration::from_secs(90),
            feed_heartbeat: Duration::from_secs(2),
            drain_time: Duration::from_secs(10),
        }
    }
}

/// A non-blocking semaphore that counts requests or bytes in flight.
#[derive(Debug)]
pub struct InFlight {
    now: AtomicUsize,
    max: usize,
}

#[derive(Debug)]
pub struct Permit<'a> {
    of: &'a InFlight,
    weight: usize,
}

impl InFlight {
    pub fn new(max: usize) -> Self {
        Self { now: AtomicUsize::new(0), max }
    }

    /// Acquires `weight` units if they are available. Dropping the permit releases them.
    pub fn enter(&self, weight: usize) -> Option<Permit<'_>> {
        let add = |now: usize| now.checked_add(weight).filter(|sum| *sum <= self.max);
        self.now.try_update(Ordering::Relaxed, Ordering::Relaxed, add).ok()?;
        Some(Permit { of: self, weight })
    }

    pub fn now(&self) -> usize {
        self.now.load(Ordering::Relaxed)
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        self.of.now.fetch_sub(self.weight, Ordering::Relaxed);
    }
}

/// Per-account quotas on a shared resource. A rate limit alone would let one account slowly acquire all of it.
#[derive(Debug)]
pub struct Shares {
    quota: usize,
    by_account: Mutex<BTreeMap<AccountId, usize>>,
}

/// Part of an account's quota, released on drop.
#[derive(Debug)]
pub struct Share {
    of: Arc<Shares>,
    account: AccountId,
    weight: usize,
}

impl Shares {
    pub fn new(quota: usize) -> Arc<Self> {
        Arc::new(Self { quota, by_account: Mutex::default() })
    }

    fn by_account(&self) -> MutexGuard<'_, BTreeMap<AccountId, usize>> {
        self.by_account.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn quota(&self) -> usize {
        self.quota
    }

    /// The units that the account has left.
    pub(crate) fn available(&self, account: AccountId) -> usize {
        self.quota.saturating_sub(self.by_account().get(&account).copied().unwrap_or(0))
    }

    /// Acquires `weight` units. Always succeeds if the account holds none, even for a weight above the quota.
    pub fn enter(self: &Arc<Self>, account: AccountId, weight: usize) -> Option<Share> {
        let mut accounts = self.by_account();
        let taken = accounts.entry(account).or_default();
        if *taken > 0 && *taken + weight > self.quota {
            return None;
        }
        *taken += weight;
        Some(Share { of: Arc::clone(self), account, weight })
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        if let Entry::Occupied(mut taken) = self.of.by_account().entry(self.account) {
            *taken.get_mut() -= self.weight;
            if *taken.get() == 0 {
                taken.remove();
            }
        }
    }
}

/// A token bucket for each recently active account.
#[derive(Debug)]
pub struct Buckets {
    rate: u64,
    burst: i64,
    by_account: Mutex<Accounts>,
}

#[derive(Debug, Default)]
struct Accounts {
    buckets: BTreeMap<AccountId, Bucket>,
    /// Number of buckets at which full ones are evicted.
    sweep_at: usize,
}

#[derive(Clone, Copy, Debug)]
struct Bucket {
    /// In thousandths of a request; negative while the account is in debt.
    level: i64,
    /// Time of the last refill, in milliseconds.
    at: u64,
}

const SWEEP_MIN: usize = 4_096;

impl Buckets {
    pub fn new(rate: u32, burst: u32) -> Self {
        let by_account = Mutex::new(Accounts { buckets: BTreeMap::new(), sweep_at: SWEEP_MIN });
        Self { rate: u64::from(rate.max(1)), burst: i64::from(burst.max(1)) * 1000, by_account }
    }

    /// Takes `cost` requests from the account's bucket.
    ///
    /// # Errors
    /// The milliseconds until there is enough.
    pub fn take(&self, account: AccountId, cost: u32, now_ms: u64) -> Result<(), u64> {
        let cost = (i64::from(cost) * 1000).min(self.burst);
        self.take_from(cost, account, cost, now_ms)
    }

    /// Charges `cost` requests for completed work, even if that leaves the account in debt.
    pub fn owe(&self, account: AccountId, cost: u32, now_ms: u64) {
        self.owe_thousandths(account, i64::from(cost) * 1000, now_ms);
    }

    pub(super) fn owe_thousandths(&self, account: AccountId, cost: i64, now_ms: u64) {
        // Cannot fail: no level is below `i64::MIN`.
        let _ = self.take_from(i64::MIN, account, cost, now_ms);
    }

    /// Takes `cost` if the bucket holds at least `least`. Both are in thousandths of a request.
    fn take_from(&self, least: i64, account: AccountId, cost: i64, now_ms: u64) -> Result<(), u64> {
        let mut accounts = self.by_account.lock().unwrap_or_else(PoisonError::into_inner);
        if accounts.buckets.len() >= accounts.sweep_at {
            accounts.buckets.retain(|_, bucket| self.level(*bucket, now_ms) < self.burst);
            accounts.sweep_at = (accounts.buckets.len() * 2).max(SWEEP_MIN);
        }
        let bucket = accounts.buckets.entry(account).or_insert(Bucket { level: self.burst, at: now_ms });
        *bucket = Bucket { level: self.level(*bucket, now_ms), at: bucket.at.max(now_ms) };
        if bucket.level < least {
            return Err(least.abs_diff(bucket.level).div_ceil(self.rate));
        }
        bucket.level -= cost;
        Ok(())
    }

    /// The level after refilling by `rate` thousandths per millisecond.
    fn level(&self, bucket: Bucket, now_ms: u64) -> i64 {
        let filled = now_ms.saturating_sub(bucket.at).saturating_mul(self.rate);
        bucket.level.saturating_add_unsigned(filled).min(self.burst)
    }
}

#[cfg(test)]
mod tests {
    use stakehold_actors::api::Request;

    use super::*;

    #[test]
    fn a_long_statement_costs_more_than_a_short_one() {
        let statement = |limit| Request::Statement { account: AccountId(1), before: None, limit }.spec().cost;
        assert_eq!([1, 20, 100, 1_000].map(statement), [1, 1, 5, 41]);
    }

    #[test]
    fn a_permit_is_released_on_drop() {
        let in_flight = InFlight::new(2);
        let (one, two) = (in_flight.enter(1), in_flight.enter(1));
        assert!(one.is_some() && two.is_some() && in_flight.enter(1).is_none());
        assert_eq!(in_flight.now(), 2);
        drop(one);
        assert!(in_flight.enter(2).is_none() && in_flight.enter(1).is_some());
    }

    #[test]
    fn an_account_has_its_share_and_no_more() {
        let shares = Shares::new(2);
        let (ada, bob) = (AccountId(1), AccountId(2));
        let (one, two) = (shares.enter(ada, 1), shares.enter(ada, 1));
        assert!(one.is_some() && two.is_some() && shares.enter(ada, 1).is_none());
        assert!(shares.enter(bob, 3).is_some(), "the first share may exceed the quota");
        drop(one);
        assert!(shares.enter(ada, 2).is_none() && shares.enter(ada, 1).is_some());
        drop(two);
        assert!(shares.by_account().is_empty());
    }

    #[test]
    fn a_bucket_gives_its_burst_and_then_its_rate() {
        let buckets = Buckets::new(100, 5);
        let (ada, bob) = (AccountId(1), AccountId(2));
        for _ in 0..5 {
            assert_eq!(buckets.take(ada, 1, 1000), Ok(()));
        }
        assert_eq!(buckets.take(ada, 1, 1000), Err(10));
        assert_eq!(buckets.take(bob, 1, 1000), Ok(()), "buckets are per account");
        assert_eq!(buckets.take(ada, 1, 1009), Err(1));
        assert_eq!(buckets.take(ada, 1, 1010), Ok(()));
        assert_eq!(buckets.take(ada, 3, 1020), Err(20));
        assert_eq!(buckets.take(ada, 200, 1070), Ok(()), "a batch above the burst takes all there is");
        assert_eq!(buckets.take(ada, 1, 900), Err(10), "a clock that goes back fills nothing");
    }

    #[test]
    fn full_buckets_are_evicted() {
        let buckets = Buckets::new(1_000, 1);
        for n in 0..3 * SWEEP_MIN as u64 {
            assert_eq!(buckets.take(AccountId(n), 1, n), Ok(()));
        }
        assert!(buckets.by_account.lock().unwrap().buckets.len() <= SWEEP_MIN);
    }

    #[test]
    fn debt_is_repaid_before_new_requests_pass() {
        let (buckets, ada) = (Buckets::new(100, 5), AccountId(1));
        buckets.owe(ada, 8, 0);
        assert_eq!((buckets.take(ada, 0, 0), buckets.take(ada, 1, 0)), (Err(30), Err(40)));
        buckets.owe(ada, 2, 0);
        assert_eq!((buckets.take(ada, 1, 59), buckets.take(ada, 1, 60)), (Err(1), Ok(())));
    }
}
