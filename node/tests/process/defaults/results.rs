//! Results, approvals and a match's prices, over HTTP and with `ctl`.

use serde_json::{Value, json};

use crate::support::{
    client::Caller,
    eventually,
    exchange::{Exchange, order},
};

const MATCH: &str = "/v1/matches/42";

/// The ids of an open match's odds, its over/under and its goal line, both at 1.5.
async fn open_match(operator: &Caller) -> [String; 3] {
    let rules =
        json!([{"rule": "MATCH_ODDS"}, {"rule": "OVER_UNDER", "lines": [1.5]}, {"rule": "GOAL_LINE", "lines": [1.5]}]);
    let fixture = json!({"home": "Ash", "away": "Elm", "start": "2099-01-01T15:00:00Z", "markets": rules});
    operator.ok("PUT", MATCH, fixture).await;
    let opened = operator.post(&format!("{MATCH}/open"), json!({})).await;
    [0, 1, 2].map(|at| opened["markets"][at]["market"].to_string())
}

/// Two customers with 20.00 each, of whom the first backs runner 1 for 10.00 at evens. Returns that one.
async fn bet(exchange: &Exchange, market: &str) -> Caller {
    let (backer, layer) = (exchange.customer(1, 2_000).await, exchange.customer(2, 2_000).await);
    backer.post(&format!("{market}/orders"), order("BACK", 1_000)).await;
    layer.post(&format!("{market}/orders"), order("LAY", 1_000)).await;
    backer
}

async fn has(customer: &Caller, available: i64) {
    eventually("the balance", async || customer.get("/v1/accounts/me").await["available"] == available).await;
}

async fn key(operator: &Caller, role: &str) -> Caller {
    operator.with_token(&operator.post("/v1/service-keys", json!({"name": role, "roles": [role]})).await["token"])
}

#[tokio::test]
async fn a_feeds_score_rests_in_sight_of_all_until_a_trader_confirms_it() {
    let exchange = Exchange::start(1, &[]).await;
    let (operator, trader) = (&exchange.operator, exchange.staff("ann", &["trader"]).await);
    let ([id, ..], feed) = (open_match(operator).await, key(operator, "trader").await);
    let market = format!("/v1/markets/{id}");
    let backer = bet(&exchange, &market).await;
    let mut score = json!({"full_time": {"home": 1, "away": 0}, "confirmed": true});
    assert_eq!(feed.code("POST", &format!("{MATCH}/score"), score.clone()).await, "FORBIDDEN");
    score["confirmed"] = false.into();
    feed.post(&format!("{MATCH}/score"), score).await;

    let shown = backer.get(&market).await;
    assert_eq!((&shown["status"], &shown["result"]), (&json!("SUSPENDED"), &Value::Null));
    assert_eq!(shown["pending_result"]["winners"], json!(["Ash"]));
    assert!((100..=120).contains(&shown["pending_result"]["seconds_left"].as_u64().unwrap()));
    let listed = &trader.ctl_json(&["results", "list"])["results"];
    assert_eq!((listed.as_array().unwrap().len(), &listed[0]["at_stake"]), (1, &json!(2_000)));
    assert_eq!(feed.code("POST", &format!("{market}/confirm"), json!({})).await, "FORBIDDEN");
    has(&backer, 1_000).await;
    trader.ctl_text(&["results", "confirm", "--event", "42"]);
    has(&backer, 3_000).await;
}

#[tokio::test]
async fn a_traders_result_pays_after_the_rest_and_its_repeat_outlasts_a_late_non_runner() {
    let exchange = Exchange::start(1, &[("RESULT_REST_S", "2")]).await;
    let (operator, trader) = (&exchange.operator, exchange.staff("ann", &["trader"]).await);
    let runners = Value::from_iter((1..=3).map(|id| json!({"id": id, "name": format!("Horse {id}")})));
    let id =
        operator.post("/v1/markets", json!({"event": 1, "name": "Race", "runners": runners})).await["market"].clone();
    let market = format!("/v1/markets/{id}");
    operator.post(&format!("{market}/open"), json!({})).await;
    let backer = bet(&exchange, &market).await;
    let settle = async || trader.post(&format!("{market}/settle"), json!({"winners": [1], "reference": "r-1"})).await;
    assert_eq!(settle().await["pending_result"]["winners"], json!(["Horse 1"]));
    has(&backer, 3_000).await;

    operator
        .post("/v1/corrections", json!({"fix": {"kind": "non_runner", "market": id, "runner": 3, "factor": 20_000}}))
        .await;
    has(&backer, 2_600).await;
    assert_eq!(settle().await["status"], "CLOSED");
}

