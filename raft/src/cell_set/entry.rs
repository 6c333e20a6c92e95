//! The encoding of a group's log entry, in postcard: a [`Batch`] if the group began with one cell, and otherwise a list of cells
//! and their batches, ascending by cell.

use std::collections::BTreeMap;

use serde::Serialize;

use super::CellSet;
use crate::{
    ids::CellId,
    machine::{Machine, Stamp},
    plain,
    replica::{Ack, Batch, Item, Origin},
};

pub(crate) type Batches<C> = Vec<(CellId, Batch<C>)>;

/// Has the encoding of [`Batch`].
#[derive(Serialize)]
struct BatchRef<'a, C> {
    stamp: Stamp,
    origin: Origin,
    acks: Vec<Ack>,
    items: Vec<&'a Item<C>>,
}

/// Builds an entry from items that stay in their queue.
pub(crate) struct EntryWriter<'a, C> {
    stamp: Stamp,
    origin: Origin,
    batches: BTreeMap<CellId, BatchRef<'a, C>>,
}

impl<'a, C: Serialize> EntryWriter<'a, C> {
    pub fn new(stamp: Stamp, origin: Origin) -> Self {
        Self { stamp, origin, batches: BTreeMap::new() }
    }

    fn batch(&mut self, cell: CellId) -> &mut BatchRef<'a, C> {
        let Self { stamp, origin, .. } = *self;
        self.batches.entry(cell).or_insert(BatchRef { stamp, origin, acks: Vec::new(), items: Vec::new() })
    }

    pub fn ack(&mut self, cell: CellId, ack: Ack) {
        self.batch(cell).acks.push(ack);
    }

    pub fn item(&mut self, cell: CellId, item: &'a Item<C>) {
        self.batch(cell).items.push(item);
    }

    /// Appends the entry to `body`. `only_cell` is the cell of a group that has just one.
    pub fn finish(mut self, only_cell: Option<CellId>, body: Vec<u8>) -> Vec<u8> {
        match only_cell {
            Some(cell) => plain::write(self.batch(cell), body),
            // postcard encodes a map as a list of pairs.
            None => plain::write(&self.batches, body),
        }
    }
}

impl<M: Machine> CellSet<M> {
    /// # Errors
    /// Returns a message if the bytes are not an entry of this kind of group.
    pub fn decode(&self, bytes: &[u8]) -> Result<Batches<M::Command>, String> {
        match self.replicas.keys().next() {
            Some(cell) if !self.is_shared() => Ok(vec![(*cell, plain::read(bytes)?)]),
            _ => plain::read(bytes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_encoding_of_a_shared_entry_is_stable() {
        let mut entry = EntryWriter::new(9, Origin { node: 7, number: 8 });
        entry.item(CellId(3), &Item::Command(30u8));
        entry.ack(CellId(0), Ack { by: CellId(1), through: 5, hash: 6 });
        entry.item(CellId(3), &Item::Tick);
        let (first, second) = ([0, 9, 7, 8, 1, 1, 5, 6, 0], [3, 9, 7, 8, 0, 2, 0, 30, 2]);
        assert_eq!(entry.finish(None, Vec::new()), [&[2][..], &first, &second].concat());
    }
}
