//! Buffers a cell's latest market deltas while other nodes' [relays](super::relay) poll for them.

use std::{
    collections::VecDeque,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use stakehold_raft::{limit, reached, seldom, timer};
use tokio::{sync::Notify, time::Instant};

use crate::{api::MarketDelta, domain::listing::catalogue::MarketState, shell::router::rpc::FeedBatch};

const BUFFERED_MAX: usize = 4_096;
/// Deltas after which a batch ends. The deltas of one entry stay together.
const BATCH_MAX: usize = 512;
/// Definitions after which a batch ends. Each can take 1 MiB.
const DEFINITIONS_MAX: usize = 8;
/// A poll returns an empty batch after this time.
pub const LONG_POLL: Duration = Duration::from_secs(2);
/// The buffer is dropped this long after the last poll.
const BUFFER_IDLE: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub struct RecentDeltas {
    state: Mutex<RecentState>,
    more: Notify,
}

#[derive(Debug, Default)]
struct RecentState {
    /// The highest log index seen.
    at: u64,
    buffer: Option<Buffer>,
}

#[derive(Debug)]
struct Buffer {
    /// The buffer holds every delta after this log index.
    after: u64,
    polled_at: Instant,
    entries: VecDeque<(u64, Vec<MarketDelta>, Vec<MarketState>)>,
    deltas: usize,
}

impl RecentDeltas {
    fn state(&self) -> MutexGuard<'_, RecentState> {
        self.state.lock().expect("the buffer lock is not poisoned")
    }

    /// Records the deltas of an applied entry.
    pub fn record<'a>(&self, index: u64, updates: impl Iterator<Item = (&'a MarketDelta, Option<&'a MarketState>)>) {
        let mut state = self.state();
        state.at = state.at.max(index);
        if state.buffer.as_ref().is_some_and(|buffer| buffer.polled_at.elapsed() > BUFFER_IDLE) {
            state.buffer = None;
        }
        let Some(buffer) = &mut state.buffer else { return };
        let (mut deltas, mut definitions) = (Vec::new(), Vec::new());
        for (delta, definition) in updates {
            deltas.push(delta.clone());
            definitions.extend(definition.cloned());
        }
        if deltas.is_empty() {
            return;
        }
        buffer.deltas += deltas.len();
        buffer.entries.push_back((index, deltas, definitions));
        while buffer.deltas > limit!(BUFFERED_MAX, miniature = 8)
            && let Some((oldest, deltas, _)) = buffer.entries.pop_front()
        {
            reached!("feed.recent_overflowed");
            buffer.after = oldest;
            buffer.deltas -= deltas.len();
        }
        drop(state);
        self.more.notify_waiters();
    }

    /// Discards the buffer, because deltas up to `index` may have been missed.
    pub fn restart_at(&self, index: u64) {
        let mut state = self.state();
        (state.at, state.buffer) = (state.at.max(index), None);
        drop(state);
        self.more.notify_waiters();
    }

    /// Long-polls for the deltas after entry `after`. With `None`, returns the index from which deltas will be
    /// available.
    pub async fn since(&self, after: Option<u64>) -> (FeedBatch, Vec<MarketState>) {
        let until = Instant::now() + LONG_POLL;
        loop {
            let more = self.more.notified();
            tokio::pin!(more);
            // Register before checking, so that no notification is lost in between.
            more.as_mut().enable();
            if let Some(batch) = self.next_batch(after) {
                return batch;
            }
            if timer::timeout_at(until, more).await.is_err() {
                return empty(after.unwrap_or_default(), false);
            }
        }
    }

    fn next_batch(&self, after: Option<u64>) -> Option<(FeedBatch, Vec<MarketState>)> {
        let mut state = self.state();
        if seldom!("feed.recent_forgotten") {
            state.buffer = None;
            // Otherwise waiting polls would notice only when they time out.
            self.more.notify_waiters();
        }
        let RecentState { at, buffer } = &mut *state;
        let begin = || Buffer { after: *at, polled_at: Instant::now(), entries: VecDeque::new(), deltas: 0 };
        let buffer = buffer.get_or_insert_with(begin);
        buffer.polled_at = Instant::now();
        let Some(after) = after else { return Some(empty(*at, false)) };
        if after < buffer.after {
            return Some(empty(*at, true));
        }
        let (mut batch, mut definitions) = empty(after, false);
        for (index, deltas, defined) in buffer.entries.iter().filter(|(index, ..)| *index > after) {
            if batch.deltas.len() >= limit!(BATCH_MAX, miniature = 2) || definitions.len() >= DEFINITIONS_MAX {
                break;
            }
            batch.deltas.extend_from_slice(deltas);
            definitions.extend_from_slice(defined);
            batch.through = *index;
        }
        (!batch.deltas.is_empty()).then_some((batch, definitions))
    }
}

