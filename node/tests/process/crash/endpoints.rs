//! The clients' connections to the cluster: HTTP and QUIC to each of three nodes, any of which may be down.

use std::{
    ffi::OsString,
    fs::File,
    io::{BufWriter, Write},
    sync::Mutex,
    time::Duration,
};

use stakehold::client::{Client, ClientError, Target};
use stakehold_actors::{
    api::{ApiError, ClusterStatus, Request, Response},
    domain::types::Refusal,
};
use stakehold_tools::tools::harness::Cluster;
use tokio::time::{Instant, sleep, timeout};

use super::rng::Rng;

/// How long a client waits for a response before it tries another node.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(3);
/// Time within which a healthy cluster must make progress.
pub const LIVENESS: Duration = Duration::from_secs(30);
/// Backoff between retries.
pub const RETRY: Duration = Duration::from_millis(10);
/// Interval between polls of the cluster's status.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The result of one request.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// A verdict, which is final.
    Answer(Result<Response, Refusal>),
    /// No verdict, for this reason. The request can be retried.
    Retryable(String),
    /// An error that a correct client must never get.
    Unexpected(String),
}

struct NodeClients {
    http: Client,
    quic: Client,
}

pub struct Endpoints {
    clients: Vec<NodeClients>,
    started: Instant,
    history: Option<Mutex<BufWriter<File>>>,
}

impl Endpoints {
    pub fn new(cluster: &Cluster, history: Option<OsString>) -> Self {
        let known = cluster.target();
        let clients = known.nodes.iter().map(|node| {
            let target = Target { http: node.http.clone(), quic: Some(node.quic.clone()), ..known.clone() };
            let http = Client::http(&target).expect("a valid address");
            NodeClients { http, quic: Client::quic(&target).expect("a valid address") }
        });
        let history = history.map(|path| {
            let file = File::create(&path).unwrap_or_else(|error| panic!("{path:?} cannot be written: {error}"));
            Mutex::new(BufWriter::new(file))
        });
        Self { clients: clients.collect(), started: Instant::now(), history }
    }

    pub fn nodes(&self) -> usize {
        self.clients.len()
    }

    /// One call through one node, over either protocol.
    pub async fn call(&self, node: usize, native: bool, request: Request) -> Reply {
        self.call_with_timeout(node, native, request, CALL_TIMEOUT).await
    }

    /// Like [`Self::call`], with a custom timeout.
    pub async fn call_with_timeout(&self, node: usize, native: bool, request: Request, limit: Duration) -> Reply {
        let clients = &self.clients[node];
        let client = if native { &clients.quic } else { &clients.http };
        let invoked = self.started.elapsed();
        let asked = self.history.as_ref().map(|_| request.clone());
        let reply = match timeout(limit, client.call(request)).await {
            Ok(Ok(response)) => Reply::Answer(Ok(response)),
            Ok(Err(error)) => reply(node, error),
            Err(_) => Reply::Retryable(format!("node {} gave no answer in {limit:?}", node + 1)),
        };
        if let Some(request) = asked {
            self.record(invoked, &request, &reply);
        }
        reply
    }

    /// Appends a line to the history, in the format of `sim check`.
    fn record(&self, invoked: Duration, request: &Request, reply: &Reply) {
        let Some(history) = self.history.as_ref().filter(|_| !matches!(request, Request::Status | Request::Audit))
        else {
            return;
        };
        let answer = if let Reply::Answer(answer) = reply { Some(answer) } else { None };
        let line = (invoked.as_micros() as u64, self.started.elapsed().as_micros() as u64, request, answer);
        let line = serde_json::to_string(&line).expect("plain data");
        writeln!(history.lock().expect("nothing panics while it holds this"), "{line}")
            .expect("the history is written");
    }

    /// Flushes the history file.
    pub fn finish(&self) {
        if let Some(history) = &self.history {
            history.lock().expect("nothing panics while it holds this").flush().expect("the history is written");
        }
    }

    /// Retries through random nodes until one returns a verdict.
    ///
    /// # Errors
    /// On timeout or an unexpected error.
    pub async fn call_with_retries(
        &self,
        rng: &mut Rng,
        request: &Request,
    ) -> Result<Result<Response, Refusal>, String> {
        let started = Instant::now();
        loop {
            let node = rng.below(self.clients.len() as u64) as usize;
            match self.call(node, rng.percent(30), request.clone()).await {
                Reply::Answer(answer) => return Ok(answer),
                Reply::Retryable(why) if started.elapsed() > 3 * LIVENESS => {
                    return Err(format!("no answer in {:?} to {request:?}; the last: {why}", started.elapsed()));
                }
                Reply::Retryable(_) => sleep(RETRY).await,
                Reply::Unexpected(why) => return Err(format!("{why} to {request:?}")),
            }
        }
    }

    /// Fetches the cluster's status through a node that `via` allows.
    pub async fn status(&self, rng: &mut Rng, via: impl Fn(usize) -> bool) -> Option<ClusterStatus> {
        let nodes: Vec<usize> = (0..self.clients.len()).filter(|node| via(*node)).collect();
        let node = *rng.pick(&nodes)?;
        match self.call(node, false, Request::Status).await {
            Reply::Answer(Ok(Response::Status(status))) => Some(*status),
            _ => None,
        }
    }

    /// Polls the status through the nodes that `via` allows, until `seen` returns `Some` or [`LIVENESS`] has passed.
    pub async fn watch<T>(
        &self,
        rng: &mut Rng,
        via: impl Fn(usize) -> bool,
        mut seen: impl FnMut(ClusterStatus) -> Option<T>,
    ) -> Option<T> {
        let started = Instant::now();
        while started.elapsed() < LIVENESS {
            if let Some(found) = self.status(rng, &via).await.and_then(&mut seen) {
                return Some(found);
            }
            sleep(POLL_INTERVAL).await;
        }
        None
    }
}

fn reply(node: usize, error: ClientError) -> Reply {
    let node = node + 1;
    match error {
        ClientError::Api(ApiError::Refused(Refusal::Busy) | ApiError::Busy { .. }) => {
            Reply::Retryable(format!("node {node} is busy"))
        }
        ClientError::Api(ApiError::Refused(refusal)) => Reply::Answer(Err(refusal)),
        ClientError::Api(error @ (ApiError::Unavailable | ApiError::Unknown)) => {
            Reply::Retryable(format!("node {node}: {error}"))
        }
        // `Untrusted`: another cluster's node may have taken a dead node's port.
        ClientError::Unreachable { .. }
        | ClientError::Untrusted { .. }
        | ClientError::Lost { .. }
        | ClientError::TimedOut { .. } => Reply::Retryable(format!("node {node}: {error}")),
        error => Reply::Unexpected(format!("node {node} answered {error:?} ({error})")),
    }
}
