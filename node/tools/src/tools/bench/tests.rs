//! The counting rules, against a model of the exchange.

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use stakehold_actors::{
    api::{ApiError, Request, Response},
    domain::types::MarketId,
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
    time::{Instant, sleep_until},
};

use super::{
    http::Answer,
    load::{Load, OpenLoop, Pace},
    report::Report,
    run::{Mode, Options, Target, run},
    sample::{Call, Outcome, Phase, Sample},
    setup::set_up,
    transport::{Transport, Wire},
    verify::Checks,
    workload::Workload,
};
use crate::{
    client::{ClientError, Feed, cluster::Exchange},
    tools::{harness::Ports, model::Model},
};

pub(super) fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

pub(super) fn answered(due: Instant, latency_ms: u32, is_taken: bool) -> Sample {
    let answer = if is_taken { Answer::Taken { first: 5, last: 5 } } else { Answer::Refused("BUSY".into()) };
    let outcome = Outcome::Answered { node: 0, latency_us: latency_ms * 1000, answer };
    Sample { call: Call { client: 0, n: 0, batch: 1 }, due, outcome }
}

fn options() -> Options {
    Options {
        mode: Mode::Quic,
        batch: 1,
        wallets: 50,
        markets: 3,
        clients: 4,
        duration: ms(200),
        warm_up: ms(20),
        seed: 1,
        run: 9,
    }
}

fn target(exchange: Arc<dyn Exchange>) -> Target {
    Target { nodes: Vec::new(), token: String::new(), exchange, usage: Box::new(|| None) }
}

fn workload() -> Workload {
    Workload { run: 9, seed: 1, wallets: 50, markets: vec![MarketId::new(0, 1)] }
}

fn load(exchange: Arc<dyn Exchange>, workload: Workload) -> Load {
    Load::new(Transport::new(Wire::shared(&target(exchange)), None, workload), 1)
}

async fn find_again(load: &Load, samples: &[Sample]) -> Checks {
    let mut checks = Checks { conserved: true, ..Checks::default() };
    checks.find_again(load, samples, &|_, _| {}).await;
    checks
}

/// Answers nothing until the given time, and then refuses everything.
struct Stalled(Instant);

impl Exchange for Stalled {
    fn call(&self, _: Request) -> BoxFuture<'_, Result<Response, ClientError>> {
        Box::pin(async {
            sleep_until(self.0).await;
            Err(ApiError::Unavailable.into())
        })
    }

    fn feed(&self, _: MarketId) -> BoxFuture<'_, Result<Feed, ClientError>> {
        unreachable!("a load follows no feed")
    }
}

#[tokio::test(start_paused = true)]
async fn an_open_loop_shows_a_stall_in_every_call_that_was_due() {
    for (in_flight, unsent, p50_ms, p99_ms) in [(100, 0, 500.0, 990.0), (60, 40, 900.0, f64::INFINITY)] {
        let load = load(Arc::new(Stalled(Instant::now() + ms(1_000))), workload());
        let phase = Phase::of(&load.run(Pace::Open(OpenLoop { rate: 100, in_flight }), ms(1_000)).await);
        assert_eq!((phase.calls, phase.unsent, phase.refused["UNAVAILABLE"]), (100, unsent, 100 - unsent));
        assert_eq!((phase.latency.p50_ms, phase.latency.p99_ms), (p50_ms, p99_ms));
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_is_sent_late_is_measured_from_its_intended_time() {
    let due = Instant::now();
    tokio::time::advance(ms(70)).await;
    let samples = load(Arc::new(Stalled(due)), workload()).open_loop([due].into_iter(), 1).await;
    assert_eq!(samples[0].answered_after(), Some(ms(70)));
}

#[tokio::test(start_paused = true)]
async fn a_bet_that_is_gone_does_not_count() {
    let model = Arc::new(Model::default());
    let load = load(model.clone(), set_up(&*model, 9, 1, 50, 3, &|_, _| {}).await.unwrap());
    let samples = load.run(Pace::Open(OpenLoop { rate: 100, in_flight: 8 }), ms(500)).await;
    let checks = find_again(&load, &samples).await;
    assert_eq!((checks.found, checks.notes.len(), checks.verdict()), (50, 0, Ok(())));
    model.forget();
    let checks = find_again(&load, &samples).await;
    assert_eq!((checks.acknowledged, checks.found, checks.notes.len()), (50, 0, 10));
    assert!(checks.verdict().unwrap_err().contains("not found again"));
}

#[tokio::test]
async fn verification_fails_over_to_a_live_node_with_the_wallets_token() {
    let (down, living) = (Ports::reserve().unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    // The first node accepted the bet, and the second is down.
    let nodes = [down.address(0), down.address(1), living.local_addr().unwrap()].map(|node| node.to_string()).into();
    let tokens = (1..=50).map(|n| format!("of-{}", workload().account(n))).collect();
    let wire = Wire::http(&Target { nodes, ..target(Arc::new(Model::default())) }, tokens);
    let request = tokio::spawn(async move {
        let (mut stream, mut request) = (living.accept().await.unwrap().0, Vec::with_capacity(4096));
        stream.read_buf(&mut request).await.unwrap();
        stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 11\r\n\r\n{\"order\":5}").await.unwrap();
        String::from_utf8(request).unwrap()
    });
    let load = Load::new(Transport::new(wire, None, workload()), 1);
    assert_eq!(find_again(&load, &[answered(Instant::now(), 1, true)]).await.found, 1);
    assert!(request.await.unwrap().contains(&format!("Bearer of-{}\r\n", workload().bet(0, 0).account)));
}

#[tokio::test(start_paused = true)]
async fn an_unverifiable_bet_is_not_reported_as_lost() {
    let now = Instant::now();
    let checks = find_again(&load(Arc::new(Stalled(now)), workload()), &vec![answered(now, 1, true); 3]).await;
    assert_eq!((checks.found, checks.unasked, checks.notes.len()), (0, 3, 0));
}

#[tokio::test]
async fn bets_that_were_acknowledged_and_found_again_count() {
    for batch in [1, 3] {
        let options = Options { batch, ..options() };
        let report = run(&target(Arc::new(Model::default())), &options, &|_, _| {}).await.unwrap();
        assert!(report.acknowledged > 0 && report.conserved, "{report}");
        assert_eq!((report.found, report.acknowledged % u64::from(batch)), (report.acknowledged, 0), "{report}");
        assert!(report.bets_per_second > 0.0 && report.p50_ms <= report.p999_ms, "{report}");
    }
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
