//! Measures how long a market's changes take to reach many followers, each on its own SSE connection.
//!
//! A sample runs from a delta's `at`, which the leader stamps before it replicates the change, until this process has
//! read the delta. It is thus an upper bound of the commit-to-socket latency, provided that the two clocks agree.

use std::{
    collections::VecDeque,
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use futures::{StreamExt as _, TryStreamExt as _, future::ready, stream};
use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::{Request, Response},
    domain::types::MarketId,
};
use stakehold_raft::seam::Clock as _;
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::task::AbortOnDropHandle;

use super::{
    run::Progress,
    setup::{insist, set_up},
    workload::Workload,
};
use crate::{
    client::{ClientError, HttpClient, Target, cluster::Exchange, rest, sse::Reader, unexpected},
    sys::{descriptors, world::SystemClock},
};

const WALLETS: u64 = 100;
const HEADS_KEPT: usize = 32;
/// Bets in flight, and connections being opened. Stays below a listener's backlog.
const IN_FLIGHT: usize = 64;
/// A delta that has not arrived this long after the last bet is missed.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Debug)]
pub struct Options {
    pub followers: u32,
    /// Bets per second. Each changes the book.
    pub rate: u32,
    pub duration: Duration,
    pub warm_up: Duration,
    pub seed: u64,
    /// Namespace of the accounts, events and references that this run creates.
    pub run: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "mode", rename = "feed")]
#[non_exhaustive]
pub struct Report {
    pub followers: u32,
    pub seconds: f64,
    /// How far the market's sequence number rose.
    pub changes: u64,
    pub changes_per_second: f64,
    /// Deltas read by all followers. Each is one latency sample.
    pub delivered: u64,
    /// Deltas that never came, or were replaced by an image.
    pub missed: u64,
    /// Followers whose feed ended. They do not reconnect.
    pub disconnected: u32,
    pub failed_bets: u64,
    pub p50_ms: u64,
    pub p99_ms: u64,
    pub max_ms: u64,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { followers, seconds, changes_per_second, p50_ms, p99_ms, max_ms, .. } = self;
        let Self { delivered, missed, disconnected, failed_bets, .. } = self;
        writeln!(f, "{followers} followers of one market, {changes_per_second:.1} changes/s for {seconds:.1} s")?;
        writeln!(f, "commit to socket: p50 {p50_ms} ms, p99 {p99_ms} ms, max {max_ms} ms")?;
        writeln!(f, "(upper bounds: from the leader's stamp before the commit until the delta is read)")?;
        write!(
            f,
            "{delivered} deltas delivered, {missed} missed; {disconnected} feeds ended, {failed_bets} bets failed"
        )
    }
}

/// Bets through `exchange`, with the followers spread evenly over the target's nodes.
///
/// # Errors
/// When the market cannot be set up or read, or a follower cannot subscribe.
pub async fn run(
    target: &Target,
    exchange: &dyn Exchange,
    options: &Options,
    progress: &Progress<'_>,
) -> Result<Report, ClientError> {
    let (nodes, followers) = (HttpClient::for_each_node(std::slice::from_ref(target))?, options.followers as usize);
    let sockets = followers + WALLETS as usize + IN_FLIGHT * nodes.len();
    if descriptors::for_clients(sockets) < sockets {
        return Err(ClientError::Setup(format!(
            "This process may not open {sockets} sockets; raise `ulimit -n` or lower --followers."
        )));
    }
    progress("setting up", 0);
    let workload = set_up(exchange, options.run, options.seed, WALLETS, 1, &|_, _| {}).await?;
    let (market, shared) = (workload.markets[0], Arc::new(Mutex::new(Tally::new(followers))));
    let _tasks = subscribe(&nodes, market, followers, &shared).await?;

    progress("warming up", 0);
    bet(exchange, &workload, 0, options.rate, options.warm_up).await;
    let first = drain(exchange, market, &shared).await?;
    lock(&shared).measured_after = first;
    progress("measuring", 0);
    let started = Instant::now();
    let failed_bets = bet(exchange, &workload, 1, options.rate, options.duration).await;
    let seconds = started.elapsed().max(options.duration).as_secs_f64();
    let last = drain(exchange, market, &shared).await?;
    Ok(lock(&shared).report(last, seconds, failed_bets))
}

async fn subscribe(
    nodes: &[HttpClient],
    market: MarketId,
    followers: usize,
    shared: &Arc<Mutex<Tally>>,
) -> Result<Vec<AbortOnDropHandle<()>>, ClientError> {
    let one = |n: usize| async move {
        let reader = nodes[n % nodes.len()].raw_feed(market, None).await.map_err(|error| {
            ClientError::Setup(format!("Follower {} cannot subscribe; check the nodes' limits. {error}", n + 1))
        })?;
        Ok(AbortOnDropHandle::new(tokio::spawn(follow(n, reader, shared.clone()))))
    };
    stream::iter(0..followers).map(one).buffer_unordered(IN_FLIGHT).try_collect().await
}

async fn follow(follower: usize, mut reader: Reader, shared: Arc<Mutex<Tally>>) {
    let clock = SystemClock::default();
    while let Ok(message) = reader.next().await {
        if message.name == "delta" || message.name == "image" {
            let mut tally = lock(&shared);
            let Some(Head { sequence, at }) = tally.head(&message.data) else { break };
            // The clock rounds down, so the extra millisecond keeps this an upper bound.
            let latency_ms = (message.name == "delta").then(|| clock.now_ms().saturating_sub(at) + 1);
            tally.record(follower, sequence, latency_ms);
        }
    }
    lock(&shared).positions[follower] = None;
}

