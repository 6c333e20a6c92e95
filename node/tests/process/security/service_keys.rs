//! Service keys under four eyes, and a feed that falls silent.

use serde_json::{Value, json};

use super::four_eyes::{approve, propose, with_policy};
use crate::support::{
    client::Caller,
    eventually,
    exchange::{Exchange, order},
    metrics,
};

#[tokio::test]
async fn a_key_needs_two_admins_and_neither_it_nor_its_maker_approves_its_proposals() {
    let exchange = Exchange::start(1, &[]).await;
    let (backer, layer) = (exchange.customer(1, 100_000).await, exchange.customer(2, 100_000).await);
    let [maker, second] = with_policy(&exchange).await;
    assert_eq!(maker.code("POST", "/v1/service-keys", json!({"name": "x", "roles": ["admin"]})).await, "INVALID");
    let made = maker.ctl_json(&["service-keys", "create", "results", "--role", "trader"]);
    let key = maker.with_token(&made["token"]);
    assert_eq!(key.code("GET", "/v1/me", json!({})).await, "UNAUTHORIZED");
    assert_eq!(approve(&second, &format!("/v1/approvals/{}", made["approval"])).await, "OK");

    let market = exchange.market().await;
    backer.post(&format!("{market}/orders"), order("BACK", 10_000)).await;
    layer.post(&format!("{market}/orders"), order("LAY", 10_000)).await;
    let result = propose(&key, "POST", &format!("{market}/settle"), json!({"winners": [1]})).await;
    let other = propose(&second, "POST", &format!("{market}/void"), json!({})).await;
    assert_eq!([approve(&key, &other).await, approve(&maker, &result).await], ["FORBIDDEN", "OWN_PROPOSAL"]);
    assert_eq!(key.code("POST", &format!("{other}/reject"), json!({})).await, "FORBIDDEN");
    assert_eq!(approve(&second, &result).await, "OK");
    assert!(second.ctl_text(&["acts", "--staff", &made["key"].to_string()]).contains("key results"));
    assert_eq!(second.get("/v1/staff").await["staff"].as_array().unwrap().len(), 2);

    // A key gets no login, and no further role.
    let path = format!("/v1/staff/{}", made["key"]);
    let promotion = propose(&maker, "PUT", &format!("{path}/roles"), json!({"roles": ["admin"]})).await;
    assert_eq!(second.post(&format!("{promotion}/approve"), json!({})).await["refusal"], "UNKNOWN_STAFF");
    let reset = maker.post(&format!("{path}/reset"), json!({})).await;
    let approved = second.post(&format!("/v1/approvals/{}/approve", reset["approval"]), json!({})).await;
    assert_eq!(approved["refusal"], "UNKNOWN_STAFF");

    let stolen = propose(&key, "POST", &format!("{market}/resettle"), json!({"winners": [2]})).await;
    second.ctl_text(&["service-keys", "revoke", &made["key"].to_string()]);
    assert_eq!(approve(&second, &stolen).await, "INVALID");
    assert_eq!(key.code("GET", "/v1/me", json!({})).await, "UNAUTHORIZED");
    assert!(second.ctl_text(&["service-keys", "list"]).contains("revoked"));
    exchange.assert_unrecorded(&[made["token"].as_str().unwrap()]).await;
}

#[tokio::test]
async fn a_key_ends_with_its_maker_and_keeps_to_its_networks() {
    let exchange = Exchange::start(1, &[]).await;
    let maker = exchange.staff("maker", &["admin"]).await;
    exchange.relax().await;
    let make = async |by: &Caller, networks: Value| {
        let made = by.post("/v1/service-keys", json!({"name": "k", "roles": ["risk"], "networks": networks})).await;
        by.with_token(&made["token"])
    };
    let keys = [
        make(&maker, json!([])).await,
        make(&exchange.operator, json!(["127.0.0.0/8"])).await,
        make(&exchange.operator, json!(["192.0.2.0/24"])).await,
    ];
    let codes = async || futures::future::join_all(keys.iter().map(|key| key.code("GET", "/v1/acts", json!({})))).await;
    assert_eq!(codes().await, ["OK", "OK", "UNAUTHORIZED"]);
    exchange.operator.ctl_text(&["staff", "disable", "maker"]);
    eventually("the lease ends", async || codes().await == ["UNAUTHORIZED", "OK", "UNAUTHORIZED"]).await;
}

#[tokio::test]
async fn a_silent_feed_suspends_only_its_events_in_play() {
    let exchange = Exchange::start(3, &[]).await;
    let operator = &exchange.operator;
    let made = operator.post("/v1/service-keys", json!({"name": "scores", "roles": ["trader"]})).await;
    let key = exchange.at(1, &operator.with_token(&made["token"]));
    let fixture = json!({"home": "A", "away": "B", "start": "2090-01-01T12:00Z", "markets": [{"rule": "MATCH_ODDS"}]});
    // The second is not in play, and the third is not the feed's.
    for (event, caller, turns) in [(1, &key, true), (2, &key, false), (3, operator, true), (4, &key, true)] {
        operator.ok("PUT", &format!("/v1/matches/{event}"), fixture.clone()).await;
        for step in ["open"].into_iter().chain(turns.then_some("in-play")) {
            caller.post(&format!("/v1/matches/{event}/{step}"), json!({})).await;
        }
    }
    let statuses = async || {
        let found = operator.get("/v1/catalogue/markets").await["markets"].take();
        Vec::from_iter(found.as_array().unwrap().iter().map(|row| format!("{} {}", row["event"], row["status"])))
            .join(", ")
            .replace('"', "")
    };
    let beat = async |timeout_ms| key.post("/v1/feed-heartbeat", json!({"timeout_ms": timeout_ms})).await;
    assert_eq!(beat(3_600_000).await, json!({"expired_at": null, "complete": true}));
    assert_eq!(statuses().await, "1 OPEN, 3 OPEN, 4 OPEN, 2 OPEN");
    beat(2_000).await;
    eventually("it expires", async || statuses().await == "1 SUSPENDED, 3 OPEN, 4 SUSPENDED, 2 OPEN").await;
    assert!(key.ctl_text(&["service-keys", "heartbeat", "--timeout", "0"]).contains("It last expired at"));
    assert_eq!(operator.ctl_text(&["acts"]).matches("feed silent").count(), 2);
    let text = metrics::seen_by(operator).await;
    assert!(text.lines().any(|line| line.starts_with("stakehold_feed_expiries_total") && line.ends_with(" 1")));
}
