//! Broadcasts one cell's deltas to the subscribers on this node.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use stakehold_raft::limit;
use tokio::sync::broadcast;

use crate::{
    api::MarketDelta,
    domain::{listing::catalogue::MarketState, types::MarketId},
};

/// Deltas that a subscriber may lag before it gets a new image instead.
const LAG_MAX: usize = 1_024;

/// A delta, and the definition that it introduces.
pub type Update = (Arc<MarketDelta>, Option<Arc<MarketState>>);

#[derive(Debug, Default)]
pub struct FeedHub {
    markets: Mutex<BTreeMap<MarketId, broadcast::Sender<Update>>>,
}

impl FeedHub {
    pub fn has_subscribers(&self) -> bool {
        let markets = self.markets.lock().expect("the hub lock is not poisoned");
        markets.values().any(|sender| sender.receiver_count() > 0)
    }

    pub fn subscribe(&self, market: MarketId) -> broadcast::Receiver<Update> {
        let mut markets = self.markets.lock().expect("the hub lock is not poisoned");
        markets.retain(|_, sender| sender.receiver_count() > 0);
        markets.entry(market).or_insert_with(|| broadcast::channel(limit!(LAG_MAX, miniature = 4)).0).subscribe()
    }

    pub fn publish(&self, delta: &MarketDelta, definition: Option<&MarketState>) {
        let mut markets = self.markets.lock().expect("the hub lock is not poisoned");
        if let Some(sender) = markets.get(&delta.market)
            && sender.send((Arc::new(delta.clone()), definition.cloned().map(Arc::new))).is_err()
        {
            // The last subscriber has left.
            markets.remove(&delta.market);
        }
    }

    /// Closes all channels after a gap, so that every subscriber takes a new image.
    pub fn reset(&self) {
        self.markets.lock().expect("the hub lock is not poisoned").clear();
    }
}
