//! Clients get the same responses after a settled market has moved to the disk.

use std::time::Duration;

use stakehold_actors::{
    api::{ApiError, Call, CancelOrder, Details, OrdersPage, Principal, Request, Response, WhichOrder},
    domain::{
        ordering::{
            batch::{Amendment, Amendments, Batch, BatchOrder},
            order_details::OrderRefs,
        },
        reads::market_data::{HistoryQuery, TimeRange, TradesQuery},
        types::{AccountId, MarketId, Minor, OrderId, Refusal, Side},
    },
};
use stakehold_raft::CellId;
use tokio::time::sleep;

use crate::exchange::{
    account, assert_audit_is_zero, market, order, place, reference, support::Cluster, wallet, winner,
};

async fn ask(cluster: &Cluster, node: u16, requests: &[Request]) -> Vec<Result<(Response, Details), ApiError>> {
    let (exchange, mut answers) = (cluster.exchange(node), Vec::new());
    for request in requests.iter().cloned() {
        let call =
            Call { principal: Principal::Operator, request_id: 0, good_until: exchange.usual_deadline(), request };
        answers.push(exchange.call(call, "").await);
    }
    answers
}

/// Each kind of request with a reference. `nonce` changes the content.
fn writes(account: AccountId, market: MarketId, resting: &[OrderId], prefix: &str, nonce: u64) -> Vec<Request> {
    let (name, price, market_version) = (|name| reference(&format!("{prefix}{name}")), 500 + 10 * nonce as u32, None);
    let refs = OrderRefs { order_ref: Some(reference("label")), strategy_ref: None };
    let [back, lay, invalid] =
        [(2, Side::Back), (2, Side::Lay), (9, Side::Back)].map(|(runner, side)| order(runner, side, price, 200));
    let batch = |reference, second| {
        let orders = [back.clone(), second].map(|order| BatchOrder::limit(order, refs.clone())).to_vec();
        Request::PlaceBatch(Batch { account, market, reference, nonce, market_version, orders }.into())
    };
    let changes = vec![(resting[2], Amendment::Cancel { reduction: None })];
    vec![
        Request::Place { account, market, reference: name("place"), orders: vec![back.clone(), invalid.clone()] },
        Request::PlaceWith {
            account,
            market,
            reference: name("self"),
            orders: vec![(lay, refs.clone())],
            market_version,
        },
        batch(name("batch"), back.clone()),
        batch(name("refused"), invalid),
        Request::Replace { account, market, order: resting[0], price, reference: name("replace") },
        Request::ReplaceAll {
            account,
            market,
            reference: name("all"),
            nonce,
            orders: vec![(resting[1], price)],
            market_version,
        },
        Request::Amend(Amendments { account, market, reference: Some(name("amend")), nonce, changes }.into()),
    ]
}

fn reads_and_cancels(account: AccountId, market: MarketId, order: OrderId) -> Vec<Request> {
    let page = OrdersPage { limit: 100, ..OrdersPage::ALL };
    let cancel =
        |(index, reduction)| CancelOrder { which: WhichOrder::Reference(reference("place"), index), reduction };
    vec![
        Request::Cancel {
            account,
            market,
            orders: [(0, None), (1, None), (2, None), (2, Some(Minor(1)))].map(cancel).to_vec(),
        },
        Request::PageOrders { account, market: None, page },
        Request::MarketOrders { account: Some(account), market, page },
        Request::MarketOrders { account: None, market, page },
        Request::GetOrder { account: None, order },
        Request::GetCleared { account, market, first: false },
        Request::Position { account, market },
        Request::Trades { market, query: TradesQuery { after: 0, through: u64::MAX, resume: None, limit: 9 } },
        Request::PriceHistory {
            market,
            query: HistoryQuery { runner: None, range: TimeRange::default(), bucket_ms: 1_000 },
        },
    ]
}

