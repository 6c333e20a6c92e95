//! More orders at once than a cell has room for: 2,048 new ones, and 3,072 together with their fundings.

use stakehold_actors::{
    api::{ApiError, Request, Response},
    domain::types::Side,
};
use stakehold_raft::{Cells, ids::kind};

use crate::{account, assert_audit_is_zero, market, order, reference, support::Cluster};

/// Eleven calls of 200 orders: each is placed whole and in its order, or not at all. How many are told to be busy.
async fn turned_away(wallet_beside_market: bool) -> usize {
    const ORDERS: usize = 200;
    let cells = if wallet_beside_market { 1 } else { 2 };
    let cluster = Cluster::start(cells).await;
    let market = market(&cluster, 1).await;
    let is_beside = |id: &u64| market.cell() == Some(Cells::new(cells).unwrap().cell_of(kind::ACCOUNT, *id).0);
    let ada = account(&cluster, (17..99).find(|id| is_beside(id) == wallet_beside_market).unwrap(), 10_000_000).await;
    let calls = (0..11).map(|call| {
        let orders = vec![order(1, Side::Back, 300, 200); ORDERS];
        cluster.call(1, Request::Place { account: ada, market, reference: reference(&format!("c{call}")), orders })
    });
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

/// Whoever is told that there is none may go elsewhere with the bet.
#[tokio::test(start_paused = true)]
async fn of_a_call_that_finds_no_room_nothing_is_placed() {
    assert_eq!(turned_away(false).await, 1, "room for ten calls and a part of one");
}

#[tokio::test(start_paused = true)]
async fn no_order_passes_one_whose_funding_finds_no_room() {
    assert_eq!(turned_away(true).await, 3, "one for its orders, and two for their first funding");
}
