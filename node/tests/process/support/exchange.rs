//! A cluster with customers and staff, as its HTTP clients see it.

use std::time::SystemTime;

use serde_json::{Value, json};
use stakehold::client::{QuicClient, Target};
use stakehold_tools::tools::harness::Cluster;

use super::{client::Caller, eventually, program};

pub const PASSWORD: &str = "correct horse battery";

impl Caller {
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
}

/// The code of the present time step, or of a later one.
pub fn totp(seed: &str, steps_ahead: u64) -> String {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs();
    let totp = totp_rs::Builder::new().with_secret(totp_rs::Secret::try_from_base32(seed).unwrap()).build().unwrap();
    totp.generate(now + 30 * steps_ahead).to_string()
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
        let cluster = Cluster::start_with_cells(program(), nodes, Some(4), &settings).await.unwrap();
        let target = cluster.target();
        let operator = Caller::new(target.http, target.token);
        Self { cluster, operator }
    }

    /// Staff act alone, and winnings do not rest.
    pub async fn relax(&self) {
        let policy = json!({"four_eyes": false, "four_eyes_for_staff": false, "payment_threshold": 0, "market_threshold": 0, "rest_s": 0});
        self.operator.ok("PUT", "/v1/policy", policy).await;
        // An audit's markers follow the policy to every cell.
        self.operator.get("/v1/audit").await;
    }

    pub fn at(&self, node: usize, caller: &Caller) -> Caller {
        caller.at(&self.cluster.target().nodes[node].http)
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
