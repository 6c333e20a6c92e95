//! Virtual offers, their matches, and the house's result.

use std::{
    io::{BufRead as _, BufReader},
    process::Stdio,
    sync::mpsc,
};

use serde_json::{Value, json};
use stakehold_actors::domain::types::Refusal;
use stakehold_tools::tools::harness::Cluster;

use super::{DEPOSIT, Market, assert_fails, start};
use crate::program::{
    LONG, Running,
    markets::{ctl, ctl_command},
    user::{User, has, refused, shows},
};

async fn open(cluster: &Cluster, runners: usize) -> Market {
    Market::open(cluster, runners, json!({"cross_matching": true})).await
}

/// Lets each runner win in turn, and checks what the house gains and the accounts lose. Leaves the market void.
async fn expect_house(market: &Market, by_winner: &[i64]) {
    let results = (1..).zip(by_winner).map(|(winner, house)| (json!({"winners": [winner]}), *house));
    for (at, (result, house)) in results.chain([(json!({"void": true}), 0)]).enumerate() {
        market.post(if at == 0 { "settle" } else { "resettle" }, result).await.unwrap();
        let wallets = market.available(1).await + market.available(2).await + market.available(3).await;
        assert_eq!(3 * DEPOSIT - wallets, house, "result {at} of {by_winner:?}");
        market.operator.wait_for("audit", json!({"sum": 0, "problems": [], "cross": house, "rounding": house})).await;
    }
}

