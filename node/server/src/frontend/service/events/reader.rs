//! One reader's progress through one cell's journal.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use futures::{
    StreamExt as _,
    stream::{self, BoxStream, SelectAll},
};
use stakehold_actors::api::{Principal, journal::PAGE_BYTES};
use stakehold_raft::{CellId, Cells, journal::Position};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    time::Instant,
};

use super::{
    Item,
    filter::Filter,
    read_page,
    tail::{RETRY_PAUSE, Tail},
};
use crate::{
    frontend::service::{backend::JournalSource, metrics::streams::StreamMetrics},
    protocol::cursor::Cursor,
};

/// Cells in which one stream catches up at a time. Each keeps a volume in the node's cache.
const CATCH_UPS_MAX: usize = 4;
/// Pages after which a cell yields its turn, about one volume.
const PAGES_PER_TURN: u32 = 64;
/// All accounts together page through at most 20 MB/s, since a scan costs the node far more than its reader.
const ACCOUNT_PAUSE_PER_BYTE: Duration = Duration::from_nanos(50);

/// What all readers on a node share.
pub(super) struct Sources {
    pub journal: Arc<dyn JournalSource>,
    metrics: Arc<StreamMetrics>,
    tails: Mutex<BTreeMap<CellId, Arc<Tail>>>,
    /// The time until which accounts have used up their paging rate.
    paced_until: Mutex<Instant>,
}

impl Sources {
    pub fn new(journal: Arc<dyn JournalSource>, metrics: Arc<StreamMetrics>) -> Self {
        Self { journal, metrics, tails: Mutex::default(), paced_until: Mutex::new(Instant::now()) }
    }

    /// An endless stream for each of the cursor's cells.
    pub fn read(
        self: &Arc<Self>,
        cursor: &Cursor,
        cells: Cells,
        filter: Filter,
    ) -> SelectAll<BoxStream<'static, (CellId, Item)>> {
        let turns = Arc::new(Semaphore::new(CATCH_UPS_MAX));
        let mut tails = self.tails.lock().unwrap_or_else(PoisonError::into_inner);
        let streams = cursor.positions.iter().map(|(&cell, &position)| {
            let tail = tails.entry(cell).or_insert_with(|| Tail::new(self.journal.clone(), cell, cells)).clone();
            let reader = CellReader {
                sources: self.clone(),
                tail,
                filter,
                position,
                ready: VecDeque::new(),
                inbox: None,
                turns: turns.clone(),
                turn: None,
            };
            stream::unfold(reader, move |mut reader| async move { Some(((cell, reader.next().await), reader)) }).boxed()
        });
        streams.collect()
    }

    /// Lets other work run after a page.
    async fn pace(&self, who: Principal, bytes: usize) {
        match who {
            Principal::Operator => tokio::task::yield_now().await,
            Principal::Account(_) | Principal::Staff { .. } => {
                tokio::time::sleep_until(self.reserve(ACCOUNT_PAUSE_PER_BYTE * bytes as u32)).await
            }
        }
    }

    fn reserve(&self, pause: Duration) -> Instant {
        let mut until = self.paced_until.lock().unwrap_or_else(PoisonError::into_inner);
        *until = Instant::now().max(*until) + pause;
        *until
    }
}

struct CellReader {
    sources: Arc<Sources>,
    tail: Arc<Tail>,
    filter: Filter,
    /// That of the last item returned.
    position: Position,
    ready: VecDeque<Item>,
    /// Set while attached to the tail. Its items follow those in `ready`.
    inbox: Option<mpsc::Receiver<Item>>,
    turns: Arc<Semaphore>,
    /// Held while catching up, with the pages left.
    turn: Option<(OwnedSemaphorePermit, u32)>,
}

impl CellReader {
    async fn next(&mut self) -> Item {
        loop {
            if let Some(item) = self.ready.pop_front() {
                self.position = item.position().unwrap_or(self.position);
                return item;
            }
            if let Some(inbox) = &mut self.inbox {
                match inbox.recv().await {
                    Some(item) => self.ready.push_back(item),
                    None => self.inbox = None,
                }
            } else if let Some((backlog, inbox)) = self.tail.attach(self.position, self.filter) {
                (self.ready, self.inbox, self.turn) = (backlog, inbox, None);
            } else {
                self.page().await;
            }
        }
    }

    async fn page(&mut self) {
        let turn = self.turn.take();
        let bytes = match read_page(&*self.sources.journal, self.tail.cell, self.position).await {
            Ok((entries, bytes)) => {
                self.ready.extend(entries.iter().filter_map(|entry| self.filter.apply(entry)).map(Item::Entry));
                self.ready.push_back(Item::Passed(entries.last().map_or(self.position, |last| last.event.position)));
                bytes
            }
            Err(error) => {
                self.ready.push_back(Item::Failed(error));
                return tokio::time::sleep(RETRY_PAUSE).await;
            }
        };
        self.sources.metrics.paged(bytes);
        self.sources.pace(self.filter.who, bytes).await;
        if bytes >= PAGE_BYTES {
            self.turn = turn.and_then(|(permit, left)| Some((permit, left.checked_sub(1)?)));
            if self.turn.is_none() {
                self.turn = self.turns.clone().acquire_owned().await.ok().map(|permit| (permit, PAGES_PER_TURN));
            }
        }
    }
}
