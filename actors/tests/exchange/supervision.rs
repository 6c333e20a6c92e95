//! Market and wallet actors that panic. The panic comes from a log subscriber, so the actors need no fail point.

use std::{cell::Cell, fmt, time::Duration};

use stakehold_actors::{
    api::{ApiError, Call, CancelOrder, Principal, Request, Response, WhichOrder},
    domain::types::{AccountId, MarketId, Minor, Side},
};
use stakehold_raft::{Cells, ids::kind};
use tokio::time::sleep;
use tracing::{Event, Metadata, Subscriber, field::Field, span};

use crate::exchange::{
    account, assert_audit_is_zero, book, market, order, place, reference, support::Cluster, until, wallet,
};

/// Logged by a market actor after the money has left the wallet, and before the verdict.
const IN_MARKET: &str = "funded";
/// Logged by a wallet actor between a proposal and its verdict.
const IN_WALLET: &str = "wallet command proposed";
/// Longer than a call's deadline, so the gateway has no time to retry an order afterwards.
const LONG_DELAY_S: u16 = 15;

thread_local! {
    static FATAL_MESSAGE: Cell<Option<&'static str>> = const { Cell::new(None) };
}

/// Makes the next task on this thread that logs `message` panic.
fn panic_at(message: &'static str) {
    // Another test may have installed it already.
    let _ = tracing::subscriber::set_global_default(PanicInjector);
    FATAL_MESSAGE.set(Some(message));
}

struct PanicInjector;

impl Subscriber for PanicInjector {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target().starts_with("stakehold_actors")
    }

    fn event(&self, event: &Event<'_>) {
        event.record(&mut |_: &Field, value: &dyn fmt::Debug| {
            if FATAL_MESSAGE.get().is_some_and(|message| format!("{value:?}") == message) {
                FATAL_MESSAGE.set(None);
                panic!("an injected panic");
            }
        });
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }
    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}
    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}
    fn enter(&self, _: &span::Id) {}
    fn exit(&self, _: &span::Id) {}
}

/// A market, and an account with 10,000 in another cell.
async fn setup() -> (Cluster, AccountId, MarketId) {
    let cluster = Cluster::start(4).await;
    let market = market(&cluster, 7).await;
    let is_elsewhere = |id: &u64| Some(Cells::new(4).unwrap().cell_of(kind::ACCOUNT, *id).0) != market.cell();
    let account = account(&cluster, (1..100).find(is_elsewhere).unwrap(), 10_000).await;
    // A new leader treats every reference as possibly in flight.
    sleep(Duration::from_secs(90)).await;
    (cluster, account, market)
}

fn bet(account: AccountId, market: MarketId, name: &str) -> Request {
    Request::Place { account, market, reference: reference(name), orders: vec![order(1, Side::Back, 300, 1_000)] }
}

async fn assert_recovered(cluster: &Cluster, account: AccountId, available: i64, restarts: [(&str, u64); 2]) {
    let is_exact = async || (wallet(cluster, account).await.available == Minor(available)).then_some(());
    until(cluster, 5, "the wallet has the expected balance", is_exact).await;
    assert_audit_is_zero(cluster).await;
    for (kind, expected) in restarts {
        let counts = (1..=3).flat_map(|node| cluster.exchange(node).actor_restarts());
        assert_eq!(counts.filter(|count| count.0 == kind).map(|count| count.1).sum::<u64>(), expected, "{kind}");
    }
    for load in (1..=3).map(|node| cluster.exchange(node).load()) {
        assert_eq!((load.calls, load.delayed), (0, 0), "all permits are released");
    }
}

#[tokio::test(start_paused = true)]
async fn a_market_actor_that_panics_answers_unknown_and_loses_no_money() {
    let (cluster, account, market) = setup().await;
    cluster.call(1, Request::TurnInPlay { market, bet_delay_s: LONG_DELAY_S }).await.unwrap();
    panic_at(IN_MARKET);
    let later = async |node, name| {
        sleep(Duration::from_secs(2)).await;
        cluster.call(node, bet(account, market, name)).await
    };
    let results = tokio::join!(cluster.call(1, bet(account, market, "first")), later(2, "first"), later(3, "delayed"));
    assert_eq!(results, (Err(ApiError::Unknown), Err(ApiError::Unknown), Err(ApiError::Unknown)));

    // The new actor still cancels an order of the old one by reference, and only such an order.
    let cancel = |name| CancelOrder { which: WhichOrder::Reference(reference(name), 0), reduction: None };
    let request = Request::Cancel { account, market, orders: vec![cancel("delayed"), cancel("never-sent")] };
    let Ok(Response::Cancelled { reports, .. }) = cluster.call(1, request).await else { panic!("no cancel") };
    assert!(reports[0].outcome.is_ok() && reports[1].outcome.is_err(), "{reports:?}");

    for (name, is_placed) in [("first", true), ("delayed", false)] {
        let report = place(&cluster, 2, account, market, name, order(1, Side::Back, 300, 1_000)).await;
        assert_eq!(report.outcome.is_ok(), is_placed, "{report:?}");
    }
    assert_eq!(book(&cluster, 1, market).await.runners[0].to_lay, [(300, Minor(1_000))]);
    assert_recovered(&cluster, account, 9_000, [("market", 1), ("wallet", 0)]).await;
}

#[tokio::test(start_paused = true)]
async fn a_wallet_actor_that_panics_answers_unknown_and_a_retry_withdraws_once() {
    let (cluster, account, _) = setup().await;
    panic_at(IN_WALLET);
    let request = Request::Withdraw { account, amount: Minor(4_000), reference: reference("out") };
    // Too short for the gateway to retry.
    let good_until = cluster.host(1).now_ms() + 10;
    let call = Call { principal: Principal::Operator, request_id: 0, good_until, request: request.clone() };
    assert_eq!(cluster.exchange(1).call(call, "").await, Err(ApiError::Unknown));
    cluster.call(2, request).await.unwrap();
    assert_recovered(&cluster, account, 6_000, [("market", 0), ("wallet", 1)]).await;
}

#[tokio::test(start_paused = true)]
async fn with_time_to_retry_a_bet_is_placed_once_in_spite_of_a_panic() {
    let (cluster, account, market) = setup().await;
    for (point, name) in [(IN_MARKET, "a"), (IN_WALLET, "b")] {
        panic_at(point);
        place(&cluster, 1, account, market, name, order(1, Side::Back, 300, 1_000)).await.outcome.unwrap();
    }
    assert_eq!(book(&cluster, 1, market).await.runners[0].to_lay, [(300, Minor(2_000))]);
    assert_recovered(&cluster, account, 8_000, [("market", 1), ("wallet", 1)]).await;
}