/// Bets on a fixed schedule, so that a slow response does not delay the next bet. Returns the number that failed.
async fn bet(exchange: &dyn Exchange, workload: &Workload, phase: u32, rate: u32, duration: Duration) -> u64 {
    let started = Instant::now();
    let place = |n: u64| async move {
        sleep_until(started + Duration::from_secs(n) / rate).await;
        let ((bet, orders), reference) = (workload.orders(phase, n, 1), workload.reference(phase, n));
        let answer =
            exchange.call(Request::Place { account: bet.account, market: bet.market, reference, orders }).await;
        matches!(answer, Ok(Response::Placed { reports, .. }) if reports.iter().all(|report| report.outcome.is_ok()))
    };
    let bets = stream::iter(0..(duration * rate).as_secs_f64().ceil() as u64);
    let outcomes = bets.take_while(|_| ready(started.elapsed() < duration)).map(place).buffer_unordered(IN_FLIGHT);
    outcomes.filter(|placed| ready(!placed)).count().await as u64
}

/// Waits for the followers to reach the market's latest sequence number, and returns it.
async fn drain(exchange: &dyn Exchange, market: MarketId, shared: &Mutex<Tally>) -> Result<u64, ClientError> {
    let mut latest = match insist(exchange, Request::Book { market }).await? {
        Response::Book(book) => book.sequence,
        other => return Err(unexpected(&other)),
    };
    let deadline = Instant::now() + DRAIN_TIMEOUT;
    loop {
        let positions: Vec<u64> = lock(shared).positions.iter().flatten().copied().collect();
        // A bet with an unknown outcome can take effect after the read.
        latest = positions.iter().copied().fold(latest, u64::max);
        if positions.iter().all(|position| *position == latest) || Instant::now() >= deadline {
            return Ok(latest);
        }
        sleep(Duration::from_millis(10)).await;
    }
}

/// A delta or an image without its levels and trades.
#[derive(Clone, Copy, Deserialize)]
struct Head {
    sequence: u64,
    #[serde(default)]
    at: u64,
}

/// What the followers have read.
struct Tally {
    /// The sequence number at the end of the warm-up.
    measured_after: u64,
    /// Each follower's latest sequence number, or `None` once its feed has ended.
    positions: Vec<Option<u64>>,
    latency_ms: Histogram<u64>,
    /// The latest messages, newest first.
    heads: VecDeque<(Vec<u8>, Head)>,
}

fn lock(shared: &Mutex<Tally>) -> MutexGuard<'_, Tally> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Tally {
    fn new(followers: usize) -> Self {
        let latency_ms = Histogram::new_with_bounds(1, 600_000, 3).expect("bounds and digits are constants");
        Self { measured_after: u64::MAX, positions: vec![Some(0); followers], latency_ms, heads: VecDeque::new() }
    }

    /// Parses a message once for all followers. Otherwise this thread's own queue would be most of the latency.
    fn head(&mut self, data: &[u8]) -> Option<Head> {
        if let Some((_, head)) = self.heads.iter().find(|(known, _)| known == data) {
            return Some(*head);
        }
        let head = rest::read(data).ok()?;
        self.heads.truncate(HEADS_KEPT - 1);
        self.heads.push_front((data.to_vec(), head));
        Some(head)
    }

    /// An image has no latency.
    fn record(&mut self, follower: usize, sequence: u64, latency_ms: Option<u64>) {
        if self.positions[follower] < Some(sequence) {
            self.positions[follower] = Some(sequence);
            if let Some(latency_ms) = latency_ms.filter(|_| sequence > self.measured_after) {
                self.latency_ms.saturating_record(latency_ms);
            }
        }
    }

    fn report(&self, last: u64, seconds: f64, failed_bets: u64) -> Report {
        let (followers, changes) = (self.positions.len() as u32, last.saturating_sub(self.measured_after));
        Report {
            followers,
            seconds,
            changes,
            changes_per_second: changes as f64 / seconds,
            delivered: self.latency_ms.len(),
            missed: (changes * u64::from(followers)).saturating_sub(self.latency_ms.len()),
            disconnected: self.positions.iter().filter(|position| position.is_none()).count() as u32,
            failed_bets,
            p50_ms: self.latency_ms.value_at_quantile(0.5),
            p99_ms: self.latency_ms.value_at_quantile(0.99),
            max_ms: self.latency_ms.max(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn images_repeats_and_the_warm_up_do_not_count_as_delivered() {
        let mut tally = Tally { measured_after: 10, ..Tally::new(3) };
        for (sequence, latency_ms) in [(10, 900), (11, 2), (11, 800), (12, 4), (13, 9)] {
            tally.record(0, sequence, Some(latency_ms));
        }
        tally.record(1, 13, None);
        tally.positions[2] = None;
        let Report { changes, delivered, missed, disconnected, p50_ms, max_ms, .. } = tally.report(13, 1.0, 0);
        assert_eq!((changes, delivered, missed, disconnected, p50_ms, max_ms), (3, 3, 6, 1, 4, 9));
    }
}
