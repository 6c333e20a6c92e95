//! The forecast's routes, and the traffic that a node counts for it.

use serde_json::{Value, json};

use super::{
    contract,
    raw::{ask, request, send},
    served,
};
use crate::frontend::testing::{ADA_TOKEN, Lease, OPERATOR_TOKEN};

const FORECAST: &str = "/v1/cluster/forecast";
const ENTRIES: &str = "/v1/cluster/forecast/entries";

#[tokio::test]
async fn only_the_operator_on_a_current_node_gets_the_forecast() {
    let served = served().await;
    for (method, path) in [("GET", FORECAST), ("POST", ENTRIES), ("DELETE", &format!("{ENTRIES}/1"))] {
        *served.tap.lease.lock().unwrap() = Lease::Held;
        assert_eq!(ask(served.address, method, path, ADA_TOKEN, "").await.status, 403, "{method}");
        *served.tap.lease.lock().unwrap() = Lease::Lost;
        assert_eq!(ask(served.address, method, path, OPERATOR_TOKEN, "").await.status, 503, "{method}");
    }
}

#[tokio::test]
async fn a_bad_entry_is_refused_by_field_and_changes_nothing() {
    let served = served().await;
    let cases: [(&str, Value, &str); 11] = [
        ("name", json!(" "), "`name`"),
        ("name", json!("a\u{1b}b"), "`name`"),
        ("name", json!("x".repeat(101)), "`name`"),
        ("start", json!(1_700_003_600), "`start`"),
        ("start", json!(u64::MAX), "`start`"),
        ("start", json!("2023-11-15 10:00"), "`start`"),
        ("start", json!("2023-01-01T10:00Z"), "has ended"),
        ("end", json!("2023-11-01T10:00Z"), "`end`"),
        ("end", json!("2023-12-01T10:00Z"), "`end`"),
        ("peak", json!({"commands": 0}), "`peak`"),
        ("peak", json!({"commands": 1, "requests": u64::MAX}), "`peak`"),
    ];
    for (field, value, expected) in cases {
        let mut body = contract::body("add_calendar_entry");
        body[field] = value;
        let answer = ask(served.address, "POST", ENTRIES, OPERATOR_TOKEN, &body.to_string()).await;
        assert!(answer.status == 400 && answer.body.contains(expected), "{body}: {}", answer.body);
    }
    assert_eq!(ask(served.address, "GET", FORECAST, OPERATOR_TOKEN, "").await.json()["entries"], json!([]));
    assert_eq!(ask(served.address, "GET", &format!("{FORECAST}?minutes=10081"), OPERATOR_TOKEN, "").await.status, 400);
}

#[tokio::test]
async fn each_order_is_a_command_and_probes_are_not_load() {
    let served = served().await;
    let orders = contract::body("place").to_string();
    ask(served.address, "POST", "/v1/markets/100001024/orders", ADA_TOKEN, &orders).await;
    ask(served.address, "GET", "/v1/markets/100001024/book", ADA_TOKEN, "").await;
    ask(served.address, "GET", FORECAST, OPERATOR_TOKEN, "").await;
    let metrics = send(served.address, &request("GET", "/metrics", None, "")).await.body;
    assert!(metrics.contains("\nstakehold_desired_nodes{role=\"edge\"} 2\n"), "{metrics}");
    let traffic = served.api.metrics.traffic();
    assert_eq!((traffic.commands, traffic.requests), (2, 2));
}
