//! Keeps the latest [`Snapshot`] of each market that has a subscriber on this node.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use stakehold_actors::{
    api::{ApiError, Principal},
    domain::types::MarketId,
};
use tokio::{
    sync::{Notify, watch},
    time::sleep,
};

use super::snapshot::Snapshot;
use crate::frontend::{
    exchange_api::stream::reads::{RETRY_PAUSE, Reader, is_settled},
    service::{
        Api,
        feed::{Change, Event},
    },
};

/// The least time between two reads of a market's starting prices. Each runs its auctions.
const PROJECTION_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone, Default)]
pub struct Mirrors(Arc<Mutex<BTreeMap<MarketId, watch::Sender<Mirrored>>>>);

pub type Mirror = watch::Receiver<Mirrored>;

#[derive(Clone, Default)]
pub struct Mirrored {
    /// `None` until the first read. An update copies it only if a subscriber holds it.
    pub snapshot: Option<Arc<Snapshot>>,
    /// False while the node has no feed of the market.
    pub is_live: bool,
}

impl Mirrors {
    /// The mirror of an existing market, once it has reached this version and feed sequence.
    pub async fn follow(&self, api: &Arc<Api>, market: MarketId, seen: (u64, u64)) -> Mirror {
        let mut mirror = self.senders().entry(market).or_insert_with(|| self.start(api, market)).subscribe();
        let has_reached = |snapshot: &Snapshot| (snapshot.state.version, snapshot.book.sequence) >= seen;
        // The sender outlives its receivers.
        drop(mirror.wait_for(|mirrored| mirrored.snapshot.as_deref().is_some_and(has_reached)).await);
        mirror
    }

    fn start(&self, api: &Arc<Api>, market: MarketId) -> watch::Sender<Mirrored> {
        let out = watch::Sender::default();
        // The data is public and shared, so no account pays for it.
        let reader = Reader { api: api.clone(), who: Principal::Operator };
        let (mirrors, keeper) = (self.clone(), Keeper { reader, market, out: out.clone(), reprice: Notify::new() });
        tokio::spawn(async move {
            tokio::select! {
                () = mirrors.remove_when_unused(market, &keeper.out) => {}
                () = keeper.keep_book() => {}
                () = keeper.keep_starting_prices() => {}
            }
        });
        out
    }

    async fn remove_when_unused(&self, market: MarketId, sender: &watch::Sender<Mirrored>) {
        loop {
            sender.closed().await;
            let mut senders = self.senders();
            // A subscriber may have come before the lock.
            if sender.is_closed() {
                senders.remove(&market);
                return;
            }
        }
    }

    fn senders(&self) -> MutexGuard<'_, BTreeMap<MarketId, watch::Sender<Mirrored>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct Keeper {
    reader: Reader,
    market: MarketId,
    out: watch::Sender<Mirrored>,
    /// Signals that the starting prices may have changed.
    reprice: Notify,
}

impl Keeper {
    async fn keep_book(&self) {
        loop {
            let outcome = self.follow_feed().await;
            tracing::debug!(market = %self.market, ?outcome, "a stream's feed has ended");
            self.mark_stale();
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn follow_feed(&self) -> Result<(), ApiError> {
        let mut feed = self.reader.api.feeds.subscribe(self.market, None).await?;
        while let Some(event) = feed.next().await {
            let is_applied = match event {
                // A feed's image lacks the traded volume.
                Event::Image(_) => false,
                Event::Delta(change) => self.apply(&change).await?,
            };
            if !is_applied {
                self.mark_stale();
                let snapshot = Some(Arc::new(self.load().await?));
                self.out.send_replace(Mirrored { snapshot, is_live: true });
            }
        }
        Ok(())
    }

    /// Returns false if the change is out of sequence.
    async fn apply(&self, Change { delta, definition, .. }: &Change) -> Result<bool, ApiError> {
        // Subscribers leave a settled market at once, so its last starting prices cannot follow later.
        if definition.as_ref().is_some_and(|state| is_settled(state) && state.catalogue.flags.starting_price) {
            self.read_starting_prices().await?;
        }
        Ok(self.update(|snapshot| {
            if snapshot.awaits_starting_prices() {
                self.reprice.notify_one();
            }
            snapshot.apply(delta, definition.as_ref()).is_ok()
        }))
    }

    async fn load(&self) -> Result<Snapshot, ApiError> {
        loop {
            let (depth, state) = tokio::try_join!(self.reader.depth(self.market), self.reader.state(self.market))?;
            if depth.version == state.version {
                let mut snapshot = Snapshot::new(*depth, *state, self.reader.selections(self.market).await?);
                if snapshot.state.catalogue.flags.starting_price {
                    snapshot.set_starting_prices(self.reader.starting_prices(self.market).await?);
                }
                return Ok(snapshot);
            }
        }
    }

    async fn keep_starting_prices(&self) {
        loop {
            self.reprice.notified().await;
            if self.read_starting_prices().await.is_err() {
                self.reprice.notify_one();
            }
            sleep(PROJECTION_INTERVAL).await;
        }
    }

    async fn read_starting_prices(&self) -> Result<(), ApiError> {
        let prices = self.reader.starting_prices(self.market).await?;
        self.update(|snapshot| snapshot.set_starting_prices(prices));
        Ok(())
    }

    /// Wakes the subscribers if `change` returns true.
    fn update(&self, change: impl FnOnce(&mut Snapshot) -> bool) -> bool {
        self.out.send_if_modified(|mirrored| mirrored.snapshot.as_mut().map(Arc::make_mut).is_some_and(change))
    }

    fn mark_stale(&self) {
        self.out.send_if_modified(|mirrored| std::mem::take(&mut mirrored.is_live));
    }
}