#[tokio::test]
async fn each_example_has_its_legs_and_house_result() {
    // The side; stake, price and leg on each other runner; the taker's order and match; the house's gain by winner.
    let examples = [
        ("LAY", vec![(30_000, 200, 22_500), (15_000, 300, 15_000)], (7_500, 600), 7_500, vec![0, 0, 0]),
        ("BACK", vec![(10_000, 185, 1_168)], (1_000, 216), 1_000, vec![8, 8]),
        ("LAY", vec![(10_000, 185, 1_179)], (1_000, 218), 1_000, vec![1, 2]),
        ("BACK", vec![(10_000, 300, 666), (10_000, 600, 333)], (1_000, 200), 999, vec![0, 0, 0]),
    ];
    let cluster = start().await;
    for (side, others, taker, matched, house) in examples {
        let (market, mut orders) = (open(&cluster, house.len()).await, Vec::new());
        for (runner, (size, price, leg)) in (2..).zip(others) {
            market.bet(runner as u64, runner, side, (size, price)).await;
            orders.push(json!({"matched": leg, "average_price": price}));
        }
        market.bet(1, 1, side, taker).await;
        orders.push(json!({"matched": matched, "average_price": taker.1}));
        market.expect("orders", json!({"orders": orders})).await;
        expect_house(&market, &house).await;
    }
    let events = journal(&cluster, "fill,post", |event| event.to_string().contains(r#"{"kind":"cross"}"#));
    let fills: Vec<_> = events.iter().filter(|event| event["type"] == "fill").take(3).map(|e| &e["data"]).collect();
    let legs = [(1, 7_500), (2, 22_500), (3, 15_000)];
    let legs = legs.map(|(account, size)| json!({"account": account, "size": size, "kind": "CROSS"}));
    assert!(has(&json!(fills), &json!(legs)), "{fills:?}");
}

/// The events of these types, from the start to the first that `is_last`.
fn journal(cluster: &Cluster, types: &str, is_last: fn(&Value) -> bool) -> Vec<Value> {
    let mut command = ctl_command(cluster, &format!("events --json --cursor start --types {types}"));
    let mut follower = Running(command.stdout(Stdio::piped()).spawn().unwrap());
    let (mut lines, (sender, receiver)) = (BufReader::new(follower.0.stdout.take().unwrap()).lines(), mpsc::channel());
    std::thread::spawn(move || lines.try_for_each(|line| sender.send(line.unwrap())));
    let mut events = Vec::new();
    while !events.last().is_some_and(is_last) {
        events.push(serde_json::from_str(&receiver.recv_timeout(LONG).unwrap()).unwrap());
    }
    events
}

#[tokio::test]
async fn the_book_shows_virtual_offers_on_request_and_backs_take_them_in_turn() {
    let cluster = start().await;
    let market = open(&cluster, 3).await;
    for (account, runner, order) in [(2, 2, (12_000, 200)), (2, 2, (7_500, 250)), (3, 3, (15_000, 300))] {
        market.bet(account, runner, "BACK", order).await;
    }
    let first = |runner: Value| json!({"runners": [runner, {}, {}]});
    let offers = json!([[600, 4_000], [375, 5_000]]);
    market.expect("book", first(json!({"to_back": [], "virtual_to_back": null}))).await;
    let book = market.expect("book?virtual=true", first(json!({"to_back": offers, "virtual_to_back": offers}))).await;
    shows(&cluster, &format!("markets book {} --virtual", market.id), "6.00 × 40.00 (40.00 virtual)", &book);

    for (taker, matched) in
        [((4_000, 600), &[12_000, 0, 8_000, 4_000][..]), ((5_000, 375), &[12_000, 7_500, 8_000 + 6_250, 4_000, 5_000])]
    {
        market.bet(1, 1, "BACK", taker).await;
        let orders: Vec<Value> = matched.iter().map(|size| json!({"matched": size})).collect();
        market.expect("orders", json!({"orders": orders})).await;
    }
    let removal = market.post("remove-runner", json!({"runner": 3, "factor": 20_000})).await;
    assert_eq!(removal, refused(Refusal::RemovalNotAllowed));
    expect_house(&market, &[0, 0, 0]).await;
}

#[tokio::test]
async fn a_direct_offer_adds_to_a_virtual_one_and_is_taken_first() {
    let cluster = start().await;
    let (crossed, plain) = (open(&cluster, 2).await, Market::open(&cluster, 2, json!({})).await);
    for (market, size, part, leg) in [(&crossed, 9_064, json!([[216, 8_564]]), 1_168), (&plain, 500, Value::Null, 0)] {
        let maker = market.bet(2, 2, "BACK", (10_000, 185)).await;
        market.bet(2, 2, "BACK", (10_000, 190)).await;
        market.bet(3, 1, "LAY", (500, 216)).await;
        let runners = json!([{"to_back": [[216, size]], "virtual_to_back": part}, {}]);
        market.expect("book?virtual=1&depth=1", json!({"runners": runners})).await;
        market.bet(1, 1, "BACK", (1_500, 216)).await;
        market.expect_order(&maker, json!({"matched": leg})).await;
    }
    ctl(&cluster, &format!("markets settle {} --winner 1", crossed.id));
    crossed.operator.wait_for("audit", json!({"cross": 8})).await;
    let audit = ctl(&cluster, "ledger audit");
    assert!(audit.lines().any(|line| line.contains("cross-matching") && line.contains("0.08")), "{audit}");
}

#[tokio::test]
async fn markets_that_cannot_be_offered_are_refused_with_the_reason() {
    let cluster = crate::program::user::start(1, &[]).await;
    let operator = User::operator(&cluster);
    for (field, value, reason) in [
        ("non_runners", json!("UNCOVERED"), "needs `non_runners` NONE"),
        ("winners", json!(2), "one winner"),
        ("complete", json!(false), "complete market"),
        ("runners", json!(vec![json!({"name": "A"}); 33]), "2 to 32 runners"),
        ("betting_type", json!("ASIAN_HANDICAP_DOUBLE_LINE"), "give its runners a `handicap`"),
        ("ladder_type", json!("LINE_RANGE"), "are not offered"),
        ("runners", json!([{"name": "A", "handicap": -1.5}, {"name": "B", "handicap": 1.5}]), "one winner"),
    ] {
        let runners = json!([{"name": "A"}, {"name": "B"}, {"name": "C"}]);
        let mut body = json!({"event": 1, "name": "Win", "runners": runners, "flags": {"cross_matching": true}});
        body[field] = value;
        assert_fails(operator.post("markets", body).await, reason);
    }
    operator.expect("markets", json!({"markets": []})).await;
}