#[tokio::test(start_paused = true)]
async fn retries_reused_references_and_reads_are_answered_from_the_disk() {
    let mut cluster = Cluster::start(2).await;
    let (one, two) = (account(&cluster, 1, 100_000).await, account(&cluster, 2, 100_000).await);
    let (market, mut resting) = (market(&cluster, 1).await, Vec::new());
    for n in 0..60 {
        let placed = place(&cluster, 1, one, market, &format!("o{n}"), order(1, Side::Back, 300, 200)).await;
        resting.insert(0, placed.outcome.unwrap().order);
    }
    place(&cluster, 1, two, market, "sweep", order(1, Side::Lay, 300, 11_000)).await.outcome.unwrap();
    let writes = |prefix, nonce| writes(one, market, &resting, prefix, nonce);
    let first = ask(&cluster, 1, &writes("", 0)).await;
    assert!(first.iter().all(Result::is_ok) && !first[1].as_ref().unwrap().1.self_cancelled.is_empty(), "{first:?}");
    cluster.call(1, Request::Settle { market, result: winner(1), reference: reference("settle") }).await.unwrap();
    sleep(Duration::from_secs(15)).await;
    let others = [reads_and_cancels(one, market, resting[59]), writes("", 1)].concat();
    let (before, late) = (ask(&cluster, 1, &others).await, ask(&cluster, 1, &writes("late-", 0)).await);
    let in_memory = |node| cluster.exchange(node).orders_in_memory().iter().map(|(_, count)| count).sum::<u64>();
    assert_eq!(in_memory(1), 67);
    sleep(Duration::from_secs(10)).await;
    assert_eq!([1, 2, 3].map(in_memory), [0; 3]);

    // Enough entries for a snapshot, which takes the volumes out of memory.
    for _ in 0..60 {
        cluster.call(1, Request::CancelAll { account: one, market: Some(market) }).await.unwrap();
    }
    let leader = cluster.leader(CellId(market.cell().unwrap())).unwrap();
    cluster.crash(leader).await;
    let node = leader % 3 + 1;
    assert_eq!(ask(&cluster, node, &writes("", 0)).await, first);
    assert_eq!(ask(&cluster, node, &others).await, before);
    let new = ask(&cluster, node, &writes("new-", 0)).await;
    assert_eq!(format!("{new:?}").replace("new-", "late-"), format!("{late:?}"));

    cluster.call(node, Request::Finalise { market }).await.unwrap();
    assert_eq!(ask(&cluster, node, &writes("", 0)).await[4], Err(ApiError::Refused(Refusal::MarketFinal)));
}

#[tokio::test(start_paused = true)]
async fn a_call_that_is_in_flight_while_its_market_is_filed_keeps_its_accepted_order() {
    let cluster = Cluster::start(2).await;
    let (account, market) = (account(&cluster, 1, 1_000).await, market(&cluster, 1).await);
    let bet = order(1, Side::Back, 300, 200);
    let accepted = place(&cluster, 1, account, market, "a", bet.clone()).await.outcome.unwrap();
    cluster.call(1, Request::TurnInPlay { market, bet_delay_s: 25 }).await.unwrap();
    // The second order is new, and waits out the bet delay.
    let retry = cluster.call(2, Request::Place { account, market, reference: reference("a"), orders: vec![bet; 2] });
    let settle = async {
        sleep(Duration::from_secs(1)).await;
        cluster.call(1, Request::Settle { market, result: winner(1), reference: reference("settle") }).await.unwrap();
    };
    let (Ok(Response::Placed { reports, .. }), ()) = tokio::join!(retry, settle) else { panic!("no reports") };
    assert!(cluster.exchange(1).orders_in_memory().iter().all(|(_, count)| *count == 0));
    assert_eq!(
        Vec::from_iter(reports.into_iter().map(|report| report.outcome)),
        [Ok(accepted), Err(Refusal::MarketClosed)]
    );
    assert_eq!(wallet(&cluster, account).await.available, Minor(1_000));
    assert_audit_is_zero(&cluster).await;
}
