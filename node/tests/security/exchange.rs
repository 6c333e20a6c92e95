//! A cluster with customers and staff, as its HTTP clients see it.

use std::{
    path::Path,
    process::{Command, Output},
    time::{Duration, SystemTime},
};

use http_body_util::{BodyExt as _, Full};
use hyper::body::Bytes;
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::TokioExecutor,
};
use serde_json::{Value, json};
use stakehold::{
    client::{QuicClient, Target},
    tools::harness::Cluster,
};

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_stakehold");
pub const PASSWORD: &str = "correct horse battery";

/// One credential at one node.
#[derive(Clone)]
pub struct Caller {
    pub url: String,
    pub token: String,
    headers: Vec<(&'static str, String)>,
    client: Client<HttpConnector, Full<Bytes>>,
}

impl Caller {
    pub fn with_token(&self, token: &Value) -> Self {
        Self { token: token.as_str().unwrap().into(), ..self.clone() }
    }

    pub fn with_header(&self, name: &'static str, value: &str) -> Self {
        let mut caller = self.clone();
        caller.headers.push((name, value.into()));
        caller
    }

    /// The body is `null` unless it is JSON. A stream is closed unread.
    pub async fn send(&self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        let mut request = hyper::Request::builder().method(method).uri(format!("{}{path}", self.url));
        for (name, value) in self.headers.iter().chain([&("authorization", format!("Bearer {}", self.token))]) {
            request = request.header(*name, value);
        }
        let response = self.client.request(request.body(Full::from(body.to_string())).unwrap()).await.unwrap();
        let status = response.status().as_u16();
        if response.headers()["content-type"] != "application/json" {
            return (status, Value::Null);
        }
        (status, serde_json::from_slice(&response.collect().await.unwrap().to_bytes()).unwrap())
    }

    pub async fn ok(&self, method: &str, path: &str, body: Value) -> Value {
        let (status, answer) = self.send(method, path, &body).await;
        assert!(status < 300, "{method} {path}: {answer}");
        answer
    }

    pub async fn get(&self, path: &str) -> Value {
        self.ok("GET", path, json!({})).await
    }

    pub async fn post(&self, path: &str, body: Value) -> Value {
        self.ok("POST", path, body).await
    }

    /// The error's code, or `OK`.
    pub async fn code(&self, method: &str, path: &str, body: Value) -> String {
        self.send(method, path, &body).await.1["error"]["code"].as_str().unwrap_or("OK").into()
    }

    pub async fn log_in(&self, user: &str) -> Self {
        self.with_token(&self.post("/v1/login", json!({"user": user, "password": PASSWORD})).await["token"])
    }

    /// Enrols TOTP under `/v1/{path}`. Returns the seed and the recovery codes.
    pub async fn enrol(&self, path: &str) -> (String, Value) {
        let offer = self.post(&format!("/v1/{path}/factors"), json!({"kind": "TOTP"})).await;
        let seed = offer["secret"].as_str().unwrap().to_owned();
        let added = self.post(&format!("/v1/{path}/factors/confirm"), json!({"code": totp(&seed, 0)})).await;
        (seed, added["recovery_codes"].clone())
    }

    pub fn ctl(&self, args: &[&str]) -> Output {
        let mut command = Command::new(PROGRAM);
        command.arg("ctl").args(args).env("STAKEHOLD_URL", &self.url).env("STAKEHOLD_TOKEN", &self.token);
        command.output().unwrap()
    }

    /// The output of a `ctl` command that must succeed.
    pub fn ctl_text(&self, args: &[&str]) -> String {
        let output = self.ctl(args);
        assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    pub fn ctl_json(&self, args: &[&str]) -> Value {
        serde_json::from_str(&self.ctl_text(&[args, &["--json"]].concat())).unwrap()
    }
}

/// The code of the present time step, or of a later one.
#[expect(clippy::disallowed_methods, reason = "real processes live in real time")]
pub fn totp(seed: &str, steps_ahead: u64) -> String {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs();
    let totp = totp_rs::Builder::new().with_secret(totp_rs::Secret::try_from_base32(seed).unwrap()).build().unwrap();
    totp.generate(now + 30 * steps_ahead).to_string()
}

/// Fails a test that would otherwise hang.
pub async fn eventually(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let wait = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), wait).await.unwrap_or_else(|_| panic!("timed out: {what}"));
}

