//! One subscriber's position in one market's feed.

use std::{fmt, sync::Arc, time::Duration};

use stakehold_raft::{reached, seldom, timer};
use tokio::{sync::broadcast, time::Instant};

use super::{BookReader, CellFeed, Feeds, STALE_AFTER, hub::Update, relay::Relay};
use crate::{
    api::{ApiError, BookView, MarketDelta},
    domain::{listing::catalogue::MarketState, types::MarketId},
    shell::{
        replica::CellReplica,
        router::{RETRY_PAUSE, Router},
    },
};

/// Time between checks that the source is current.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// One subscription to one market.
pub struct MarketFeed {
    router: Arc<Router>,
    feeds: Arc<Feeds>,
    leader: Arc<dyn BookReader>,
    source: Source,
    market: MarketId,
    deltas: broadcast::Receiver<Update>,
    /// The last sequence number delivered. `None` when an image is due.
    seen: Option<u64>,
    definition: Option<Arc<MarketState>>,
    next_check: Instant,
    /// Consecutive checks that found the source stale.
    failed_checks: u32,
}

/// An item of a [`MarketFeed`].
#[derive(Clone, Debug)]
pub enum FeedEvent {
    /// The whole book: at first, and whenever deltas were missed.
    Image(Box<BookView>),
    /// The change that follows the previous item.
    Delta(Arc<MarketDelta>),
}

pub enum Source {
    Local(Arc<CellFeed>),
    Relayed(Arc<Relay>),
}

impl Source {
    fn subscribe(&self, market: MarketId) -> broadcast::Receiver<Update> {
        match self {
            Self::Local(feed) => feed.hub.subscribe(market),
            Self::Relayed(relay) => relay.subscribe(market),
        }
    }

    /// Whether a change made now would arrive here.
    fn is_current(&self) -> bool {
        match self {
            Self::Local(feed) => !feed.replica.group.is_halted() && feed.replica.group.is_up_to_date(),
            Self::Relayed(relay) => relay.is_current(),
        }
    }
}

impl MarketFeed {
    pub(super) fn new(feeds: Arc<Feeds>, leader: Arc<dyn BookReader>, source: Source, market: MarketId) -> Self {
        // The image is taken later. Deltas that it already contains are skipped.
        let deltas = source.subscribe(market);
        Self {
            router: feeds.router.clone(),
            feeds,
            leader,
            source,
            market,
            deltas,
            seen: None,
            definition: None,
            next_check: Instant::now() + CHECK_INTERVAL,
            failed_checks: 0,
        }
    }

    /// The next image or delta. `None` if the market does not exist, or if this node has lost contact with its cell: it
    /// might show a suspended market as open, so the subscriber should move to another node.
    pub async fn next(&mut self) -> Option<FeedEvent> {
        if seldom!("feed.image_at_once") {
            self.seen = None;
        }
        loop {
            let time_left = self.time_left()?;
            let Some(seen) = self.seen else {
                // A follower may keep supplying deltas while the leader, which supplies the image, is unreachable.
                let book = timer::timeout(time_left, self.resubscribe()).await.ok()??;
                return Some(FeedEvent::Image(Box::new(book)));
            };
            let Ok(received) = timer::timeout_at(self.next_check, self.deltas.recv()).await else { continue };
            match received {
                Ok((delta, _)) if delta.sequence <= seen => {}
                Ok((delta, definition)) if delta.sequence == seen + 1 => {
                    self.seen = Some(delta.sequence);
                    self.definition = definition;
                    return Some(FeedEvent::Delta(delta));
                }
                // A gap: the replica installed a snapshot, or the subscriber was too slow.
                Ok(_) | Err(broadcast::error::RecvError::Lagged(_) | broadcast::error::RecvError::Closed) => {
                    reached!("feed.lagged");
                    self.seen = None;
                }
            }
        }
    }

    /// The definition that came with the last item. Every image has one, which may be newer than its
    /// book, and so has each delta that raised the market's version.
    pub fn definition(&self) -> Option<Arc<MarketState>> {
        self.definition.clone()
    }

    /// Time left before the feed counts as stale. It counts failed checks instead of elapsed time, because the state
    /// during a subscriber's own pauses is unknown.
    fn time_left(&mut self) -> Option<Duration> {
        let now = Instant::now();
        if now >= self.next_check {
            self.next_check = now + CHECK_INTERVAL;
            let is_current = self.source.is_current();
            self.failed_checks = if is_current { 0 } else { self.failed_checks + 1 };
        }
        STALE_AFTER.checked_sub(CHECK_INTERVAL * self.failed_checks).filter(|left| !left.is_zero())
    }

    /// Retries until it has an image. `None` if the market does not exist.
    async fn resubscribe(&mut self) -> Option<BookView> {
        loop {
            if matches!(&self.source, Source::Local(feed) if !self.feeds.is_attached(feed)) {
                self.source = self.feeds.source(self.market).ok()?;
            }
            // Subscribe first: the old channel may have been closed.
            self.deltas = self.source.subscribe(self.market);
            match self.image().await {
                Ok(book) => return Some(book),
                Err(ApiError::Refused(_)) => return None,
                // The leader is unreachable.
                Err(_) => timer::sleep(RETRY_PAUSE).await,
            }
        }
    }

    /// The current book. The next delta follows it.
    ///
    /// # Errors
    /// If the market does not exist, or its leader is needed and unreachable.
    pub async fn image(&mut self) -> Result<BookView, ApiError> {
        let good_until = self.router.default_deadline();
        let (book, definition) = match &self.source {
            Source::Local(feed) => {
                let book = self.local_book(&feed.replica, good_until).await?;
                (book, feed.replica.read(|cell| cell.markets().market_state(self.market)))
            }
            Source::Relayed(relay) => {
                relay.started().await?;
                self.leader.book(self.market, good_until).await?
            }
        };
        self.definition = definition.map(Arc::new);
        self.seen = Some(book.sequence);
        Ok(book)
    }

    async fn local_book(&self, replica: &CellReplica, good_until: u64) -> Result<BookView, ApiError> {
        if replica.read(|cell| cell.market(self.market).is_none()) {
            // If the leader knows the market, this replica is about to apply its creation.
            self.leader.book(self.market, good_until).await?;
        }
        loop {
            if let Some(book) = replica.read(|cell| cell.book(self.market)) {
                return Ok(book);
            }
            if self.router.now_ms() >= good_until {
                return Err(ApiError::Unavailable);
            }
            timer::sleep(RETRY_PAUSE).await;
        }
    }
}

impl fmt::Debug for MarketFeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MarketFeed").field("market", &self.market).field("seen", &self.seen).finish_non_exhaustive()
    }
}
