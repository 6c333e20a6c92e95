//! Finds the leader of a cell and sends it requests. The router retries through leader changes until the deadline,
//! so a client sees a slow response instead of an error.
//!
//! [`retry`] has the loop, and [`call`] applies it to client calls. Futures are passed pinned: passed by value, each
//! would take its size twice in the enclosing future of every bet.

pub mod budget;
pub mod call;
mod outages;
pub mod retry;
pub mod rpc;

use std::{pin::Pin, sync::Arc, time::Duration};

use stakehold_raft::{CellId, Cells, NodeId, host::RequestError, ids::kind, seam::World, timer};
use tokio::time::Instant;

use self::{
    outages::{Outage, Outages},
    rpc::{PeerRequest, PeerResponse, decode, encode_traced},
};
use super::{
    failure::{BUSY, Failure},
    limits::Limits,
    replica::{ExchangeHost, settings::SettingsReader},
    trace::SpanContext,
};
use crate::{
    api::{ApiError, RoutingKey},
    domain::types::{AccountId, MarketId, Refusal},
};

/// Pause between attempts at a cell whose leader is unknown or has just changed.
pub const RETRY_PAUSE: Duration = Duration::from_millis(10);
/// Pause between checks of a condition that should hold within a commit or two.
pub const POLL_PAUSE: Duration = Duration::from_millis(2);
/// Maximum election timeouts after which a leaderless cell counts as down.
const LEADERLESS_ELECTIONS: u32 = 6;
/// Heartbeats for which a response is still awaited after an unconfirmed leader change.
const UNCONFIRMED_LEADER_HEARTBEATS: u32 = 2;

pub struct Router {
    pub world: World,
    pub host: Arc<ExchangeHost>,
    pub cells: Cells,
    /// Timeout of a call that names no deadline.
    pub default_timeout_ms: u64,
    pub settings: Arc<SettingsReader>,
    outages: Outages,
}

impl Router {
    pub fn new(world: World, host: Arc<ExchangeHost>, cells: Cells, limits: &Limits) -> Self {
        let (outages, settings) = (Outages::new(cells), Arc::new(SettingsReader::new(&host, limits)));
        Self { world, host, cells, default_timeout_ms: limits.deadline_ms, settings, outages }
    }

    pub fn cell_of(&self, key: RoutingKey) -> Result<CellId, ApiError> {
        match key {
            RoutingKey::Account(account) => Ok(self.wallet_cell(account)),
            RoutingKey::Market(market) => self.market_cell(market),
            RoutingKey::Event(event) => Ok(self.cells.cell_of(kind::EVENT, event.0)),
            RoutingKey::Cluster => Err(ApiError::Unavailable),
        }
    }

    pub fn wallet_cell(&self, account: AccountId) -> CellId {
        self.cells.cell_of(kind::ACCOUNT, account.0)
    }

    pub fn market_cell(&self, market: MarketId) -> Result<CellId, ApiError> {
        market
            .cell()
            .filter(|cell| *cell < self.cells.count())
            .map(CellId)
            .ok_or(ApiError::Refused(Refusal::UnknownMarket))
    }

    /// This node's wall clock, in which deadlines are given.
    pub fn now_ms(&self) -> u64 {
        self.world.clock.now_ms()
    }

    pub fn default_deadline(&self) -> u64 {
        self.now_ms() + self.default_timeout_ms
    }

    pub fn time_until(&self, deadline: u64) -> Duration {
        Duration::from_millis(deadline.saturating_sub(self.now_ms()))
    }

    /// A cell that is leaderless for this long is down, not just holding an election.
    pub fn leaderless_limit(&self) -> Duration {
        self.host.config().election.1 * LEADERLESS_ELECTIONS
    }

    fn outage(&self, cell: CellId) -> &Outage {
        self.outages.of(self.host.group_of(cell))
    }

    /// Records that the cell's leader has responded.
    pub fn end_outage(&self, cell: CellId) {
        self.outage(cell).end();
    }

    /// Records a redirect. For a cell without a live replica here, redirects are the only news of its leader.
    pub fn remember_leader(&self, cell: CellId, leader: NodeId) {
        if self.host.live_replica(cell).is_none() && self.host.leader_of(cell) != Some(leader) {
            self.host.hint_leader(cell, leader);
        }
    }

    /// Bounds local work like a remote request: a leader without a quorum holds its proposals indefinitely.
    pub async fn with_deadline<T>(
        &self,
        deadline: u64,
        work: Pin<&mut impl Future<Output = Result<T, Failure>>>,
    ) -> Result<T, Failure> {
        timer::timeout(self.time_until(deadline), work).await.unwrap_or(Err(Failure::UNKNOWN))
    }

    /// Sends one request to a peer. Fails with the peer's failure, with `Unavailable` if the request was never sent,
    /// or with `Unknown` if it may have been executed.
    pub async fn request(&self, node: NodeId, request: &PeerRequest, deadline: u64) -> Result<PeerResponse, Failure> {
        let deadline = Instant::now() + self.time_until(deadline);
        let parent = SpanContext::current();
        match self.host.request(node, |frame| encode_traced(request, parent, frame), deadline).await {
            Ok(body) => match decode(&body).map(PeerResponse::split_delay).map(super::bet_delay::pass_on) {
                Some(PeerResponse::Failed(failure)) => Err(failure),
                response => response.ok_or(Failure::UNAVAILABLE),
            },
            Err(RequestError::NotConnected(_) | RequestError::Refused(_)) => Err(Failure::UNAVAILABLE),
            Err(RequestError::Busy(_)) => Err(BUSY.into()),
            Err(RequestError::TooLarge(_)) if matches!(request, PeerRequest::Call { call, .. } if call.request.is_read()) =>
            {
                let message =
                    "The answer is too large to pass between nodes; ask for less at once, such as a page of orders.";
                Err(ApiError::Invalid(message.into()).into())
            }
            // The retry of a write that was executed has a smaller response.
            Err(RequestError::NoAnswer(_) | RequestError::TooLarge(_)) => Err(Failure::UNKNOWN),
        }
    }

    /// Waits for a response until the cell has a leader other than `node`: an election finishes before a dead
    /// connection times out. Only for idempotent requests, since `node` may have executed the request.
    pub async fn while_leading(
        &self,
        cell: CellId,
        node: NodeId,
        response: Pin<&mut impl Future<Output = Result<PeerResponse, Failure>>>,
    ) -> Result<PeerResponse, Failure> {
        let before = self.host.leader_of(cell);
        let mut moves = self.host.moves();
        let moved = async {
            // Once the host has stopped, only the response ends the wait.
            while moves.changed().await.is_ok() {
                let now = self.host.leader_of(cell);
                if now != before && now.is_some_and(|leader| leader != node) {
                    // Without a live replica here the new leader may be a guess, so `node` gets time to report that
                    // nothing happened. Boxed to keep each bet's future small.
                    if self.host.live_replica(cell).is_none() {
                        Box::pin(timer::sleep(self.host.config().heartbeat * UNCONFIRMED_LEADER_HEARTBEATS)).await;
                    }
                    return;
                }
            }
            std::future::pending().await
        };
        tokio::select! {
            biased;
            response = response => response,
            () = moved => Err(Failure::UNKNOWN),
        }
    }
}
