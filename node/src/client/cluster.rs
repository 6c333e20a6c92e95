//! Operator requests and market feeds for the replay, the benchmark and the demo bots. [`Nodes`] spreads them over a
//! cluster's nodes; tests substitute a model of the exchange.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::future::BoxFuture;
use hyper::Method;
use stakehold_actors::{
    api::{ApiError, ClusterStatus, Request, Response},
    domain::types::MarketId,
};
use stakehold_raft::CellId;
use tokio::time::Instant;

use crate::client::{Client, ClientError, Feed, Target};

pub trait Exchange: Send + Sync {
    /// Sends a request as the operator, which can act for any account.
    fn call(&self, request: Request) -> BoxFuture<'_, Result<Response, ClientError>>;

    /// A market's feed, from a node that does not lead the market's cell if there is one.
    fn feed(&self, market: MarketId) -> BoxFuture<'_, Result<Feed, ClientError>>;
}

/// Whether a retry with the same reference may succeed: the cluster was busy or leaderless, or the outcome is unknown.
pub fn is_transient(error: &ClientError) -> bool {
    match error {
        ClientError::Api(error) => matches!(
            error,
            ApiError::Busy { .. } | ApiError::DiskFull { .. } | ApiError::Unavailable | ApiError::Unknown
        ),
        ClientError::Unreachable { .. } | ClientError::Lost { .. } | ClientError::TimedOut { .. } => true,
        ClientError::Unauthorized(_)
        | ClientError::Untrusted { .. }
        | ClientError::Protocol(_)
        | ClientError::Setup(_) => false,
    }
}

/// Initial time for which an unresponsive node is tried last. It doubles with each further failure.
const AVOIDED_MIN: Duration = Duration::from_secs(5);
const AVOIDED_MAX: Duration = Duration::from_secs(60);

/// A round-robin client over the known nodes of a cluster.
#[derive(Debug, Default)]
pub struct Nodes {
    nodes: Vec<Known>,
    next: AtomicUsize,
    /// The leader of each cell, from the latest status response.
    leaders: Mutex<BTreeMap<u16, u16>>,
    feeds_of_leaders: AtomicU64,
}

#[derive(Debug)]
struct Known {
    /// The node id, if known.
    id: Option<u16>,
    client: Client,
    avoided: Mutex<Avoided>,
}

/// Exponential back-off for an unresponsive node, where every request would cost a timeout.
#[derive(Debug)]
struct Avoided {
    until: Option<Instant>,
    again: Duration,
}

impl Known {
    fn new(id: Option<u16>, client: Client) -> Self {
        Self { id, client, avoided: Mutex::new(Avoided { until: None, again: AVOIDED_MIN }) }
    }

    fn avoided(&self) -> MutexGuard<'_, Avoided> {
        self.avoided.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_avoided(&self) -> bool {
        self.avoided().until.is_some_and(|until| Instant::now() < until)
    }

    /// Updates the back-off from a request's outcome.
    fn heard<T>(&self, answer: &Result<T, ClientError>) {
        let mut avoided = self.avoided();
        match answer {
            Err(
                ClientError::Unreachable { .. }
                | ClientError::Untrusted { .. }
                | ClientError::Lost { .. }
                | ClientError::TimedOut { .. },
            ) => {
                let now = Instant::now();
                // Concurrent requests fail together and count as one failure.
                if avoided.until.is_none_or(|until| now >= until) {
                    avoided.until = Some(now + avoided.again);
                    avoided.again = (avoided.again * 2).min(AVOIDED_MAX);
                }
            }
            _ if avoided.until.is_some() => *avoided = Avoided { until: None, again: AVOIDED_MIN },
            _ => {}
        }
    }

    /// Whether this node leads `cell`. Compares its id with `leader`, or reads its metrics if the id is unknown.
    async fn leads(&self, cell: Option<u16>, leader: Option<u16>) -> bool {
        match (&self.client, cell) {
            (Client::Http(client), Some(cell)) if self.id.is_none() && !self.is_avoided() => {
                let figures = client.exchange(Method::GET, "/metrics", Bytes::new()).await;
                self.heard(&figures);
                figures.is_ok_and(|figures| says_it_leads(&figures, CellId(cell)))
            }
            _ => self.id.is_some() && self.id == leader,
        }
    }
}

/// Whether a node's `/metrics` output shows it leading `cell`.
fn says_it_leads(figures: &[u8], cell: CellId) -> bool {
    let line = format!("stakehold_leader{{cell=\"{cell}\"}} 1");
    figures.split(|byte| *byte == b'\n').any(|said| said == line.as_bytes())
}

impl Nodes {
    /// Creates a client for each node that the target lists: over QUIC if `native` is set, otherwise over HTTP.
    ///
    /// # Errors
    /// When an address, the token or the CA is not usable.
    pub fn new(target: &Target, native: bool) -> Result<Arc<Self>, ClientError> {
        let client = |target: &Target| if native { Client::quic(target) } else { Client::http(target) };
        let mut nodes = Vec::new();
        for node in &target.nodes {
            let node_target = Target { http: node.http.clone(), quic: Some(node.quic.clone()), ..target.clone() };
            nodes.push(Known::new(Some(node.id), client(&node_target)?));
        }
        if nodes.is_empty() {
            nodes.push(Known::new(None, client(target)?));
        }
        Ok(Arc::new(Self { nodes, ..Self::default() }))
    }

    /// Creates HTTP clients for nodes of one cluster whose ids are unknown.
    ///
    /// # Errors
    /// As [`Nodes::new`].
    pub fn by_url(targets: &[Target]) -> Result<Arc<Self>, ClientError> {
        let known = |target| Client::http(target).map(|client| Known::new(None, client));
        let nodes = targets.iter().map(known).collect::<Result<_, _>>()?;
        Ok(Arc::new(Self { nodes, ..Self::default() }))
    }

