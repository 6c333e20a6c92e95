//! Load beyond a cell's capacity of 2,048 new orders, or 3,072 including their fundings.

use std::time::Duration;

use stakehold_actors::{
    api::{ApiError, Request, Response},
    domain::types::{AccountId, MarketId, Side},
};
use stakehold_raft::{Cells, disk::Faults, ids::kind};
use tokio::time::{Instant, sleep};

use crate::exchange::{account, assert_audit_is_zero, market, order, reference, support::Cluster};

const ORDERS: usize = 200;

/// Sends eleven batches of 200 orders and checks that each is placed completely and in order, or not at all. Returns
/// the number rejected as busy.
async fn busy_batches(wallet_beside_market: bool) -> usize {
    let cells = if wallet_beside_market { 1 } else { 2 };
    let cluster = Cluster::start(cells).await;
    let market = market(&cluster, 1).await;
    let is_beside = |id: &u64| market.cell() == Some(Cells::new(cells).unwrap().cell_of(kind::ACCOUNT, *id).0);
    let ada = account(&cluster, (17..99).find(|id| is_beside(id) == wallet_beside_market).unwrap(), 10_000_000).await;
    let calls = (0..11).map(|call| cluster.call(1, ladder(ada, market, call)));
    let answers = futures::future::join_all(calls).await;
    let Ok(Response::Orders(mut all)) = cluster.call(2, Request::ListOrders { account: ada, market: None }).await
    else {
        panic!("orders")
    };
    all.sort_by_key(|view| view.order);
    for (call, answer) in answers.iter().enumerate() {
        let there = all.iter().filter(|view| view.reference == reference(&format!("c{call}")));
        let there: Vec<u16> = there.map(|view| view.index).collect();
        assert_eq!(there.len(), if answer.is_ok() { ORDERS } else { 0 }, "call {call}: {answer:?}");
        assert!(there.is_sorted(), "call {call}: {there:?}");
    }
    assert_audit_is_zero(&cluster).await;
    answers.iter().filter(|answer| matches!(answer, Err(ApiError::Busy { .. }))).count()
}

/// A client that gets `Busy` may place the bet elsewhere.
#[tokio::test(start_paused = true)]
async fn a_batch_rejected_as_busy_places_nothing() {
    assert_eq!(busy_batches(false).await, 1, "the capacity is ten batches and part of another");
}

#[tokio::test(start_paused = true)]
async fn an_admitted_order_is_not_rejected_at_funding() {
    assert_eq!(busy_batches(true).await, 1, "half of the fundings have to queue");
}

/// A batch of [`ORDERS`] orders that all need funding.
fn ladder(account: AccountId, market: MarketId, call: u32) -> Request {
    let orders = vec![order(1, Side::Back, 300, 200); ORDERS];
    Request::Place { account, market, reference: reference(&format!("c{call}")), orders }
}

/// Calls arrive a millisecond apart in virtual time, far faster than the disks can commit them. At most 32,768 orders
/// may be in a bet delay.
#[tokio::test(start_paused = true)]
async fn an_in_play_burst_is_queued_or_rejected_at_once_and_blocks_no_other_market() {
    const DELAY: Duration = Duration::from_secs(12);
    let cluster = &Cluster::start(1).await;
    let (hot, calm) = (market(cluster, 1).await, market(cluster, 2).await);
    let mut accounts = Vec::new();
    for id in 1..=180 {
        accounts.push(account(cluster, id, 1_000_000).await);
    }
    cluster.call(1, Request::TurnInPlay { market: hot, bet_delay_s: DELAY.as_secs() as u16 }).await.expect("in play");
    let sync = Duration::from_millis(20);
    (1..=3).for_each(|node| cluster.disk(node).set_faults(Faults { sync_delay: (sync, sync), ..Faults::default() }));
    let began = Instant::now();
    let calls = accounts.iter().zip(1..).map(|(account, call)| async move {
        sleep(Duration::from_millis(call.into())).await;
        let market = if call < 180 { hot } else { calm };
        (cluster.call(1, ladder(*account, market, call)).await, began.elapsed())
    });
    let mut answers = futures::future::join_all(calls).await;
    let (elsewhere, after) = answers.pop().unwrap();
    assert!(elsewhere.is_ok() && after < DELAY, "{elsewhere:?} after {after:?}");
    for (answer, after) in answers.split_off(32_768 / ORDERS) {
        assert!(matches!(answer, Err(ApiError::Busy { .. })) && after < DELAY, "{answer:?} after {after:?}");
    }
    let placed = answers.into_iter().flat_map(|(answer, _)| match answer {
        Ok(Response::Placed { reports, .. }) => reports,
        other => panic!("{other:?}"),
    });
    assert!(placed.map(|report| report.outcome.expect("it rests").order).is_sorted(), "priority is by the delay's end");
    assert_audit_is_zero(cluster).await;
}
