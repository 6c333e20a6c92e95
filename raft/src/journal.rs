//! A machine's journal: stamped records with dense sequence numbers, in a [`History`] of their own.
//!
//! ```text
//! volume = frame · frame · …
//! frame  = stamp (varint) · length of the record (varint) · record (postcard)
//! ```
//!
//! Sequence numbers start at 1 and are implicit: the state holds the [`Position`] before each volume. The journal's
//! volumes are numbered from [`FIRST_VOLUME`], so the archive stores, repairs and transfers them like any other.

mod page;

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

pub use self::page::Page;
use self::page::SparseIndex;
use crate::{history::History, machine::Stamp, plain};

/// The number of a journal's first volume, above those of the machine's other history.
pub const FIRST_VOLUME: u32 = 1 << 31;

/// The replicated state of a journal. See the [module documentation](self).
#[derive(Clone, Debug)]
pub struct Journal {
    history: History,
    /// The position before each retained volume, the open one last.
    starts: Arc<Vec<Position>>,
    end: Position,
    /// Of the open volume. Not replicated.
    index: SparseIndex,
}

/// The point just after a record. The default is the point before the first.
///
/// The stamp tells apart two histories that share a sequence number, as after a restore. Unlike a hash, it reveals
/// nothing about a record that its holder may not read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    pub sequence: u64,
    pub at: Stamp,
}

/// Why a journal cannot be read from a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PositionError {
    /// The next record was dropped. Holds the oldest valid position.
    Trimmed(Position),
    /// The journal has no such record, or has it with another stamp.
    Mismatch,
}

/// The result of [`Journal::read`].
#[derive(Debug)]
pub enum Read {
    Page(Page),
    /// The records are in a closed [`Volume`], which [`Host::volume`](crate::Host::volume) supplies.
    Closed {
        volume: u32,
        start: Position,
    },
}

impl Default for Journal {
    fn default() -> Self {
        Self::of(History::starting_at(FIRST_VOLUME), vec![Position::default()], Position::default())
    }
}

impl Journal {
    fn of(history: History, starts: Vec<Position>, end: Position) -> Self {
        Self { index: SparseIndex::of(history.open()), history, starts: Arc::new(starts), end }
    }

    /// Appends a record, and closes the volume if it has reached `volume_bytes`.
    pub fn append<T: Serialize>(&mut self, at: Stamp, record: &T, volume_bytes: usize) {
        self.append_with(at, |open| plain::write(record, open), volume_bytes);
    }

    /// As [`append`](Self::append), for a record that `write` appends to the open volume.
    pub fn append_with(&mut self, at: Stamp, write: impl FnOnce(Vec<u8>) -> Vec<u8>, volume_bytes: usize) {
        let place = self.history.put_with(|open| page::write_frame(at, write, open), volume_bytes);

        self.index.push(place.at);
        self.end = Position { sequence: self.end.sequence + 1, at };
        if place.volume != self.history.closed() {
            Arc::make_mut(&mut self.starts).push(self.end);
            self.index = SparseIndex::default();
        }
    }

    /// The position before the oldest retained record.
    pub fn start(&self) -> Position {
        self.starts[0]
    }

    /// The position after the newest record.
    pub fn end(&self) -> Position {
        self.end
    }

    /// Reads the records after a position, until they fill `page_bytes` or their volume ends.
    ///
    /// # Errors
    /// If the position is not in this journal.
    pub fn read(&self, after: Position, page_bytes: usize) -> Result<Read, PositionError> {
        let begun = self.starts.partition_point(|start| start.sequence <= after.sequence);
        let nth = begun.checked_sub(1).ok_or(PositionError::Trimmed(self.start()))?;
        let (volume, start) = (self.history.first + nth as u32, self.starts[nth]);
        if volume < self.history.closed() {
            return Ok(Read::Closed { volume, start });
        }
        self.index.page(self.history.open(), start, after, page_bytes).map(Read::Page)
    }

    /// Number of closed volumes whose records are all older than `before`.
    pub fn volumes_before(&self, before: Stamp) -> usize {
        self.starts[1..].partition_point(|end| end.at < before)
    }

    /// Drops [those volumes](Self::volumes_before).
    pub fn trim(&mut self, before: Stamp) {
        let count = self.volumes_before(before);
        Arc::make_mut(&mut self.starts).drain(..count);
        self.history.drop_oldest(count);
    }

    /// See [`History::take_over`].
    pub fn take_over(&mut self, earlier: &Journal) {
        self.history.take_over(&earlier.history);
    }

    pub fn history(&self) -> &History {
        &self.history
    }

    pub(crate) fn history_mut(&mut self) -> &mut History {
        &mut self.history
    }
}

/// A closed volume, indexed for reading.
#[derive(Debug)]
pub struct Volume {
    start: Position,
    body: Bytes,
    index: SparseIndex,
}

impl Volume {
    pub fn new(start: Position, body: Bytes) -> Self {
        Self { start, index: SparseIndex::of(&body), body }
    }

    /// As [`Journal::read`].
    ///
    /// # Errors
    /// If the position is not in this volume.
    pub fn read(&self, after: Position, page_bytes: usize) -> Result<Page, PositionError> {
        self.index.page(&self.body, self.start, after, page_bytes)
    }
}

impl Serialize for Journal {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.history.first, &self.history, &*self.starts, self.end).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Journal {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (first, mut history, starts, end) = <(u32, History, Vec<Position>, Position)>::deserialize(deserializer)?;
        let closed = history.closed();
        if starts.len() != closed as usize + 1 || first < FIRST_VOLUME || first.checked_add(closed).is_none() {
            return Err(D::Error::custom("the journal's volumes are misnumbered"));
        }
        history.first = first;
        Ok(Self::of(history, starts, end))
    }
}

#[cfg(test)]
mod tests;
