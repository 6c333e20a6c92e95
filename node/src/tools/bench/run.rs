//! Runs closed-loop clients, spread over all nodes, and then verifies the acknowledged bets.
//!
//! A bet counts if it was acknowledged in time, and resending its reference through another node returns the same
//! order. This doubles the number of requests but trusts no server-side counter: a lost bet would be placed again under
//! a new order id.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use hdrhistogram::Histogram;
use stakehold_actors::api::{AuditView, Request, Response};
use stakehold_raft::ids::{Cells, kind};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::{
    counters::Counters,
    exchange_api::Access,
    http::Answer,
    report::Report,
    setup::{insist, set_up},
    transport::{Transport, look_up},
    workload::Workload,
};
use crate::{
    client::{ClientError, cluster::Exchange},
    tools::harness::Usage,
};

/// How long verification retries a bet. Covers a leader election, or timeouts at two frozen nodes.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// HTTP/1.1, one call in flight on each connection.
    Http,
    /// The native protocol. All clients share its connections.
    Quic,
}

#[derive(Clone, Debug)]
pub struct Options {
    pub mode: Mode,
    /// Bets in one call.
    pub batch: u32,
    pub wallets: u64,
    pub markets: u32,
    pub clients: u32,
    pub duration: Duration,
    /// Duration of the unmeasured load that populates the books first.
    pub warm_up: Duration,
    pub seed: u64,
    /// Namespace of the accounts, events and references that this run creates.
    pub run: u64,
}

/// The cluster that is measured.
pub struct Target {
    /// Each node's HTTP address, as `host:port`.
    pub nodes: Vec<String>,
    /// The operator's token.
    pub token: String,
    pub exchange: Arc<dyn Exchange>,
    /// Samples each node's resource usage, if the nodes are local child processes.
    pub usage: Box<dyn Fn() -> Option<Vec<Usage>>>,
}

impl std::fmt::Debug for Target {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Target").field("nodes", &self.nodes).finish_non_exhaustive()
    }
}

/// One call that was acknowledged.
#[derive(Clone, Copy, Debug)]
struct Acknowledged {
    n: u64,
    first: u64,
    last: u64,
    latency_us: u64,
}

/// One client's results.
struct Log {
    client: u32,
    acknowledged: Vec<Acknowledged>,
    refused: BTreeMap<String, u64>,
    /// Whether a repeat of a request returns its orders. Otherwise they are verified by their ids.
    is_repeatable: bool,
}

impl Log {
    fn new(client: u32) -> Self {
        Self { client, acknowledged: Vec::new(), refused: BTreeMap::new(), is_repeatable: true }
    }
}

/// Receives the current phase and its progress in thousandths.
pub type Progress<'a> = dyn Fn(&str, u64) + Sync + 'a;

/// Runs the benchmark.
///
/// # Errors
/// When the cluster cannot be set up, asked for its counters, or audited.
pub async fn run(target: &Target, options: &Options, progress: &Progress<'_>) -> Result<Report, ClientError> {
    run_with(target, options, None, progress).await
}

/// With `api`, the bets go through the Betfair-compatible API instead of `options.mode`.
pub(crate) async fn run_with(
    target: &Target,
    options: &Options,
    api: Option<Access>,
    progress: &Progress<'_>,
) -> Result<Report, ClientError> {
    let exchange = &*target.exchange;
    let set_up_progress = |done: u64, total: u64| progress("setting up", done * 1000 / total.max(1));
    let Options { run, seed, wallets, markets, .. } = *options;
    let workload = Arc::new(set_up(exchange, run, seed, wallets, markets, &set_up_progress).await?);
    let api = match api {
        Some(access) => Some(Arc::new(access.log_in_all(&workload, progress).await?)),
        None => None,
    };

    progress("warming up", 0);
    load(target, options, api.as_ref(), &workload, 0, options.warm_up).await;
    progress("measuring", 0);
    let before = Counters::take(target).await?;
    let started = Instant::now();
    let logs = load(target, options, api.as_ref(), &workload, 1 << 31, options.duration).await;
    let seconds = started.elapsed().min(options.duration).as_secs_f64();
    let after = Counters::take(target).await?;

    progress("finding bets again", 0);
    let mut again = verify(target, options, &workload, &logs, progress).await;
    let audit = match insist(exchange, Request::Audit).await? {
        Response::Audit(audit) => *audit,
        _ => return Err(ClientError::Protocol("The cluster answered an audit with something else.".into())),
    };
    again.notes.extend(after.missing(&before));
    again.notes.extend(audit.problems.iter().map(|problem| format!("audit: {problem}")));
    let funded_across_cells = across_cells(&workload, &logs, after.cells());
    let report = report(options, &logs, seconds, again, &before, &after, &audit, funded_across_cells);
    Ok(if api.is_some() { Report { mode: "api".into(), ..report } } else { report })
}

