//! The committed state of the cluster: a shadow copy of each cell, which applies each entry when the first replica
//! does. Only oracles read it.

use std::{collections::BTreeMap, ops::Range};

use stakehold_actors::domain::{
    cell::Cell,
    command::{Command, Effect, Message},
    containers::paging::Paged,
    sportsbook::Ticket,
    types::AccountId,
};
use stakehold_raft::{
    CellId, Cells, Machine as _,
    journal::{Journal, Page, Position, Read, Volume},
    machine::Stamp,
    replica::{Ack, Applied, Batch, Item, Outcome, Replica},
};

#[derive(Debug)]
pub struct Books {
    pub cells: Cells,
    replicas: BTreeMap<CellId, Replica<Cell>>,
}

/// One committed entry of a cell, and what it did.
#[derive(Debug)]
pub struct Entry<'a> {
    pub cell: CellId,
    pub term: u64,
    pub index: u64,
    /// The cell's time in this entry.
    pub stamp: Stamp,
    pub acks: &'a [Ack],
    pub items: &'a [Item<Command>],
    /// One for each item.
    pub outcomes: &'a [Outcome<Cell>],
    pub effects: &'a [Effect],
}

/// Streams come to their bound sooner than in a real cluster: here they would never do.
pub(crate) const CONGESTED_AT: usize = 128;

impl Books {
    /// Empty cells; `make` as the nodes make theirs.
    pub fn new(cells: Cells, make: impl Fn(CellId) -> Cell) -> Self {
        let empty = |id| (id, Replica::new(id, make(id)).with_bound(CONGESTED_AT));
        Self { cells, replicas: cells.all().map(empty).collect() }
    }

    /// Applies a committed entry: call it once for each, in order.
    pub fn apply(&mut self, cell: CellId, batch: Batch<Command>) -> Applied<Cell> {
        self.replicas.get_mut(&cell).expect("a cell of this cluster").apply(batch)
    }

    /// Puts another replica in the place of a cell's: one that was rebuilt.
    pub fn replace(&mut self, cell: CellId, replica: Replica<Cell>) {
        self.replicas.insert(cell, replica);
    }

    pub fn replica(&self, id: CellId) -> &Replica<Cell> {
        &self.replicas[&id]
    }

    pub fn cell(&self, id: CellId) -> &Cell {
        self.replica(id).machine()
    }

    /// What `from` has sent to `to` and `to` has not taken in.
    pub fn in_flight(&self, from: CellId, to: CellId) -> Vec<Message> {
        self.outgoing(from, to, self.taken(from, to)..u64::MAX)
    }

    /// What `to` has taken in of `from`, which has not heard of it yet.
    pub(crate) fn unacknowledged(&self, from: CellId, to: CellId) -> Vec<Message> {
        self.outgoing(from, to, 0..self.taken(from, to))
    }

    fn taken(&self, from: CellId, to: CellId) -> u64 {
        self.replica(to).acknowledgement(from).through
    }

    /// What follows the first of these numbers, up to the second, and is not acknowledged.
    fn outgoing(&self, from: CellId, to: CellId, numbers: Range<u64>) -> Vec<Message> {
        let Some(delivery) = self.replica(from).outgoing(to, numbers.start, usize::MAX) else { return vec![] };
        let bodies = (delivery.first..=numbers.end).zip(&delivery.messages);
        bodies.map(|(_, body)| postcard::from_bytes(body).expect("messages are plain data")).collect()
    }
}

/// A page of an account's final tickets.
pub fn final_tickets(cell: &Cell, account: AccountId, before: Option<u64>, limit: u32) -> Paged<Ticket, u64> {
    let Some((mut search, history)) = cell.sportsbook().final_tickets(account, before, limit).zip(cell.history())
    else {
        return Paged { items: Vec::new(), next: None };
    };
    history.give(&mut search);
    search.finish()
}

/// The records after a position, to the end of their volume, if there are any. The books keep all volumes in memory.
pub(crate) fn journal_page(journal: &Journal, after: Position) -> Option<Page> {
    let page = match journal.read(after, usize::MAX).ok()? {
        Read::Page(page) => page,
        Read::Closed { volume, start } => {
            Volume::new(start, journal.history().volume(volume)?.clone()).read(after, usize::MAX).ok()?
        }
    };
    (page.bytes() > 0).then_some(page)
}
