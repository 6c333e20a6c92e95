//! Checks market feeds on every node. Applying a feed's changes in order must yield exactly the committed book, within
//! a bounded time.

use std::collections::BTreeMap;

use stakehold_actors::{api::BookView, domain::types::MarketId, shell::FeedEvent};
use stakehold_raft::{CellId, NodeId};
use tokio::task::AbortHandle;

use crate::{books::Books, oracles::Violation};

/// A node is out of touch for five seconds before it ends a feed: surely for so many virtual microseconds, where it
/// looks once a second by timers that may run fast.
const OUT_OF_TOUCH_US: u64 = 2_500_000;

/// Followers, by node and market.
#[derive(Debug, Default)]
pub struct Feeds {
    followers: BTreeMap<(NodeId, MarketId), Follower>,
    /// Of those who [ask anew](Self::ask_anew): the sequence that their first image must have at least.
    owed: BTreeMap<(NodeId, MarketId), u64>,
}

#[derive(Debug)]
struct Follower {
    /// As it has been rebuilt. None: nothing was told yet.
    book: Option<BookView>,
    /// The node's task that follows.
    follows: AbortHandle,
    /// A sequence that was committed, and when that was seen, in virtual microseconds.
    noted: Option<(u64, u64)>,
    /// Likewise, until he has been told of it.
    lacks: Option<(u64, u64)>,
    /// Changes come through another node.
    relayed: bool,
    /// When he came, or his node last had no excuse for sending him away.
    in_touch: u64,
}

impl Feeds {
    pub fn follows(&self, node: NodeId, market: MarketId) -> bool {
        self.followers.contains_key(&(node, market))
    }

    pub fn begin(&mut self, place: (NodeId, MarketId), follows: AbortHandle, now: u64, relayed: bool) {
        self.followers
            .insert(place, Follower { book: None, follows, noted: None, lacks: None, relayed, in_touch: now });
    }

    pub fn places(&self) -> Vec<(NodeId, MarketId)> {
        self.followers.keys().copied().collect()
    }

    /// Nothing keeps the node from knowing what the market does.
    pub fn note_in_touch(&mut self, place: (NodeId, MarketId), now: u64) {
        self.followers.entry(place).and_modify(|follower| follower.in_touch = now);
    }

    /// What the follower lacks so far is no fault of his node's.
    pub fn excuse(&mut self, place: (NodeId, MarketId)) {
        self.followers.entry(place).and_modify(|follower| follower.lacks = None);
    }

    /// A look at how old a follower's book is. `patience_us` says how old it may be, by whether it is relayed.
    ///
    /// # Errors
    /// When it is older.
    pub fn keeps_up(
        &mut self,
        (node, market): (NodeId, MarketId),
        now: u64,
        patience_us: impl Fn(bool) -> u64,
        books: &Books,
    ) -> Result<(), Violation> {
        let committed = market.cell().and_then(|cell| books.cell(CellId(cell)).market(market));
        let (Some(Follower { book: Some(book), lacks, relayed, .. }), Some(committed)) =
            (self.followers.get_mut(&(node, market)), committed)
        else {
            return Ok(());
        };
        lacks.take_if(|(sequence, _)| *sequence <= book.sequence);
        let (sequence, since) = *lacks.get_or_insert((committed.sequence(), now));
        if now - since <= patience_us(*relayed) {
            return Ok(());
        }
        let (has, ms) = (book.sequence, (now - since) / 1_000);
        let message = format!("{node} leaves a follower of {market} at change {has}; {sequence} was {ms} ms ago");
        Err(Violation::new("Feed", message))
    }

    /// The node has ended a feed.
    ///
    /// # Errors
    /// When it cannot have been out of touch for long.
    pub fn note_sent_away(&mut self, (node, market): (NodeId, MarketId), now: u64) -> Result<(), Violation> {
        match self.followers.remove(&(node, market)) {
            Some(follower) if now < follower.in_touch + OUT_OF_TOUCH_US => {
                Err(Violation::new("Feed", format!("{node} sends a follower of {market} away, and has no reason")))
            }
            _ => Ok(()),
        }
    }

    /// Some go away, in the middle of whatever their node does for them.
    pub fn leave(&mut self, goes: impl Fn(NodeId, MarketId) -> bool) {
        let gone = self.followers.extract_if(.., |(node, market), _| goes(*node, *market));
        gone.for_each(|(_, follower)| follower.follows.abort());
    }

