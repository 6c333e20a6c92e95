//! A bad ticket is refused whole, names its leg and costs nothing.

use serde_json::json;

use crate::{
    sportsbook::house::{BALANCE, House, ticket},
    support::eventually,
};

#[tokio::test]
async fn a_bad_leg_stake_or_system_refuses_the_whole_ticket() {
    let house = House::start(1).await;
    let races = house.races(&[200, 300, 400]).await;
    for (pointer, value, code, index) in [
        ("/legs/1/price", json!(310), "PRICE_CHANGED", Some(1)),
        ("/legs/2/runner", json!(9), "INVALID_RUNNER", Some(2)),
        ("/legs/2/runner", json!(2), "NOT_OFFERED", Some(2)),
        ("/legs/0/market", json!(races[0].place), "NOT_OFFERED", Some(0)),
        ("/legs/1/market", json!(5), "UNKNOWN_MARKET", Some(1)),
        ("/legs/2", json!({"market": races[0].win, "runner": 1, "price": 200}), "RELATED_LEGS", Some(2)),
        ("/unit", json!(24), "STAKE_TOO_SMALL", None),
        ("/unit", json!(200_001), "RETURN_LIMIT", None),
        ("/unit", json!(1_000_000_000_000_i64), "RETURN_LIMIT", None),
    ] {
        let mut body = ticket(&races, json!({"unit": 100, "system": "TRIXIE"}));
        *body.pointer_mut(pointer).unwrap() = value;
        assert_eq!(house.refusal(body).await, (code.into(), index), "{pointer}");
    }
    for (fields, says) in [
        (json!({"unit": 100, "system": "YANKEE"}), "YANKEE has 4 legs, and this ticket has 3"),
        (json!({"unit": 100, "sizes": [2, 4]}), "`sizes` must name line sizes from 1 to 3"),
        (json!({"unit": 100, "sizes": [2, 2]}), "each size once"),
        (json!({"unit": 100, "sizes": [2], "system": "TRIXIE"}), "not both"),
        (json!({"unit": 0}), "`unit` must be from 1"),
        (json!({"unit": 1.5}), "amounts are whole minor units"),
    ] {
        let (status, answer) = house.customer.send("POST", "/v1/tickets", &ticket(&races, fields)).await;
        assert!(status == 400 && answer["error"]["message"].as_str().unwrap().contains(says), "{answer}");
    }

    // These are refused after the stake was taken and other legs were reserved.
    races[2].offer(json!({"related": ["event-1", "event-2"]})).await;
    assert_eq!(house.refusal(ticket(&races, json!({"unit": 100}))).await, ("RELATED_LEGS".into(), Some(2)));
    races[2].offer(json!({"multiples_limit": 2_299})).await;
    assert_eq!(house.refusal(ticket(&races, json!({"unit": 100}))).await, ("LIABILITY_LIMIT".into(), Some(2)));
    let each_way = ticket(&races, json!({"unit": 100, "each_way": true}));
    assert_eq!(house.refusal(each_way).await, ("EACH_WAY_NOT_OFFERED".into(), Some(2)));
    for race in &races {
        eventually("the risk is released", async || race.risks().await == json!([])).await;
    }
    assert_eq!((house.wallet("available").await, house.wallet("in_markets").await), (BALANCE, 0));
    assert_eq!(house.customer.get("/v1/accounts/me/tickets").await["tickets"], json!([]));

    // Multiples cannot block singles.
    house.place(&races[2..], json!({"unit": 10_000})).await;
    assert_eq!(races[2].risks().await, json!([{"runner": 1, "singles": 30_000, "multiples": 0}]));
}

#[tokio::test]
async fn a_reference_has_one_verdict() {
    let house = House::start(1).await;
    let races = house.races(&[200]).await;
    let body = ticket(&races, json!({"unit": 500, "reference": "once"}));
    let place = || house.customer.post("/v1/tickets", body.clone());
    let (first, second) = tokio::join!(place(), place());
    races[0].feed(250).await;
    assert_eq!((&second, &place().await), (&first, &first));
    assert_eq!(house.refusal(ticket(&races, json!({"unit": 501, "reference": "once"}))).await.0, "REFERENCE_REUSED");

    let late = ticket(&races, json!({"unit": 500, "reference": "late"}));
    assert_eq!(house.refusal(late.clone()).await.0, "PRICE_CHANGED");
    races[0].feed(200).await;
    assert_eq!(house.refusal(late).await.0, "PRICE_CHANGED");
    assert_eq!(house.wallet("available").await, BALANCE - 500);
}

#[tokio::test]
async fn limits_of_the_house_and_of_the_player_bind_tickets() {
    let house = House::start(1).await;
    let (races, operator) = (house.races(&[300, 300]).await, &house.operator);
    let single =
        async |unit: i64| house.customer.code("POST", "/v1/tickets", ticket(&races[..1], json!({"unit": unit}))).await;
    assert_eq!(single(BALANCE + 1).await, "INSUFFICIENT_FUNDS");
    // Each of the four cells gets 20.00.
    operator.ctl_text(&["sportsbook", "terms", "--bankroll", "80.00"]);
    assert_eq!([single(600).await, single(401).await, single(400).await], ["OK", "LIABILITY_LIMIT", "OK"]);
    operator.ctl_text(&["sportsbook", "terms", "--bankroll", "1000"]);

    operator.ok("PUT", "/v1/accounts/7/cap", json!({"cap": 1_500})).await;
    assert_eq!(single(501).await, "ACCOUNT_CAP");
    let order = json!({"runner": 1, "side": "BACK", "price": 200, "size": 501});
    assert_eq!(house.customer.code("POST", &races[1].path("orders"), order).await, "ACCOUNT_CAP");

    let loss_limit = json!({"kind": "LOSS", "period": "DAY", "amount": 1_200});
    house.customer.ok("PUT", "/v1/accounts/me/limits", loss_limit).await;
    assert_eq!(single(201).await, "LOSS_LIMIT");
    races[0].settle(&[2]).await;
    eventually("both are lost", async || house.wallet("in_markets").await == 0).await;
    let other = |unit: i64| ticket(&races[1..], json!({"unit": unit}));
    assert_eq!(house.refusal(other(201)).await.0, "LOSS_LIMIT");
    house.customer.post("/v1/tickets", other(100)).await;
    house.customer.post("/v1/accounts/me/time-out", json!({"hours": 24})).await;
    assert_eq!(house.refusal(other(100)).await.0, "EXCLUDED");
}
