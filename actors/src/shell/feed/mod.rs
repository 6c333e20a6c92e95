//! Market feeds: an image of the book, then numbered deltas that reproduce it exactly.
//!
//! Any replica serves them as it applies entries. A node without a current replica gets them through a [`relay`].

mod hub;
mod recent;
mod relay;
pub mod subscription;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::future::BoxFuture;
use stakehold_raft::CellId;

use self::{
    hub::FeedHub,
    recent::RecentDeltas,
    relay::Relay,
    subscription::{MarketFeed, Source},
};
use super::{
    failure::Failure,
    replica::{CellReplica, EffectObserver, LocalCells},
    router::{Router, rpc::PeerResponse},
};
use crate::{
    api::{ApiError, BookView, MarketDelta},
    domain::{command::Effect, listing::catalogue::MarketState, types::MarketId},
};

/// Time without contact to a cell after which its books count as stale. Longer than a normal election.
const STALE_AFTER: Duration = Duration::from_secs(5);

pub struct Feeds {
    router: Arc<Router>,
    pub local: LocalCells<CellFeed>,
    /// One for every cell. A relay is idle until it has a subscriber.
    relays: BTreeMap<CellId, Arc<Relay>>,
}

/// Reads a market's book and definition at its cell's leader.
pub trait BookReader: Send + Sync {
    fn book(
        &self,
        market: MarketId,
        good_until: u64,
    ) -> BoxFuture<'_, Result<(BookView, Option<MarketState>), ApiError>>;
}

impl Feeds {
    pub fn new(router: Arc<Router>) -> Self {
        let relays = router.cells.all().map(|cell| (cell, Arc::new(Relay::new(router.clone(), cell)))).collect();
        Self { router, local: LocalCells::default(), relays }
    }

    pub fn subscribe(self: &Arc<Self>, market: MarketId, leader: Arc<dyn BookReader>) -> Result<MarketFeed, ApiError> {
        Ok(MarketFeed::new(self.clone(), leader, self.source(market)?, market))
    }

    fn is_attached(&self, feed: &Arc<CellFeed>) -> bool {
        self.local.get(feed.replica.id).is_some_and(|current| Arc::ptr_eq(&current, feed))
    }

    fn source(&self, market: MarketId) -> Result<Source, ApiError> {
        let cell = self.router.market_cell(market)?;
        let source = match self.local.live(cell) {
            Ok(_) if self.router.host.is_cut_off(cell, STALE_AFTER) => return Err(ApiError::Unavailable),
            Ok(feed) if !feed.replica.group.is_behind() => Source::Local(feed.clone()),
            _ => Source::Relayed(self.relays.get(&cell).ok_or(ApiError::Unavailable)?.clone()),
        };
        Ok(source)
    }

    /// Serves another node's relay. Fails if this replica is behind, or has no deltas and cannot be sure that there
    /// are none.
    pub async fn serve_relay(&self, cell: CellId, after: Option<u64>) -> Result<PeerResponse, Failure> {
        let feed = self.local.live(cell)?;
        let group = &feed.replica.group;
        if group.is_behind() {
            return Err(Failure::NotLeader(None));
        }
        let was_up_to_date = group.is_up_to_date();
        let (batch, definitions) = feed.recent.since(after).await;
        if after == Some(batch.through) && !was_up_to_date && !group.is_up_to_date() {
            return Err(Failure::NotLeader(None));
        }
        Ok(if definitions.is_empty() {
            PeerResponse::FeedBatch(batch)
        } else {
            PeerResponse::FeedBatchWith(batch, definitions)
        })
    }
}

/// Publishes a local replica's deltas to subscribers and relays.
pub struct CellFeed {
    replica: Arc<CellReplica>,
    hub: FeedHub,
    recent: RecentDeltas,
    /// Waits here for its delta, which is the next effect.
    definition: Mutex<Option<Box<MarketState>>>,
}

impl CellFeed {
    pub fn new(replica: Arc<CellReplica>) -> Self {
        Self { replica, hub: FeedHub::default(), recent: RecentDeltas::default(), definition: Mutex::default() }
    }

    /// Has subscribers and relays look for another source, once the replica is retired.
    pub fn close(&self) {
        self.skipped_to(0);
    }
}

impl AsRef<CellReplica> for CellFeed {
    fn as_ref(&self) -> &CellReplica {
        &self.replica
    }
}

impl EffectObserver for CellFeed {
    fn effect(&self, effect: &Effect) {
        let definition = || self.definition.lock().expect("the definition lock is not poisoned");
        match effect {
            Effect::Redefined(state) => *definition() = Some(state.clone()),
            Effect::Market(delta) => self.hub.publish(delta, definition().take().as_deref()),
            _ => {}
        }
    }

    fn entry_applied(&self, index: u64, effects: &[Effect]) {
        self.recent.record(index, updates(effects));
    }

    fn skipped_to(&self, applied: u64) {
        self.hub.reset();
        self.recent.restart_at(applied);
    }
}

/// An entry's deltas, each with the definition that it introduces.
fn updates(effects: &[Effect]) -> impl Iterator<Item = (&MarketDelta, Option<&MarketState>)> {
    effects.iter().enumerate().filter_map(|(at, effect)| match (effects[..at].last(), effect) {
        (Some(Effect::Redefined(state)), Effect::Market(delta)) => Some((delta, Some(&**state))),
        (_, Effect::Market(delta)) => Some((delta, None)),
        _ => None,
    })
}
