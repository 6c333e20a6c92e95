//! Approvals, the record of acts, and blocked and closed accounts.

use serde_json::{Value, json};
use stakehold_actors::{
    api::{ApiError, Request},
    domain::types::{AccountId, Minor, Reference},
};

use crate::support::{
    client::Caller,
    eventually,
    exchange::{Exchange, PASSWORD, order},
};

/// The path of the approval that the call waits for.
pub(super) async fn propose(caller: &Caller, method: &str, path: &str, body: Value) -> String {
    let (status, answer) = caller.send(method, path, &body).await;
    assert_eq!((status, &answer["error"]["code"]), (409, &json!("APPROVAL_REQUIRED")), "{answer}");
    format!("/v1/approvals/{}", answer["error"]["approval"])
}

pub(super) async fn approve(caller: &Caller, approval: &str) -> String {
    caller.code("POST", &format!("{approval}/approve"), json!({})).await
}

/// Two people with every role but `auditor`. The thresholds are 10,000.00 and 50.00.
pub(super) async fn with_policy(exchange: &Exchange) -> [Caller; 2] {
    let roles = ["admin", "trader", "payments", "support", "risk"];
    let turn_on =
        ["policy", "set", "--four-eyes", "on", "--payment-threshold", "10000.00", "--market-threshold", "50.00"];
    let first = exchange.staff("first", &roles).await;
    assert!(String::from_utf8_lossy(&exchange.operator.ctl(&turn_on).stderr).contains("two admins"));
    let second = exchange.staff("second", &roles).await;
    exchange.operator.ctl_text(&turn_on);
    [first, second]
}

#[tokio::test]
async fn a_second_large_withdrawal_waits_and_runs_once() {
    let exchange = Exchange::start(1, &[]).await;
    let (operator, customer) = (&exchange.operator, exchange.customer(1, 3_000_000).await);
    let trader = exchange.staff("trader", &["trader"]).await;
    let [first, second] = with_policy(&exchange).await;
    let (path, body) = ("/v1/accounts/1/withdraw", |reference| json!({"amount": 600_000, "reference": reference}));
    customer.post(path, body("w1")).await;
    let approval = propose(&first.with_header("stakehold-reason", "by phone"), "POST", path, body("w2")).await;
    assert_eq!(propose(&customer, "POST", path, body("w2")).await, approval);
    let request =
        Request::Withdraw { account: AccountId(1), amount: Minor(600_000), reference: Reference::new("w2").unwrap() };
    let over_quic = exchange.quic(operator).call_detailed(request).await.unwrap_err();
    assert!(matches!(over_quic, stakehold::client::ClientError::Api(ApiError::ApprovalRequired { .. })), "{over_quic}");
    assert_eq!(trader.get("/v1/approvals").await["approvals"], json!([]));
    for (caller, code) in
        [(&customer, "FORBIDDEN"), (operator, "FORBIDDEN"), (&trader, "FORBIDDEN"), (&first, "OWN_PROPOSAL")]
    {
        assert_eq!(approve(caller, &approval).await, code);
    }
    assert_eq!(customer.get("/v1/accounts/1").await["available"], 2_400_000);
    assert_eq!([approve(&second, &approval).await, approve(&second, &approval).await], ["OK"; 2]);
    assert_eq!(customer.post(path, body("w2")).await["available"], 1_800_000);

    let rejected = propose(&customer, "POST", path, body("w3")).await;
    assert!(second.ctl_text(&["approvals", "list"]).contains("withdraw, 6000.00, account 1"));
    second.ctl_text(&["approvals", "reject", rejected.rsplit('/').next().unwrap()]);
    assert_eq!(approve(&first, &rejected).await, "APPROVAL_DECIDED");
    assert_eq!(customer.code("POST", path, body("w3")).await, "APPROVAL_REJECTED");
    // Staff have yet to pay the customer's own withdrawal.
    let audit = operator.get("/v1/audit").await;
    assert_eq!([&audit["external"], &audit["held"]], [2_400_000, 600_000]);

    let acts = operator.get("/v1/acts?account=1").await["acts"].as_array().unwrap().clone();
    let done: Vec<_> = acts.iter().filter(|act| act["deed"]["reference"] == "w2" && act["status"] == "DONE").collect();
    let people = [first.get("/v1/me").await["staff"].clone(), second.get("/v1/me").await["staff"].clone()];
    assert_eq!(done.len(), 1);
    assert_eq!([&done[0]["actor"]["staff"], &done[0]["decider"]["staff"]], people.each_ref());
    assert_eq!(done[0]["reason"], "by phone");

    // Paging gives the same acts, and the journal has them too.
    let (mut paged, mut query) = (Vec::new(), String::new());
    loop {
        let page = operator.get(&format!("/v1/acts?account=1&limit=2{query}")).await;
        paged.extend(page["acts"].as_array().unwrap().clone());
        let Some(next) = page["next"].as_str() else { break };
        query = format!("&cursor={next}");
    }
    assert_eq!(paged, acts);
    let count = operator.get("/v1/acts?limit=1000").await["acts"].as_array().unwrap().len().to_string();
    let journal = operator.ctl_text(&["events", "--json", "--types", "act", "--cursor", "start", "--limit", &count]);
    assert_eq!(journal.lines().filter(|line| line.contains("by phone")).count(), 2, "the proposal and the act");
}

