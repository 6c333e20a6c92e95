//! The catalogue and cleared orders through a gateway, over several cells.

use stakehold_actors::{
    api::{ApiError, Call, Details, OrdersPage, Principal, Request, Response},
    domain::{
        listing::events::Event,
        ordering::order_details::OrderRefs,
        reads::cleared::ClearedAmounts,
        types::{EventId, Minor, OrderId, Refusal, Side},
    },
};

use crate::exchange::{account, market, order, place, reference, support::Cluster, until, wallet, winner};

async fn detailed(cluster: &Cluster, request: Request) -> (Response, Details) {
    let exchange = cluster.exchange(2);
    let call = Call { principal: Principal::Operator, request_id: 0, good_until: exchange.usual_deadline(), request };
    exchange.call(call, "").await.expect("answered")
}

#[tokio::test(start_paused = true)]
async fn lists_merge_all_cells() {
    let cluster = Cluster::start(4).await;
    let put = |name| Request::PutEvent { event: Event::named(EventId(8), name).into(), reference: reference("e") };
    let mut markets = Vec::new();
    for event in 1..=7 {
        markets.push(market(&cluster, event).await);
    }
    markets.sort();
    assert_eq!(cluster.call(1, put(" ")).await, Err(ApiError::Invalid("`name` must not be blank.".into())));
    let get = Request::GetEvent { event: EventId(8) };
    assert_eq!(cluster.call(1, get.clone()).await, Err(ApiError::Refused(Refusal::UnknownEvent)));
    assert_eq!(detailed(&cluster, put("e")).await, detailed(&cluster, get).await);

    let list = Request::ListEvents { filter: Box::default(), after: Some(EventId(2)), limit: 6 };
    let Ok(Response::Events(page)) = cluster.call(1, list).await else { panic!("no events") };
    assert!(page.items.iter().map(|event| event.event.0).eq(3..=8) && page.next.is_none());
    let mut after = None;
    for expected in markets.chunks(2) {
        let find = Request::FindMarkets { filter: Box::default(), after, limit: 2 };
        let Ok(Response::MarketRows(page)) = cluster.call(3, find).await else { panic!("no markets") };
        assert!(page.items.iter().map(|row| &row.summary.market).eq(expected));
        after = page.next;
    }
    assert_eq!(after, None);
}

#[tokio::test(start_paused = true)]
async fn cleared_orders_are_private_and_the_same_after_finalising_and_a_restart() {
    let mut cluster = Cluster::start(4).await;
    let (layer, account) = (account(&cluster, 11, 1_000_000).await, account(&cluster, 12, 1_000_000).await);
    let markets @ [_, market] = [market(&cluster, 1).await, market(&cluster, 2).await];
    let refs = OrderRefs { order_ref: Some(reference("mine")), strategy_ref: Some(reference("plan")) };
    let mut ids = Vec::new();
    for market in markets {
        let orders = vec![(order(1, Side::Back, 300, 100), refs.clone()); 70];
        let (_, details) = detailed(&cluster, Request::place(account, market, reference("b"), orders, Some(2))).await;
        ids = details.orders.into_keys().collect();
        place(&cluster, 1, layer, market, "l", order(1, Side::Lay, 300, 7_000)).await.outcome.expect("matched");
        detailed(&cluster, Request::Settle { market, result: winner(1), reference: reference(&market.to_string()) })
            .await;
        until(&cluster, 10, "paid", async || (wallet(&cluster, account).await.in_markets == Minor::ZERO).then_some(()))
            .await;
    }
    let page = OrdersPage { open: false, after: Some(ids[4]), limit: 60 };
    let (Response::Orders(orders), facts) =
        detailed(&cluster, Request::PageOrders { account, market: None, page }).await
    else {
        panic!("no orders")
    };
    assert!(facts.orders.keys().eq(orders.iter().map(|view| &view.order)));
    let reads = [
        Request::MarketOrders { account: Some(account), market, page },
        Request::MarketOrders { account: None, market, page },
        Request::ClearedMarkets { account, before: None, limit: 9 },
        Request::Statement { account, before: None, limit: 1_000 },
        Request::PageOrders { account, market: Some(market), page },
        Request::GetOrder { account: Some(account), order: ids[9] },
    ];
    let read =
        async |cluster: &Cluster| futures::future::join_all(reads.clone().map(|read| detailed(cluster, read))).await;
    let before = read(&cluster).await;
    let [(Response::OrderDetails(own), _), _, (Response::ClearedMarkets(cleared), _), (_, statement), ..] = &before[..]
    else {
        panic!("{before:?}")
    };
    assert_eq!((own.items.len(), own.next, &before[0]), (60, Some(ids[64]), &before[1]));
    assert!(own.items.iter().all(|bet| bet.facts.refs == refs && bet.facts.cleared.unwrap().profit == Minor(200)));
    let amounts = [ClearedAmounts { net: Minor(14_000), commission: Minor(700) }; 2];
    assert!(cleared.items.iter().map(|row| row.amounts).eq(amounts) && cleared.items[0].key > cleared.items[1].key);
    assert!(statement.settlements.values().eq(&amounts));

    detailed(&cluster, Request::Finalise { market }).await;
    assert_eq!(read(&cluster).await, before);
    // Enough entries for a snapshot, which moves the archive to disk.
    for _ in 0..120 {
        detailed(&cluster, Request::Finalise { market }).await;
    }
    for node in 1..=3 {
        cluster.crash(node).await;
    }
    for node in 1..=3 {
        cluster.boot(node).await;
    }
    assert_eq!(read(&cluster).await, before);

    let unknown = ApiError::Refused(Refusal::UnknownOrder);
    for (account, order, error) in [
        (Some(layer), ids[9], unknown.clone()),
        (Some(layer), OrderId(u64::MAX), unknown),
        (Some(account), ids[9], ApiError::Forbidden),
        (None, ids[9], ApiError::Forbidden),
    ] {
        assert_eq!(
            cluster.call_as(Principal::Account(layer), 1, Request::GetOrder { account, order }).await,
            Err(error)
        );
    }
}
