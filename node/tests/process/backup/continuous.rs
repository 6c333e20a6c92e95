//! A backup under load, through failures and changes of the members.

use std::{collections::BTreeSet, time::Duration};

use serde_json::{Value, json};
use tokio::time::sleep;

use crate::support::{
    client::Caller,
    eventually,
    load::{ACCOUNTS, Load, order_ids, orders},
    site::Site,
    store::{Store, success, until_restorable},
};

/// Each account's orders, and all its money in the wallet and in markets.
async fn holdings(api: &Caller) -> Vec<(BTreeSet<u64>, u64)> {
    let mut holdings = Vec::new();
    for account in 1..=ACCOUNTS {
        let funds = api.get(&format!("/v1/accounts/{account}/funds")).await;
        let money = ["available", "in_markets"].map(|part| funds[part].as_u64().unwrap_or_else(|| panic!("{funds}")));
        holdings.push((order_ids(api, account, None).await, money.iter().sum()));
    }
    holdings
}

pub async fn back_up_and_restore(store: &Store) {
    let mut site = Site::found(3).await;
    let load = Load::start(site.api(1)).await;
    let flags = ["--base-every", "6s"];
    let shipper = store.ship(&site, &flags);
    until_restorable(&site, 1).await;
    let mut ages = Vec::new();
    for _ in 0..10 {
        ages.extend(site.api(1).get("/v1/cluster").await["backup"]["age_ms"].as_u64());
        sleep(Duration::from_millis(300)).await;
    }
    eprintln!("the last restorable point was at most {:?} ms old", ages.iter().max());

    eventually("n2 leads a group", async || site.api(1).get("/v1/cluster").await["nodes"][1]["leads"] != 0).await;
    site.kill(2);
    until_restorable(&site, 1).await;
    site.launch(2);
    site.join(4, &site.token(1, json!({})).await, &[]).await;
    assert_eq!(site.until_settled(1, 4).await["groups"].as_array().unwrap().len(), 5, "a group has split");
    drop(shipper);
    sleep(Duration::from_secs(2)).await;
    let shipper = store.ship(&site, &flags);
    load.finish(&site.api(1)).await;
    let (old, expected) = (site.api(1).get("/v1/cluster").await["cluster"].clone(), holdings(&site.api(1)).await);
    until_restorable(&site, 1).await;
    drop((shipper, site));

    let verified = store.json("backup verify");
    assert_eq!(verified["periods"].as_array().unwrap().len(), 1, "the log has a gap: {verified}");
    assert!(verified["verified"]["bases"].as_u64() > Some(1), "{verified}");
    for nodes in [1, 5] {
        let (site, report) = store.restore(nodes, &[]).await;
        let api = site.api(nodes);
        assert_eq!(report["restored_from"], old);
        assert!(holdings(&api).await == expected, "orders or money differ on {nodes} nodes");
        resume_and_bet(&site, &api, &old, report["markets_suspended"][0].as_u64().unwrap()).await;
        let audit = api.get("/v1/audit").await;
        assert_eq!((&audit["conserved"], &audit["problems"]), (&json!(true), &json!([])), "{audit}");
    }
}

async fn resume_and_bet(site: &Site, api: &Caller, old: &Value, market: u64) {
    let status = api.get("/v1/cluster").await;
    assert!(status["cluster"] != *old && status["hold"]["cluster"] == *old && status["backup"].is_null(), "{status}");
    let (withdrawal, path) = (json!({"reference": "w", "amount": 100}), "/v1/accounts/1/withdraw");
    let (status, refusal) = api.send("POST", path, &withdrawal).await;
    assert_eq!((status, &refusal["error"]["code"]), (503, &json!("HELD")));
    success(&mut site.client(1, &["ctl", "cluster", "resume", "--stopped", old.as_str().unwrap()]));
    api.ok("POST", path, withdrawal).await;
    api.ok("POST", &format!("/v1/markets/{market}/open"), json!({})).await;
    for (account, matched) in [(1, 0), (2, 200)] {
        let placed = api.ok("POST", &format!("/v1/markets/{market}/orders"), orders(account, u64::MAX, 1)).await;
        assert_eq!(placed["orders"][0]["matched"], matched, "{placed}");
    }
}

#[tokio::test]
async fn a_directory_restores_every_bet_after_kills_and_moves() {
    let directory = tempfile::tempdir().unwrap();
    back_up_and_restore(&Store::directory(directory.path())).await;
}
