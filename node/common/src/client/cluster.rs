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

use futures::future::BoxFuture;
use stakehold_actors::{
    api::{ApiError, ClusterStatus, Request, Response},
    domain::types::MarketId,
};
use stakehold_raft::CellId;
use stakehold_raft::backoff::Backoff;
use tokio::time::Instant;

use crate::{
    client::{Client, ClientError, Feed, Target, leaders::cells_led_by},
    protocol::cell_name,
};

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
const BACKOFF: Backoff = Backoff::from_ms(5_000, 60_000);

/// A round-robin client over the known nodes of a cluster.
#[derive(Debug, Default)]
pub struct Nodes {
    nodes: Vec<NodeClient>,
    next: AtomicUsize,
    /// The leader of each cell, from the latest status response.
    leaders: Mutex<BTreeMap<u16, u16>>,
    feeds_of_leaders: AtomicU64,
}

#[derive(Debug)]
struct NodeClient {
    /// The node id, if known.
    id: Option<u16>,
    client: Client,
    backoff: Mutex<Pause>,
}

/// Exponential back-off for an unresponsive node, where every request would cost a timeout.
#[derive(Debug)]
struct Pause {
    until: Option<Instant>,
    next_delay: Duration,
}

impl NodeClient {
    fn new(id: Option<u16>, client: Client) -> Self {
        Self { id, client, backoff: Mutex::new(Pause { until: None, next_delay: BACKOFF.first }) }
    }

    fn backoff(&self) -> MutexGuard<'_, Pause> {
        self.backoff.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn in_backoff(&self) -> bool {
        self.backoff().until.is_some_and(|until| Instant::now() < until)
    }

    /// Updates the back-off from a request's outcome.
    fn record_outcome<T>(&self, answer: &Result<T, ClientError>) {
        let mut backoff = self.backoff();
        match answer {
            Err(
                ClientError::Unreachable { .. }
                | ClientError::Untrusted { .. }
                | ClientError::Lost { .. }
                | ClientError::TimedOut { .. },
            ) => {
                let now = Instant::now();
                // Concurrent requests fail together and count as one failure.
                if backoff.until.is_none_or(|until| now >= until) {
                    backoff.until = Some(now + backoff.next_delay);
                    backoff.next_delay = BACKOFF.next(backoff.next_delay);
                }
            }
            _ if backoff.until.is_some() => *backoff = Pause { until: None, next_delay: BACKOFF.first },
            _ => {}
        }
    }

    /// Whether this node leads `cell`. Compares its id with `leader`, or reads its metrics if the id is unknown.
    async fn leads(&self, cell: Option<u16>, leader: Option<u16>) -> bool {
        match (&self.client, cell) {
            (Client::Http(client), Some(cell)) if self.id.is_none() && !self.in_backoff() => {
                let led = cells_led_by(client).await;
                self.record_outcome(&led);
                led.is_ok_and(|led| led.contains(&CellId(cell)))
            }
            _ => self.id.is_some() && self.id == leader,
        }
    }
}

impl Nodes {
    /// Creates a client for each node that the target lists: over QUIC if `native` is set, otherwise over HTTP.
    ///
    /// # Errors
    /// When an address, the token or the CA is not usable.
    pub fn new(target: &Target, native: bool) -> Result<Arc<Self>, ClientError> {
        Self::with_clients(target, if native { Client::quic } else { Client::http })
    }

    pub(super) fn with_clients(
        target: &Target,
        client: impl Fn(&Target) -> Result<Client, ClientError>,
    ) -> Result<Arc<Self>, ClientError> {
        let mut nodes = Vec::new();
        for node in &target.nodes {
            let node_target = Target { http: node.http.clone(), quic: Some(node.quic.clone()), ..target.clone() };
            nodes.push(NodeClient::new(Some(node.id), client(&node_target)?));
        }
        if nodes.is_empty() {
            nodes.push(NodeClient::new(None, client(target)?));
        }
        Ok(Arc::new(Self { nodes, ..Self::default() }))
    }

    /// Creates HTTP clients for nodes of one cluster whose ids are unknown.
    ///
    /// # Errors
    /// As [`Nodes::new`].
    pub fn by_url(targets: &[Target]) -> Result<Arc<Self>, ClientError> {
        let node_client = |target| Client::http(target).map(|client| NodeClient::new(None, client));
        let nodes = targets.iter().map(node_client).collect::<Result<_, _>>()?;
        Ok(Arc::new(Self { nodes, ..Self::default() }))
    }

