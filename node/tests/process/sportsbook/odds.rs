//! Odds from a feed and from the book, price policies and the bet delay.

use serde_json::{Value, json};

use crate::{
    sportsbook::house::{FAR_AHEAD, House, Race, ticket},
    support::{eventually, metrics},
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

    // In play they cannot join a firm leg, which emptying the book would undo.
    let firm = house.race(200).await;
    house.operator.ok("PUT", &race.path("delay-rules"), json!({"firm": false, "fill_or_kill": true})).await;
    for market in [&race, &firm] {
        market.post("in-play", json!({"bet_delay_s": 1})).await;
    }
    tokio::join!(rest("LAY", 400, 1_000), rest("BACK", 410, 1_000), firm.feed(200));
    assert_eq!(offer(4, 900).await, 385);
    let refusal = house.refusal(ticket(&[firm, race], json!({"unit": 100, "price_changes": "ANY"}))).await;
    assert_eq!(refusal, ("NOT_OFFERED".into(), Some(1)));
}

#[tokio::test]
async fn a_change_during_the_bet_delay_refuses_the_ticket_and_the_customer_cannot() {
    let house = House::start(1).await;
    let races = house.races(&[200, 300, 200]).await;
    for race in &races[1..] {
        race.post("in-play", json!({"bet_delay_s": 8})).await;
        race.feed(race.price).await;
    }
    let is_held =
        async |stakes: i64| eventually("the stake is taken", async || house.wallet("in_markets").await == stakes).await;

    // The customer hangs up, and then tries to spoil the reference.
    let single = ticket(&races[1..2], json!({"unit": 500, "reference": "single", "price_changes": "ANY"}));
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
        races[2].post("suspend", json!({})).await;
        races[2].post("open", json!({})).await;
        races[2].feed(200).await;
    };
    let (refusal, ()) =
        tokio::join!(house.refusal(ticket(&races, json!({"unit": 100, "price_changes": "ANY"}))), interrupt);
    assert_eq!(refusal, ("MARKET_CHANGED".into(), Some(2)));
    let listed = async || house.customer.get("/v1/accounts/me/tickets").await["tickets"].take();
    eventually("the single is open", async || listed().await[0]["max_return"] == 1_250).await;
    assert_eq!(json!([house.customer.post("/v1/tickets", single).await]), listed().await);
}

#[tokio::test]
async fn the_trader_learns_why_prices_are_not_quoted() {
    let house = House::start(1).await;
    let (race, operator) = (house.race(300).await, &house.operator);
    let fed = operator.ctl_text(&["sportsbook", "feed", &race.win.to_string(), "1=6", "2=6", "3=6", "4=6", "5=6"]);
    assert!(fed.contains("book below 100 %"), "{fed}");
    assert_eq!(quote(&house, &race).await, Value::Null);
    for route in ["offer", "offer/withheld"] {
        assert_eq!(operator.get(&race.path(route)).await["withheld"]["code"], "SURE_PROFIT");
    }
    let gauges = metrics::seen_by(operator).await;
    assert!(gauges.lines().any(|line| line.starts_with("stakehold_offers_withheld") && line.ends_with(" 1")));
}

#[tokio::test]
async fn ctl_offers_standard_terms_and_settles_them_by_a_finishing_order() {
    let house = House::start(1).await;
    let (races, operator) = (house.races(&[900]).await, &house.operator);
    let market = races[0].win.to_string();
    operator.ctl_text(&[
        "sportsbook",
        "offer",
        &market,
        "--singles-limit",
        "500",
        "--multiples-limit",
        "0",
        "--each-way",
    ]);
    assert!(house.customer.ctl_text(&["sportsbook", "odds", &market]).contains("1/4, 2 places"));
    let placed = house.place(&races, json!({"unit": 1_000, "each_way": true})).await;
    let settle = races[0].path("settle");
    assert_eq!(operator.code("POST", &settle, json!({"winners": [2]})).await, "FINISHING_ORDER_REQUIRED");
    operator.ctl_text(&["markets", "settle", &market, "--order", "2,1=3"]);
    house.expect(&placed, "SETTLED", 1_500).await;
}

#[tokio::test]
async fn init_makes_delays_firm_and_a_market_can_turn_off_fill_or_kill() {
    let house = House::start(1).await;
    let race = house.race(300).await;
    let rules = house.operator.ctl_json(&["markets", "delay-rules", &race.win.to_string(), "--fill-or-kill", "off"]);
    assert_eq!(rules, json!({"firm": true, "fill_or_kill": false}));
    race.post("in-play", json!({"bet_delay_s": 1})).await;
    let order = json!({"runner": 1, "side": "BACK", "price": 200, "size": 500, "fill_or_kill": true});
    assert_eq!(house.customer.code("POST", &race.path("orders"), order).await, "FILL_OR_KILL_NOT_ALLOWED");
}
