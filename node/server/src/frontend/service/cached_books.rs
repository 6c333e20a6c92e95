//! Reads books from this node's [feeds](super::feed) instead of from the markets' leaders.
//!
//! A read subscribes for a moment, and the feed then lingers as after any subscriber. [`CachedBooks`] limits the number
//! of feeds that reads keep alive in this way.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use stakehold_actors::{
    api::{ApiError, BookView},
    domain::{listing::catalogue::MarketState, types::MarketId},
};
use tokio::time::Instant;

use super::{Api, feed::LINGER};

/// Markets whose feeds this node keeps for cached reads.
const MARKETS_MAX: usize = 1_024;

#[derive(Debug)]
pub(crate) struct CachedBook {
    pub book: BookView,
    pub definition: Option<Arc<MarketState>>,
    /// Time since the book's last change, or since the feed's image if that is more recent.
    pub age: Duration,
}

/// The markets that were read lately.
#[derive(Debug, Default)]
pub(super) struct CachedBooks(Mutex<BTreeMap<MarketId, Slot>>);

#[derive(Debug, Default)]
struct Slot {
    /// Reads in progress.
    readers: usize,
    /// When the feed has ended at the latest, unless it is read again. `None` before the first successful read.
    until: Option<Instant>,
}

impl Slot {
    fn is_used(&self) -> bool {
        self.readers > 0 || self.until.is_some_and(|until| Instant::now() < until)
    }
}

/// Holds a market's slot during one read.
struct Reader<'a> {
    books: &'a CachedBooks,
    market: MarketId,
}

impl CachedBooks {
    fn slots(&self) -> MutexGuard<'_, BTreeMap<MarketId, Slot>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `None` if all slots hold other markets.
    fn enter(&self, market: MarketId) -> Option<Reader<'_>> {
        let mut slots = self.slots();
        if slots.len() >= MARKETS_MAX && !slots.contains_key(&market) {
            slots.retain(|_, slot| slot.is_used());
            if slots.len() >= MARKETS_MAX {
                return None;
            }
        }
        slots.entry(market).or_default().readers += 1;
        Some(Reader { books: self, market })
    }
}

impl Reader<'_> {
    /// Keeps the slot for as long as the feed can linger.
    fn keep(self) {
        self.books.slots().entry(self.market).and_modify(|slot| slot.until = Some(Instant::now() + 2 * LINGER));
    }
}

impl Drop for Reader<'_> {
    fn drop(&mut self) {
        self.books.slots().entry(self.market).and_modify(|slot| slot.readers -= 1);
    }
}

impl Api {
    /// `None` if this node keeps too many other books, or the feed has just ended or missed a change.
    pub(super) async fn cached_book(&self, market: MarketId) -> Result<Option<CachedBook>, ApiError> {
        let Some(reader) = self.cached_books.enter(market) else { return Ok(None) };
        let subscription = self.feeds.subscribe(market, None).await?;
        reader.keep();
        let latest = subscription.latest(self.clock.now_ms());
        Ok(latest.map(|((book, definition), age)| CachedBook { book, definition, age }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slot_is_held_during_a_read_and_while_its_feed_lingers() {
        let books = CachedBooks::default();
        let has_room = |market| books.enter(MarketId(market)).is_some();
        (1..MARKETS_MAX as u64).for_each(|market| books.enter(MarketId(market)).unwrap().keep());
        let failing = books.enter(MarketId(5_000)).unwrap();
        assert!(!has_room(5_001) && has_room(5_000) && has_room(1));
        drop(failing);
        books.enter(MarketId(5_001)).unwrap().keep();
        tokio::time::advance(LINGER).await;
        assert!(!has_room(5_002));
        tokio::time::advance(LINGER).await;
        assert!(has_room(5_002));
    }
}
