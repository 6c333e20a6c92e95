//! Settled markets become final automatically, and their orders remain readable.

use std::time::Duration;

use stakehold_actors::{
    api::{OrdersPage, Request, Response},
    domain::types::{AccountId, MarketId, Minor, OrderView, Side},
};

use crate::exchange::{
    account, assert_audit_is_zero, market, order, place, reference, support::Cluster, until, winner,
};

const ORDERS: usize = 300;

async fn orders(cluster: &Cluster, node: u16, request: Request) -> Vec<OrderView> {
    match cluster.call(node, request).await {
        Ok(Response::Orders(orders)) => orders,
        other => panic!("not orders: {other:?}"),
    }
}

async fn is_final(cluster: &Cluster, market: MarketId) -> bool {
    matches!(cluster.call(1, Request::GetMarket { market }).await, Ok(Response::Market(view)) if view.finalised)
}

async fn is_listed(cluster: &Cluster, market: MarketId) -> bool {
    match cluster.call(1, Request::ListMarkets).await {
        Ok(Response::Markets(markets)) => markets.iter().any(|listed| listed.market == market),
        other => panic!("not markets: {other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_market_is_final_after_a_month_and_its_orders_are_found_on_the_disk() {
    let cluster = Cluster::start(2).await;
    let accounts = [account(&cluster, 1, 1_000_000).await, account(&cluster, 2, 1_000_000).await];
    let [one, two] = accounts;
    let market = market(&cluster, 1).await;
    for nth in 0..ORDERS {
        let (bettor, side) = if nth % 3 == 0 { (one, Side::Back) } else { (two, Side::Lay) };
        let (node, name) = (1 + (nth % 3) as u16, format!("o{nth}"));
        let placed = place(&cluster, node, bettor, market, &name, order(1, side, 300, 200)).await;
        assert!(placed.outcome.is_ok());
    }
    let settle = Request::Settle { market, result: winner(1), reference: reference("settle") };
    cluster.call(1, settle).await.expect("settled");
    let all = |account| Request::ListOrders { account, market: Some(market) };
    let settled = async || {
        let mut before = Vec::new();
        for account in accounts {
            before.push(orders(&cluster, 1, all(account)).await);
        }
        before.iter().flatten().all(|order| order.remaining == Minor::ZERO).then_some(before)
    };
    let before = until(&cluster, 10, "the market is not settled", settled).await;
    assert_eq!(before.iter().map(Vec::len).sum::<usize>(), ORDERS);
    assert!(is_listed(&cluster, market).await, "its result may still be corrected");

    tokio::time::advance(Duration::from_hours(29 * 24)).await;
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert!(!is_final(&cluster, market).await, "its result may still be wrong");
    tokio::time::advance(Duration::from_hours(24)).await;
    until(&cluster, 60, "the market is not final", async || is_final(&cluster, market).await.then_some(())).await;

    // Enough entries for every node to snapshot and evict the archived data from memory.
    for n in 0..200 {
        let deposit = Request::Deposit { account: one, amount: Minor(1), reference: reference(&format!("d{n}")) };
        cluster.call(1, deposit).await.expect("deposited");
        let suspend = if n % 2 == 0 { Request::GetMarket { market } } else { Request::Finalise { market } };
        cluster.call(2, suspend).await.expect("it is final");
    }
    for node in 1..=3 {
        for (account, before) in accounts.into_iter().zip(&before) {
            assert_eq!(orders(&cluster, node, all(account)).await, *before, "all of {account}");
            let after = before[before.len() / 2].order;
            let page = OrdersPage { open: false, after: Some(after), limit: 20 };
            let page = Request::PageOrders { account, market: Some(market), page };
            let must: Vec<OrderView> = before.iter().filter(|order| order.order > after).take(20).cloned().collect();
            assert_eq!(orders(&cluster, node, page).await, must, "a page of {account}");
        }
        assert_eq!(orders(&cluster, node, all(AccountId(3))).await, [], "an account without orders");
    }
    assert!(!is_listed(&cluster, market).await, "a final market is not listed");
    assert_audit_is_zero(&cluster).await;
}
