//! What releases have stored opens in this program. `tests/released/record.py` makes the archives, and tells their story.

use std::{fs, path::Path, process::Command};

use flate2::read::GzDecoder;
use serde_json::{Value, json};
use stakehold_actors::domain::past::format;
use tempfile::TempDir;

use crate::{
    integrity::log::support::{run, success, text, until_published},
    support::{PROGRAM, client::Caller, eventually, metrics, site::Site, store::failure},
};

/// The cluster's directory, and the answers that the release gave.
fn unpack(name: &str) -> (TempDir, Value) {
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/released/{name}.tar.gz"));
    let home = tempfile::tempdir().unwrap();
    tar::Archive::new(GzDecoder::new(fs::File::open(archive).unwrap())).unpack(&home).unwrap();
    let expected = serde_json::from_slice(&fs::read(home.path().join("expected.json")).unwrap()).unwrap();
    (home, expected)
}

/// Fails unless `found` has all of `stored`. It may have further fields.
#[track_caller]
fn assert_kept(found: &Value, stored: &Value, place: &str) {
    match (found, stored) {
        (Value::Object(_), Value::Object(fields)) => {
            fields.iter().for_each(|(name, field)| assert_kept(&found[name], field, &format!("{place}.{name}")));
        }
        (Value::Array(found), Value::Array(items)) if found.len() == items.len() => {
            found.iter().zip(items).for_each(|(found, item)| assert_kept(found, item, place));
        }
        _ => assert_eq!(found, stored, "{place}"),
    }
}

async fn check_reads(operator: &Caller, expected: &Value) {
    for (path, stored) in expected["reads"].as_object().unwrap() {
        assert_kept(&operator.get(path).await, stored, path);
    }
    assert_kept(&operator.get("/v1/audit").await, &expected["audit"], "the audit");
}

async fn check_retries(operator: &Caller, expected: &Value) {
    for retry in expected["retries"].as_array().unwrap() {
        // A restore gives the operator a new token.
        let caller = if retry["token"] == expected["token"] { operator } else { &operator.with_token(&retry["token"]) };
        let path = retry["path"].as_str().unwrap();
        assert_kept(&caller.verdict("POST", path, &retry["body"]).await.1, &retry["answer"], path);
    }
    for login in stories(expected).map(|story| &story["login"]).filter(|login| !login.is_null()) {
        operator.post("/v1/login", login.clone()).await;
    }
}

/// Each backer has won 57.00 and withdrawn 7.00, and now wins 20.00 at 4.00 less a quarter, less 5 % commission.
async fn check_settlement(operator: &Caller, expected: &Value) {
    for story in stories(expected) {
        operator.post(&format!("/v1/markets/{}/settle", story["open_market"]), json!({"winners": [1]})).await;
        let account = format!("/v1/accounts/{}", story["backer"]);
        eventually("the backer is paid", async || operator.get(&account).await["in_markets"] == 0).await;
        assert_eq!(operator.get(&account).await["available"], 100_000 + 5_700 - 700 + 3_800);
    }
    assert_eq!(operator.get("/v1/audit").await["conserved"], true);
}

fn stories(expected: &Value) -> impl Iterator<Item = &Value> {
    expected["stories"].as_array().unwrap().iter()
}

/// Starts the stored nodes, and checks them before and after a restart.
async fn check_cluster(name: &str, nodes: u16) -> (Site, Value) {
    let (home, expected) = unpack(name);
    let mut site = Site::open(home, nodes, expected["token"].as_str().unwrap());
    site.start().await;
    for node in 1..=nodes {
        let is_raised = async || {
            let metrics = metrics::of(&site.api(node).url).await;
            (0..2).all(|cell| metrics.contains(&format!("stakehold_format{{cell=\"c{cell}\"}} {}\n", format::NEWEST)))
        };
        eventually("the cells have the newest format", is_raised).await;
        check_reads(&site.api(node), &expected).await;
    }
    check_retries(&site.api(1), &expected).await;
    site.restart(&[]).await;
    check_reads(&site.api(nodes), &expected).await;
    check_settlement(&site.api(1), &expected).await;
    (site, expected)
}

