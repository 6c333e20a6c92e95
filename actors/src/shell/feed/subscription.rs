//! A market's changes, from any replica as it applies: an image, then deltas with a sequence
//! number. Whoever applies them in order has exactly the book. Where no replica keeps up, they come
//! by a [`Relay`].

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use stakehold_raft::{limit, mistake, reached, seldom, timer};
use tokio::{sync::broadcast, time::Instant};

use super::{
    desk::Desk,
    exchange::{Exchange, RETRY},
    relay::Relay,
};
use crate::{
    api::{ApiError, BookView, MarketDelta},
    domain::types::{MarketId, Refusal},
};

/// Deltas that a subscriber may be behind before it gets a new image instead.
const KEPT: usize = 1_024;
/// Out of touch with a cell for longer than any usual election takes, a node may have an old book of its markets.
pub(super) const OUT_OF_TOUCH: Duration = Duration::from_secs(5);
/// Between two looks whether it is.
const LOOK: Duration = Duration::from_secs(1);

/// What a subscriber sees next.
#[derive(Clone, Debug)]
pub enum FeedEvent {
    /// The whole book: at first, and whenever deltas were missed.
    Image(Box<BookView>),
    /// The change that follows what was seen before.
    Delta(Arc<MarketDelta>),
}

/// One subscription to one market.
#[derive(Debug)]
pub struct MarketFeed {
    exchange: Arc<Exchange>,
    source: Source,
    market: MarketId,
    deltas: broadcast::Receiver<Arc<MarketDelta>>,
    /// Sequence of what the subscriber has; `None` before the first image.
    seen: Option<u64>,
    /// When it is next looked at whether the node is in touch, and how often in a row it was not.
    next_look: Instant,
    looks_in_vain: u32,
}

#[derive(Debug)]
enum Source {
    Here(Arc<Desk>),
    Elsewhere(Arc<Relay>),
}

impl Source {
    fn channel(&self, exchange: &Arc<Exchange>, market: MarketId) -> broadcast::Receiver<Arc<MarketDelta>> {
        match self {
            Self::Here(desk) => desk.feeds.channel(market),
            Self::Elsewhere(relay) => relay.channel(exchange, market),
        }
    }

    /// Whether what changes now would be seen here.
    fn is_in_touch(&self) -> bool {
        match self {
            Self::Here(desk) => !desk.group().is_halted() && desk.group().is_up_to_date(),
            Self::Elsewhere(relay) => relay.is_told(),
        }
    }
}

impl MarketFeed {
    pub(super) fn here(exchange: &Arc<Exchange>, desk: &Arc<Desk>, market: MarketId) -> Result<Self, ApiError> {
        if mistake!("feed.refused_where_a_replica_is") {
            return Err(ApiError::Refused(Refusal::UnknownMarket));
        }
        Ok(Self::new(exchange, Source::Here(desk.clone()), market))
    }

    pub(super) fn elsewhere(exchange: &Arc<Exchange>, relay: &Arc<Relay>, market: MarketId) -> Self {
        Self::new(exchange, Source::Elsewhere(relay.clone()), market)
    }

    fn new(exchange: &Arc<Exchange>, source: Source, market: MarketId) -> Self {
        // The image is taken after this: what was applied in between is in both, and skipped.
        let deltas = source.channel(exchange, market);
        Self {
            exchange: exchange.clone(),
            source,
            market,
            deltas,
            seen: None,
            next_look: Instant::now() + LOOK,
            looks_in_vain: 0,
        }
    }

    /// The next image or delta. `None` when there is no such market, or this node has been out of touch with its cell
    /// for some time: it would show a market as open that others know is not, and the subscriber had better follow
    /// elsewhere.
    pub async fn next(&mut self) -> Option<FeedEvent> {
        if seldom!("feed.image_at_once") {
            self.seen = None;
        }
        loop {
            let patience = self.patience()?;
            let Some(seen) = self.seen else {
                // Changes may go on coming from a follower while the leader, who has the image, is out of reach.
                let patience = if mistake!("feed.waits_long_for_an_image") { 100 * patience } else { patience };
                let book = timer::timeout(patience, self.begin_anew()).await.ok()??;
                return Some(FeedEvent::Image(Box::new(book)));
            };
            let Ok(received) = timer::timeout_at(self.next_look, self.deltas.recv()).await else { continue };
            match received {
                Ok(delta) if delta.sequence <= seen && !mistake!("feed.delta_out_of_order") => {}
                Ok(delta) if delta.sequence == seen + 1 || mistake!("feed.delta_out_of_order") => {
                    self.seen = Some(delta.sequence);
                    return Some(FeedEvent::Delta(delta));
                }
                // A gap: the replica jumped (a snapshot was installed), or we were too slow.
                Ok(_) | Err(broadcast::error::RecvError::Lagged(_) | broadcast::error::RecvError::Closed) => {
                    reached!("feed.lagged");
                    self.seen = None;
                }
            }
        }
    }

