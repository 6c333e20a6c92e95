//! The betting products through the HTTP API of three nodes, with the worked examples of `docs/betting-products.md`.

mod batches;
mod cash_out;
mod cross_matching;
mod fixtures;
mod lines;
mod starting_price;

use serde_json::{Value, json};
use stakehold::client::ClientError;
use stakehold_tools::tools::harness::Cluster;

use super::{
    markets::ctl,
    user::{self, User},
};

const DEPOSIT: i64 = 100_000_000;

/// A cluster whose accounts 1 to 3 are funded.
async fn start() -> Cluster {
    let cluster = user::start(3, &[]).await;
    for id in 1..=3 {
        ctl(&cluster, &format!("accounts create --name bettor --id {id} --deposit {}", DEPOSIT / 100));
    }
    cluster
}

/// An open market without commission, in which the operator acts for the accounts.
struct Market {
    operator: User,
    id: u64,
}

impl Market {
    async fn open(cluster: &Cluster, runners: usize, flags: Value) -> Self {
        let operator = User::operator(cluster);
        let runners: Vec<Value> = (1..=runners).map(|n| json!({"name": format!("R{n}")})).collect();
        let created = operator.post("markets", json!({"event": 1, "name": "Win", "runners": runners, "flags": flags}));
        let id = created.await.unwrap()["market"].as_u64().unwrap();
        let market = Self { operator, id };
        market.post("open", json!({})).await.unwrap();
        market
    }

    async fn post(&self, route: &str, body: Value) -> Result<Value, ClientError> {
        self.operator.post(&format!("markets/{}/{route}", self.id), body).await
    }

    async fn expect(&self, route: &str, expected: Value) -> Value {
        self.operator.expect(&format!("markets/{}/{route}", self.id), expected).await
    }

    async fn expect_order(&self, order: &Value, expected: Value) {
        self.expect(&format!("orders/{}", order["order"]), expected).await;
    }

    async fn bet(&self, account: u64, runner: usize, side: &str, (size, price): (i64, u32)) -> Value {
        let order = json!({"account": account, "runner": runner, "side": side, "price": price, "size": size});
        self.post("orders", order).await.unwrap()["orders"][0].take()
    }

    async fn batch(&self, account: u64, orders: Value) -> Result<Value, ClientError> {
        Ok(self.post("orders/batch", json!({"account": account, "orders": orders})).await?["orders"].take())
    }

    async fn available(&self, account: u64) -> i64 {
        let path = format!("accounts/{account}/funds");
        self.operator.wait_for(&path, json!({"complete": true})).await;
        self.operator.get(&path).await["available"].as_i64().unwrap()
    }
}

#[track_caller]
fn assert_fails(answer: Result<Value, ClientError>, words: &str) {
    let message = answer.unwrap_err().to_string();
    assert!(message.contains(words), "no {words:?} in {message:?}");
}
