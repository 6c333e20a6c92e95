//! Corrections, final tickets, four eyes and the reports.

use std::process::Command;

use serde_json::{Value, json};
use stakehold_actors::{
    api::{
        Response,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::types::{AccountId, Minor},
};

use crate::{
    sportsbook::house::{BALANCE, House},
    support::{PROGRAM, eventually},
};

fn total(house: &House, report: &str, column: &str) -> String {
    let mut command = Command::new(PROGRAM);
    command.args(["report", report]).env("STAKEHOLD_URL", &house.operator.url);
    let csv =
        String::from_utf8(command.env("STAKEHOLD_TOKEN", &house.operator.token).output().unwrap().stdout).unwrap();
    let at = csv.lines().next().unwrap().split(',').position(|name| name == column).unwrap();
    csv.lines().find(|line| line.starts_with("total,")).unwrap().split(',').nth(at).unwrap().into()
}

#[tokio::test]
async fn a_correction_reopens_a_ticket_and_pays_only_differences() {
    let house = House::start(1).await;
    let races = house.races(&[200, 300]).await;
    let double = house.place(&races, json!({"unit": 1_000})).await;
    races[0].settle(&[2]).await;
    house.expect(&double, "SETTLED", 0).await;
    eventually("the other leg is released", async || races[1].risks().await == json!([])).await;

    races[0].when_paid("resettle", json!({"winners": [1]})).await;
    house.expect(&double, "OPEN", 0).await;
    races[1].settle(&[1]).await;
    house.expect(&double, "SETTLED", 6_000).await;
    house.exchange.operator.post("/v1/accounts/7/withdraw", json!({"amount": BALANCE + 4_000})).await;
    races[1].when_paid("resettle", json!({"void": true})).await;
    house.expect(&double, "SETTLED", 2_000).await;
    assert_eq!((house.wallet("available").await, house.wallet("owed").await), (0, 3_000));
    assert_eq!(house.audit().await["result"], -1_000);
    let totals = [("tickets", "stake"), ("tickets", "paid"), ("revenue", "sportsbook"), ("liability", "liability")];
    assert_eq!(totals.map(|(report, column)| total(&house, report, column)), ["10.00", "20.00", "-10.00", "-30.00"]);

    let statement = house.customer.get("/v1/accounts/me/statement").await;
    let is_ticket = |line: &&Value| line["reference"] == format!("ticket-{}", double["ticket"]);
    let lines = statement["lines"].as_array().unwrap().iter().rev().filter(is_ticket);
    let lines: Value = lines.map(|line| json!([line["kind"], line["amount"]])).collect();
    assert_eq!(lines, json!([["fund", 1_000], ["settle", 0], ["correct", 6_000], ["collect", 4_000]]));

    for race in &races {
        race.when_paid("finalise", json!({})).await;
    }
    house.expect(&double, "FINAL", 2_000).await;
    assert_eq!(house.customer.ctl_json(&["tickets", "list"])["tickets"], json!([]));
    let list = BookRequest::Tickets { account: AccountId(7), finalised: true, before: None, limit: 9 };
    let Ok(Response::Sportsbook(page)) = house.exchange.quic(&house.customer).call(list.into()).await else { panic!() };
    assert!(matches!(*page, BookResponse::Tickets(page) if page.items[0].paid == Minor(2_000) && page.next.is_none()));
    let stranger = house.exchange.customer(8, 1).await;
    let path = format!("/v1/accounts/me/tickets/{}", double["ticket"]);
    assert_eq!(stranger.code("GET", &path, json!({})).await, "UNKNOWN_TICKET");
}

#[tokio::test]
async fn the_risk_of_tickets_counts_towards_four_eyes() {
    let house = House::start(1).await;
    for admin in ["ann", "bob"] {
        house.exchange.staff(admin, &["admin"]).await;
    }
    let policy = json!({"four_eyes": true, "payment_threshold": BALANCE, "market_threshold": 6_000});
    house.operator.ok("PUT", "/v1/policy", policy).await;
    let races = house.races(&[600, 600]).await;
    house.place(&races[..1], json!({"unit": 1_000})).await;
    house.place(&races[1..], json!({"unit": 1_000, "each_way": true})).await;
    for (market, winners, code) in [
        (races[0].win, json!([1]), "OK"),
        (races[1].win, json!([1]), "APPROVAL_REQUIRED"),
        (races[1].place, json!([1, 2]), "APPROVAL_REQUIRED"),
    ] {
        let settle = format!("/v1/markets/{market}/settle");
        assert_eq!(house.operator.code("POST", &settle, json!({"winners": winners})).await, code);
    }
}