/// Runs all clients for `duration`. Bet numbers start at `from`, so that phases share no references.
async fn load(
    target: &Target,
    options: &Options,
    api: Option<&Arc<Access>>,
    workload: &Arc<Workload>,
    from: u64,
    duration: Duration,
) -> Vec<Log> {
    let end = Instant::now() + duration;
    let clients = (0..options.clients).map(|client| {
        let mut path = match api {
            Some(access) => Transport::Api { connection: None, access: access.clone() },
            None => Transport::new(target, options.mode, client, false),
        };
        let (workload, batch) = (workload.clone(), options.batch);
        tokio::spawn(async move {
            let mut log = Log { is_repeatable: !matches!(path, Transport::Api { .. }), ..Log::new(client) };
            for n in from.. {
                let sent = Instant::now();
                if sent >= end {
                    break;
                }
                let answer = path.place(&workload, client, n, batch).await;
                let now = Instant::now();
                match answer {
                    Some(Answer::Taken { first, last }) if now <= end => {
                        let latency_us = u64::try_from((now - sent).as_micros()).unwrap_or(u64::MAX);
                        log.acknowledged.push(Acknowledged { n, first, last, latency_us });
                    }
                    Some(Answer::Taken { .. }) => {}
                    Some(Answer::Refused(code)) => *log.refused.entry(code).or_default() += 1,
                    None => {
                        *log.refused.entry("BROKEN_CONNECTION".into()).or_default() += 1;
                        tokio::time::sleep(Duration::from_millis(10)).await;
                    }
                }
            }
            log
        })
    });
    // An interrupted run must stop betting before its money is withdrawn.
    let tasks: Vec<_> = clients.map(AbortOnDropHandle::new).collect();
    let mut logs = Vec::new();
    for task in tasks {
        logs.push(task.await.expect("a client does not panic"));
    }
    logs
}

/// The result of resending the acknowledged requests.
#[derive(Debug, Default)]
struct Verification {
    /// Requests that returned the same orders.
    found: u64,
    /// Requests that got no response.
    unasked: u64,
    notes: Vec<String>,
}

/// Sends every acknowledged call again, through another node.
async fn verify(
    target: &Target,
    options: &Options,
    workload: &Arc<Workload>,
    logs: &[Log],
    progress: &Progress<'_>,
) -> Verification {
    let tasks: Vec<_> = logs
        .iter()
        .map(|log| {
            let mut path = Transport::new(target, options.mode, log.client, true);
            let (workload, batch, client) = (workload.clone(), options.batch, log.client);
            let (acknowledged, is_repeatable, exchange) =
                (log.acknowledged.clone(), log.is_repeatable, target.exchange.clone());
            tokio::spawn(async move {
                let (mut again, total) = (Verification::default(), acknowledged.len() as u64);
                for (asked, Acknowledged { n, first, last, .. }) in (0..).zip(acknowledged) {
                    let expected = Answer::Taken { first, last };
                    let answer = if is_repeatable {
                        resend(&mut path, &workload, client, n, batch).await
                    } else {
                        look_up(&*exchange, &workload, client, n, [first, last]).await
                    };
                    match answer {
                        Some(answer) if answer == expected => again.found += 1,
                        // One example per client is enough for diagnosis.
                        Some(answer) if again.notes.is_empty() => {
                            let reference = workload.reference(client, n);
                            again.notes.push(format!("{reference} was {expected:?} and is {answer:?}"));
                        }
                        Some(_) => {}
                        // Give up: each remaining request would wait just as long.
                        None => {
                            again.unasked = total - asked;
                            break;
                        }
                    }
                }
                again
            })
        })
        .map(AbortOnDropHandle::new)
        .collect();
    let (mut all, count) = (Verification::default(), tasks.len().max(1) as u64);
    for (done, task) in (1..).zip(tasks) {
        let again = task.await.expect("a client does not panic");
        all.found += again.found;
        all.unasked += again.unasked;
        all.notes.extend(again.notes);
        progress("finding bets again", done * 1000 / count);
    }
    all
}