#[tokio::test]
async fn results_resets_and_changes_of_staff_wait() {
    let exchange = Exchange::start(1, &[]).await;
    let (backer, layer) = (exchange.customer(1, 100_000).await, exchange.customer(2, 100_000).await);
    let [first, second] = with_policy(&exchange).await;
    let (small, large) = (exchange.market().await, exchange.market().await);
    backer.post(&format!("{large}/orders"), order("BACK", 10_000)).await;
    layer.post(&format!("{large}/orders"), order("LAY", 10_000)).await;
    first.post(&format!("{small}/settle"), json!({"winners": [1]})).await;
    propose(&first, "POST", &format!("{small}/resettle"), json!({"winners": [2]})).await;
    let settlement = propose(&exchange.operator, "POST", &format!("{large}/settle"), json!({"winners": [1]})).await;
    let voiding = propose(&first, "POST", &format!("{large}/void"), json!({})).await;
    assert_eq!(backer.get(&large).await["status"], "SUSPENDED");
    propose(&first, "POST", &format!("{large}/remove-runner"), json!({"runner": 1, "factor": 50_000})).await;
    for path in [format!("{large}/open"), format!("{small}/finalise")] {
        assert_eq!(first.code("POST", &path, json!({})).await, "APPROVAL_PENDING");
    }
    assert_eq!(approve(&second, &settlement).await, "OK");
    assert_eq!(backer.get("/v1/accounts/1/funds").await["available"], 110_000);
    assert_eq!(second.post(&format!("{voiding}/approve"), json!({})).await["refusal"], "WRONG_STATE");

    for (path, body) in
        [("/v1/accounts/1/reset", json!({})), ("/v1/staff", json!({"user": "third", "roles": ["admin"]}))]
    {
        let issued = first.post(path, body).await;
        let redeem = json!({"code": issued["code"], "password": PASSWORD});
        assert_eq!(first.code("POST", "/v1/login/reset", redeem.clone()).await, "UNAUTHORIZED");
        assert_eq!(approve(&second, &format!("/v1/approvals/{}", issued["approval"])).await, "OK");
        first.post("/v1/login/reset", redeem).await;
    }
    let withdraw = async || backer.code("POST", "/v1/accounts/1/withdraw", json!({"amount": 1})).await;
    let release = propose(&first, "DELETE", "/v1/accounts/1/hold", json!({})).await;
    assert_eq!([withdraw().await, approve(&second, &release).await, withdraw().await], ["WITHDRAWAL_HELD", "OK", "OK"]);

    first.ctl_text(&["accounts", "block", "2"]);
    propose(&first, "PUT", "/v1/accounts/2/standing", json!({"standing": "CLOSED"})).await;
    let off = json!({"four_eyes": false, "payment_threshold": 0, "market_threshold": 0});
    propose(&exchange.operator, "PUT", "/v1/policy", off).await;
    assert_eq!(first.get("/v1/policy").await["four_eyes"], true);
}

#[tokio::test]
async fn a_blocked_or_closed_account_cannot_log_in_or_bet_even_without_new_money() {
    let exchange = Exchange::start(1, &[]).await;
    let (operator, orders) = (&exchange.operator, format!("{}/orders", exchange.market().await));
    let layer = exchange.customer(9, 100_000).await;
    // Several accounts, so that some wallet is in another cell than the market.
    for account in 1..=3 {
        let (customer, path) = (exchange.customer(account, 10_000).await, format!("/v1/accounts/{account}"));
        let session = customer.log_in(&format!("user-{account}")).await;
        customer.post(&orders, order("BACK", 2_000)).await;
        layer.post(&orders, order("LAY", 1_000)).await;
        for (command, refusal, deposit, withdrawal) in
            [("block", "ACCOUNT_BLOCKED", "OK", "ACCOUNT_BLOCKED"), ("close", "ACCOUNT_CLOSED", "ACCOUNT_CLOSED", "OK")]
        {
            operator.ctl_text(&["accounts", command, &account.to_string()]);
            eventually("the cancellation", async || customer.get(&path).await["in_markets"] == 1_000).await;
            // A hedge that needs no margin, at a price that cannot match.
            let hedge = json!({"runner": 1, "side": "LAY", "price": 110, "size": 200, "fill_or_kill": true});
            eventually(refusal, async || customer.code("POST", &orders, hedge.clone()).await == refusal).await;
            assert_eq!(operator.code("POST", &format!("{path}/deposit"), json!({"amount": 1})).await, deposit);
            assert_eq!(operator.code("POST", &format!("{path}/withdraw"), json!({"amount": 1})).await, withdrawal);
            assert_eq!(session.code("GET", &path, json!({})).await, "UNAUTHORIZED");
            let login = json!({"user": format!("user-{account}"), "password": PASSWORD});
            assert_eq!(customer.code("POST", "/v1/login", login).await, "UNAUTHORIZED");
        }
    }
    operator.ctl_text(&["accounts", "reopen", "1"]);
    let session = operator.log_in("user-1").await;
    eventually("a bet", async || session.code("POST", &orders, order("BACK", 200)).await == "OK").await;
}