fn empty(through: u64, gap: bool) -> (FeedBatch, Vec<MarketState>) {
    (FeedBatch { through, gap, deltas: Vec::new() }, Vec::new())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::types::{MarketId, MarketStatus};

    fn delta(sequence: u64) -> MarketDelta {
        MarketDelta {
            market: MarketId(1),
            sequence,
            at: 0,
            status: MarketStatus::Open,
            in_play: false,
            levels: Default::default(),
            trades: Default::default(),
        }
    }

    fn plain(deltas: &[MarketDelta]) -> impl Iterator<Item = (&MarketDelta, Option<&MarketState>)> {
        deltas.iter().map(|delta| (delta, None))
    }

    async fn poll(recent: &RecentDeltas, after: Option<u64>) -> (u64, bool, Vec<u64>) {
        let (batch, _) = recent.since(after).await;
        (batch.through, batch.gap, batch.deltas.iter().map(|delta| delta.sequence).collect())
    }

    #[tokio::test(start_paused = true)]
    async fn a_poll_returns_the_later_deltas_or_reports_a_gap() {
        let recent = RecentDeltas::default();
        recent.record(3, plain(&[delta(1)]));
        assert_eq!(poll(&recent, Some(2)).await, (3, true, vec![]), "no relay had polled before that entry");
        assert_eq!(poll(&recent, None).await, (3, false, vec![]));
        assert_eq!(poll(&recent, Some(3)).await, (3, false, vec![]), "nothing has happened");
        recent.record(5, plain(&[delta(2), delta(3)]));
        recent.record(6, plain(&[]));
        recent.record(8, plain(&[delta(4)]));
        assert_eq!(poll(&recent, Some(3)).await, (8, false, vec![2, 3, 4]));
        assert_eq!(poll(&recent, Some(6)).await, (8, false, vec![4]));
        assert_eq!(poll(&recent, Some(9)).await, (9, false, vec![]), "this replica is behind another");
        recent.restart_at(8);
        assert_eq!(poll(&recent, Some(6)).await, (8, true, vec![]));
        recent.restart_at(20);
        assert_eq!(poll(&recent, Some(9)).await, (20, true, vec![]), "a snapshot took the place of some");

        // A delta arrives during the poll.
        let waits = poll(&recent, Some(20));
        let comes = async { recent.record(21, plain(&[delta(5)])) };
        assert_eq!(tokio::join!(waits, comes).0, (21, false, vec![5]));

        // Without polls, the buffer is dropped.
        tokio::time::advance(BUFFER_IDLE * 2).await;
        recent.record(22, plain(&[delta(6)]));
        assert_eq!(poll(&recent, Some(21)).await, (22, true, vec![]));
    }

    #[tokio::test(start_paused = true)]
    async fn buffer_and_batches_are_bounded_and_skip_nothing() {
        let recent = RecentDeltas::default();
        recent.since(None).await;
        let entries = 2 * BUFFERED_MAX as u64 / 3;
        for n in 0..entries {
            recent.record(n + 1, plain(&[delta(3 * n), delta(3 * n + 1), delta(3 * n + 2)]));
        }
        let (through, gap, _) = poll(&recent, Some(0)).await;
        assert!(gap && through == entries, "the oldest are not there any more");
        let buffer = BUFFERED_MAX as u64 / 3;
        let (mut after, mut seen) = (entries - buffer, Vec::new());
        while after < entries {
            let (through, gap, sequences) = poll(&recent, Some(after)).await;
            assert!(!gap && !sequences.is_empty() && sequences.len() < BATCH_MAX + 3);
            seen.extend(sequences);
            after = through;
        }
        assert!(seen.iter().copied().eq(3 * (entries - buffer)..3 * entries));
    }
}