/// Resends a request, retrying on overload and broken connections. Returns `None` on timeout.
async fn resend(path: &mut Transport, workload: &Workload, client: u32, n: u64, batch: u32) -> Option<Answer> {
    const TRANSIENT: [&str; 6] = ["BUSY", "UNAVAILABLE", "DISK_FULL", "OUTCOME_UNKNOWN", "HTTP_503", "HTTP_429"];
    let started = Instant::now();
    loop {
        match path.place(workload, client, n, batch).await {
            Some(Answer::Refused(code)) if TRANSIENT.contains(&code.as_str()) => {}
            None => {}
            answer => return answer,
        }
        if started.elapsed() >= RETRY_TIMEOUT {
            return None;
        }
        path.next_node();
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// The fraction of bets funded from outside their market's cell. Computed locally, since ids map to fixed cells.
fn across_cells(workload: &Workload, logs: &[Log], cells: u16) -> Option<f64> {
    let cells = Cells::new(cells).ok()?;
    let (mut all, mut across) = (0_u64, 0_u64);
    for log in logs {
        for acknowledged in &log.acknowledged {
            let bet = workload.bet(log.client, acknowledged.n);
            let wallet = cells.cell_of(kind::ACCOUNT, bet.account.0);
            all += 1;
            across += u64::from(bet.market.cell() != Some(wallet.0));
        }
    }
    (all > 0).then(|| across as f64 / all as f64)
}

#[expect(clippy::too_many_arguments, reason = "gathers what the parts of a run left behind, once")]
fn report(
    options: &Options,
    logs: &[Log],
    seconds: f64,
    again: Verification,
    before: &Counters,
    after: &Counters,
    audit: &AuditView,
    funded_across_cells: Option<f64>,
) -> Report {
    let batch = u64::from(options.batch);
    let mut latency_us = Histogram::<u64>::new_with_bounds(1, 600_000_000, 3).expect("bounds and digits are constants");
    let mut refused = BTreeMap::new();
    let mut acknowledged = 0;
    for log in logs {
        log.acknowledged.iter().for_each(|call| latency_us.saturating_record(call.latency_us.max(1)));
        acknowledged += log.acknowledged.len() as u64 * batch;
        for (code, count) in &log.refused {
            *refused.entry(code.clone()).or_default() += count;
        }
    }
    let quantile = |q: f64| latency_us.value_at_quantile(q) as f64 / 1000.0;
    let per_bet = |amount: u64| amount as f64 / acknowledged.max(1) as f64;
    let found = again.found * batch;
    let nodes = after.usage.as_ref().map(|usage| usage.len().max(1) as f64);
    let rss: Option<u64> = after.usage.as_ref().map(|usage| usage.iter().map(|u| u.rss_bytes).sum());
    Report {
        mode: match options.mode {
            Mode::Http => "http".into(),
            Mode::Quic => "quic".into(),
        },
        clients: options.clients,
        batch: options.batch,
        wallets: options.wallets,
        markets: options.markets,
        seconds,
        bets_per_second: if seconds > 0.0 { found as f64 / seconds } else { 0.0 },
        p50_ms: quantile(0.5),
        p90_ms: quantile(0.9),
        p99_ms: quantile(0.99),
        p999_ms: quantile(0.999),
        acknowledged,
        found,
        unasked: again.unasked * batch,
        refused,
        cpu_us_per_bet: after
            .cpu_us()
            .zip(before.cpu_us())
            .map(|(after, before)| per_bet(after.saturating_sub(before))),
        client_cpu_us_per_bet: per_bet(after.own.cpu_us.saturating_sub(before.own.cpu_us)),
        fsyncs_per_bet: per_bet(after.increase(before, |node| node.fsyncs)),
        log_bytes_per_bet: per_bet(after.increase(before, |node| node.log_bytes)),
        commits_per_bet: per_bet(after.commits().saturating_sub(before.commits())),
        rss_mb_per_node: rss.zip(nodes).map(|(rss, nodes)| rss as f64 / nodes / 1e6),
        cells: after.cells(),
        leaders: after.status.nodes.iter().map(|node| node.leads).collect(),
        funded_across_cells,
        audit_sum: audit.sum,
        conserved: audit.conserved && audit.sum == 0,
        notes: again.notes,
    }
}

#[cfg(test)]
mod tests {
    use stakehold_actors::{api::ApiError, domain::types::MarketId};
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
    };

    use super::*;
    use crate::tools::model::Model;

    fn options() -> Options {
        Options {
            mode: Mode::Quic,
            batch: 1,
            wallets: 50,
            markets: 3,
            clients: 4,
            duration: Duration::from_millis(200),
            warm_up: Duration::from_millis(20),
            seed: 1,
            run: 9,
        }
    }

    fn target(model: Arc<Model>) -> Target {
        Target { nodes: Vec::new(), token: String::new(), exchange: model, usage: Box::new(|| None) }
    }

    #[tokio::test]
    async fn bets_that_were_acknowledged_and_found_again_count() {
        for batch in [1, 3] {
            let options = Options { batch, ..options() };
            let report = run(&target(Arc::default()), &options, &|_, _| {}).await.unwrap();
            assert!(report.acknowledged > 0 && report.conserved, "{report}");
            assert_eq!((report.found, report.acknowledged % u64::from(batch)), (report.acknowledged, 0), "{report}");
            assert!(report.bets_per_second > 0.0 && report.p50_ms <= report.p999_ms, "{report}");
        }
    }

    #[tokio::test]
    async fn a_bet_that_is_gone_does_not_count() {
        let model = Arc::new(Model::default());
        let target = target(model.clone());
        let workload = Arc::new(set_up(&*model, 9, 1, 50, 3, &|_, _| {}).await.unwrap());
        let logs = load(&target, &options(), None, &workload, 0, Duration::from_millis(50)).await;
        let again = verify(&target, &options(), &workload, &logs, &|_, _| {}).await;
        assert_eq!((again.found, again.notes.len()), (logs.iter().map(|log| log.acknowledged.len() as u64).sum(), 0));
        model.forget();
        let again = verify(&target, &options(), &workload, &logs, &|_, _| {}).await;
        let busy = logs.iter().filter(|log| !log.acknowledged.is_empty()).count();
        assert_eq!((again.found, again.notes.len()), (0, busy));
    }

    fn workload() -> Workload {
        Workload { run: 9, seed: 1, wallets: 50, markets: vec![MarketId::new(0, 1)] }
    }

    #[tokio::test]
    async fn verification_fails_over_to_a_live_node() {
        let living = TcpListener::bind("127.0.0.1:0").await.unwrap();
        // The first node accepted the bet, and the second is down.
        let nodes = vec!["127.0.0.1:2".into(), "127.0.0.1:1".into(), living.local_addr().unwrap().to_string()];
        let target = Target { nodes, ..target(Arc::default()) };
        tokio::spawn(async move {
            let (mut stream, _) = living.accept().await.unwrap();
            assert!(stream.read(&mut [0; 4096]).await.unwrap() > 0);
            let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 11\r\n\r\n{\"order\":5}";
            stream.write_all(answer).await.unwrap();
        });
        let mut path = Transport::new(&target, Mode::Http, 0, true);
        let answer = resend(&mut path, &workload(), 0, 0, 1).await;
        assert_eq!(answer, Some(Answer::Taken { first: 5, last: 5 }));
    }

    #[tokio::test(start_paused = true)]
    async fn an_unverifiable_bet_is_not_reported_as_lost() {
        let model = Arc::new(Model::default());
        model.trouble(1, ClientError::Api(ApiError::Unavailable));
        let mut log = Log::new(0);
        log.acknowledged = vec![Acknowledged { n: 0, first: 1, last: 1, latency_us: 1 }; 3];
        let again = verify(&target(model), &options(), &Arc::new(workload()), &[log], &|_, _| {}).await;
        assert_eq!((again.found, again.unasked, again.notes.len()), (0, 3, 0));
    }

    #[tokio::test]
    async fn errors_are_counted_by_code() {
        let model = Arc::new(Model::default());
        // Rare, because each retry during verification sleeps in real time.
        model.trouble(1_000, ClientError::Api(ApiError::Busy { retry_after_ms: 1 }));
        let report = run(&target(model), &options(), &|_, _| {}).await.unwrap();
        assert!(report.refused["BUSY"] > 0);
        assert_eq!(report.found, report.acknowledged);
    }

    #[test]
    fn the_json_object_has_the_fields_that_were_promised() {
        let json = serde_json::to_value(Report::default()).unwrap();
        for field in [
            "bets_per_second",
            "p50_ms",
            "p90_ms",
            "p99_ms",
            "p999_ms",
            "cpu_us_per_bet",
            "fsyncs_per_bet",
            "log_bytes_per_bet",
            "refused",
            "rss_mb_per_node",
            "audit_sum",
            "conserved",
            "cells",
            "funded_across_cells",
        ] {
            assert!(json.get(field).is_some(), "{field}");
        }
    }
}
