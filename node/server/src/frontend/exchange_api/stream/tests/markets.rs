//! Market subscriptions: filters, fields, pacing and segments.

use std::time::Duration;

use serde_json::{Value, json};
use stakehold_actors::domain::{
    command::Command,
    listing::{
        catalogue::{Catalogue, MarketFlags},
        events::{Category, Event},
    },
    types::{EventId, Side},
};
use tokio::time::sleep;

use super::{
    client::{Client, list},
    exchange::Exchange,
};

fn filtered(filter: Value) -> Value {
    json!({"op": "marketSubscription", "marketFilter": filter})
}

#[tokio::test(start_paused = true)]
async fn each_filter_selects_the_same_markets_before_and_after_their_creation() {
    let (plain, race) = ("1.100001024", "1.100002048");
    let cases: [(_, &[_]); 13] = [
        (json!({"marketIds": [race, "1.999"]}), &[race]),
        (json!({"eventIds": ["1"]}), &[plain]),
        (json!({"eventTypeIds": ["7"]}), &[race]),
        (json!({"venues": ["ascot"]}), &[race]),
        (json!({"countryCodes": ["IE", "GB"]}), &[race]),
        (json!({"raceTypes": ["Flat"]}), &[race]),
        (json!({"raceTypes": ["NO_VALUE"]}), &[plain]),
        (json!({"bspMarket": true}), &[race]),
        (json!({"turnInPlayEnabled": true}), &[plain]),
        (json!({"marketTypes": ["WIN"], "bettingTypes": ["ODDS", "LINE"]}), &[plain, race]),
        (json!({"marketTypes": ["PLACE"]}), &[]),
        (json!({"betDelayModels": ["PASSIVE"]}), &[]),
        (json!({"marketIds": [plain], "venues": ["Ascot"]}), &[]),
    ];
    for (filter, expected) in cases {
        let exchange = Exchange::new();
        let mut early = Client::subscribe(&exchange.node(), filtered(filter.clone())).await;
        exchange.market();
        let flags = MarketFlags { starting_price: true, in_play: false, ..MarketFlags::default() };
        exchange.market_with(2, Catalogue { flags, race_type: Some("Flat".into()), ..Catalogue::default() });
        early.read_for(200).await;
        let (sport, venue) = (Some(Category { id: 7, name: "Racing".into() }), Some("Ascot".into()));
        let event = Event { sport, venue, country: Some("GB".into()), ..Event::named(EventId(2), "Race") }.into();
        exchange.run(Command::PutEvent { event, reference: exchange.reference() });
        for mut client in [early, Client::subscribe(&exchange.node(), filtered(filter.clone())).await] {
            client.read_for(200).await;
            assert_eq!(Vec::from_iter(client.cache.books.keys()), expected, "{filter}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_delta_has_only_selected_members_that_changed() {
    let exchange = Exchange::new();
    let (market, data) = (exchange.market(), json!({"fields": ["EX_BEST_OFFERS", "EX_LTP"], "ladderLevels": 1}));
    exchange.bet(market, Side::Back, 300, 200);
    let mut client =
        Client::subscribe(&exchange.node(), json!({"op": "marketSubscription", "marketDataFilter": data})).await;
    let image = json!([{"id": "1.100001024", "img": true, "rc": [{"id": 1, "batl": [[0, 3.0, 2.0]]}]}]);
    assert_eq!(client.next().await.unwrap()["mc"], image);
    exchange.bet(market, Side::Back, 400, 200);
    assert!(client.read_for(100).await.is_empty());
    exchange.bet(market, Side::Lay, 400, 400);
    let delta = json!([{"id": "1.100001024", "rc": [{"id": 1, "batl": [[0, 0.0, 0.0]], "ltp": 4.0}]}]);
    assert_eq!(client.next().await.unwrap()["mc"], delta);
}

#[tokio::test(start_paused = true)]
async fn a_slow_or_conflating_reader_gets_the_latest_state_in_few_messages() {
    // The connection's buffer takes the first few of the 600 changes.
    for (conflate_ms, messages_max) in [(0, 12), (4_000, 2)] {
        let exchange = Exchange::new();
        let (market, request) = (exchange.market(), json!({"op": "marketSubscription", "conflateMs": conflate_ms}));
        let mut client = Client::subscribe(&exchange.node(), request).await;
        for _ in 0..600 {
            exchange.bet(market, Side::Back, 300, 100);
            sleep(Duration::from_millis(5)).await;
        }
        let messages = client.read_for(2_000).await;
        assert!(messages.len() <= messages_max, "{messages:?}");
        let last = &messages.last().unwrap()["mc"][0];
        assert_eq!((&last["con"], &last["rc"][0]["atl"]), (&json!(true), &json!([[3.0, 600.0]])));
    }
}

#[tokio::test(start_paused = true)]
async fn a_large_image_is_segmented_and_too_large_a_subscription_leaves_the_previous_one() {
    let exchange = Exchange::new();
    let markets = [(); 200].map(|()| exchange.market());
    let mut client = Client::subscribe(&exchange.node(), filtered(json!({}))).await;
    assert_eq!(list(&client.next().await.unwrap()["mc"]).count(), 200);
    client.ask(json!({"op": "marketSubscription", "id": 2, "segmentationEnabled": true})).await;
    let segments = client.read_for(100).await;
    let [first, middle, .., last] = &segments[..] else { panic!("{} segments", segments.len()) };
    let marks = [first, middle, last].map(|segment| (segment["segmentType"].as_str(), segment["clk"].is_string()));
    assert_eq!(marks, [(Some("SEG_START"), false), (None, false), (Some("SEG_END"), true)]);
    assert_eq!(segments.iter().flat_map(|segment| list(&segment["mc"])).count(), 200);

    exchange.market();
    let status = client.ask(json!({"op": "marketSubscription", "id": 3})).await;
    assert_eq!(
        (&status["errorCode"], &status["connectionClosed"]),
        (&json!("SUBSCRIPTION_LIMIT_EXCEEDED"), &json!(false))
    );
    exchange.bet(markets[0], Side::Back, 300, 100);
    assert!(client.read_for(6_000).await.iter().all(|message| message["id"] == 2));
    assert_eq!(client.cache.books.len(), 201);
}

#[tokio::test(start_paused = true)]
async fn a_settled_market_is_closed_once_and_released() {
    let exchange = Exchange::new();
    let (market, node) = (exchange.market(), exchange.node());
    [Side::Back, Side::Lay].into_iter().for_each(|side| exchange.bet(market, side, 300, 100));
    let mut client = Client::subscribe(&node, filtered(json!({}))).await;
    assert_eq!(node.api.feeds.followed(), 1);
    exchange.void(market);
    let messages = client.read_for(1_000).await;
    assert_eq!(messages.iter().filter(|message| message["mc"][0]["marketDefinition"]["status"] == "CLOSED").count(), 1);
    assert_eq!(node.api.feeds.followed(), 0);
}

#[tokio::test(start_paused = true)]
async fn heartbeats_carry_503_during_an_outage() {
    let exchange = Exchange::new();
    let named = filtered(json!({"marketIds": [format!("1.{}", exchange.market())]}));
    for request in [named, filtered(json!({"eventIds": [9]})), json!({"op": "orderSubscription"})] {
        let mut client = Client::subscribe(&exchange.node(), request).await;
        for (is_down, status) in [(false, Value::Null), (true, json!(503)), (false, Value::Null)] {
            exchange.set_down(is_down);
            let last = client.read_for(8_000).await.pop().unwrap();
            assert_eq!((&last["ct"], &last["status"]), (&json!("HEARTBEAT"), &status));
        }
    }
}
