//! Order subscriptions: held updates, reductions and filters.

use serde_json::{Value, json};
use stakehold_actors::domain::{
    command::Command,
    types::{Reference, Side},
};

use super::{
    client::{Client, list},
    exchange::{Exchange, OWN, limit},
};
use crate::frontend::exchange_api::answers::Concern;

/// The price and status of each order in the next second's messages.
async fn updates(client: &mut Client) -> Value {
    let messages = client.read_for(1_000).await;
    let orders = messages.iter().flat_map(|message| list(&message["oc"][0]["orc"][0]["uo"]));
    orders.map(|order| json!([order["p"], order["status"]])).collect()
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_request_holds_back_only_its_own_orders() {
    let exchange = Exchange::new();
    let (market, node, reference) = (exchange.market(), exchange.node(), exchange.reference());
    exchange.bet(market, Side::Back, 200, 100);
    let mut client = Client::subscribe(&node, json!({"op": "orderSubscription"})).await;
    assert_eq!(updates(&mut client).await, json!([[2.0, "E"]]));

    let placing = node.answers.begin(OWN, Concern::Placed(reference.clone()));
    let cancelling = node.answers.begin(OWN, Concern::CancelAll(None));
    let _replacing = node.answers.begin(OWN, Concern::Replaced(vec![exchange.own_orders(market)[0].order.order]));
    exchange.place(OWN, market, reference, limit(Side::Back, 300, 100));
    exchange.bet(market, Side::Lay, 200, 100);
    assert_eq!(updates(&mut client).await, json!([[2.0, "EC"]]));
    let mut late = Client::subscribe(&node, json!({"op": "orderSubscription"})).await;
    assert_eq!(updates(&mut late).await, json!([]));
    drop(placing);
    assert_eq!(updates(&mut late).await, json!([[3.0, "E"]]));
    assert_eq!(updates(&mut client).await, json!([[3.0, "E"]]));

    exchange.run(Command::CancelAll { account: OWN, market });
    exchange.bet(market, Side::Back, 400, 100);
    assert_eq!(updates(&mut client).await, json!([[4.0, "E"]]));
    let resume = json!({"op": "orderSubscription", "clk": client.cache.clocks["ocm"]});
    assert_eq!(updates(&mut Client::subscribe(&exchange.node(), resume).await).await, json!([[3.0, "EC"], [4.0, "E"]]));
    let _later = node.answers.begin(OWN, Concern::CancelAll(Some(market)));
    drop(cancelling);
    assert_eq!(updates(&mut client).await, json!([[3.0, "EC"]]));
}

#[tokio::test(start_paused = true)]
async fn a_non_runner_moves_the_ladder_of_an_order_with_more_fills_than_a_read_lists() {
    let exchange = Exchange::new();
    let market = exchange.market();
    (0..300).for_each(|fill| exchange.bet(market, Side::Lay, if fill < 50 { 500 } else { 400 }, 100));
    exchange.bet(market, Side::Back, 400, 30_000);
    let mut client = Client::subscribe(&exchange.node(), json!({"op": "orderSubscription"})).await;
    let image = json!([{"id": 1, "fullImage": true, "mb": [[4.0, 250.0], [5.0, 50.0]]}]);
    assert_eq!(client.next().await.unwrap()["oc"][0]["orc"], image);
    exchange.remove(market, 3);
    let runner = &client.next().await.unwrap()["oc"][0]["orc"][0];
    assert_eq!(runner["mb"], json!([[3.2, 250.0], [4.0, 50.0], [5.0, 0.0]]));
    assert_eq!(runner["uo"][0]["avp"], 3.333333);
}

#[tokio::test(start_paused = true)]
async fn strategies_filter_orders_and_partitions_but_not_the_overall_position() {
    let exchange = Exchange::new();
    let market = exchange.market();
    for (strategy, price) in [("a", 300), ("b", 200)] {
        let mut order = limit(Side::Back, price, 500);
        order.refs.strategy_ref = Reference::new(strategy).ok();
        exchange.place(OWN, market, exchange.reference(), order);
        exchange.bet(market, Side::Lay, price, 100);
    }
    for (overall, mb, smc) in
        [(true, json!([[2.0, 1.0], [3.0, 1.0]]), Value::Null), (false, Value::Null, json!({"a": {"mb": [[3.0, 1.0]]}}))]
    {
        let filter = json!({
            "customerStrategyRefs": ["a"], "includeOverallPosition": overall, "partitionMatchedByStrategyRef": !overall,
        });
        let mut client =
            Client::subscribe(&exchange.node(), json!({"op": "orderSubscription", "orderFilter": filter})).await;
        let runner = &client.next().await.unwrap()["oc"][0]["orc"][0];
        assert_eq!((&runner["mb"], &runner["smc"]), (&mb, &smc));
        assert_eq!(Vec::from_iter(list(&runner["uo"]).map(|order| &order["rfs"])), ["a"]);
    }
}
