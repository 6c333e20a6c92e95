//! Odds from a feed and from the book, price policies and the bet delay.

use serde_json::{Value, json};

use crate::{
    sportsbook::house::{FAR_AHEAD, House, Race, ticket},
    support::eventually,
};

async fn quote(house: &House, race: &Race) -> Value {
    house.customer.get(&race.path("odds")).await["runners"][0]["price"].take()
}

#[tokio::test]
async fn a_policy_decides_which_prices_a_ticket_takes() {
    let house = House::start(1).await;
    let races = house.races(&[300]).await;
    for (quote, policy, is_taken) in
        [(310, "EXACT", false), (310, "better", true), (290, "BETTER", false), (290, "ANY", true)]
    {
        races[0].feed(quote).await;
        let body = ticket(&races, json!({"unit": 100, "price_changes": policy}));
        let (_, answer) = house.customer.send("POST", "/v1/tickets", &body).await;
        let expected = if is_taken { [json!(quote), Value::Null] } else { [Value::Null, json!("PRICE_CHANGED")] };
        assert_eq!([answer["legs"][0]["price"].clone(), answer["error"]["code"].clone()], expected);
    }
}

#[tokio::test]
async fn fed_odds_end_with_their_time_and_epoch() {
    let house = House::start(1).await;
    let race = house.race(300).await;
    let feed = async |epoch: u64, sequence: u64, valid_until: u64| {
        let prices = json!([{"runner": 1, "price": 200 + sequence}]);
        let odds = json!({"epoch": epoch, "sequence": sequence, "prices": prices, "valid_until": valid_until});
        house.operator.code("PUT", &race.path("odds"), odds).await
    };
    assert_eq!([feed(1, 5, FAR_AHEAD).await, feed(1, 4, FAR_AHEAD).await], ["OK", "OK"]);
    assert_eq!(quote(&house, &race).await, 205);
    assert_eq!((feed(1, 6, 1_700_000_000_000).await, quote(&house, &race).await), ("OK".into(), Value::Null));

    feed(1, 7, FAR_AHEAD).await;
    race.post("suspend", json!({})).await;
    race.post("open", json!({})).await;
    assert_eq!((feed(1, 8, FAR_AHEAD).await, quote(&house, &race).await), ("MARKET_CHANGED".into(), Value::Null));
    house.operator.ctl_text(&["sportsbook", "feed", &race.win.to_string(), "1=2.75", "2=4"]);
    assert!(house.customer.ctl_text(&["sportsbook", "odds"]).contains("2.75"));

    house.operator.ctl_text(&["sportsbook", "offer", &race.win.to_string(), "--end"]);
    assert_eq!((feed(3, 9, FAR_AHEAD).await, quote(&house, &race).await), ("NO_ODDS_FEED".into(), Value::Null));
    assert_eq!(house.customer.get("/v1/sportsbook/odds").await["markets"], json!([]));
    let acts = house.operator.get("/v1/acts").await.to_string();
    assert!(acts.contains("end_offer") && !acts.contains("set_odds"), "{acts}");
}

#[tokio::test]
async fn derived_odds_need_depth_on_both_sides_and_keep_under_the_ceiling() {
    let house = House::start(1).await;
    let (race, maker) = (house.race(300).await, house.exchange.customer(8, 100_000).await);
    let offer = async |max_spread: u16, ceiling: u32| {
        let ceilings = json!([{"runner": 1, "price": ceiling}]);
        let derived = json!({"depth": 1_000, "margin_bp": 500, "max_spread": max_spread, "ceilings": ceilings});
        race.offer(json!({"derived": derived})).await;
        quote(&house, &race).await
    };
    let rest = async |side: &str, price: u32, size: i64| {
        maker.post(&race.path("orders"), json!({"runner": 1, "side": side, "price": price, "size": size})).await;
    };
    rest("LAY", 400, 600).await;
    rest("LAY", 390, 400).await;
    rest("BACK", 410, 999).await;
    assert_eq!(offer(10, 900).await, Value::Null);
    rest("BACK", 420, 100).await;
    // 3.90 less 5 % of its winnings. 4.20 is four ticks away.
    assert_eq!([offer(3, 900).await, offer(4, 350).await, offer(4, 900).await], [Value::Null, 350.into(), 375.into()]);
    let placed = house.customer.ctl_json(&[
        "tickets",
        "place",
        &format!("{}:1@3.75", race.win),
        "--unit",
        "2",
        "--system",
        "Single",
    ]);
    assert_eq!(placed["max_return"], 750);
}

#[tokio::test]
async fn a_change_during_the_bet_delay_refuses_the_ticket_and_the_customer_cannot() {
    let house = House::start(1).await;
    let races = house.races(&[200, 300]).await;
    races[1].post("in-play", json!({"bet_delay_s": 8})).await;
    races[1].feed(300).await;
    let is_held =
        async |stakes: i64| eventually("the stake is taken", async || house.wallet("in_markets").await == stakes).await;

    // The customer hangs up, and then tries to spoil the reference.
    let single = ticket(&races[1..], json!({"unit": 500, "reference": "single", "price_changes": "ANY"}));
    tokio::select! {
        answer = house.customer.post("/v1/tickets", single.clone()) => panic!("no delay: {answer}"),
        () = is_held(500) => {}
    }
    assert_eq!(
        house.refusal(ticket(&races[..1], json!({"unit": 1, "reference": "single"}))).await.0,
        "REFERENCE_REUSED"
    );
    races[1].feed(250).await;

    // The market reopens at the same price, so only its epoch shows the change.
    let interrupt = async {
        is_held(600).await;
        races[0].post("suspend", json!({})).await;
        races[0].post("open", json!({})).await;
        races[0].feed(200).await;
    };
    let (refusal, ()) =
        tokio::join!(house.refusal(ticket(&races, json!({"unit": 100, "price_changes": "ANY"}))), interrupt);
    assert_eq!(refusal, ("MARKET_CHANGED".into(), Some(0)));
    let listed = async || house.customer.get("/v1/accounts/me/tickets").await["tickets"].take();
    eventually("the single is open", async || listed().await[0]["max_return"] == 1_250).await;
    assert_eq!(json!([house.customer.post("/v1/tickets", single).await]), listed().await);
}