    /// For how much longer the node may be out of touch, if at all. Looks are counted and not the time: of a
    /// subscriber's own pauses nothing is known.
    fn patience(&mut self) -> Option<Duration> {
        let now = Instant::now();
        if now >= self.next_look {
            self.next_look = now + LOOK;
            let is_in_touch = self.source.is_in_touch() || mistake!("feed.goes_on_out_of_touch");
            self.looks_in_vain = if is_in_touch { 0 } else { self.looks_in_vain + 1 };
        }
        OUT_OF_TOUCH.checked_sub(LOOK * self.looks_in_vain).filter(|left| !left.is_zero())
    }

    /// Tries until there is an image; `None` when there is no such market.
    async fn begin_anew(&mut self) -> Option<BookView> {
        loop {
            // Before the image: what was listened to may have ended without a word.
            self.deltas = self.source.channel(&self.exchange, self.market);
            match self.image().await {
                Ok(book) => return Some(book),
                Err(ApiError::Refused(_)) => return None,
                // Whoever knows the book cannot be reached.
                Err(_) => timer::sleep(RETRY).await,
            }
        }
    }

    /// The book as it is now; the next delta is the one that follows it.
    ///
    /// # Errors
    /// When there is no such market, or nobody who can be reached knows its book.
    pub async fn image(&mut self) -> Result<BookView, ApiError> {
        let book = match &self.source {
            Source::Here(desk) => match desk.read(|cell| cell.book(self.market)) {
                Some(book) => book,
                None => self.exchange.book_to_come(desk, self.market).await?,
            },
            Source::Elsewhere(relay) => relay.image(&self.exchange, self.market).await?,
        };
        self.seen = Some(book.sequence + u64::from(mistake!("feed.image_skips_one")));
        Ok(book)
    }
}

impl Exchange {
    /// The book of a market that this replica does not have: if there is one, it was created just now or while the
    /// replica was away, and will soon be here.
    async fn book_to_come(self: &Arc<Self>, desk: &Desk, market: MarketId) -> Result<BookView, ApiError> {
        let good_until = self.usual_deadline();
        self.book_at_leader(market, good_until).await?;
        loop {
            if let Some(book) = desk.read(|cell| cell.book(market)) {
                return Ok(book);
            }
            if self.world.clock.now_ms() >= good_until {
                return Err(ApiError::Unavailable);
            }
            timer::sleep(RETRY).await;
        }
    }
}

/// The subscribers of one cell's markets.
#[derive(Debug, Default)]
pub(super) struct FeedHub {
    markets: Mutex<BTreeMap<MarketId, broadcast::Sender<Arc<MarketDelta>>>>,
}

impl FeedHub {
    /// Whether anybody follows one of the markets.
    pub(super) fn followed(&self) -> bool {
        let markets = self.markets.lock().expect("no panic while held");
        markets.values().any(|sender| sender.receiver_count() > 0)
    }

    pub(super) fn channel(&self, market: MarketId) -> broadcast::Receiver<Arc<MarketDelta>> {
        let mut markets = self.markets.lock().expect("no panic while held");
        markets.retain(|_, sender| sender.receiver_count() > 0);
        markets.entry(market).or_insert_with(|| broadcast::channel(limit!(KEPT, miniature = 4)).0).subscribe()
    }

    pub(super) fn publish(&self, delta: &MarketDelta) {
        let mut markets = self.markets.lock().expect("no panic while held");
        if let Some(sender) = markets.get(&delta.market)
            && sender.send(Arc::new(delta.clone())).is_err()
        {
            // Nobody listens any more.
            markets.remove(&delta.market);
        }
    }

    /// Deltas were missed: everyone takes a new image.
    pub(super) fn reset(&self) {
        self.markets.lock().expect("no panic while held").clear();
    }
}
