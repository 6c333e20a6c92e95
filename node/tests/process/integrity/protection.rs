//! Limits and exclusion through HTTP, QUIC and `ctl`. The cell's own tests cover the rules that need days to pass.

use serde_json::json;
use stakehold::client::ClientError;
use stakehold_actors::{
    api::{ApiError, Request},
    domain::types::{AccountId, Minor, Reference, Refusal},
};

use crate::support::{
    eventually,
    exchange::{Exchange, order},
};

const ME: &str = "/v1/accounts/me";

#[tokio::test]
async fn limits_bind_every_caller_and_an_increase_waits() {
    let exchange = Exchange::start(1, &[]).await;
    let (customer, orders) = (exchange.customer(7, 10_000).await, exchange.market().await + "/orders");
    for (kind, amount) in [("Deposit", "105"), ("stake", "8.00"), ("loss", "5.00")] {
        customer.ctl_text(&["accounts", "limits", "--kind", kind, "--period", "week", "--amount", amount]);
    }
    let deposit = |amount| Request::Deposit { account: AccountId(7), amount, reference: Reference::new("d").unwrap() };
    let refused = exchange.quic(&exchange.operator).call_detailed(deposit(Minor(501))).await;
    assert_eq!(refused, Err(ClientError::Api(ApiError::Refused(Refusal::DepositLimit))));
    exchange.operator.post("/v1/accounts/7/deposit", json!({"amount": 500})).await;

    customer.post(&orders, order("BACK", 300)).await;
    let raised = customer.ok("PUT", &format!("{ME}/limits"), json!({"kind": "LOSS", "period": "WEEK"})).await;
    let loss = &raised["limits"][2];
    assert_eq!((&loss["amount"], &loss["used"]), (&json!(500), &json!(300)));
    assert!(loss["pending"]["amount"].is_null() && loss["pending"]["confirm_from"].is_u64(), "{loss}");
    assert_eq!(customer.code("POST", &format!("{ME}/limits/confirm"), json!({})).await, "COOLING_OFF");
    assert_eq!(customer.code("POST", &orders, order("BACK", 201)).await, "LOSS_LIMIT");
    customer.ok("PUT", &format!("{ME}/limits"), json!({"kind": "STAKE", "period": "DAY", "amount": 400})).await;
    assert_eq!(customer.code("POST", &orders, order("BACK", 200)).await, "STAKE_LIMIT");
    assert!(exchange.operator.ctl_text(&["accounts", "limits", "7"]).contains("removal; confirm from"));

    for (path, body) in [("time-out", json!({"hours": 23})), ("exclusion", json!({"months": 5}))] {
        assert_eq!(customer.code("POST", &format!("{ME}/{path}"), body).await, "INVALID");
    }
    assert!(customer.get(&format!("{ME}/limits")).await["time_out_ends"].is_null());
}

#[tokio::test]
async fn an_excluded_account_cannot_even_hedge_but_its_bets_settle_and_it_can_withdraw() {
    let exchange = Exchange::start(1, &[]).await;
    let (market, other) = (exchange.market().await, exchange.customer(1, 100_000).await);
    let (orders, support) = (format!("{market}/orders"), exchange.staff("support", &["support"]).await);
    exchange.relax().await;
    // The accounts spread over the cells, so most are not in the market's.
    let mut customers = Vec::new();
    for account in 7..11 {
        let customer = exchange.customer(account, 10_000).await;
        other.post(&orders, order("LAY", 1_000)).await;
        customer.post(&orders, order("BACK", 1_000)).await;
        customer.post(&orders, json!({"runner": 1, "side": "BACK", "price": 900, "size": 500})).await;
        if account % 2 == 0 {
            customer.ctl_text(&["accounts", "exclusion", "--months", "6"]);
        } else {
            support.post(&format!("/v1/accounts/{account}/time-out"), json!({"hours": 24})).await;
        }
        eventually("the unmatched order is cancelled", async || customer.get(ME).await["available"] == 9_000).await;
        assert_eq!(customer.code("POST", &orders, order("LAY", 500)).await, "EXCLUDED");
        let deposit = format!("/v1/accounts/{account}/deposit");
        assert_eq!(exchange.operator.code("POST", &deposit, json!({"amount": 1})).await, "EXCLUDED");
        customers.push(customer);
    }
    assert_eq!(customers[1].code("POST", &format!("{ME}/exclusion/return"), json!({})).await, "EXCLUSION_RUNNING");
    exchange.operator.post(&format!("{market}/settle"), json!({"winners": [1]})).await;
    for customer in customers {
        let withdraw = async || customer.code("POST", &format!("{ME}/withdraw"), json!({"amount": 10_500})).await;
        eventually("the winnings are paid out", async || withdraw().await == "OK").await;
    }
}
