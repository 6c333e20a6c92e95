//! Sends one operation from a thread of its own, so that reading large responses delays no other sample.

use std::{cell::RefCell, collections::BTreeMap, time::Duration};

use bytes::Bytes;
use futures::future::join_all;
use http_body_util::BodyExt as _;
use hyper::Method;
use serde_json::Value;
use tokio::{
    runtime::Builder,
    task::spawn_blocking,
    time::{Instant, sleep, timeout, timeout_at},
};

use super::forms::{Body, Form};
use crate::client::{ClientError, HttpClient, Target};

const CLIENTS_PER_NODE: usize = 2;
/// The pause after a 429 or 503.
const REFUSED_PAUSE: Duration = Duration::from_millis(20);
/// A stream is dearest while it catches up, so it is opened again after this time.
const STREAM_TIME: Duration = Duration::from_millis(250);
/// Longer than a request's deadline.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(12);

/// Counts the responses by status.
pub(super) async fn send(target: &Target, form: Form, duration: Duration) -> Result<BTreeMap<u16, u64>, ClientError> {
    let (target, end) = (target.clone(), Instant::now() + duration);
    let flood = move || async move {
        let (nodes, statuses) = (HttpClient::for_each_node(&[target])?, RefCell::new(BTreeMap::new()));
        let client = async |node| loop {
            let status = attempt(node, &form).await.unwrap_or(0);
            *statuses.borrow_mut().entry(status).or_default() += 1;
            if matches!(status, 0 | 429 | 503) {
                sleep(REFUSED_PAUSE).await;
            }
            if Instant::now() >= end {
                break;
            }
        };
        let clients = join_all(nodes.iter().cycle().take(nodes.len() * CLIENTS_PER_NODE).map(client));
        // A request that is still unanswered is not counted.
        let _ = timeout_at(end + ANSWER_TIMEOUT, clients).await;
        Ok(statuses.into_inner())
    };
    let failed = |error| ClientError::Setup(format!("The neighbour cannot start: {error}."));
    let run = move || Builder::new_current_thread().enable_all().build().map_err(failed)?.block_on(flood());
    #[expect(clippy::disallowed_methods, reason = "the benchmark is never simulated")]
    spawn_blocking(run).await.expect("the neighbour does not panic")
}

async fn attempt(node: &HttpClient, Form { method, path, body }: &Form) -> Result<u16, ClientError> {
    let (path, body) = match body {
        Body::Fixed(body) => (path.clone(), body.clone()),
        Body::Stream => {
            let mut response = node.get_streaming(path).await?;
            let _ = timeout(STREAM_TIME, async { while let Some(Ok(_)) = response.frame().await {} }).await;
            return Ok(response.status().as_u16());
        }
        Body::OnNewOrders { place: (at, orders), make } => {
            let (status, placed) = node.round_trip(Method::POST, at, orders.clone()).await?;
            let placed: Value = serde_json::from_slice(&placed).unwrap_or_default();
            let ids = placed["orders"].as_array().into_iter().flatten().filter_map(|order| order["order"].as_u64());
            let ids: Vec<u64> = ids.collect();
            let Some(first) = ids.first() else { return Ok(status.as_u16()) };
            (
                path.replace("{order}", &first.to_string()),
                make(&ids).map_or(Bytes::new(), |body| body.to_string().into()),
            )
        }
    };
    Ok(node.round_trip(method.clone(), &path, body).await?.0.as_u16())
}
