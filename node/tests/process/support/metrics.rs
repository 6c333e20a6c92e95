//! Scrapes a node's metrics.

use std::time::Duration;

use http_body_util::{BodyExt as _, Empty};
use hyper::body::Bytes;
use hyper_util::{client::legacy, rt::TokioExecutor};
use tokio::time::timeout;

const LIVENESS: Duration = Duration::from_secs(40);

/// Fetches `/metrics` from the node at `url`.
pub async fn of(url: &str) -> String {
    let client = legacy::Client::builder(TokioExecutor::new()).build_http::<Empty<Bytes>>();
    let address = format!("{url}/metrics").parse().expect("an address");
    let answer = timeout(LIVENESS, client.get(address)).await.expect("it is answered").expect("the node listens");
    assert!(answer.status().is_success(), "{answer:?}");
    let body = answer.into_body().collect().await.expect("the whole of it").to_bytes();
    String::from_utf8(body.to_vec()).expect("text")
}
