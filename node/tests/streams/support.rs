//! A cluster, and a client that sees the API as plain JSON and server-sent events.

use std::{
    path::Path,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper_util::{client::legacy, rt::TokioExecutor};
use serde_json::{Value, json};
use stakehold::{
    client::{QuicClient, Target},
    tools::harness::Cluster,
};
use tokio::time::{sleep, timeout};

/// Fails a test that would otherwise hang.
pub async fn in_time<T>(what: &str, work: impl Future<Output = T>) -> T {
    timeout(Duration::from_secs(120), work).await.unwrap_or_else(|_| panic!("timed out: {what}"))
}

pub async fn eventually(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    in_time(what, async {
        while !holds().await {
            sleep(Duration::from_millis(50)).await;
        }
    })
    .await;
}

/// A cluster of two cells.
pub struct Exchange {
    pub cluster: Cluster,
}

impl Exchange {
    pub async fn start(nodes: usize, settings: &[(&str, &str)]) -> Self {
        let program = Path::new(env!("CARGO_BIN_EXE_stakehold"));
        Self { cluster: Cluster::start_with_cells(program, nodes, Some(2), settings).await.unwrap() }
    }

    /// The operator at this node.
    pub fn node(&self, node: usize) -> User {
        let node = &self.cluster.nodes()[node];
        User(Target {
            http: format!("http://{}", node.http),
            quic: Some(node.quic.to_string()),
            ..self.cluster.target()
        })
    }
}

#[derive(Clone)]
pub struct User(Target);

impl User {
    pub fn with_token(&self, token: Option<&str>) -> Self {
        Self(Target { token: token.map(str::to_owned), ..self.0.clone() })
    }

    pub fn quic(&self) -> QuicClient {
        QuicClient::new(&self.0).unwrap()
    }

    async fn request(&self, method: &str, path: &str, body: &Value) -> Option<hyper::Response<Incoming>> {
        let mut request = hyper::Request::builder().method(method).uri(format!("{}{path}", self.0.http));
        if let Some(token) = &self.0.token {
            request = request.header("authorization", format!("Bearer {token}"));
        }
        let request = request.body(Full::new(Bytes::from(body.to_string()))).unwrap();
        legacy::Client::builder(TokioExecutor::new()).build_http().request(request).await.ok()
    }

    /// `None` if the node is down.
    pub async fn send(&self, method: &str, path: &str, body: &Value) -> Option<(u16, Value)> {
        let (head, body) = self.request(method, path, body).await?.into_parts();
        let body = in_time(path, body.collect()).await.ok()?.to_bytes();
        Some((head.status.as_u16(), serde_json::from_slice(&body).unwrap()))
    }

    /// Retries until there is a verdict, which must be a success.
    pub async fn call(&self, method: &str, path: &str, body: Value) -> Value {
        let mut answer = None;
        eventually(path, async || {
            answer = self.send(method, path, &body).await.filter(|(status, _)| *status < 500);
            answer.is_some()
        })
        .await;
        let (status, body) = answer.unwrap();
        assert!(status < 300, "{path}: {body}");
        body
    }

    pub async fn get(&self, path: &str) -> Value {
        self.call("GET", path, json!({})).await
    }

    /// Posts the body under a new reference.
    pub async fn post(&self, path: &str, mut body: Value) -> Value {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        body["reference"] = NEXT.fetch_add(1, Ordering::Relaxed).to_string().into();
        self.call("POST", path, body).await
    }

    /// Creates a funded account and returns its token.
    pub async fn account(&self, account: u64) -> String {
        let created = self.call("POST", "/v1/accounts", json!({"account": account, "name": "private name"})).await;
        self.post(&format!("/v1/accounts/{account}/deposit"), json!({"amount": 1_000_000_000})).await;
        created["token"].as_str().unwrap().into()
    }

    /// Opens a market with runners 1 to 3.
    pub async fn market(&self, event: u64) -> u64 {
        let runners = [1, 2, 3].map(|id| json!({"id": id, "name": format!("Runner {id}")}));
        let created = self
            .post("/v1/markets", json!({"event": event, "name": "Win", "commission_bp": 500, "runners": runners}))
            .await;
        self.call("POST", &format!("/v1/markets/{}/open", created["market"]), json!({})).await;
        created["market"].as_u64().unwrap()
    }

    /// Matches two accounts on runner 1.
    pub async fn trade(&self, market: u64, layer: u64, backer: u64, size: u64) {
        for (account, side) in [(layer, "LAY"), (backer, "BACK")] {
            let order = json!({"account": account, "runner": 1, "side": side, "price": 300, "size": size});
            self.post(&format!("/v1/markets/{market}/orders"), order).await;
        }
    }

    /// `None` if the node cannot serve the stream now.
    pub async fn try_sse(&self, path: &str) -> Option<Sse> {
        let response = self.request("GET", path, &json!({})).await.filter(|response| response.status() != 503)?;
        assert_eq!(response.status(), 200, "{path}: {:?}", response.collect().await);
        Some(Sse { body: response.into_body(), buffer: Vec::new() })
    }

    pub async fn sse(&self, path: &str) -> Sse {
        let mut stream = None;
        eventually(path, async || {
            stream = self.try_sse(path).await;
            stream.is_some()
        })
        .await;
        stream.unwrap()
    }
}

pub struct Sse {
    body: Incoming,
    buffer: Vec<u8>,
}

#[derive(Debug)]
pub struct Message {
    pub name: String,
    pub id: String,
    pub text: String,
    pub json: Value,
}

impl Sse {
    /// `None` at the end of the stream. Panics on an event without data.
    pub async fn try_next(&mut self) -> Option<Message> {
        let end = loop {
            match memchr::memmem::find(&self.buffer, b"\n\n") {
                Some(end) if self.buffer[..end] == *b": open" => drop(self.buffer.drain(..end + 2)),
                Some(end) => break end + 2,
                None => self.buffer.extend_from_slice(self.body.frame().await?.ok()?.data_ref()?),
            }
        };
        let rest = self.buffer.split_off(end);
        let block = String::from_utf8(std::mem::replace(&mut self.buffer, rest)).unwrap();
        let [name, id, text] = ["event: ", "id: ", "data: "]
            .map(|field| block.lines().find_map(|line| line.strip_prefix(field)).unwrap().to_owned());
        Some(Message { name, id, json: serde_json::from_str(&text).unwrap(), text })
    }

    pub async fn next(&mut self) -> Message {
        in_time("an event", self.try_next()).await.expect("the stream stays open")
    }

    /// All messages up to and including the first that `is_last`.
    pub async fn until(&mut self, mut is_last: impl FnMut(&Message) -> bool) -> Vec<Message> {
        let mut messages = Vec::new();
        in_time("the expected event", async {
            while !messages.last().is_some_and(&mut is_last) {
                messages.push(self.next().await);
            }
        })
        .await;
        messages
    }
}
