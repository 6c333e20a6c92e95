//! The watcher on real clusters.

use serde_json::{Value, json};
use stakehold::client::{ClientError, HttpClient, Target};
use stakehold_actors::{api::ApiError, domain::types::Refusal};
use stakehold_tools::tools::harness::Cluster;

use super::{Running, failure, stakehold};
use crate::support::{found, program};

/// The operator at one node.
struct Operator(HttpClient);

impl Operator {
    async fn send(&self, method: &str, path: &str, body: &Value) -> Result<Value, ClientError> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let answer = self.0.exchange(method.parse().unwrap(), path, body.into()).await?;
        Ok(serde_json::from_slice(&answer).unwrap())
    }

    /// Repeats the call during an election.
    async fn post(&self, path: &str, body: Value) -> Value {
        let attempt = async || match self.send("POST", path, &body).await {
            Err(error) if stakehold::client::cluster::is_transient(&error) => None,
            answer => Some(answer.unwrap_or_else(|error| panic!("{path}: {error}"))),
        };
        found(path, attempt).await
    }

    /// Returns the account's token.
    async fn customer(&self, account: u64, balance: i64) -> String {
        let created = self.post("/v1/accounts", json!({"account": account, "name": "Customer"})).await;
        self.post(&format!("/v1/accounts/{account}/deposit"), json!({"amount": balance, "reference": "in"})).await;
        created["token"].as_str().unwrap().into()
    }

    /// The path of an open market with three runners.
    async fn market(&self, event: u64) -> String {
        let runners = Vec::from_iter((1..=3).map(|id| json!({"id": id, "name": format!("Runner {id}")})));
        let reference = format!("market-{event}");
        let body = json!({
            "event": event, "name": "Winner", "runners": runners, "non_runners": "UNCOVERED", "reference": reference,
        });
        let path = format!("/v1/markets/{}", self.post("/v1/markets", body).await["market"]);
        self.post(&format!("{path}/open"), json!({})).await;
        path
    }

    async fn bet(&self, market: &str, account: u64, (runner, side, price, size): (u64, &str, u32, i64)) {
        let reference = format!("{runner}-{side}-{price}");
        let body = json!({
            "account": account, "runner": runner, "side": side, "price": price, "size": size, "reference": reference,
        });
        self.post(&format!("{market}/orders"), body).await;
    }

    async fn case_about(&self, account: u64, rule: &str) -> Value {
        let find = async || {
            let page =
                self.send("GET", &format!("/v1/cases?status=open&account={account}"), &Value::Null).await.ok()?;
            page["cases"].as_array()?.iter().find(|case| case["account"] == account && case["rule"] == rule).cloned()
        };
        found(&format!("a case of {rule}"), find).await
    }

    async fn withdraw(&self, account: u64, amount: &Value) -> Result<Value, ClientError> {
        self.send("POST", &format!("/v1/accounts/{account}/withdraw"), &json!({"amount": amount, "reference": "out"}))
            .await
    }
}

