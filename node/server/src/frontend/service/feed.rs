//! Fans a market's feed out to its subscribers.
//!
//! Subscribers share one hub per market, which holds the book and a ring buffer of recent changes. A subscription is a
//! cursor into that ring. A subscriber that falls behind the ring gets a new image, so it builds up no backlog.
//! A hub outlives its last subscriber for a while, so that a lone one can resume too.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak},
    time::Duration,
};

use bytes::Bytes;
use futures::StreamExt as _;
use stakehold_actors::{
    api::{ApiError, BookView, MarketDelta},
    domain::{listing::catalogue::MarketState, types::MarketId},
};
use tokio::{sync::watch, time::Instant};

use super::backend::{Backend, Defined, Lagged, MarketFeed};
use crate::protocol::book;

/// How many changes a subscriber may lag behind, or resume across.
pub(crate) const RING: usize = 512;
/// A hub is dropped after one to two such periods without subscribers.
pub(crate) const LINGER: Duration = Duration::from_secs(30);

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
    /// Present if this change raised the market's version.
    pub definition: Option<Arc<MarketState>>,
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
}

struct State {
    book: BookView,
    definition: Option<Arc<MarketState>>,
    /// Consecutive changes, ending at `book.sequence`. May be empty.
    ring: VecDeque<Arc<Change>>,
    /// When the backend's latest image arrived. `None` from a gap until the next one.
    image_at: Option<Instant>,
    ended: bool,
    /// A subscriber has left in the current [`LINGER`] period.
    was_left: bool,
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
        let next = last.map(|last| last.saturating_add(1));
        let join = |hubs: &BTreeMap<MarketId, Weak<Hub>>| hubs.get(&market)?.upgrade()?.join(next);
        if let Some(subscription) = join(&lock(&self.hubs)) {
            return Ok(subscription);
        }
        let feed = self.backend.feed(market).await?;
        let mut hubs = lock(&self.hubs);
        // A concurrent subscriber may have created the hub meanwhile.
        Ok(join(&hubs).unwrap_or_else(|| {
            hubs.retain(|_, hub| hub.strong_count() > 0);
            let hub = start(&self.backend, market, feed);
            hubs.insert(market, Arc::downgrade(&hub));
            hub.subscription(next)
        }))
    }

    /// Number of markets with subscribers.
    pub(crate) fn followed(&self) -> usize {
        lock(&self.hubs).values().filter_map(Weak::upgrade).filter(|hub| !hub.changed.is_closed()).count()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn start(backend: &Arc<dyn Backend>, market: MarketId, feed: MarketFeed) -> Arc<Hub> {
    let (book, definition) = feed.image.clone();
    let state = State {
        book,
        definition,
        ring: VecDeque::new(),
        image_at: Some(Instant::now()),
        ended: false,
        was_left: false,
    };
    let hub = Arc::new(Hub { state: Mutex::new(state), changed: watch::Sender::new(()) });
    let (backend, owned) = (Arc::clone(backend), Arc::clone(&hub));
    tokio::spawn(async move {
        tokio::select! { biased; () = owned.abandoned() => {} () = forward(&*backend, market, feed, &owned) => {} }
        owned.end();
    });
    hub
}

/// Forwards the backend's deltas to the hub until the backend ends the feed.
async fn forward(backend: &dyn Backend, market: MarketId, mut feed: MarketFeed, hub: &Hub) {
    while let Some(next) = feed.deltas.next().await {
        let applied = match next {
            Ok(delta) => hub.apply(delta),
            Err(Lagged) => false,
        };
        if !applied {
            lock(&hub.state).image_at = None;
            let Ok(new) = backend.feed(market).await else { return };
            feed = new;
            let mut state = lock(&hub.state);
            (state.book, state.definition) = feed.image.clone();
            state.ring.clear();
            state.image_at = Some(Instant::now());
            drop(state);
            hub.changed.send_replace(());
        }
    }
}

impl Hub {
    /// `None` if the hub has ended. The lock keeps it from being abandoned between the check and the subscription.
    fn join(self: &Arc<Self>, next: Option<u64>) -> Option<Subscription> {
        let state = lock(&self.state);
        (!state.ended).then(|| self.subscription(next))
    }

    fn subscription(self: &Arc<Self>, next: Option<u64>) -> Subscription {
        Subscription { hub: Arc::clone(self), changed: self.changed.subscribe(), next }
    }

    /// Returns false if the delta is out of sequence.
    fn apply(&self, (delta, definition): Defined<MarketDelta>) -> bool {
        let mut state = lock(&self.state);
        if book::apply(&mut state.book, &delta).is_err() {
            return false;
        }
        if state.ring.len() == RING {
            state.ring.pop_front();
        }
        if definition.is_some() {
            state.definition.clone_from(&definition);
        }
        state.ring.push_back(Arc::new(Change { delta, definition, encoded: OnceLock::new() }));
        drop(state);
        self.changed.send_replace(());
        true
    }

    async fn abandoned(&self) {
        loop {
            tokio::time::sleep(LINGER).await;
            let mut state = lock(&self.state);
            if !std::mem::take(&mut state.was_left) && self.changed.is_closed() {
                state.ended = true;
                return;
            }
        }
    }

    fn end(&self) {
        lock(&self.state).ended = true;
        self.changed.send_replace(());
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        lock(&self.hub.state).was_left = true;
    }
}

impl Subscription {
    /// The market's latest definition.
    pub(super) fn definition(&self) -> Option<Arc<MarketState>> {
        lock(&self.hub.state).definition.clone()
    }

    /// The hub's book, and the time since its last change or image. `None` after the feed's end, and during a gap.
    pub(super) fn latest(&self, now_ms: u64) -> Option<(Defined<BookView>, Duration)> {
        let state = lock(&self.hub.state);
        let since_image = state.image_at.filter(|_| !state.ended)?.elapsed();
        // By the leader's stamp, so that a change which arrives late counts as old.
        let since_change = state.ring.back().map(|last| Duration::from_millis(now_ms.saturating_sub(last.delta.at)));
        let age = since_change.map_or(since_image, |since_change| since_change.min(since_image));
        Some(((state.book.clone(), state.definition.clone()), age))
    }

    /// Waits until the hub has reached a sequence number.
    pub(super) async fn reached(&mut self, sequence: u64) {
        while lock(&self.hub.state).book.sequence < sequence && self.changed.changed().await.is_ok() {}
    }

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
                // Another thread may have added a last change since the check.
                return self.try_next();
            }
            self.changed.changed().await.ok()?;
        }
    }
}
