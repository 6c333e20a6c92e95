//! A restore of an exchange whose provider has paid more than the backup knows.

use serde_json::{Value, json};
use stakehold::protocol::payments::generic::Status;
use stakehold_tools::tools::fake_provider::FakeProvider;

use crate::support::{
    client::Caller,
    eventually,
    site::Site,
    store::{Store, failure, success},
};

/// More than one page of the provider's list.
const CUSTOMERS: u64 = 105;
const LOST_ACCOUNT: u64 = 500;

async fn open(api: &Caller, account: u64, amount: i64) {
    api.post("/v1/accounts", json!({"account": account, "name": "Customer"})).await;
    api.post(&format!("/v1/accounts/{account}/deposit"), json!({"amount": amount})).await;
}

async fn withdraw(api: &Caller, account: u64, amount: i64) -> String {
    let body = json!({"amount": amount, "reference": "all"});
    api.code("POST", &format!("/v1/accounts/{account}/payments/withdrawals"), body).await
}

#[tokio::test(flavor = "multi_thread")]
async fn no_withdrawal_is_paid_twice_after_a_restore() {
    let [secrets, backup] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (provider, store) = (FakeProvider::start(secrets.path()).await.unwrap(), Store::directory(backup.path()));
    let secrets = provider.secrets_file().display().to_string();
    let flags = [
        ["--payments-generic-url", provider.url()],
        ["--payments-generic-secrets-file", &secrets],
        ["--payments-approve-unplayed", "false"],
    ];
    let old = Site::found_with(1, flags.as_flattened()).await;
    let api = old.api(1);
    for account in 1..=CUSTOMERS {
        open(&api, account, 5_000).await;
    }
    let deposit = api.post("/v1/accounts/2/payments/deposits", json!({"amount": 70})).await;
    success(&mut store.shipper(&old, &["--once"]));
    provider.with_books(|books, now| books.end(now, deposit["id"].as_str().unwrap(), Status::Succeeded));
    api.post("/v1/accounts/1/deposit", json!({"amount": 300})).await;
    open(&api, LOST_ACCOUNT, 5_000).await;
    for account in (1..=CUSTOMERS).chain([LOST_ACCOUNT]) {
        assert_eq!(withdraw(&api, account, if account == 1 { 5_300 } else { 5_000 }).await, "OK");
    }
    let records = || provider.with_books(|books, _| books.records().count() as u64);
    eventually("the payouts", async || records() == CUSTOMERS + 2).await;
    let cluster = api.get("/v1/cluster").await["cluster"].as_str().unwrap().to_owned();
    drop(old);

    let resume = ["ctl", "cluster", "resume", "--stopped", &cluster];
    let (forgetful, _) = store.restore(1, &[]).await;
    assert!(failure(&mut forgetful.client(1, &resume)).contains("this node has none in its settings"));
    let newcomer = json!({"account": LOST_ACCOUNT, "name": "Newcomer"});
    assert_eq!(forgetful.api(1).code("POST", "/v1/accounts", newcomer.clone()).await, "HELD");
    success(forgetful.client(1, &resume).arg("--force"));
    drop(forgetful);

    let (mut site, _) = Site::write(store.command("restore"), 1, flags.as_flattened()).await;
    site.start().await;
    eventually("the resume", async || site.client(1, &resume).output().unwrap().status.success()).await;
    let api = site.api(1);
    for account in 1..=CUSTOMERS {
        assert_eq!(withdraw(&api, account, 5_000).await, "INSUFFICIENT_FUNDS");
    }
    success(&mut site.client(1, &["ctl", "payments", "reconcile"]));
    for (account, money) in [(1, [0, 300]), (2, [70, 0]), (3, [0, 0]), (LOST_ACCOUNT, [0, 5_000])] {
        let funds = api.get(&format!("/v1/accounts/{account}/funds")).await;
        assert_eq!(json!([funds["available"], funds["owed"]]), json!(money), "{account}");
    }
    assert_eq!(api.code("POST", "/v1/accounts", newcomer).await, "ACCOUNT_EXISTS");
    let cases = api.get("/v1/cases").await["cases"].as_array().unwrap().clone();
    assert_eq!(Value::from_iter(cases.iter().map(|case| case["account"].clone())), json!([LOST_ACCOUNT]));
    assert_eq!((records(), &api.get("/v1/audit").await["conserved"]), (CUSTOMERS + 2, &json!(true)));
}