    /// Followers of a cell's markets on a node go away if they lack what was committed by `known`. The next ones there must
    /// be shown that.
    pub fn ask_anew(&mut self, (node, cell): (NodeId, CellId), (now, known): (u64, u64), books: &Books) {
        self.followers.retain(|&(at, market), follower| {
            let Some(committed) = books.cell(cell).market(market).filter(|_| at == node) else { return true };
            let old = follower.noted.take_if(|(_, seen)| *seen <= known).map(|(sequence, _)| sequence);
            follower.noted.get_or_insert((committed.sequence(), now));
            let lacks = old.filter(|old| follower.book.as_ref().is_some_and(|book| book.sequence < *old));
            if let Some(sequence) = lacks {
                follower.follows.abort();
                self.owed.insert((node, market), sequence);
            }
            lacks.is_none()
        });
    }

    /// The node's followers are cut off with it.
    pub fn end(&mut self, node: NodeId) {
        self.followers.retain(|(at, _), _| *at != node);
        self.owed.retain(|(at, _), _| *at != node);
    }

    /// A follower was told something. `calm`: nothing gets in between any more, so that nobody needs to begin anew.
    ///
    /// # Errors
    /// When it does not follow what was told before, or makes another book than the committed one.
    pub fn hear(
        &mut self,
        (node, market): (NodeId, MarketId),
        event: &FeedEvent,
        calm: bool,
        books: &Books,
    ) -> Result<(), Violation> {
        // What a node told last may be for somebody who is gone.
        let Some(Follower { book: rebuilt, .. }) = self.followers.get_mut(&(node, market)) else { return Ok(()) };
        if let FeedEvent::Image(book) = event
            && let Some(owed) = self.owed.remove(&(node, market)).filter(|owed| book.sequence < *owed)
        {
            let shown = book.sequence;
            let message = format!("{node} shows a new follower {market} as of change {shown}; {owed} was seconds ago");
            return Err(Violation::new("Feed", message));
        }
        match (event, rebuilt.as_mut()) {
            (FeedEvent::Image(_), Some(_)) if calm => {
                let message =
                    format!("{node} told a follower of {market} all of the book anew, and nothing was missed");
                return Err(Violation::new("Feed", message));
            }
            (FeedEvent::Image(book), _) => *rebuilt = Some((**book).clone()),
            (FeedEvent::Delta(delta), Some(book)) => stakehold_common::protocol::book::apply(book, delta)
                .map_err(|gap| Violation::new("Feed", format!("{node} told a follower of {market}: {gap}")))?,
            (FeedEvent::Delta(delta), None) => {
                let message = format!("{node} told change {} of {market} before any image", delta.sequence);
                return Err(Violation::new("Feed", message));
            }
        }
        self.compare(node, market, books, false)
    }

    /// Whether every follower has been told of the last change; from another node that takes a moment.
    pub fn all_told(&self, books: &Books) -> bool {
        self.followers.iter().all(|((_, market), follower)| {
            let committed = market.cell().and_then(|cell| books.cell(CellId(cell)).book(*market));
            let last = committed.map_or(0, |committed| committed.sequence);
            follower.book.as_ref().is_some_and(|book| book.sequence >= last)
        })
    }

    /// Everyone has the committed book, now that nothing changes any more.
    ///
    /// # Errors
    /// The first who has not.
    pub fn at_rest(&self, books: &Books) -> Result<(), Violation> {
        for ((node, market), follower) in &self.followers {
            if follower.book.is_none() {
                return Err(Violation::new("Feed", format!("{node} has told a follower of {market} nothing")));
            }
            self.compare(*node, *market, books, true)?;
        }
        Ok(())
    }

    fn compare(&self, node: NodeId, market: MarketId, books: &Books, now: bool) -> Result<(), Violation> {
        let cell = market.cell().map(|cell| books.cell(CellId(cell)));
        let book = self.followers.get(&(node, market)).and_then(|follower| follower.book.as_ref());
        let (Some(cell), Some(book)) = (cell, book) else { return Ok(()) };
        let due = now || cell.market(market).is_some_and(|market| market.sequence() == book.sequence);
        if due && let Some(committed) = cell.book(market).filter(|committed| committed != book) {
            let message = format!("a follower of {market} on {node} has {book:?}; committed is {committed:?}");
            return Err(Violation::new("Feed", message));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_feed_may_end_only_when_its_node_can_have_been_out_of_touch_for_long() {
        let may_end = |in_touch, now| {
            let (mut feeds, place) = (Feeds::default(), (NodeId(1), MarketId::new(0, 1)));
            feeds.begin(place, tokio::spawn(async {}).abort_handle(), 0, false);
            feeds.note_in_touch(place, in_touch);
            feeds.note_sent_away(place, now).is_ok()
        };
        assert!(may_end(0, OUT_OF_TOUCH_US));
        assert!(!may_end(1, OUT_OF_TOUCH_US));
    }
}