    /// Number of feeds opened on the leader of the market's cell because no other node was available.
    pub fn feeds_of_leaders(&self) -> u64 {
        self.feeds_of_leaders.load(Ordering::Relaxed)
    }

    /// The nodes in round-robin order, with those in back-off last.
    fn in_turn(&self) -> Vec<&Known> {
        let first = self.next.fetch_add(1, Ordering::Relaxed);
        let mut order: Vec<&Known> =
            (0..self.nodes.len()).map(|n| &self.nodes[(first + n) % self.nodes.len()]).collect();
        order.sort_by_key(|node| node.is_avoided());
        order
    }

    async fn call_any(&self, request: Request) -> Result<Response, ClientError> {
        let mut failed = None;
        for node in self.in_turn() {
            let answer = node.client.call(request.clone()).await;
            node.heard(&answer);
            match answer {
                // The request was not sent, so it is safe to try the next node.
                Err(error @ (ClientError::Unreachable { .. } | ClientError::Untrusted { .. })) => {
                    failed = failed.or(Some(error));
                }
                answer => return answer,
            }
        }
        Err(failed.expect("there is at least one node"))
    }

    async fn feed_from_a_follower(&self, market: MarketId) -> Result<Feed, ClientError> {
        let leader = self.leader_of(market).await;
        let mut order = Vec::new();
        for node in self.in_turn() {
            order.push((node, node.leads(market.cell(), leader).await));
        }
        // Prefer responsive nodes, then non-leaders.
        order.sort_by_key(|(node, leads)| (node.is_avoided(), *leads));
        let mut failed = None;
        for (node, leads) in order {
            let feed = node.client.feed(market).await;
            node.heard(&feed);
            match feed {
                Ok(feed) => {
                    self.feeds_of_leaders.fetch_add(u64::from(leads), Ordering::Relaxed);
                    return Ok(feed);
                }
                Err(ClientError::Api(error)) if error != ApiError::Unavailable => return Err(ClientError::Api(error)),
                // This node may be partitioned from the market's cell; try the next.
                Err(error) => failed = failed.or(Some(error)),
            }
        }
        Err(failed.expect("there is at least one node"))
    }

    async fn leader_of(&self, market: MarketId) -> Option<u16> {
        let cell = market.cell()?;
        if self.nodes.len() > 1
            && let Ok(Response::Status(status)) = self.call_any(Request::Status).await
        {
            self.learn(&status);
        }
        self.leaders().get(&cell).copied()
    }

    fn leaders(&self) -> MutexGuard<'_, BTreeMap<u16, u16>> {
        self.leaders.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn learn(&self, status: &ClusterStatus) {
        let mut leaders = self.leaders();
        for cell in &status.cells {
            let number = cell.cell.strip_prefix('c').and_then(|digits| digits.parse().ok());
            if let (Some(number), Some(leader)) = (number.filter(|n| *n != CellId::META.0), cell.leader) {
                leaders.insert(number, leader);
            }
        }
    }
}

impl Exchange for Nodes {
    fn call(&self, request: Request) -> BoxFuture<'_, Result<Response, ClientError>> {
        Box::pin(self.call_any(request))
    }

    fn feed(&self, market: MarketId) -> BoxFuture<'_, Result<Feed, ClientError>> {
        Box::pin(self.feed_from_a_follower(market))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn known() -> Known {
        let target = Target { http: "http://127.0.0.1:1".into(), ..Target::default() };
        Known::new(Some(1), Client::http(&target).unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_does_not_answer_is_left_alone_longer_and_longer() {
        let node = known();
        let silent: Result<(), _> = Err(ClientError::TimedOut { seconds: 1 });
        assert!(!node.is_avoided());
        for seconds in [5, 10, 20, 40, 60, 60] {
            // Concurrent failures count once.
            (0..5).for_each(|_| node.heard(&silent));
            tokio::time::advance(Duration::from_secs(seconds) - Duration::from_millis(1)).await;
            assert!(node.is_avoided(), "{seconds}");
            tokio::time::advance(Duration::from_millis(1)).await;
            assert!(!node.is_avoided(), "{seconds}");
        }
        node.heard(&Ok(()));
        node.heard(&silent);
        tokio::time::advance(AVOIDED_MIN).await;
        assert!(!node.is_avoided());
        node.heard::<()>(&Err(ClientError::Api(ApiError::Unavailable)));
        assert!(!node.is_avoided(), "it answered");
    }

    #[test]
    fn a_nodes_figures_say_which_cells_it_leads() {
        let figures = br#"stakehold_leader{cell="c1"} 1
stakehold_leader{cell="c2"} 0
stakehold_owed{cell="c2"} 1
"#;
        assert_eq!([1, 2, 3, 11].map(|cell| says_it_leads(figures, CellId(cell))), [true, false, false, false]);
    }

    #[tokio::test]
    async fn nodes_take_turns_and_those_that_are_avoided_come_last() {
        let mut nodes = Nodes::default();
        for id in 1..=3 {
            nodes.nodes.push(Known { id: Some(id), ..known() });
        }
        let order = || nodes.in_turn().iter().map(|node| node.id.unwrap()).collect::<Vec<_>>();
        assert_eq!([order(), order(), order()], [[1, 2, 3], [2, 3, 1], [3, 1, 2]]);
        nodes.nodes[1].heard::<()>(&Err(ClientError::TimedOut { seconds: 1 }));
        assert_eq!([order(), order(), order()], [[1, 3, 2], [3, 1, 2], [3, 1, 2]]);
    }
}
