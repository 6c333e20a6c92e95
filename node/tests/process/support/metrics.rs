//! Scrapes a node's metrics.

use std::time::Duration;

use http_body_util::BodyExt as _;
use serde_json::json;
use tokio::time::timeout;

use super::client::Caller;

const LIVENESS: Duration = Duration::from_secs(40);

/// Fetches the public part of `/metrics` from the node at `url`.
pub async fn of(url: &str) -> String {
    seen_by(&Caller::new(url.into(), None)).await
}

pub async fn seen_by(caller: &Caller) -> String {
    let answer = timeout(LIVENESS, caller.request("GET", "/metrics", &json!({})))
        .await
        .expect("it is answered")
        .expect("the node listens");
    assert!(answer.status().is_success(), "{answer:?}");
    let body = answer.into_body().collect().await.expect("the whole of it").to_bytes();
    String::from_utf8(body.to_vec()).expect("text")
}
