//! Calls `/v1` and `ctl` on real nodes, and compares the JSON answers.

use std::time::{Duration, Instant};

use hyper::Method;
use serde_json::Value;
use stakehold::client::{ClientError, HttpClient};
use stakehold_actors::{api::ApiError, domain::types::Refusal};
use stakehold_tools::tools::harness::Cluster;

use super::{LONG, markets::ctl};
use crate::support::program;

pub async fn start(nodes: usize, settings: &[(&str, &str)]) -> Cluster {
    Cluster::start_with_cells(program(), nodes, Some(2), settings).await.unwrap()
}

pub struct User(HttpClient);

impl User {
    pub fn operator(cluster: &Cluster) -> Self {
        Self(HttpClient::new(&cluster.target()).unwrap())
    }

    pub fn account(cluster: &Cluster, id: u64) -> Self {
        let created = ctl_json(cluster, &format!("accounts create --name bettor --id {id} --deposit 100"));
        Self(Self::operator(cluster).0.with_token(created["token"].as_str()))
    }

    pub async fn send(&self, method: Method, path: &str, body: String) -> Result<Value, ClientError> {
        Ok(serde_json::from_slice(&self.0.exchange(method, &format!("/v1/{path}"), body.into()).await?).unwrap())
    }

    pub async fn post(&self, path: &str, body: Value) -> Result<Value, ClientError> {
        self.send(Method::POST, path, body.to_string()).await
    }

    pub async fn read(&self, path: &str) -> Result<Value, ClientError> {
        self.send(Method::GET, path, String::new()).await
    }

    pub async fn get(&self, path: &str) -> Value {
        self.read(path).await.unwrap_or_else(|error| panic!("{path}: {error}"))
    }

    pub async fn expect(&self, path: &str, expected: Value) -> Value {
        let found = self.get(path).await;
        assert!(has(&found, &expected), "{path}: expected {expected} in {found}");
        found
    }

    pub async fn wait_for(&self, path: &str, expected: Value) {
        let since = Instant::now();
        loop {
            let found = self.read(path).await;
            if found.as_ref().is_ok_and(|found| has(found, &expected)) {
                return;
            }
            assert!(since.elapsed() < LONG, "{path}: expected {expected} in {found:?}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}

/// Equality, except that the objects of `found` may have further fields.
pub fn has(found: &Value, expected: &Value) -> bool {
    match (found, expected) {
        (Value::Object(_), Value::Object(fields)) => fields.iter().all(|(name, value)| has(&found[name], value)),
        (Value::Array(found), Value::Array(items)) => {
            found.len() == items.len() && found.iter().zip(items).all(|(found, item)| has(found, item))
        }
        _ => found == expected,
    }
}

pub fn refused(refusal: Refusal) -> Result<Value, ClientError> {
    Err(ApiError::Refused(refusal).into())
}

pub fn ctl_json(cluster: &Cluster, line: &str) -> Value {
    serde_json::from_str(&ctl(cluster, &format!("--json {line}"))).unwrap()
}

/// The command prints `words`, with any spacing, and `body` with `--json`.
pub fn shows(cluster: &Cluster, line: &str, words: &str, body: &Value) {
    let text = ctl(cluster, line);
    assert!(text.split_whitespace().collect::<Vec<_>>().join(" ").contains(words), "{line}: no {words:?} in\n{text}");
    assert_eq!(&ctl_json(cluster, line), body, "{line}");
}
