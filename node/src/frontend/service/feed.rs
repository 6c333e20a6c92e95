//! Fans a market's feed out to its subscribers.
//!
//! Subscribers share one hub per market, which holds the book and a ring buffer of recent changes. A subscription is a
//! cursor into that ring. A subscriber that falls behind the ring gets a new image, so it builds up no backlog.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak},
};

use bytes::Bytes;
use futures::StreamExt as _;
use stakehold_actors::{
    api::{ApiError, BookView, MarketDelta},
    domain::types::MarketId,
};
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::backend::{Backend, Lagged, MarketFeed};
use crate::protocol::book;

/// How many changes a subscriber may lag behind, or resume across.
pub const RING: usize = 512;

/// The markets that have subscribers on this node.
pub struct Feeds {
    backend: Arc<dyn Backend>,
    hubs: Mutex<BTreeMap<MarketId, Weak<Hub>>>,
}

impl std::fmt::Debug for Feeds {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Feeds").finish_non_exhaustive()
    }
}

/// A delta shared by all subscribers of its market.
#[derive(Debug)]
pub struct Change {
    pub delta: MarketDelta,
    encoded: OnceLock<Bytes>,
}

impl Change {
    /// Encodes the delta once for all subscribers. There is one cache slot, so all callers must use the same encoding.
    pub(in crate::frontend) fn encoded(&self, encode: impl FnOnce(&MarketDelta) -> Bytes) -> Bytes {
        self.encoded.get_or_init(|| encode(&self.delta)).clone()
    }
}

struct Hub {
    state: Mutex<State>,
    changed: watch::Sender<()>,
    _stop_forwarding: DropGuard,
}

struct State {
    book: BookView,
    /// Consecutive changes, ending at `book.sequence`. May be empty.
    ring: VecDeque<Arc<Change>>,
    ended: bool,
}

/// An item of a feed.
#[derive(Clone, Debug)]
pub enum Event {
    Image(BookView),
    Delta(Arc<Change>),
}

/// A subscriber's cursor.
pub struct Subscription {
    hub: Arc<Hub>,
    changed: watch::Receiver<()>,
    /// The next sequence number to deliver; `None` before the first image.
    next: Option<u64>,
}

impl std::fmt::Debug for Subscription {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Subscription").field("next", &self.next).finish_non_exhaustive()
    }
}

impl Feeds {
    pub fn new(backend: Arc<dyn Backend>) -> Self {
        Self { backend, hubs: Mutex::new(BTreeMap::new()) }
    }

    /// Subscribes to a market. Resumes after sequence number `last` if the ring reaches back that far, and otherwise
    /// starts with an image. Needs a tokio runtime.
    ///
    /// # Errors
    /// The error of [`Backend::feed`].
    pub async fn subscribe(&self, market: MarketId, last: Option<u64>) -> Result<Subscription, ApiError> {
        let hub = match self.live_hub(market) {
            Some(hub) => hub,
            None => {
                let feed = self.backend.feed(market).await?;
                // A concurrent subscriber may have created the hub during the await.
                self.live_hub(market).unwrap_or_else(|| self.create_hub(market, feed))
            }
        };
        let changed = hub.changed.subscribe();
        Ok(Subscription { hub, changed, next: last.map(|last| last.saturating_add(1)) })
    }

    fn live_hub(&self, market: MarketId) -> Option<Arc<Hub>> {
        lock(&self.hubs).get(&market).and_then(Weak::upgrade).filter(|hub| !lock(&hub.state).ended)
    }

    fn create_hub(&self, market: MarketId, feed: MarketFeed) -> Arc<Hub> {
        let mut hubs = lock(&self.hubs);
        hubs.retain(|_, hub| hub.strong_count() > 0);
        let hub = start(&self.backend, market, feed);
        hubs.insert(market, Arc::downgrade(&hub));
        hub
    }

    /// Number of markets with subscribers.
    pub fn followed(&self) -> usize {
        lock(&self.hubs).values().filter(|hub| hub.strong_count() > 0).count()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn start(backend: &Arc<dyn Backend>, market: MarketId, feed: MarketFeed) -> Arc<Hub> {
    let stop = CancellationToken::new();
    let state = State { book: feed.image.clone(), ring: VecDeque::new(), ended: false };
    let hub = Arc::new(Hub {
        state: Mutex::new(state),
        changed: watch::Sender::new(()),
        _stop_forwarding: stop.clone().drop_guard(),
    });
    let forward = forward(Arc::clone(backend), market, feed, Arc::downgrade(&hub));
    tokio::spawn(async move {
        tokio::select! { biased; () = stop.cancelled() => {} () = forward => {} }
    });
    hub
}

/// Forwards the backend's deltas to the hub until the last subscriber leaves or the backend ends the feed.
async fn forward(backend: Arc<dyn Backend>, market: MarketId, mut feed: MarketFeed, hub: Weak<Hub>) {
    loop {
        let next = feed.deltas.next().await;
        let Some(live) = hub.upgrade() else { return };
        let applied = match next {
            Some(Ok(delta)) => live.apply(delta),
            Some(Err(Lagged)) => false,
            None => return live.end(),
        };
        if !applied {
            drop(live);
            let new = backend.feed(market).await;
            let Some(live) = hub.upgrade() else { return };
            match new {
                Ok(new) => {
                    let mut state = lock(&live.state);
                    state.book = new.image.clone();
                    state.ring.clear();
                    feed = new;
                }
                Err(_) => return live.end(),
            }
            live.changed.send_replace(());
        }
    }
}

impl Hub {
    /// Returns false if the delta is out of sequence.
    fn apply(&self, delta: MarketDelta) -> bool {
        let mut state = lock(&self.state);
        if book::apply(&mut state.book, &delta).is_err() {
            return false;
        }
        if state.ring.len() == RING {
            state.ring.pop_front();
        }
        state.ring.push_back(Arc::new(Change { delta, encoded: OnceLock::new() }));
        drop(state);
        self.changed.send_replace(());
        true
    }

    fn end(&self) {
        lock(&self.state).ended = true;
        self.changed.send_replace(());
    }
}

impl Subscription {
    /// The next event, if one is ready.
    pub fn try_next(&mut self) -> Option<Event> {
        let state = lock(&self.hub.state);
        let sequence = state.book.sequence;
        let found = match self.next {
            Some(next) if next == sequence + 1 => return None,
            Some(next) => {
                let first = sequence + 1 - state.ring.len() as u64;
                let at = next.checked_sub(first).and_then(|at| usize::try_from(at).ok());
                at.and_then(|at| state.ring.get(at)).map(Arc::clone)
            }
            None => None,
        };
        let event = found.map_or_else(|| Event::Image(state.book.clone()), Event::Delta);
        let at = match &event {
            Event::Image(_) => sequence,
            Event::Delta(change) => change.delta.sequence,
        };
        self.next = Some(at + 1);
        Some(event)
    }

    /// Waits for the next event. Returns `None` once this node can no longer serve the market; the client should
    /// reconnect, possibly to another node.
    pub async fn next(&mut self) -> Option<Event> {
        loop {
            // Mark as seen first, so that a change after the check is not a lost wake-up.
            self.changed.borrow_and_update();
            if let Some(event) = self.try_next() {
                return Some(event);
            }
            if lock(&self.hub.state).ended {
                return None;
            }
            self.changed.changed().await.ok()?;
        }
    }
}