#[tokio::test]
async fn a_dump_leads_to_a_case_a_refused_withdrawal_a_dismissal_and_a_payout() {
    let mut cluster = Cluster::start_with_cells(program(), 3, Some(4), &[]).await.unwrap();
    let (home, target) = (tempfile::tempdir().unwrap(), cluster.target());
    let urls = target.nodes.iter().map(|node| &*node.http).collect::<Vec<_>>().join(",");
    let operator = Operator(HttpClient::new(&Target { http: target.nodes[2].http.clone(), ..target.clone() }).unwrap());
    let command = |token: &str, args: &[&str]| {
        let mut command = stakehold(home.path(), args);
        command.env("STAKEHOLD_URL", &urls).env("STAKEHOLD_TOKEN", token);
        command
    };
    let [receiver, giver, maker] = [1, 2, 3];
    let customers_token = operator.customer(receiver, 50_000).await;
    operator.customer(giver, 90_000).await;
    operator.customer(maker, 10_000).await;
    assert!(failure(command(&customers_token, &["watch"]).output().unwrap()).contains("the role `risk`"));
    let key = operator.post("/v1/service-keys", json!({"name": "watcher", "roles": ["risk"]})).await;
    let ports = stakehold_tools::tools::harness::Ports::reserve().unwrap();
    let metrics = format!("127.0.0.1:{}", ports.first());
    let args = ["watch", "--log-level", "error", "--metrics", &metrics];
    let watcher = Running::start(&mut command(key["token"].as_str().unwrap(), &args));

    // Account 4 lays the whole field with the margin of one runner, takes that back, and a runner is removed.
    let race = operator.market(2).await;
    operator.customer(4, 200_000).await;
    operator.customer(5, 300_000).await;
    for runner in 1..=3 {
        operator.bet(&race, 4, (runner, "LAY", 300, 60_000)).await;
        operator.bet(&race, 5, (runner, "BACK", 300, 60_000)).await;
    }
    found("the margin is back", async || operator.withdraw(4, &json!(200_000)).await.ok()).await;
    operator.post(&format!("{race}/remove-runner"), json!({"runner": 3, "factor": 20_000, "reference": "out"})).await;
    let debt = operator.case_about(5, "debt").await;
    assert_eq!((&debt["related"], &debt["figures"][0]["value"]), (&json!([4]), &json!("240.00")), "{debt}");

    // The watcher has been following the first node.
    cluster.kill(0);
    let market = operator.market(1).await;
    operator.bet(&market, maker, (1, "LAY", 198, 1_000)).await;
    operator.bet(&market, maker, (1, "BACK", 202, 1_000)).await;
    let quotes = json!([{"reference": "1-LAY-198"}, {"reference": "1-BACK-202"}]);
    operator.post(&format!("{market}/orders/cancel"), json!({"account": maker, "orders": quotes})).await;
    operator.bet(&market, giver, (1, "LAY", 300, 40_000)).await;
    operator.bet(&market, receiver, (1, "BACK", 300, 40_000)).await;
    operator.post(&format!("{market}/settle"), json!({"winners": [1], "reference": "result"})).await;
    let case = operator.case_about(receiver, "dumping").await;
    assert_eq!((&case["related"], &case["held"]), (&json!([giver]), &json!(true)), "{case}");

    let winnings = found("the winnings arrive", async || {
        let account = operator.send("GET", "/v1/accounts/1", &Value::Null).await.ok()?;
        (account["available"].as_i64()? > 100_000).then(|| account["available"].clone())
    });
    let winnings = winnings.await;
    assert_eq!(operator.withdraw(receiver, &winnings).await, Err(ApiError::Refused(Refusal::WithdrawalHeld).into()));
    operator.post(&format!("/v1/cases/{}/dismiss", case["case"]), json!({})).await;
    assert_eq!(operator.withdraw(receiver, &winnings).await.unwrap()["available"], 0);
    let scraper = HttpClient::new(&Target { http: format!("http://{metrics}"), ..Target::default() }).unwrap();
    let text = scraper.exchange(hyper::Method::GET, "/metrics", bytes::Bytes::new()).await.unwrap();
    assert!(String::from_utf8_lossy(&text).contains("\nstakehold_watch_cases_total 2\n"), "{text:?}");
    watcher.stop().await;
}

#[tokio::test]
async fn a_visitor_of_dev_finds_the_colluding_bots_and_no_other_case() {
    let home = tempfile::tempdir().unwrap();
    crate::support::machine::share();
    let args = ["dev", "--http-port", "0", "--quic-port", "0", "--log-level", "error"];
    let (dev, data) = (Running::start(&mut stakehold(home.path(), &args)), home.path().join("stakehold-data"));
    let info = found("dev is ready", async || std::fs::read(data.join("info.json")).ok()).await;
    let info: Value = serde_json::from_slice(&info).unwrap();
    let [http, token] = ["http", "operator_token"].map(|field| info[field].as_str().unwrap().to_owned());
    let operator = Operator(HttpClient::new(&Target { http, token: Some(token), ..Target::default() }).unwrap());
    // The replay of the tutorial, which ends long before the bots collude.
    let recording =
        stakehold(home.path(), &["replay", "--generate", "7", "--messages", "50", "--markets", "1"]).output();
    std::fs::write(home.path().join("recording"), recording.unwrap().stdout).unwrap();
    assert!(stakehold(home.path(), &["replay", "recording"]).output().unwrap().status.success());
    let case = operator.case_about(9004, "dumping").await;
    assert_eq!(operator.send("GET", "/v1/cases", &Value::Null).await.unwrap()["cases"], json!([case]));
    dev.stop().await;
    assert!(data.join("watch.state").exists());
}
