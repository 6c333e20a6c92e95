//! The replicated state of a Raft group: a [`Replica`] for each of its cells.
//!
//! Messages between these cells are delivered and acknowledged while the entry that sent them is applied. They keep
//! their numbers and hashes, so a cell's state does not depend on the grouping.
//!
//! A group that began with one cell uses that cell's encodings. Otherwise [entries](entry) and [snapshots](snapshot) have a part for
//! each cell.

pub(crate) mod entry;
mod snapshot;
mod split;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use crate::{
    ids::CellId,
    machine::{Machine, Stamp},
    replica::{Applied, Batch, Item, Origin, Replica},
};
pub(crate) use snapshot::FrozenCells;
pub(crate) use split::{PendingSplit, Split};

/// Longest chain of messages that cause further messages within one entry. An endless one would hang the node.
const CHAIN_MAX: usize = 10_000;

/// The result of each batch that a cell applied for one entry, in order. Those of the entry itself come first.
/// [`Applied::sent_to`] includes cells of this group.
pub(crate) type Steps<M> = Vec<(CellId, Applied<M>)>;

pub(crate) struct CellSet<M: Machine> {
    replicas: BTreeMap<CellId, Replica<M>>,
    /// Whether the group began with several cells.
    is_shared: bool,
    splits: Vec<Split>,
    /// Not replicated: the last state of cells that split off, for readers that have not noticed yet.
    departed: BTreeMap<CellId, Replica<M>>,
    /// Not replicated.
    pending: Vec<PendingSplit>,
}

impl<M: Machine> CellSet<M> {
    pub fn new(replicas: impl IntoIterator<Item = Replica<M>>) -> Self {
        let replicas: BTreeMap<_, _> = replicas.into_iter().map(|replica| (replica.id(), replica)).collect();
        let (splits, departed, pending) = Default::default();
        Self { is_shared: replicas.len() > 1, replicas, splits, departed, pending }
    }

    /// The cells of a group that may have begun with more.
    pub fn continuing(replicas: Vec<Replica<M>>, is_shared: bool) -> Self {
        Self { is_shared, ..Self::new(replicas) }
    }

    /// Takes out those of `cells` that are here, without recording a split.
    pub fn remove(&mut self, cells: &BTreeSet<CellId>) -> Vec<Replica<M>> {
        cells.iter().filter_map(|cell| self.replicas.remove(cell)).collect()
    }

    pub fn into_replicas(self) -> impl Iterator<Item = Replica<M>> {
        self.replicas.into_values()
    }

    pub fn is_shared(&self) -> bool {
        self.is_shared
    }

    pub fn iter(&self) -> impl Iterator<Item = &Replica<M>> {
        self.replicas.values()
    }

    pub fn get(&self, cell: CellId) -> &Replica<M> {
        self.replicas.get(&cell).unwrap_or_else(|| &self.departed[&cell])
    }

    /// See [`Replica::saved_history`]. The cell may have split off since the snapshot began.
    pub fn saved_history(&mut self, cell: CellId, before: u32) {
        if let Some(replica) = self.replicas.get_mut(&cell) {
            replica.saved_history(before);
        }
    }

    fn get_mut(&mut self, cell: CellId) -> &mut Replica<M> {
        self.replicas.get_mut(&cell).unwrap_or_else(|| panic!("cell {cell} is not in this group"))
    }

    /// The earliest deadline of each cell that has one.
    pub fn deadlines(&self) -> impl Iterator<Item = (CellId, Stamp)> {
        self.iter().filter_map(|replica| Some((replica.id(), replica.machine().next_deadline()?)))
    }

    pub fn next_deadline(&self) -> Option<Stamp> {
        self.deadlines().map(|(_, due)| due).min()
    }

    /// Applies one committed entry, deterministically. `observe` sees the batch of each step.
    ///
    /// # Panics
    /// Panics if an invariant is violated. The host then halts the whole group.
    pub fn apply(&mut self, entry: entry::Batches<M::Command>, observe: impl FnMut(&Batch<M::Command>)) -> Steps<M> {
        let stamp = entry.first().map_or(0, |(_, batch)| batch.stamp);
        let steps = Vec::with_capacity(entry.len());
        let mut run = EntryRun { cells: self, stamp, steps, undelivered: BTreeSet::new(), observe };
        for (cell, batch) in entry {
            run.step(cell, batch);
        }
        for _ in 0..CHAIN_MAX {
            if run.undelivered.is_empty() {
                return run.steps;
            }
            for (to, from) in mem::take(&mut run.undelivered) {
                run.deliver(from, to);
            }
        }
        panic!("the cells of this group do not stop sending messages to each other");
    }
}

/// An entry that is being applied.
struct EntryRun<'a, M: Machine, O> {
    cells: &'a mut CellSet<M>,
    stamp: Stamp,
    steps: Steps<M>,
    /// Streams within the group, as (to, from), that have new messages.
    undelivered: BTreeSet<(CellId, CellId)>,
    observe: O,
}

impl<M: Machine, O: FnMut(&Batch<M::Command>)> EntryRun<'_, M, O> {
    fn step(&mut self, cell: CellId, batch: Batch<M::Command>) {
        (self.observe)(&batch);
        let applied = self.cells.get_mut(cell).apply(batch);
        let inside = applied.sent_to.iter().filter(|to| self.cells.replicas.contains_key(to));
        self.undelivered.extend(inside.map(|to| (*to, cell)));
        self.steps.push((cell, applied));
    }

    fn deliver(&mut self, from: CellId, to: CellId) {
        let Some(delivery) = self.cells.get(from).outgoing(to, 0, usize::MAX) else { return };
        let last = delivery.first + delivery.messages.len() as u64 - 1;
        let (stamp, origin) = (self.stamp, Origin::default());
        self.step(to, Batch { stamp, origin, acks: Vec::new(), items: vec![Item::Deliver(delivery)] });
        let ack = self.cells.get(to).acknowledgement(from);
        assert_eq!(ack.through, last, "I3: {to} refused messages of {from}, which is in its group");
        self.step(from, Batch { stamp, origin, acks: vec![ack], items: Vec::new() });
    }
}
