//! Cases and their holds through HTTP and `ctl`.

use serde_json::{Value, json};

use crate::support::exchange::Exchange;

fn finding(account: u64, at: u64) -> Value {
    let figures = json!([{"name": "net", "value": "250.00", "threshold": "200.00"}]);
    json!({"rule": "dumping", "account": account, "at": at, "summary": "A dump.", "figures": figures, "hold": true})
}

#[tokio::test]
async fn a_hold_needs_a_second_person_to_end_and_leaves_the_reference_free() {
    let exchange = Exchange::start(1, &[]).await;
    let customer = exchange.customer(7, 10_000).await;
    let (first, second) =
        (exchange.staff("a", &["risk", "admin"]).await, exchange.staff("b", &["risk", "admin"]).await);
    exchange.operator.ctl_text(&["policy", "set", "--four-eyes", "on"]);
    let case = first.post("/v1/cases", finding(7, 1)).await["case"].to_string();
    assert_eq!(second.post("/v1/cases", finding(7, 2)).await["case"].to_string(), case);
    let withdraw =
        async || customer.code("POST", "/v1/accounts/me/withdraw", json!({"amount": 1, "reference": "w"})).await;
    assert_eq!(withdraw().await, "WITHDRAWAL_HELD");

    assert_eq!(first.ctl_json(&["cases", "confirm", &case, "--reason", "Same device"])["note"], "Same device");
    let (_, waits) = first.send("POST", &format!("/v1/cases/{case}/dismiss"), &json!({})).await;
    assert_eq!(withdraw().await, "WITHDRAWAL_HELD");
    second.post(&format!("/v1/approvals/{}/approve", waits["error"]["approval"]), json!({})).await;
    assert_eq!(withdraw().await, "OK");
    let shown = first.ctl_text(&["cases", "show", &case]);
    assert!(["A dump.", "dismissed", "not held", "250.00"].iter().all(|part| shown.contains(part)), "{shown}");
}

#[tokio::test]
async fn cases_are_paged_across_cells_and_bad_findings_open_none() {
    let exchange = Exchange::start(1, &[]).await;
    let operator = &exchange.operator;
    for account in 1..=5 {
        operator.post("/v1/accounts", json!({"account": account, "name": "Customer"})).await;
        operator.post("/v1/cases", finding(account, 1)).await;
    }
    for (field, value, code) in [
        ("account", json!(99), "UNKNOWN_ACCOUNT"),
        ("account", Value::Null, "INVALID"),
        ("market", json!(1), "INVALID"),
        ("summary", json!("two\nlines"), "INVALID"),
        ("summary", json!("x".repeat(501)), "INVALID"),
    ] {
        let mut body = finding(1, 1 << 40);
        body[field] = value;
        assert_eq!(operator.code("POST", "/v1/cases", body).await, code, "{field}");
    }
    assert_eq!(operator.code("GET", "/v1/cases/1023", json!({})).await, "UNKNOWN_CASE");
    let first = operator.get("/v1/cases?status=open&limit=3").await;
    let rest = operator.ctl_json(&["cases", "list", "--cursor", first["next"].as_str().unwrap()]);
    let cases = [first, rest].into_iter().flat_map(|page| page["cases"].as_array().unwrap().clone());
    let mut accounts: Vec<u64> = cases.map(|case| case["account"].as_u64().unwrap()).collect();
    accounts.sort_unstable();
    assert_eq!(accounts, [1, 2, 3, 4, 5]);
}
