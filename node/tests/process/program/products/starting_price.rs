//! Orders at the starting price, and its auction.

use serde_json::{Value, json};
use stakehold::client::Client;
use stakehold_actors::{
    api::{ApiError, Request, Response},
    domain::types::{AccountId, MarketId, Persistence, Reference, Refusal},
};
use stakehold_tools::tools::harness::Cluster;

use self::Order::{Resting, Sp, SpLimit};
use super::{DEPOSIT, Market, start};
use crate::program::{
    markets::ctl,
    user::{User, ctl_json, refused, shows},
};

/// An order on runner 1, with its side, its amount in whole units, and any price.
#[derive(Clone, Copy)]
enum Order {
    Sp(&'static str, i64),
    SpLimit(&'static str, i64, u32),
    Resting(&'static str, i64, u32),
}

/// Account 1 backs, and account 2 lays.
async fn place(market: &Market, order: Order) -> Value {
    let (side, mut body) = match order {
        Sp(side, units) => (side, json!({"type": "MARKET_ON_CLOSE", "liability": units * 100})),
        SpLimit(side, units, at) => (side, json!({"type": "LIMIT_ON_CLOSE", "liability": units * 100, "price": at})),
        Resting(side, units, at) => (side, json!({"size": units * 100, "price": at})),
    };
    (body["runner"], body["side"]) = (json!(1), json!(side));
    market.batch(if side == "BACK" { 1 } else { 2 }, json!([body])).await.unwrap()[0].take()
}

async fn open(cluster: &Cluster) -> Market {
    Market::open(cluster, 2, json!({"starting_price": true})).await
}

#[tokio::test]
async fn each_example_has_its_price_and_matches() {
    let stakes = Sp("BACK", 1_000);
    // The orders, the SP, each order's matched stake, and what the backer and the layer get back, in whole units.
    let examples = [
        (vec![stakes, Sp("LAY", 6_000)], 700, vec![1_000, 1_000], [0, 0]),
        (vec![Sp("BACK", 6_000), Sp("LAY", 1_000)], 116, vec![6_000, 6_000], [0, 40]),
        (vec![stakes, Sp("LAY", 6_000), Resting("BACK", 500, 500)], 500, vec![1_000, 1_500, 500], [0, 0]),
        (vec![stakes, SpLimit("BACK", 500, 600), Sp("LAY", 4_000)], 500, vec![1_000, 0, 1_000], [500, 0]),
        (vec![stakes, Resting("LAY", 990, 500), Resting("LAY", 10_000, 490)], 490, vec![1_000, 990, 10], [0, 99]),
        (vec![stakes, Resting("LAY", 999, 500), Resting("LAY", 10_000, 101)], 500, vec![999, 999, 0], [1, 0]),
    ];
    let cluster = start().await;
    for (orders, sp, matched, released) in examples {
        let market = open(&cluster).await;
        for order in orders {
            place(&market, order).await;
        }
        market.expect("starting-prices", json!({"runners": [{"near": sp, "actual": null}, {"near": null}]})).await;
        let before = [market.available(1).await, market.available(2).await];
        market.post("reconcile", json!({})).await.unwrap();
        let runners = json!([{"starting_price": sp}, {"starting_price": null}]);
        market.expect("", json!({"status": "SUSPENDED", "reconciliation": "DONE", "runners": runners})).await;
        let fill = |units: &i64| json!({"matched": units * 100, "matched_value": units * 100 * sp});
        market.expect("orders", json!({"orders": Vec::from_iter(matched.iter().map(fill))})).await;
        market.expect("orders?open=true&account=1", json!({"orders": []})).await;
        market.expect("traded", json!({"runners": [{"traded": []}, {}]})).await;
        let returned = [market.available(1).await - before[0], market.available(2).await - before[1]];
        assert_eq!(returned, released.map(|units| units * 100), "at {sp}");
    }
    User::operator(&cluster).expect("audit", json!({"sum": 0, "problems": []})).await;
}

#[tokio::test]
async fn orders_from_ctl_are_binding_until_the_market_turns_in_play() {
    let cluster = start().await;
    let created = ctl_json(&cluster, "markets create --name Win --runner A --runner B --starting-price --open");
    let id = created["market"].as_u64().unwrap();
    let market = Market { operator: User::operator(&cluster), id };
    ctl(&cluster, &format!("orders sp {id} --account 1 --runner 1 --back 10"));
    ctl(&cluster, &format!("orders place {id} --account 3 --runner 1 --back 5 --price 20 --take-sp"));
    let placed = ctl_json(&cluster, &format!("orders sp {id} --account 2 --runner 1 --lay-liability 60 --limit 8"));
    let lay = &placed["orders"][0];
    assert_eq!(lay["sp"], json!({"limit": 800, "liability": 6_000}));
    assert!(ctl(&cluster, "orders list --account 2").contains("SP, limit 8.00"));
    let prices = market.expect("starting-prices", json!({"runners": [{"lays": [[800, 6_000]]}, {}]})).await;
    shows(&cluster, &format!("markets starting-prices {id}"), "1 5.00 7.00 - 10.00 60.00 0.00", &prices);

    let cancel = market.post("orders/cancel", json!({"account": 2, "orders": [{"order": lay["order"]}]})).await;
    assert_eq!(cancel.unwrap()["orders"][0]["code"], "STARTING_PRICE_BINDING");
    ctl(&cluster, "orders cancel --all --account 2");
    assert_eq!(market.post("settle", json!({"winners": [1]})).await, refused(Refusal::NotReconciled));

    ctl(&cluster, &format!("markets in-play {id}"));
    market.expect("", json!({"status": "OPEN", "in_play": true, "reconciliation": "DONE"})).await;
    market.expect("starting-prices", json!({"runners": [{"actual": 500, "matched": 1_500}, {}]})).await;
    let late = json!([{"runner": 1, "side": "BACK", "type": "MARKET_ON_CLOSE", "size": 1_000}]);
    assert_eq!(market.batch(1, late).await, refused(Refusal::StartingPriceNotAvailable));
    ctl(&cluster, &format!("markets settle {id} --winner 1"));
    for (account, net) in [(1, 4_000), (2, -6_000), (3, 2_000)] {
        assert_eq!(market.available(account).await, DEPOSIT + net);
    }
}

#[tokio::test]
async fn a_plain_quic_call_shows_the_true_persistence_and_refusal() {
    let cluster = start().await;
    let (open, quic) = (open(&cluster).await, Client::quic(&cluster.target()).unwrap());
    place(&open, Sp("BACK", 10)).await;
    let (account, market) = (AccountId(1), MarketId(open.id));
    let list = Request::ListOrders { account, market: Some(market) };
    let answers = [quic.call(list.clone()).await.unwrap(), quic.call_detailed(list).await.unwrap().0];
    let [Response::Orders(plain), Response::Orders(detailed)] = answers else { panic!("no lists") };
    assert_eq!((plain[0].persistence, &plain), (Persistence::MarketOnClose, &detailed));
    let reference = Reference::new("move").unwrap();
    let replace = Request::Replace { account, market, order: plain[0].order, price: 300, reference };
    assert_eq!(quic.call(replace).await, Err(ApiError::Refused(Refusal::StartingPriceBinding).into()));
}
