//! A client on an in-memory connection, and the cache that it builds from change messages.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, DuplexStream, Lines, duplex},
    time::{Instant, timeout_at},
};

use super::exchange::{APP_KEY, SESSION};
use crate::frontend::exchange_api::{state::State, stream::serve};

/// Small, so that a pause makes the client a slow reader.
const BUFFER_BYTES: usize = 1 << 10;

pub struct Client {
    lines: Lines<BufReader<DuplexStream>>,
    pub cache: Cache,
}

impl Client {
    pub async fn connect(node: &Arc<State>) -> Self {
        let (near, far) = duplex(BUFFER_BYTES);
        tokio::spawn(serve(node.clone(), far, node.api.stop.clone()));
        let mut client = Self { lines: BufReader::new(near).lines(), cache: Cache::default() };
        assert_eq!(client.next().await.unwrap()["op"], "connection");
        client
    }

    pub async fn log_in(node: &Arc<State>) -> Self {
        let mut client = Self::connect(node).await;
        assert_eq!(client.ask(authentication()).await["statusCode"], "SUCCESS");
        client
    }

    pub async fn subscribe(node: &Arc<State>, request: Value) -> Self {
        let mut client = Self::log_in(node).await;
        let status = client.ask(request).await;
        assert_eq!(status["statusCode"], "SUCCESS", "{status}");
        client
    }

    pub fn io(&mut self) -> &mut DuplexStream {
        self.lines.get_mut().get_mut()
    }

    pub async fn send(&mut self, request: Value) {
        self.io().write_all(format!("{request}\r\n").as_bytes()).await.unwrap();
    }

    pub async fn ask(&mut self, request: Value) -> Value {
        self.send(request).await;
        self.status().await
    }

    pub async fn next(&mut self) -> Option<Value> {
        let message = serde_json::from_str(&self.lines.next_line().await.unwrap()?).unwrap();
        self.cache.apply(&message);
        Some(message)
    }

    async fn status(&mut self) -> Value {
        for _ in 0..100 {
            let message = self.next().await.unwrap();
            if message["op"] == "status" {
                return message;
            }
        }
        panic!("no status");
    }

    /// The error code with which the server closes the connection.
    pub async fn failure(&mut self) -> Value {
        let mut status = self.status().await;
        assert_eq!((&status["statusCode"], &status["connectionClosed"]), (&json!("FAILURE"), &json!(true)));
        assert_eq!(self.next().await, None);
        status["errorCode"].take()
    }

    /// All messages of this period, in which the connection must stay open.
    pub async fn read_for(&mut self, ms: u64) -> Vec<Value> {
        let (mut messages, end) = (Vec::new(), Instant::now() + Duration::from_millis(ms));
        while let Ok(message) = timeout_at(end, self.next()).await {
            messages.push(message.unwrap_or_else(|| panic!("closed after {:?}", messages.last())));
        }
        messages
    }
}

pub fn authentication() -> Value {
    json!({"op": "authentication", "appKey": APP_KEY, "session": SESSION})
}

/// Values by a path such as `1/atb/2.5`.
pub type Entries = BTreeMap<String, Value>;

#[derive(Default)]
pub struct Cache {
    /// By `op`.
    pub clocks: Entries,
    /// By market id.
    pub books: BTreeMap<String, Entries>,
    pub positions: BTreeMap<String, Entries>,
    /// The last update of each order.
    pub orders: Entries,
}

impl Cache {
    fn apply(&mut self, message: &Value) {
        self.clocks.extend(message.get("clk").map(|clock| (text(&message["op"]), clock.clone())));
        for change in list(&message["mc"]) {
            let book = market(&mut self.books, change, "img");
            book.extend(change.get("tv").map(|volume| ("tv".into(), volume.clone())));
            if let Some(definition) = change.get("marketDefinition") {
                book.extend(["status", "version", "inPlay"].map(|name| (name.into(), definition[name].clone())));
            }
            list(&change["rc"]).for_each(|runner| merge(book, &runner["id"].to_string(), runner));
        }
        for change in list(&message["oc"]) {
            let position = market(&mut self.positions, change, "fullImage");
            position.extend(change.get("closed").map(|closed| ("closed".into(), closed.clone())));
            for runner in list(&change["orc"]) {
                merge(position, &runner["id"].to_string(), runner);
                for order in list(&runner["uo"]) {
                    set(position, text(&order["id"]), &order["sr"], order["status"] == "E");
                    let old = self.orders.insert(text(&order["id"]), order.clone());
                    assert!(old.is_none_or(|old| old["sm"].as_f64() <= order["sm"].as_f64() || order["sv"] != 0.0));
                }
            }
        }
    }
}

fn market<'a>(markets: &'a mut BTreeMap<String, Entries>, change: &Value, image: &str) -> &'a mut Entries {
    if change[image] == true {
        markets.insert(text(&change["id"]), Entries::new());
    }
    markets.get_mut(&text(&change["id"])).expect("an image precedes the deltas")
}

/// A ladder's rung has its key first, and a size of zero removes it.
pub fn merge(entries: &mut Entries, path: &str, value: &Value) {
    match value {
        Value::Object(members) => {
            let members = members.iter().filter(|(name, _)| !["id", "uo", "fullImage"].contains(&name.as_str()));
            members.for_each(|(name, member)| merge(entries, &format!("{path}/{name}"), member));
        }
        Value::Array(rungs) => {
            rungs
                .iter()
                .for_each(|rung| set(entries, format!("{path}/{}", rung[0]), rung, list(rung).last().unwrap() != 0.0));
        }
        _ => set(entries, path.into(), value, !value.is_null() && value != 0.0),
    }
}

fn set(entries: &mut Entries, path: String, value: &Value, is_present: bool) {
    if is_present {
        entries.insert(path, value.clone())
    } else {
        entries.remove(&path)
    };
}

pub fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().into()
}
