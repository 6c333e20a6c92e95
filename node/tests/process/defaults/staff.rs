//! What binds staff, keys and the house before the operator has set a policy.

use std::process::Command;

use serde_json::json;

use crate::support::{
    PROGRAM,
    client::Caller,
    eventually,
    exchange::{Exchange, order},
    store::failure,
};

#[tokio::test]
async fn a_clerks_payments_add_up_over_the_cells_and_the_operator_approves() {
    let exchange = Exchange::start(1, &[]).await;
    let (operator, clerk) = (&exchange.operator, exchange.staff("clerk", &["payments"]).await);
    let deposit = async |by: &Caller, account: u64, amount: i64| {
        by.send("POST", &format!("/v1/accounts/{account}/deposit"), &json!({"amount": amount})).await.1["error"]["approval"].as_u64()
    };
    let key = json!({"name": "bank", "roles": ["payments"], "daily_threshold": 2_500});
    let key = operator.with_token(&operator.post("/v1/service-keys", key).await["token"]);
    let mut approvals = Vec::new();
    for account in 1..=8 {
        operator.post("/v1/accounts", json!({"account": account, "name": "Customer"})).await;
        let waits = [deposit(&key, account, 1_000).await, deposit(&clerk, account, 300_000).await];
        assert_eq!(waits.map(|approval| approval.is_some()), [account > 2, account > 3], "account {account}");
        approvals.extend(waits[1]);
    }
    assert_eq!(deposit(operator, 1, 100_000_000).await, None);

    let approve = format!("/v1/approvals/{}/approve", approvals[0]);
    assert_eq!(clerk.code("POST", &approve, json!({})).await, "OWN_PROPOSAL");
    operator.post(&approve, json!({})).await;
    assert_eq!(operator.get("/v1/accounts/4").await["available"], 300_000);
    let other_fields = json!({"four_eyes": false, "payment_threshold": 5, "market_threshold": 5});
    operator.ok("PUT", "/v1/policy", other_fields).await;
    assert_eq!(operator.get("/v1/policy").await["four_eyes_for_staff"], true);

    let house = operator.ctl_json(&["sportsbook", "terms", "--bankroll", "500"]);
    assert_eq!([&house["total_bankroll"], &house["terms"]["bankroll"]], [50_000, 12_500]);
}

#[tokio::test]
async fn winnings_rest_before_a_payout() {
    let exchange = Exchange::start(1, &[]).await;
    let (winner, loser) = (exchange.customer(1, 2_000).await, exchange.customer(2, 1_000).await);
    let market = exchange.market().await;
    winner.post(&format!("{market}/orders"), order("BACK", 1_000)).await;
    loser.post(&format!("{market}/orders"), order("LAY", 1_000)).await;
    exchange.operator.post(&format!("{market}/settle"), json!({"winners": [1]})).await;
    eventually("it is paid", async || winner.get("/v1/accounts/me").await["available"].as_i64() > Some(2_000)).await;
    let withdraw = async |amount: i64| {
        winner.code("POST", "/v1/accounts/me/payments/withdrawals", json!({"amount": amount})).await
    };
    assert_eq!([withdraw(2_500).await, withdraw(1_000).await], ["WITHDRAWAL_HELD", "OK"]);
}

#[tokio::test]
async fn play_money_stays_out_of_a_cluster_that_has_staff() {
    let exchange = Exchange::start(1, &[]).await;
    exchange.newcomer("clerk", &["payments"]).await;
    let mut bench = Command::new(PROGRAM);
    bench
        .args(["bench", "--mode", "http", "--target", &exchange.operator.url])
        .env("STAKEHOLD_TOKEN", &exchange.operator.token);
    assert!(failure(&mut bench).contains("could win the play money"));
    assert_eq!(exchange.operator.get("/v1/accounts").await["accounts"], json!([]));
}