#[tokio::test]
async fn one_step_approves_several_proposals_that_the_list_offers() {
    let exchange = Exchange::start(1, &[]).await;
    let (clerk, second) = (exchange.staff("ann", &["payments"]).await, exchange.staff("bob", &["payments"]).await);
    let (trader, mut ids) = (exchange.staff("cy", &["trader"]).await, Vec::new());
    let customers = [exchange.customer(1, 1).await, exchange.customer(2, 2).await];
    for account in [1, 2] {
        let (_, refusal) =
            clerk.send("POST", &format!("/v1/accounts/{account}/deposit"), &json!({"amount": 2_000_000})).await;
        ids.push(refusal["error"]["approval"].to_string());
    }
    for (caller, can) in [(&clerk, vec![false; 2]), (&trader, vec![]), (&second, vec![true; 2])] {
        let list = caller.get("/v1/approvals").await;
        assert_eq!(
            Vec::from_iter(list["approvals"].as_array().unwrap().iter().map(|row| row["can_approve"] == true)),
            can
        );
    }
    second.ctl_text(&["approvals", "approve", &ids[0], &ids[1]]);
    has(&customers[0], 2_000_001).await;
    has(&customers[1], 2_000_002).await;
}

#[tokio::test]
async fn only_a_key_for_odds_prices_a_match_and_conflicting_prices_end() {
    let exchange = Exchange::start(1, &[]).await;
    let operator = &exchange.operator;
    let [match_odds, over_under, goal_line] = open_match(operator).await;
    operator.ctl_text(&["sportsbook", "terms", "--bankroll", "10000"]);
    for id in [&match_odds, &over_under, &goal_line] {
        operator
            .ok("PUT", &format!("/v1/markets/{id}/offer"), json!({"singles_limit": 10_000, "multiples_limit": 0}))
            .await;
    }
    let prices = async |id: &str| {
        let odds = operator.get(&format!("/v1/markets/{id}/odds")).await;
        Vec::from_iter(odds["runners"].as_array().unwrap().iter().filter_map(|runner| runner["price"].as_u64()))
    };
    let (home, over) = (format!("{match_odds}:1=2.00"), format!("{over_under}:2=2.50"));
    let feed = ["sportsbook", "feed-match", "42", &home, &over];
    let scores = key(operator, "trader").await;
    let ceilings = [
        "sportsbook",
        "offer",
        &match_odds,
        "--singles-limit",
        "1",
        "--multiples-limit",
        "0",
        "--depth",
        "1",
        "--margin",
        "0",
        "--ceiling",
        "1=50",
    ];
    for prices in [&feed[..], &ceilings] {
        assert!(String::from_utf8_lossy(&scores.ctl(prices).stderr).contains("may not do that"));
    }
    let odds = key(operator, "odds").await;
    odds.ctl_text(&feed);
    assert_eq!([prices(&match_odds).await, prices(&over_under).await], [[200], [250]]);

    odds.ctl_text(&["sportsbook", "feed-match", "42", &format!("{goal_line}:1+1.5=2.00")]);
    assert_eq!(
        [prices(&match_odds).await, prices(&over_under).await, prices(&goal_line).await],
        [vec![200], vec![], vec![200]]
    );
}

#[tokio::test]
async fn a_span_takes_times_as_every_other_call_does() {
    let exchange = Exchange::start(1, &[]).await;
    let [id, ..] = open_match(&exchange.operator).await;
    let backer = bet(&exchange, &format!("/v1/markets/{id}")).await;
    let void = async |from: Value| {
        let fix = json!({"kind": "void_span", "event": 42, "from": from, "to": "2099-01-01T00:00:00+01:00"});
        exchange.operator.code("POST", "/v1/corrections", json!({"fix": fix})).await
    };
    assert_eq!([void(json!(1_700_000_000)).await, void(json!("2023-11-14T22:13:20Z")).await], ["INVALID", "OK"]);
    has(&backer, 2_000).await;
}