    /// Number of feeds opened on the leader of the market's cell because no other node was available.
    pub fn feeds_of_leaders(&self) -> u64 {
        self.feeds_of_leaders.load(Ordering::Relaxed)
    }

    /// The nodes in round-robin order, with those in back-off last.
    fn round_robin(&self) -> Vec<&NodeClient> {
        self.ranked(|_| 0)
    }

    /// As [`Self::round_robin`], but prefers the nodes whose index has a lower `rank`.
    fn ranked<R: Ord>(&self, rank: impl Fn(usize) -> R) -> Vec<&NodeClient> {
        let (first, count) = (self.next.fetch_add(1, Ordering::Relaxed), self.nodes.len());
        let mut order: Vec<usize> = (0..count).map(|n| (first + n) % count).collect();
        // Other threads can change a key during the sort.
        order.sort_by_cached_key(|at| (self.nodes[*at].in_backoff(), rank(*at)));
        order.into_iter().map(|at| &self.nodes[at]).collect()
    }

    async fn call_any(&self, request: Request) -> Result<Response, ClientError> {
        self.send(|_| 0, |client| client.call(request.clone())).await
    }

    /// Makes a call on the first reachable node in the order of [`Self::ranked`].
    pub(super) async fn send<'a, T, R: Ord, F: Future<Output = Result<T, ClientError>>>(
        &'a self,
        rank: impl Fn(usize) -> R,
        call: impl Fn(&'a Client) -> F,
    ) -> Result<T, ClientError> {
        let mut failed = None;
        for node in self.ranked(rank) {
            let answer = call(&node.client).await;
            node.record_outcome(&answer);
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
        for node in self.round_robin() {
            order.push((node, node.leads(market.cell(), leader).await));
        }
        // Prefer responsive nodes, then non-leaders.
        order.sort_by_key(|(node, leads)| (node.in_backoff(), *leads));
        let mut failed = None;
        for (node, leads) in order {
            let feed = node.client.feed(market).await;
            node.record_outcome(&feed);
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
            self.update_leaders(&status);
        }
        self.leaders().get(&cell).copied()
    }

    fn leaders(&self) -> MutexGuard<'_, BTreeMap<u16, u16>> {
        self.leaders.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn update_leaders(&self, status: &ClusterStatus) {
        let mut leaders = self.leaders();
        for cell in &status.cells {
            let number = cell_name::parse(&cell.cell).map(|id| id.0);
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

    fn node_client() -> NodeClient {
        let target = Target { http: "http://127.0.0.1:1".into(), ..Target::default() };
        NodeClient::new(Some(1), Client::http(&target).unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn an_unresponsive_node_gets_exponential_backoff() {
        let node = node_client();
        let silent: Result<(), _> = Err(ClientError::TimedOut { seconds: 1 });
        assert!(!node.in_backoff());
        for seconds in [5, 10, 20, 40, 60, 60] {
            // Concurrent failures count once.
            (0..5).for_each(|_| node.record_outcome(&silent));
            tokio::time::advance(Duration::from_secs(seconds) - Duration::from_millis(1)).await;
            assert!(node.in_backoff(), "{seconds}");
            tokio::time::advance(Duration::from_millis(1)).await;
            assert!(!node.in_backoff(), "{seconds}");
        }
        node.record_outcome(&Ok(()));
        node.record_outcome(&silent);
        tokio::time::advance(BACKOFF.first).await;
        assert!(!node.in_backoff());
        node.record_outcome::<()>(&Err(ClientError::Api(ApiError::Unavailable)));
        assert!(!node.in_backoff(), "it answered");
    }

    #[tokio::test]
    async fn round_robin_puts_nodes_in_backoff_last() {
        let mut nodes = Nodes::default();
        for id in 1..=3 {
            nodes.nodes.push(NodeClient { id: Some(id), ..node_client() });
        }
        let order = || nodes.round_robin().iter().map(|node| node.id.unwrap()).collect::<Vec<_>>();
        assert_eq!([order(), order(), order()], [[1, 2, 3], [2, 3, 1], [3, 1, 2]]);
        nodes.nodes[1].record_outcome::<()>(&Err(ClientError::TimedOut { seconds: 1 }));
        assert_eq!([order(), order(), order()], [[1, 3, 2], [3, 1, 2], [3, 1, 2]]);
    }
}