async fn check_backup(name: &str) -> (Site, Value) {
    let (home, expected) = unpack(name);
    let backup = home.path().join("backup");
    let verified = Command::new(PROGRAM).args(["backup", "verify"]).arg(&backup).output().unwrap();
    assert!(verified.status.success(), "{verified:?}");

    let mut restore = Command::new(PROGRAM);
    restore.arg("restore").arg(&backup);
    let unused = tempfile::tempdir().unwrap();
    assert!(
        failure(Command::new(PROGRAM).args(restore.get_args()).arg("--dir").arg(unused.path())).contains("--currency")
    );
    restore.args(["--currency", "GBP"]);
    let (mut site, _) = Site::write(restore, 1, &[]).await;
    site.start().await;
    let report: Value = serde_json::from_slice(&fs::read(site.path("restore.json")).unwrap()).unwrap();
    site.api(1).ctl_text(&["cluster", "resume", "--stopped", report["restored_from"].as_str().unwrap()]);
    check_retries(&site.api(1), &expected).await;
    check_settlement(&site.api(1), &expected).await;
    (site, expected)
}

/// A customer's new withdrawal: the answer, and whether staff are to pay it.
async fn withdraw(site: &Site, expected: &Value) -> (Value, bool) {
    let customer = site.api(1).with_token(&expected["stories"][0]["token"]);
    let answer =
        customer.verdict("POST", "/v1/accounts/me/withdraw", &json!({"amount": 123, "reference": "new"})).await.1;
    let payments = site.api(1).get("/v1/payments").await;
    (answer, payments["payments"].as_array().unwrap().iter().any(|one| one["amount"] == 123 && one["by_staff"] == true))
}

/// The release only debited the wallet, so a job may be paying withdrawals.
async fn check_that_the_operator_must_choose((mut site, expected): (Site, Value), staff_pay: bool) {
    let (answer, is_listed) = withdraw(&site, &expected).await;
    assert!(
        answer["error"]["message"].as_str().unwrap().contains("`payments.staff_payouts`") && !is_listed,
        "{answer}"
    );
    site.restart(&["--payments-staff-payouts", &staff_pay.to_string()]).await;
    let (answer, is_listed) = withdraw(&site, &expected).await;
    assert_eq!((&answer["available"], is_listed), (&json!(108_800 - 123), staff_pay), "{answer}");
}

#[tokio::test]
async fn a_node_of_4272bcd_opens() {
    check_that_the_operator_must_choose(check_cluster("4272bcd", 1).await, true).await;
}

/// That release had no journal, so the log begins with the balances at the raise.
#[tokio::test]
async fn the_ledger_log_opens_over_the_data_of_4272bcd() {
    let (home, expected) = unpack("4272bcd");
    let key = success(run(&["keys", "log", text(&home.path().join("n1/log.key")), "--origin", "example.org/ledger"]));
    let mut site = Site::open(home, 1, expected["token"].as_str().unwrap());
    site.start().await;
    let (operator, export) = (site.api(1), site.path("export"));
    until_published(&operator).await;
    check_settlement(&operator, &expected).await;
    operator.ctl_text(&["log", "export", text(&export)]);
    let verified = success(run(&["verify", "export", text(&export), "--json", "--key", key.trim()]));
    let balances = &serde_json::from_str::<Value>(&verified).unwrap()["balances"];
    assert_eq!(balances[format!("wallet:{}", expected["stories"][0]["backer"])], 108_800);
}

#[tokio::test]
async fn a_cluster_of_4272bcd_that_took_bets_in_format_1_opens() {
    check_cluster("4272bcd-format-1", 3).await;
}

#[tokio::test]
async fn two_of_three_nodes_raise_old_data_and_serve_it() {
    let (home, expected) = unpack("4272bcd-format-1");
    let mut site = Site::open(home, 3, expected["token"].as_str().unwrap());
    [1, 2].into_iter().for_each(|node| site.launch(node));
    site.until_ready(1).await;
    check_reads(&site.api(1), &expected).await;
    let raised = format!("stakehold_format{{cell=\"c0\"}} {}\n", format::OLDEST_SERVED);
    assert!(metrics::of(&site.api(1).url).await.contains(&raised));
}

#[tokio::test]
async fn a_node_of_41ca57af_opens() {
    check_that_the_operator_must_choose(check_cluster("41ca57af", 1).await, false).await;
}

#[tokio::test]
async fn a_backup_of_41ca57af_is_restored() {
    check_that_the_operator_must_choose(check_backup("41ca57af").await, true).await;
}

#[tokio::test]
async fn a_node_of_20f1b0df_opens() {
    check_cluster("20f1b0df", 1).await;
}

/// Staff have paid all its withdrawals, so they go on doing so although the new configuration does not say it.
#[tokio::test]
async fn a_backup_of_20f1b0df_is_restored() {
    let (site, expected) = check_backup("20f1b0df").await;
    assert!(withdraw(&site, &expected).await.1);
}
