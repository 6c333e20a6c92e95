//! The event stream: the journals of several cells, filtered for one reader and merged.
//!
//! A [`reader`] pages through a cell's journal at its own pace until it reaches the [`tail`], which all readers of the
//! cell share. One that stalls is detached and later pages again, so it loses nothing and builds up no backlog.
//! [`start`] resolves and checks the cursor, and [`filter`] enforces privacy.

mod filter;
mod reader;
mod start;
mod tail;

use std::{
    collections::BTreeSet,
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use futures::{
    StreamExt as _,
    stream::{BoxStream, SelectAll},
};
use smallvec::SmallVec;
use stakehold_actors::{
    api::{
        ApiError, Principal,
        journal::{JournalError, JournalRead},
    },
    domain::types::AccountId,
};
use stakehold_raft::{CellId, journal::Position, plain};

use self::{filter::Filter, reader::Sources};
use super::{
    backend::{ClusterInfo, JournalSource},
    metrics::streams::{OpenStream, StreamMetrics},
};
use crate::protocol::{
    cursor::Cursor,
    events::{Event, EventsError, Selection},
};

/// Opens event streams on one node.
pub(crate) struct Events {
    /// `None` if the backend keeps no journal.
    sources: Option<Arc<Sources>>,
    metrics: Arc<StreamMetrics>,
}

impl Events {
    pub fn new(journal: Option<Arc<dyn JournalSource>>, metrics: Arc<StreamMetrics>) -> Self {
        Self { sources: journal.map(|journal| Arc::new(Sources::new(journal, metrics.clone()))), metrics }
    }

    pub async fn open(&self, who: Principal, selection: &Selection) -> Result<EventStream, EventsError> {
        let sources = self.sources.as_ref().ok_or(ApiError::Unavailable)?;
        let cluster = sources.journal.cluster().ok_or(ApiError::Unavailable)?;
        let cursor = start::resolve(&*sources.journal, &cluster, selection).await?;
        let cells = sources.read(&cursor, cluster.cells, Filter::new(who, &selection.types));
        Ok(EventStream { cluster, cursor, cells, stalled: BTreeSet::new(), counted: self.metrics.open() })
    }
}

/// One reader's events, in order per cell.
pub(crate) struct EventStream {
    pub cluster: ClusterInfo,
    /// Covers exactly the events returned so far.
    pub cursor: Cursor,
    /// The cells that this node cannot read at present. Their events follow when it can.
    pub stalled: BTreeSet<CellId>,
    cells: SelectAll<BoxStream<'static, (CellId, Item)>>,
    counted: OpenStream,
}

impl EventStream {
    /// The next event. Cancel-safe. `None` if no cell is readable or the cursor has become invalid: reopening the
    /// stream, possibly on another node, continues it or gives the cause.
    pub async fn next(&mut self) -> Option<Arc<Entry>> {
        loop {
            if let Some(entry) = self.step().await? {
                return Some(entry);
            }
        }
    }

    /// As [`next`](Self::next), but returns `Some(None)` when only the cursor or the stalled cells may have changed.
    pub async fn step(&mut self) -> Option<Option<Arc<Entry>>> {
        let (cell, item) = self.cells.next().await?;
        if let Some(position) = item.position() {
            self.cursor.positions.insert(cell, position);
            self.stalled.remove(&cell);
        }
        match item {
            Item::Entry(entry) => {
                self.counted.sent();
                return Some(Some(entry));
            }
            Item::Passed(_) => {}
            Item::Failed(error) => {
                self.stalled.insert(cell);
                if error != JournalError::Unavailable || self.stalled.len() == self.cursor.positions.len() {
                    self.cells.clear();
                }
            }
        }
        Some(None)
    }
}

/// A decoded event, shared by its readers.
#[derive(Debug)]
pub(crate) struct Entry {
    pub event: Event,
    owners: SmallVec<AccountId, 2>,
    /// The stored size.
    pub bytes: usize,
    /// Filled by the first reader that needs it.
    pub json: OnceLock<Bytes>,
}

impl Entry {
    fn new(event: Event, bytes: usize) -> Arc<Self> {
        Arc::new(Self { owners: filter::owners(&event.record), event, bytes, json: OnceLock::new() })
    }
}

/// What one cell contributes to a stream.
#[derive(Clone)]
enum Item {
    Entry(Arc<Entry>),
    /// The reader has received all its events up to here.
    Passed(Position),
    Failed(JournalError),
}

impl Item {
    fn position(&self) -> Option<Position> {
        match self {
            Self::Entry(entry) => Some(entry.event.position),
            Self::Passed(position) => Some(*position),
            Self::Failed(_) => None,
        }
    }
}

/// Reads and decodes the next page. Also returns its stored size.
async fn read_page(
    journal: &dyn JournalSource,
    cell: CellId,
    after: Position,
) -> Result<(Vec<Arc<Entry>>, usize), JournalError> {
    let page = journal.read(cell, JournalRead::After(after)).await?;
    let entries = page.records().map(|(position, bytes)| match plain::read(bytes) {
        Ok(record) => Ok(Entry::new(Event { cell, position, record }, bytes.len())),
        Err(error) => {
            tracing::error!(%cell, position.sequence, error, "a journal record is unreadable; upgrade this node");
            Err(JournalError::Unavailable)
        }
    });
    Ok((entries.collect::<Result<_, _>>()?, page.bytes()))
}

#[cfg(test)]
mod tests;
