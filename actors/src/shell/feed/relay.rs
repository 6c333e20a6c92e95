//! Long-polls another node's replica for a cell's market deltas. One poll per cell is in flight, however many
//! subscribers there are, and none without subscribers.
//!
//! Invariant: no delta is lost silently. A replica that cannot supply every delta after an index reports a gap, and all
//! subscribers take a new image. Images come from the leader, and only once the relay has a starting index.

use std::{
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use stakehold_raft::{CellId, NodeId, reached, timer};
use tokio::{
    sync::{broadcast, watch},
    time::Instant,
};

use super::{
    hub::{FeedHub, Update},
    recent::LONG_POLL,
};
use crate::{
    api::ApiError,
    domain::{listing::catalogue::MarketState, types::MarketId},
    shell::router::{
        RETRY_PAUSE, Router,
        rpc::{FeedBatch, PeerRequest, PeerResponse},
    },
};

const POLL_TIMEOUT_MS: u64 = 4_000;

pub struct Relay {
    router: Arc<Router>,
    cell: CellId,
    hub: FeedHub,
    /// Whether the polling task runs.
    polling: Mutex<bool>,
    /// Arrival of the latest batch. `None` until the relay has a starting index.
    last_batch: watch::Sender<Option<Instant>>,
}

impl Relay {
    pub fn new(router: Arc<Router>, cell: CellId) -> Self {
        Self { router, cell, hub: FeedHub::default(), polling: Mutex::new(false), last_batch: watch::Sender::new(None) }
    }

    /// The market's deltas from now on. Take an image next.
    pub fn subscribe(self: &Arc<Self>, market: MarketId) -> broadcast::Receiver<Update> {
        let mut polling = self.polling();
        let deltas = self.hub.subscribe(market);
        if !std::mem::replace(&mut *polling, true) {
            tokio::spawn(self.clone().run());
        }
        deltas
    }

    /// Whether a replica has answered a poll recently.
    pub fn is_current(&self) -> bool {
        self.last_batch.borrow().is_some_and(|at| at.elapsed() < 2 * LONG_POLL)
    }

    /// Waits until the relay has a starting index.
    pub async fn started(&self) -> Result<(), ApiError> {
        let mut last_batch = self.last_batch.subscribe();
        let timeout = Duration::from_millis(self.router.default_timeout_ms);
        match timer::timeout(timeout, last_batch.wait_for(Option::is_some)).await {
            Ok(Ok(_)) => Ok(()),
            _ => Err(ApiError::Unavailable),
        }
    }

    fn polling(&self) -> MutexGuard<'_, bool> {
        self.polling.lock().expect("the relay lock is not poisoned")
    }

    async fn run(self: Arc<Self>) {
        let (mut through, mut source) = (None, None);
        let mut failures = 0;
        while !self.stop_if_unused() {
            let Some((node, batch, definitions)) = self.poll(through, source, failures).await else {
                (source, failures) = (None, failures + 1);
                timer::sleep(RETRY_PAUSE).await;
                continue;
            };
            if batch.gap && through.is_some() {
                reached!("feed.relay_lost_touch");
                self.hub.reset();
            }
            for delta in &batch.deltas {
                reached!("feed.relayed");
                let belongs = |state: &&MarketState| {
                    (state.view.summary.market, state.sequence) == (delta.market, delta.sequence)
                };
                self.hub.publish(delta, definitions.iter().find(belongs));
            }
            (through, source) = (Some(batch.through), Some(node));
            self.last_batch.send_replace(Some(Instant::now()));
        }
    }

    fn stop_if_unused(&self) -> bool {
        let mut polling = self.polling();
        if !self.hub.has_subscribers() {
            *polling = false;
            self.last_batch.send_replace(None);
        }
        !*polling
    }

    async fn poll(
        &self,
        after: Option<u64>,
        source: Option<NodeId>,
        failures: usize,
    ) -> Option<(NodeId, FeedBatch, Vec<MarketState>)> {
        let node = self.choose_replica(source, failures)?;
        let deadline = self.router.now_ms() + POLL_TIMEOUT_MS;
        match self.router.request(node, &PeerRequest::Follow { cell: self.cell, after }, deadline).await {
            Ok(PeerResponse::FeedBatch(batch)) => Some((node, batch, Vec::new())),
            Ok(PeerResponse::FeedBatchWith(batch, definitions)) => Some((node, batch, definitions)),
            _ => None,
        }
    }

    /// Prefers the source of the last batch: other replicas have buffered nothing, so a change would cause a gap.
    /// Otherwise rotates through the replicas, from a start that differs between nodes.
    fn choose_replica(&self, source: Option<NodeId>, failures: usize) -> Option<NodeId> {
        let Router { host, world, .. } = &*self.router;
        let replicas = host.replicas_of(self.cell).into_iter();
        let connected: Vec<NodeId> =
            replicas.filter(|node| *node != world.node && world.net.connected(*node)).collect();
        if source.is_some_and(|node| connected.contains(&node)) {
            return source;
        }
        connected.get((usize::from(world.node.0) + failures).checked_rem(connected.len())?).copied()
    }
}
