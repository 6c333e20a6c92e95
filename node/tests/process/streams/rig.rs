//! A cluster of two cells, and what the operator does in it.

use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::{Value, json};
use stakehold::client::{QuicClient, Target};
use stakehold_tools::tools::harness::Cluster;

use crate::support::{client::Caller, program};

pub struct Exchange {
    pub cluster: Cluster,
}

impl Exchange {
    pub async fn start(nodes: usize, settings: &[(&str, &str)]) -> Self {
        Self { cluster: Cluster::start_with_cells(program(), nodes, Some(2), settings).await.unwrap() }
    }

    /// The operator at this node.
    pub fn node(&self, node: usize) -> Caller {
        Caller::new(format!("http://{}", self.cluster.nodes()[node].http), self.cluster.target().token).retrying()
    }

    /// The same credential at the same node, over QUIC.
    pub fn quic(&self, caller: &Caller) -> QuicClient {
        let node = self.cluster.nodes().iter().find(|node| caller.url == format!("http://{}", node.http)).unwrap();
        let (quic, token) = (Some(node.quic.to_string()), Some(caller.token.clone()));
        QuicClient::new(&Target { http: caller.url.clone(), quic, token, ..self.cluster.target() }).unwrap()
    }
}

impl Caller {
    /// Posts the body under a new reference.
    pub async fn submit(&self, path: &str, mut body: Value) -> Value {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        body["reference"] = NEXT.fetch_add(1, Ordering::Relaxed).to_string().into();
        self.ok("POST", path, body).await
    }

    /// Creates a funded account and returns its token.
    pub async fn account(&self, account: u64) -> String {
        let created = self.ok("POST", "/v1/accounts", json!({"account": account, "name": "private name"})).await;
        self.submit(&format!("/v1/accounts/{account}/deposit"), json!({"amount": 1_000_000_000})).await;
        created["token"].as_str().unwrap().into()
    }

    /// Opens a market with runners 1 to 3.
    pub async fn market(&self, event: u64) -> u64 {
        let runners = [1, 2, 3].map(|id| json!({"id": id, "name": format!("Runner {id}")}));
        let created = self
            .submit("/v1/markets", json!({"event": event, "name": "Win", "commission_bp": 500, "runners": runners}))
            .await;
        self.ok("POST", &format!("/v1/markets/{}/open", created["market"]), json!({})).await;
        created["market"].as_u64().unwrap()
    }

    /// Matches two accounts on runner 1.
    pub async fn trade(&self, market: u64, layer: u64, backer: u64, size: u64) {
        for (account, side) in [(layer, "LAY"), (backer, "BACK")] {
            let order = json!({"account": account, "runner": 1, "side": side, "price": 300, "size": size});
            self.submit(&format!("/v1/markets/{market}/orders"), order).await;
        }
    }
}
