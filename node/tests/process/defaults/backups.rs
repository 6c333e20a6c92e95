//! A backup survives a second founding, and a restore pays nothing twice.

use std::{fs, time::Duration};

use serde_json::json;
use tokio::time::sleep;

use crate::support::{
    eventually,
    load::open_account,
    site::Site,
    store::{Store, failure, now_ms, success},
};

#[tokio::test]
async fn a_cluster_that_is_founded_again_cannot_use_the_old_backup() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut site) = (Store::directory(directory.path()), Site::found(3).await);
    open_account(&site.api(1), 1).await;
    success(&mut store.shipper(&site, &["--once"]));
    (1..=3).for_each(|node| site.kill(node));
    for node in 1..=3 {
        fs::remove_dir_all(site.path(format!("n{node}/data"))).unwrap();
        site.launch(node);
    }
    success(&mut site.client(1, &["found", "--seeds", &[1, 2, 3].map(|node| site.api(node).url).join(",")]));
    site.until_ready(1).await;
    assert!(failure(&mut store.shipper(&site, &["--once"])).contains("another cluster"));

    let mut remote = site.client(1, &["backup", "run", "s3://backups/exchange", "--once"]);
    remote.env("AWS_ENDPOINT_URL", site.api(1).url).envs([("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b")]);
    assert!(failure(&mut remote).contains("--unencrypted"));
}

#[tokio::test]
async fn lost_withdrawals_hold_their_accounts_and_a_lost_accounts_exclusion_stays() {
    let directory = tempfile::tempdir().unwrap();
    let (store, site) = (Store::directory(directory.path()), Site::found(1).await);
    let (api, withdrawal) = (site.api(1), |amount: u64| json!({"reference": "bank", "amount": amount}));
    for account in [1, 2] {
        open_account(&api, account).await;
    }
    success(&mut store.shipper(&site, &["--once"]));
    sleep(Duration::from_millis(50)).await;
    let at = now_ms().to_string();
    sleep(Duration::from_millis(50)).await;
    api.post("/v1/accounts/1/deposit", json!({"amount": 7})).await;
    api.post("/v1/accounts/1/withdraw", withdrawal(1_000_000_007)).await;
    api.post("/v1/accounts/2/withdraw", withdrawal(5)).await;
    api.ok("PUT", "/v1/accounts/2/cap", json!({"cap": 900})).await;
    api.ctl_text(&["policy", "set", "--payment-threshold", "1.00"]);
    open_account(&api, 3).await;
    api.post("/v1/accounts/3/exclusion", json!({"months": 12})).await;
    success(&mut store.shipper(&site, &["--once"]));
    drop(site);

    let (site, report) = store.restore(1, &["--at", &at]).await;
    let api = site.api(1);
    assert_eq!(api.ctl_json(&["accounts", "lost-withdrawals"])["withdrawals"].as_array().unwrap().len(), 2);
    api.post("/v1/accounts/1/withdraw", withdrawal(1_000_000_007)).await;
    assert_eq!(api.get("/v1/accounts/1").await["owed"], 7);
    let resume = |force| json!({"stopped": report["restored_from"], "force": force});
    assert_eq!(api.code("POST", "/v1/cluster/resume", resume(false)).await, "PAYMENTS_NOT_RECONCILED");
    api.post("/v1/cluster/resume", resume(true)).await;
    assert_eq!(
        [&api.get("/v1/accounts/2").await["cap"], &api.get("/v1/policy").await["payment_threshold"]],
        [900, 100]
    );
    let withdraw = async || api.code("POST", "/v1/accounts/2/withdraw", json!({"amount": 1})).await;
    eventually("the account is held", async || withdraw().await == "WITHDRAWAL_HELD").await;
    api.ctl_text(&["accounts", "dismiss-lost-withdrawal", "2", "--reference", "bank"]);
    assert_eq!(withdraw().await, "OK");
    api.post("/v1/accounts", json!({"account": 3, "name": "Again"})).await;
    assert!(api.get("/v1/accounts/3/limits").await["exclusion"].is_object());
    assert_eq!(api.get("/v1/audit").await["conserved"], true);
}
