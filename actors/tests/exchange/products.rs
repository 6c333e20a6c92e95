//! Batches, repeats, funds, reconciliation and the house's income, through gateways and leaders.

use std::time::Duration;

use stakehold_actors::{
    api::{ApiError, Call, CancelOrder, NewOrder, Principal, Request, Response, WhichOrder},
    domain::{
        listing::options::MarketOptions,
        ordering::{
            batch::{Batch, BatchOrder, BatchRefusal},
            cash_out::CashOut,
            order_details::OrderRefs,
        },
        types::{
            AccountId, EventId, MarketDefinition, MarketId, MarketResult, Minor, Refusal, RunnerId, Side, WinFraction,
        },
    },
};
use stakehold_raft::CellId;
use tokio::time::sleep;

use crate::exchange::{account, assert_audit_is_zero, order, place, reference, support::Cluster};

const REPEAT: Result<Response, ApiError> = Err(ApiError::Refused(Refusal::ReferenceReused));

/// A market with both products, in play with a delay of two seconds, and an account with 10,000.
async fn in_play() -> (Cluster, MarketId, AccountId) {
    let cluster = Cluster::start(4).await;
    let mut options = MarketOptions::default();
    (options.catalogue.flags.cross_matching, options.catalogue.flags.starting_price) = (true, true);
    let definition = MarketDefinition::win(EventId(1), "Match", (1..=2).map(|id| (id, id.to_string())));
    let created = cluster.call(1, Request::create_market(definition, options, reference("market"))).await;
    let Ok(Response::Market(view)) = created else { panic!("{created:?}") };
    let market = view.summary.market;
    cluster.call(1, Request::OpenMarket { market }).await.unwrap();
    let turned = cluster.call(1, Request::TurnInPlay { market, bet_delay_s: 2 }).await;
    assert!(matches!(turned, Ok(Response::Market(view)) if view.summary.in_play), "it waits for the reconciliation");
    let account = account(&cluster, 1, 10_000).await;
    (cluster, market, account)
}

fn batch(account: AccountId, market: MarketId, name: &str, nonce: u64, orders: Vec<NewOrder>) -> Request {
    let orders = orders.into_iter().map(|order| BatchOrder::limit(order, OrderRefs::default())).collect();
    Request::PlaceBatch(
        Batch { account, market, reference: reference(name), nonce, market_version: None, orders }.into(),
    )
}

fn backs(count: usize) -> Vec<NewOrder> {
    vec![order(1, Side::Back, 300, 100); count]
}

async fn in_a_second(cluster: &Cluster, request: Request) -> Result<Response, ApiError> {
    sleep(Duration::from_secs(1)).await;
    cluster.call(2, request).await
}

