//! Calls that go to every market that an account has entered.

use std::time::Duration;

use stakehold_actors::{
    api::{OrdersPage, Request, Response},
    domain::types::Side,
};
use stakehold_raft::{Cells, disk::Faults, ids::kind};

use crate::exchange::{account, market, order, place, support::Cluster};

#[tokio::test(start_paused = true)]
async fn orders_are_listed_from_more_markets_than_are_asked_at_once() {
    let cluster = Cluster::start(2).await;
    let ada = account(&cluster, 1, 100_000).await;
    let (mut markets, mut placed) = (Vec::new(), Vec::new());
    for event in 1..=260 {
        markets.push(market(&cluster, event).await);
    }
    // Puts the oldest orders in the markets that are queried last.
    for market in markets.into_iter().rev() {
        placed.push(place(&cluster, 1, ada, market, "b", order(1, Side::Back, 300, 100)).await.outcome.expect("rests"));
    }
    placed.sort_by_key(|order| order.order);
    for limit in [3, 200, 260] {
        let request = Request::PageOrders { account: ada, market: None, page: OrdersPage { limit, ..OrdersPage::ALL } };
        assert_eq!(cluster.call(2, request).await, Ok(Response::Orders(placed[..limit as usize].to_vec())));
    }
}

#[tokio::test(start_paused = true)]
async fn cancel_all_waits_for_slow_cells() {
    let (cluster, cells) = (Cluster::start(2).await, Cells::new(2).unwrap());
    let ada = account(&cluster, 1, 100_000).await;
    let elsewhere = (1..).find(|event| cells.cell_of(kind::EVENT, *event) != cells.cell_of(kind::ACCOUNT, ada.0));
    let market = market(&cluster, elsewhere.unwrap()).await;
    place(&cluster, 1, ada, market, "b", order(1, Side::Back, 300, 100)).await.outcome.expect("rests");
    let slow = Duration::from_millis(270);
    for node in 1..=3 {
        cluster.disk(node).set_faults(Faults { sync_delay: (slow, slow), ..Faults::default() });
    }
    cluster.call(1, Request::CancelAll { account: ada, market: None }).await.expect("cancelled");
    // Uses a feed, because a linearizable read would itself wait for the slow disks.
    let leader = cluster.leader(cells.cell_of(kind::EVENT, elsewhere.unwrap())).expect("it is led");
    let book = cluster.exchange(leader).feed(market).unwrap().image().await.unwrap();
    assert_eq!(book.runners[0].to_lay, []);
}
