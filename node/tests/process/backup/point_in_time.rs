//! A restore to an earlier time, of a cluster that went on afterwards.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::sleep;

use crate::support::{
    client::Caller,
    load::{open_account, open_market, order_ids, orders},
    site::Site,
    store::{Store, failure, now_ms, success, until_restorable},
};

/// Enough matched orders in one market to close a volume of its cell's journal.
async fn fill_a_volume(api: &Caller, market: u64, first_reference: u64) {
    for call in first_reference..first_reference + 250 {
        api.ok("POST", &format!("/v1/markets/{market}/orders"), orders(1 + call % 2, call, 100)).await;
    }
}

async fn statement(api: &Caller) -> Value {
    api.get("/v1/accounts/1/statement?limit=1000").await["lines"].clone()
}

async fn issue_token(api: &Caller, account: u64) -> String {
    api.ok("POST", &format!("/v1/accounts/{account}/tokens"), json!({})).await["token"].as_str().unwrap().into()
}

#[tokio::test]
#[ignore = "slow"]
async fn a_restore_forgets_later_acts_but_not_their_ids_and_revocations() {
    let directory = tempfile::tempdir().unwrap();
    let (store, site) = (Store::directory(directory.path()), Site::found(1).await);
    let (api, old_token) = (site.api(1), site.operator_token().to_owned());
    for account in 1..=3 {
        open_account(&api, account).await;
    }
    let (market, tokens) = (open_market(&api, 1).await, [issue_token(&api, 1).await, issue_token(&api, 2).await]);
    let set_password = async |account: u64, password| {
        let body = json!({"user": format!("user{account}"), "password": password});
        api.ok("PUT", &format!("/v1/accounts/{account}/login"), body).await
    };
    set_password(1, "the first password").await;
    set_password(2, "the first password").await;
    fill_a_volume(&api, market, 0).await;
    let shipper = store.ship(&site, &[]);
    until_restorable(&site, 1).await;
    fill_a_volume(&api, market, 1_000).await;
    let place = async |api: &Caller, market: u64, reference| {
        let placed = api.ok("POST", &format!("/v1/markets/{market}/orders"), orders(3, reference, 1)).await;
        placed["orders"][0]["order"].as_u64().unwrap()
    };
    let unmatched = place(&api, market, 1).await;
    let withdraw = async |reference, amount: u64| {
        api.send("POST", "/v1/accounts/3/withdraw", &json!({"reference": reference, "amount": amount})).await.0
    };
    assert_eq!(withdraw("early", 5).await, 200);
    let (lines, ids) = (statement(&api).await, order_ids(&api, 1, None).await);
    sleep(Duration::from_millis(50)).await;
    let at = now_ms();
    sleep(Duration::from_millis(50)).await;

    let later = [withdraw("early", 5), withdraw("late", 7), withdraw("late", 7), withdraw("refused", 9_000_000_000)];
    for (withdrawal, status) in later.into_iter().zip([200, 200, 200, 422]) {
        assert_eq!(withdrawal.await, status);
    }
    let (later_order, later_market) = (place(&api, market, 2).await, open_market_in(&api, "later").await);
    let sequence = api.get(&format!("/v1/markets/{market}/book")).await["sequence"].as_u64();
    api.ok("POST", &format!("/v1/markets/{market}/settle"), json!({"reference": "result", "winners": [1]})).await;
    api.ok("DELETE", "/v1/accounts/2/tokens", json!({})).await;
    set_password(2, "another password").await;
    until_restorable(&site, 1).await;
    let old = api.get("/v1/cluster").await["cluster"].as_str().unwrap().to_owned();
    drop((shipper, site));

    assert!(store.json("backup verify")["verified"]["volumes"].as_u64() > Some(0));
    let too_early =
        failure(store.command("restore --at 2020-01-01T00:00Z").arg("--dir").arg(directory.path().join("d")));
    assert!(too_early.contains("cannot restore 2020-01-01") && !directory.path().join("d").exists(), "{too_early}");
    let (mut site, report) = store.restore(3, &["--at", &at.to_string()]).await;
    let acts = report["later"].as_array().unwrap().iter().map(|act| json!([act["type"], act["reference"]]));
    assert_eq!(Value::from_iter(acts), json!([["withdraw", "late"], ["settle", "result"]]));
    let counts = [&report["orders_cancelled"], &report["markets_suspended"], &report["passwords_removed"]];
    assert_eq!(counts, [&json!(1), &json!([market]), &json!([2])]);

    let api = site.api(2);
    assert!(statement(&api).await == lines && order_ids(&api, 1, None).await == ids);
    assert_eq!(api.get("/v1/accounts/3").await["available"], 1_000_000_000 - 5);
    assert_eq!(order_ids(&api, 3, None).await, [unmatched].into());
    let status_with = async |token: &str| {
        let mut api = api.clone();
        api.token = token.into();
        api.send("GET", "/v1/markets", &json!({})).await.0
    };
    assert_eq!(
        [status_with(&tokens[0]).await, status_with(&tokens[1]).await, status_with(&old_token).await],
        [200, 401, 401]
    );
    assert!(api.get(&format!("/v1/markets/{market}/book")).await["sequence"].as_u64() > sequence);
    let events = success(
        &mut site.client(2, &["ctl", "events", "--cursor", "start", "--json", "--types", "market", "--limit", "1"]),
    );
    assert!(events.contains(&market.to_string()), "the oldest journal volume is read: {events}");

    let new_market = open_market_in(&api, "after the restore").await;
    assert!(new_market > later_market && place(&api, new_market, 3).await > later_order);
    assert_eq!(api.send("GET", &format!("/v1/markets/{later_market}"), &json!({})).await.0, 404);
    let settle = json!({"reference": "result", "fractions": report["later"][1]["result"]["fractions"]});
    site.running().into_iter().for_each(|node| site.kill(node));
    site.start().await;
    let path = format!("/v1/markets/{market}/settle");
    assert_eq!(api.send("POST", &path, &settle).await.1["error"]["code"], "HELD", "the hold outlasts a restart");
    assert!(failure(&mut site.client(1, &["ctl", "cluster", "resume", "--stopped", "other"])).contains(&old));
    api.ctl_text(&["accounts", "dismiss-lost-withdrawal", "3", "--reference", "late"]);
    success(&mut site.client(1, &["ctl", "cluster", "resume", "--stopped", &old]));
    api.ok("POST", &path, settle).await;
    assert_eq!(api.get(&format!("/v1/markets/{new_market}")).await["status"], "OPEN");
    assert_eq!(api.get("/v1/audit").await["conserved"], true);
    assert!(failure(&mut store.shipper(&site, &["--once"])).contains("another cluster"));
}

/// Opens another market in the cell of event 1.
async fn open_market_in(api: &Caller, name: &str) -> u64 {
    let runners = [1, 2].map(|id| json!({"id": id, "name": "Runner"}));
    let market = json!({"reference": name.replace(' ', "-"), "event": 1, "name": name, "runners": runners});
    let market = api.ok("POST", "/v1/markets", market).await["market"].as_u64().unwrap();
    api.ok("POST", &format!("/v1/markets/{market}/open"), json!({})).await;
    market
}