async fn funds(cluster: &Cluster, node: u16, account: AccountId) -> i64 {
    match cluster.call(node, Request::GetFunds { account }).await {
        Ok(Response::Funds { account, complete: true }) => account.available.0,
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_new_nonce_is_a_repeat_even_under_a_new_leader() {
    let (mut cluster, market, account) = in_play().await;
    let call = |nonce| batch(account, market, "b", nonce, backs(100));
    let (first, repeat) = tokio::join!(cluster.call(1, call(1)), in_a_second(&cluster, call(2)));
    assert!(matches!(&first, Ok(Response::Batch(Ok(orders))) if orders.len() == 100), "{first:?}");
    assert_eq!(repeat, REPEAT);
    let leader = cluster.leader(CellId(market.cell().unwrap())).unwrap();
    cluster.crash(leader).await;
    let node = leader % 3 + 1;
    assert_eq!((cluster.call(node, call(1)).await, cluster.call(node, call(3)).await), (first, REPEAT));
    assert_eq!(funds(&cluster, node, account).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_failed_batch_leaves_no_money_behind() {
    let (cluster, market, account) = in_play().await;
    let refused = |refusal, index| Ok(Response::Batch(Err(BatchRefusal { refusal, index })));
    let largest = order(1, Side::Lay, 100_000, Minor::MAX_AMOUNT.0);
    for (name, orders, expected) in [
        ("odds", [backs(2), vec![order(1, Side::Back, 301, 100)]].concat(), refused(Refusal::InvalidOdds, Some(2))),
        ("funds", backs(101), refused(Refusal::InsufficientFunds, None)),
        ("largest", vec![largest; 200], refused(Refusal::InsufficientFunds, None)),
    ] {
        assert_eq!(cluster.call(1, batch(account, market, name, 0, orders)).await, expected);
    }
    // By now the leader expects no orders from an earlier term.
    sleep(Duration::from_secs(45)).await;
    let orders = vec![CancelOrder { which: WhichOrder::Reference(reference("late"), 1), reduction: None }];
    let cancel = in_a_second(&cluster, Request::Cancel { account, market, orders });
    let (placed, _) = tokio::join!(cluster.call(1, batch(account, market, "late", 0, backs(2))), cancel);
    assert_eq!((placed, funds(&cluster, 1, account).await), (refused(Refusal::Cancelled, None), 10_000));
    assert_audit_is_zero(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn replacements_share_a_bet_delay_and_a_longer_repeat_moves_nothing() {
    let (cluster, market, account) = in_play().await;
    let Ok(Response::Batch(Ok(placed))) = cluster.call(1, batch(account, market, "b", 0, backs(60))).await else {
        panic!("not placed")
    };
    let call = |nonce, count| {
        let orders = placed.iter().take(count).map(|old| (old.order, if old.index == 7 { 401 } else { 400 })).collect();
        Request::ReplaceAll { account, market, reference: reference("r"), nonce, orders, market_version: None }
    };
    let (first, repeat) = tokio::join!(cluster.call(1, call(1, 59)), in_a_second(&cluster, call(2, 60)));
    assert_eq!((repeat, cluster.call(3, call(3, 60)).await), (REPEAT, REPEAT));
    let Ok(Response::Placed { reports, .. }) = first else { panic!("{first:?}") };
    for report in reports {
        let expected = if report.index == 7 { Err(Refusal::InvalidOdds) } else { Ok(report.index) };
        assert_eq!(report.outcome.map(|new| new.index), expected);
    }
    let Ok(Response::Book(book)) = cluster.call(1, Request::Book { market }).await else { panic!("no book") };
    assert_eq!(book.runners[0].to_lay, [(300, Minor(200)), (400, Minor(5_800))]);
}

#[tokio::test(start_paused = true)]
async fn funds_include_a_payout_at_once_and_every_node_audits_the_house() {
    let (cluster, market, winner) = in_play().await;
    let loser = account(&cluster, 2, 10_000).await;
    place(&cluster, 1, loser, market, "a", order(2, Side::Back, 185, 10_000)).await.outcome.unwrap();
    place(&cluster, 1, winner, market, "b", order(1, Side::Back, 216, 1_000)).await.outcome.unwrap();
    let fractions = [(1, 1), (2, 0)].map(|(id, numerator)| (RunnerId(id), WinFraction { numerator, denominator: 1 }));
    let result = MarketResult::Fractions(fractions.into());
    cluster.call(1, Request::Settle { market, result, reference: reference("result") }).await.unwrap();
    assert_eq!(tokio::join!(funds(&cluster, 2, winner), funds(&cluster, 3, loser)), (11_160 - 58, 10_000 - 1_168));
    for exchange in (1..=3).map(|node| cluster.exchange(node)) {
        let call = Call {
            principal: Principal::Operator,
            request_id: 0,
            good_until: exchange.usual_deadline(),
            request: Request::Audit,
        };
        let Ok((Response::Audit(audit), details)) = exchange.call(call, "").await else { panic!("no audit") };
        assert_eq!((audit.available + audit.commission + audit.rounding, details.cross), (audit.external, 8));
    }
}

#[tokio::test(start_paused = true)]
async fn a_cash_out_serves_the_bet_delay_and_keeps_its_answer_under_a_new_leader_and_after_filing() {
    let (mut cluster, market, own) = in_play().await;
    let other = account(&cluster, 2, 10_000).await;
    place(&cluster, 1, other, market, "lay", order(1, Side::Lay, 300, 1_000)).await.outcome.unwrap();
    place(&cluster, 1, own, market, "back", order(1, Side::Back, 300, 1_000)).await.outcome.unwrap();
    let cash_out = |name| {
        let (reference, share_bp) = (reference(name), 5_000);
        Request::CashOut(
            CashOut { account: own, market, reference, share_bp, min_value: None, market_version: None }.into(),
        )
    };

    // The offer rests a second after the cash-out has arrived.
    let offer = place(&cluster, 1, other, market, "offer", order(1, Side::Back, 250, 5_000));
    let (_, first) = tokio::join!(offer, in_a_second(&cluster, cash_out("first")));
    assert!(matches!(&first, Ok(Response::CashedOut(done)) if done.value == Minor(-400)), "{first:?}");
    let suspend = in_a_second(&cluster, Request::SuspendMarket { market });
    let (second, _) = tokio::join!(cluster.call(1, cash_out("second")), suspend);
    assert_eq!(second, Err(ApiError::Refused(Refusal::MarketChanged)));

    let leader = cluster.leader(CellId(market.cell().unwrap())).unwrap();
    cluster.crash(leader).await;
    let node = leader % 3 + 1;
    assert_eq!(cluster.call(node, cash_out("first")).await, first);
    assert_eq!(funds(&cluster, node, own).await, 9_600);

    let void = Request::Settle { market, result: MarketResult::Void, reference: reference("void") };
    cluster.call(node, void).await.unwrap();
    sleep(Duration::from_secs(30)).await;
    assert!(cluster.exchange(node).orders_in_memory().iter().all(|(_, count)| *count == 0), "the market is filed");
    assert_eq!(cluster.call(node, cash_out("first")).await, first);
    assert_eq!(cluster.call(node, cash_out("second")).await, second);
    assert_eq!(cluster.call(node, cash_out("late")).await, Err(ApiError::Refused(Refusal::MarketClosed)));
}
