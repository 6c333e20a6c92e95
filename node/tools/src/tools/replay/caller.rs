//! A replay's access to the cluster: retries, references, latency measurement and trading accounts.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use hdrhistogram::Histogram;
use stakehold_actors::{
    api::{ApiError, Request, Response},
    domain::types::{AccountId, Minor, Reference},
};
use stakehold_raft::backoff::Backoff;
use tokio::time::{Instant, sleep};

use crate::{
    client::{
        ClientError,
        cluster::{Exchange, is_transient},
    },
    tools::bench::setup::explain_taken,
};

/// How long a request is retried before it fails.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);
const BACKOFF: Backoff = Backoff::from_ms(5, 500);

/// Minimum number of maker accounts. Orders rotate among them, so that a book has many participants.
pub const MAKERS_MIN: u64 = 8;
pub const MAKERS_MAX: u64 = 120;
const TAKERS: u64 = 4;
/// Accounts of one run are numbered from `run × ACCOUNTS_SPAN`.
const ACCOUNTS_SPAN: u64 = TAKERS + MAKERS_MAX + 4;

/// Order counts and request latencies.
#[derive(Debug)]
pub struct Tally {
    /// Orders that the cluster accepted, fill-or-kills included.
    pub orders: AtomicU64,
    pub cancels: AtomicU64,
    latency_us: Mutex<Histogram<u64>>,
}

impl Default for Tally {
    fn default() -> Self {
        let latency_us = Histogram::new_with_bounds(1, 3_600_000_000, 3).expect("bounds and digits are constants");
        Self { orders: AtomicU64::new(0), cancels: AtomicU64::new(0), latency_us: Mutex::new(latency_us) }
    }
}

impl Tally {
    fn record(&self, took: Duration) {
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.latency_us.lock().expect("the lock is not poisoned").saturating_record(micros.max(1));
    }

    /// The latency at `quantile` (0 to 1), in milliseconds.
    pub fn quantile_ms(&self, quantile: f64) -> f64 {
        let histogram = self.latency_us.lock().expect("the lock is not poisoned");
        histogram.value_at_quantile(quantile) as f64 / 1000.0
    }
}

/// One run's accounts and its connection to the cluster.
pub struct Caller {
    exchange: Arc<dyn Exchange>,
    /// Namespace of accounts and references, so that runs on one cluster do not collide.
    run: u64,
    next_reference: AtomicU64,
    next_turn: AtomicU64,
    /// Number of accounts opened so far: takers first, then makers.
    opened: tokio::sync::Mutex<u64>,
    pub tally: Tally,
}

impl std::fmt::Debug for Caller {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Caller").field("run", &self.run).finish_non_exhaustive()
    }
}

impl Caller {
    /// `run` must be below 2^46, so that account numbers stay below 2^53.
    pub fn new(exchange: Arc<dyn Exchange>, run: u64) -> Self {
        assert!(run < 1 << 46, "account numbers must stay below 2^53");
        Self {
            exchange,
            run,
            next_reference: AtomicU64::new(0),
            next_turn: AtomicU64::new(0),
            opened: tokio::sync::Mutex::new(0),
            tally: Tally::default(),
        }
    }

    pub fn exchange(&self) -> &dyn Exchange {
        &*self.exchange
    }

    pub fn reference(&self) -> Reference {
        let n = self.next_reference.fetch_add(1, Ordering::Relaxed);
        Reference::new(&format!("replay-{:x}-{n:x}", self.run)).expect("short visible ASCII")
    }

    fn account(&self, n: u64) -> AccountId {
        AccountId(self.run * ACCOUNTS_SPAN + 1 + n)
    }

    /// The `n`-th maker. [`Caller::open_accounts`] must have opened it.
    pub fn maker(&self, n: u64) -> AccountId {
        self.account(TAKERS + n)
    }

    pub fn next_maker(&self) -> AccountId {
        self.maker(self.next_turn.fetch_add(1, Ordering::Relaxed) % MAKERS_MIN)
    }

    pub fn next_taker(&self) -> AccountId {
        self.account(self.next_turn.fetch_add(1, Ordering::Relaxed) % TAKERS)
    }

    /// Ensures that all takers and the first `makers` makers exist and are funded.
    ///
    /// # Errors
    /// If the cluster refuses or is unreachable.
    pub async fn open_accounts(&self, makers: u64) -> Result<(), ClientError> {
        assert!((MAKERS_MIN..=MAKERS_MAX).contains(&makers), "{makers} makers are out of range");
        let mut opened = self.opened.lock().await;
        let missing = (*opened..TAKERS + makers).map(|n| async move {
            let account = self.account(n);
            let kind = if n < TAKERS { "taker" } else { "maker" };
            let create = Request::CreateAccount { account, name: format!("replay {kind} {n}") };
            self.call(create).await.map_err(|error| explain_taken(account, error))?;
            self.top_up(account).await
        });
        futures::future::try_join_all(missing).await?;
        *opened = (*opened).max(TAKERS + makers);
        Ok(())
    }

    /// Puts more money into an account's wallet than most recordings need.
    ///
    /// # Errors
    /// When the cluster refuses or cannot be reached.
    pub async fn top_up(&self, account: AccountId) -> Result<(), ClientError> {
        let deposit = Request::Deposit { account, amount: Minor::MAX_AMOUNT, reference: self.reference() };
        self.call(deposit).await.map(|_| ())
    }

    /// Sends an idempotent request, retrying while the cluster is busy or has no leader.
    ///
    /// # Errors
    /// Returns a permanent error immediately, and a transient one after 30 s.
    pub async fn call(&self, request: Request) -> Result<Response, ClientError> {
        let started = Instant::now();
        let mut pause = BACKOFF.first;
        loop {
            match self.exchange.call(request.clone()).await {
                Err(error) if is_transient(&error) && started.elapsed() < RETRY_TIMEOUT => {
                    let wait = match error {
                        ClientError::Api(ApiError::Busy { retry_after_ms } | ApiError::DiskFull { retry_after_ms }) => {
                            Duration::from_millis(retry_after_ms)
                        }
                        _ => pause,
                    };
                    sleep(wait.clamp(BACKOFF.first, BACKOFF.longest)).await;
                    pause = BACKOFF.next(pause);
                }
                answer => return answer,
            }
        }
    }

    /// Like [`Caller::call`], and records the latency.
    ///
    /// # Errors
    /// As [`Caller::call`].
    pub async fn timed(&self, request: Request) -> Result<Response, ClientError> {
        let started = Instant::now();
        let answer = self.call(request).await;
        self.tally.record(started.elapsed());
        answer
    }

    /// Sends a request that is unsafe to retry, and records the latency.
    ///
    /// # Errors
    /// Returns any error, including transient ones.
    pub async fn once(&self, request: Request) -> Result<Response, ClientError> {
        let started = Instant::now();
        let answer = self.exchange.call(request).await;
        self.tally.record(started.elapsed());
        answer
    }
}