pub struct Exchange {
    pub cluster: Cluster,
    pub operator: Caller,
}

impl Exchange {
    /// As [`Self::launch`], and waits for the newest format.
    pub async fn start(nodes: usize, settings: &[(&str, &str)]) -> Self {
        let exchange = Self::launch(nodes, settings).await;
        eventually("every cell has its format", async || {
            exchange.operator.send("GET", "/v1/acts", &json!({})).await.1["complete"] == true
        })
        .await;
        exchange
    }

    /// Four cells. Loopback counts as a proxy, so that tests can name other addresses.
    pub async fn launch(nodes: usize, settings: &[(&str, &str)]) -> Self {
        let settings = [&[("TRUSTED_PROXIES", "127.0.0.1"), ("LOG_LEVEL", "debug")], settings].concat();
        let cluster = Cluster::start_with_cells(Path::new(PROGRAM), nodes, Some(4), &settings).await.unwrap();
        let (target, client) = (cluster.target(), Client::builder(TokioExecutor::new()).build_http());
        let operator = Caller { url: target.http, token: target.token.unwrap(), headers: Vec::new(), client };
        Self { cluster, operator }
    }

    pub fn at(&self, node: usize, caller: &Caller) -> Caller {
        Caller { url: self.cluster.target().nodes[node].http.clone(), ..caller.clone() }
    }

    pub fn quic(&self, caller: &Caller) -> QuicClient {
        QuicClient::new(&Target { token: Some(caller.token.clone()), ..self.cluster.target() }).unwrap()
    }

    /// A funded account with its token, and the login `user-<account>`.
    pub async fn customer(&self, account: u64, balance: i64) -> Caller {
        let created = self.operator.post("/v1/accounts", json!({"account": account, "name": "Customer"})).await;
        self.operator.post(&format!("/v1/accounts/{account}/deposit"), json!({"amount": balance})).await;
        let (customer, login) = (self.operator.with_token(&created["token"]), format!("user-{account}"));
        let body = json!({"user": login, "password": PASSWORD});
        // Repeated while the leaders of a new cluster move.
        eventually("a password", async || customer.code("PUT", "/v1/accounts/me/login", body.clone()).await == "OK")
            .await;
        customer
    }

    /// A session that has no second factor yet.
    pub async fn newcomer(&self, user: &str, roles: &[&str]) -> Caller {
        let added = self.operator.post("/v1/staff", json!({"user": user, "roles": roles})).await;
        self.operator.post("/v1/login/reset", json!({"code": added["code"], "password": PASSWORD})).await;
        self.operator.log_in(user).await
    }

    pub async fn staff(&self, user: &str, roles: &[&str]) -> Caller {
        let session = self.newcomer(user, roles).await;
        session.enrol("staff/me").await;
        session
    }

    /// The path of an open market with the runners 1 and 2.
    pub async fn market(&self) -> String {
        let runners = json!([{"id": 1, "name": "A"}, {"id": 2, "name": "B"}]);
        let market = self.operator.post("/v1/markets", json!({"event": 1, "name": "Winner", "runners": runners})).await;
        let path = format!("/v1/markets/{}", market["market"]);
        self.operator.post(&format!("{path}/open"), json!({})).await;
        path
    }

    /// Fails if a node's log, or the record of acts, holds one of the secrets.
    pub async fn assert_unrecorded(&self, secrets: &[&str]) {
        let logs = self.cluster.nodes().iter().map(|node| std::fs::read_to_string(node.log()).unwrap());
        for text in logs.chain([self.operator.get("/v1/acts?limit=1000").await.to_string()]) {
            assert!(!text.is_empty());
            for secret in secrets.iter().chain(&[PASSWORD, &self.operator.token]) {
                assert!(!text.contains(secret), "{secret} is recorded");
            }
        }
    }
}

pub fn order(side: &str, size: i64) -> Value {
    json!({"runner": 1, "side": side, "price": 200, "size": size})
}
