//! Follows the end of one cell's journal for all readers on this node.
//!
//! A record is read and decoded once, and wakes only the readers that it concerns. A ring of recent entries lets many
//! readers reconnect at once, as after the loss of another node, without each of them paging.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use stakehold_actors::api::{
    Principal,
    journal::{JournalError, JournalRead},
};
use stakehold_raft::{CellId, Cells, journal::Position};
use tokio::{sync::mpsc, time::Instant};

use super::{Entry, Item, filter::Filter, read_page};
use crate::{frontend::service::backend::JournalSource, protocol::events::EventType};

/// Items that a reader may lag, per cell, before it is detached.
pub(super) const INBOX_MAX: usize = 512;
/// Stored size of the rings of all cells. Decoded entries take about ten times as much.
const RINGS_BYTES: usize = 4 << 20;
/// How often readers' cursors are advanced past events that they do not receive.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
/// Pause after a failed read.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(250);

pub(super) struct Tail {
    pub cell: CellId,
    journal: Arc<dyn JournalSource>,
    ring_bytes_max: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    is_running: bool,
    /// A reader has tried to attach since the last sweep.
    is_wanted: bool,
    /// The position before the ring. `None` until the journal's end is known.
    start: Option<Position>,
    ring: VecDeque<Arc<Entry>>,
    ring_bytes: usize,
    readers: BTreeMap<Principal, Vec<(Filter, mpsc::Sender<Item>)>>,
}

impl Tail {
    pub fn new(journal: Arc<dyn JournalSource>, cell: CellId, cells: Cells) -> Arc<Self> {
        Arc::new(Self {
            cell,
            journal,
            ring_bytes_max: RINGS_BYTES / usize::from(cells.count()),
            state: Mutex::default(),
        })
    }

    /// The reader's items in the ring and, if those are all, an inbox for later ones. `None` unless the ring has
    /// exactly this position.
    pub fn attach(
        self: &Arc<Self>,
        after: Position,
        filter: Filter,
    ) -> Option<(VecDeque<Item>, Option<mpsc::Receiver<Item>>)> {
        let mut state = self.state();
        state.is_wanted = true;
        if !std::mem::replace(&mut state.is_running, true) {
            let tail = self.clone();
            tokio::spawn(async move {
                tail.follow().await;
                // Detaches all readers. Their own reads show them any error.
                *tail.state() = State::default();
            });
        }
        let seen = usize::try_from(after.sequence.checked_sub(state.start?.sequence)?).ok()?;
        state.position_after(seen).filter(|position| *position == after)?;
        let unseen = state.ring.range(seen..).filter_map(|entry| filter.apply(entry));
        let mut backlog: VecDeque<_> = unseen.take(INBOX_MAX).map(Item::Entry).collect();
        if backlog.len() == INBOX_MAX {
            return Some((backlog, None));
        }
        backlog.push_back(Item::Passed(state.position_after(state.ring.len())?));
        let (sender, inbox) = mpsc::channel(INBOX_MAX);
        state.readers.entry(filter.who).or_default().push((filter, sender));
        Some((backlog, Some(inbox)))
    }

    /// Returns when the tail is unused or cannot continue.
    async fn follow(&self) {
        let Ok(page) = self.journal.read(self.cell, JournalRead::End).await else { return };
        let mut end = page.after;
        self.state().start = Some(end);
        let (mut announced, mut swept) = (Some(end), Instant::now());
        loop {
            let is_readable = match read_page(&*self.journal, self.cell, end).await {
                Ok((entries, _)) => {
                    end = entries.last().map_or(end, |last| last.event.position);
                    self.state().publish(entries, self.ring_bytes_max);
                    true
                }
                Err(JournalError::Unavailable) => false,
                Err(_) => return,
            };
            if swept.elapsed() >= PROGRESS_INTERVAL {
                let current = is_readable.then_some(end);
                let news = match current {
                    Some(end) => (announced != current).then_some(Item::Passed(end)),
                    None => Some(Item::Failed(JournalError::Unavailable)),
                };
                if !self.state().sweep(news.as_ref()) {
                    return;
                }
                (announced, swept) = (current, Instant::now());
            }
            if is_readable { tokio::task::yield_now().await } else { tokio::time::sleep(RETRY_PAUSE).await }
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn position_after(&self, entries: usize) -> Option<Position> {
        match entries.checked_sub(1) {
            Some(last) => Some(self.ring.get(last)?.event.position),
            None => self.start,
        }
    }

    fn publish(&mut self, entries: Vec<Arc<Entry>>, ring_bytes_max: usize) {
        for entry in entries {
            let deliver = |readers: &mut Vec<(Filter, mpsc::Sender<Item>)>| {
                readers.retain(|(filter, inbox)| {
                    filter.apply(&entry).is_none_or(|own| inbox.try_send(Item::Entry(own)).is_ok())
                });
            };
            if EventType::of(&entry.event.record).is_public() {
                self.readers.values_mut().for_each(deliver);
            } else {
                for who in entry.owners.iter().copied().map(Principal::Account).chain([Principal::Operator]) {
                    self.readers.get_mut(&who).into_iter().for_each(deliver);
                }
            }
            self.ring_bytes += entry.bytes;
            self.ring.push_back(entry);
        }
        while self.ring_bytes > ring_bytes_max
            && let Some(oldest) = self.ring.pop_front()
        {
            self.ring_bytes -= oldest.bytes;
            self.start = Some(oldest.event.position);
        }
    }

    /// Sends `news` to all readers and removes those that have left. Returns whether the tail is still in use.
    fn sweep(&mut self, news: Option<&Item>) -> bool {
        self.readers.retain(|_, readers| {
            readers.retain(|(_, inbox)| {
                !inbox.is_closed() && news.is_none_or(|news| inbox.try_send(news.clone()).is_ok())
            });
            !readers.is_empty()
        });
        std::mem::take(&mut self.is_wanted) || !self.readers.is_empty()
    }
}
