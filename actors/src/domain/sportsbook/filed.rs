//! An account's final tickets: an append-only list, archived like a [statement](crate::domain::wallet::statement).

use serde::{Deserialize, Serialize};
use stakehold_raft::history::{Gather, History, Place};

use super::Ticket;
use crate::domain::{
    containers::{
        filing::{Filing, Tree},
        paging::{Paged, SCAN_MAX},
    },
    types::TicketId,
};

/// Tickets that are archived together.
const SHEET_TICKETS: usize = 8;

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry {
    /// The position in the account's list, from 1.
    number: u64,
    /// The cell's newest ticket at the time. No earlier entry has a later ticket.
    newest: TicketId,
    ticket: Ticket,
}

/// Consecutive entries, oldest first, and the older and newer subtree.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TicketSheet {
    entries: Vec<Entry>,
    below: Option<(Tree, Tree)>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct FiledTickets {
    count: u64,
    unfiled: Vec<Entry>,
    trees: Vec<Tree>,
}

impl FiledTickets {
    pub fn push(&mut self, ticket: Ticket, newest: TicketId, history: &mut History, filing: Filing) {
        self.count += 1;
        self.unfiled.reserve_exact(1);
        self.unfiled.push(Entry { number: self.count, newest, ticket });
        if self.unfiled.len() >= SHEET_TICKETS.min(filing.lines) {
            let entries = std::mem::take(&mut self.unfiled);
            let first = entries[0].number;
            Tree::push(&mut self.trees, first, |below| {
                history.put(&TicketSheet { entries, below }, filing.volume_bytes)
            });
        }
    }

    /// Starts a page of the entries whose number is below `before`.
    pub fn page(&self, before: Option<u64>, limit: u32) -> TicketSearch {
        self.search(Goal::Page { before: before.unwrap_or(u64::MAX), limit: limit as usize })
    }

    /// Starts a search for one ticket among the newest [`SCAN_MAX`].
    pub fn find(&self, ticket: TicketId) -> TicketSearch {
        self.search(Goal::One { ticket, oldest: self.count.saturating_sub(SCAN_MAX as u64) })
    }

    fn search(&self, goal: Goal) -> TicketSearch {
        let mut search = TicketSearch { goal, found: Vec::new(), trees: self.trees.clone() };
        search.add(self.unfiled.clone());
        search
    }
}

#[derive(Clone, Copy, Debug)]
enum Goal {
    Page { before: u64, limit: usize },
    One { ticket: TicketId, oldest: u64 },
}

/// An incremental search of an account's final tickets, newest first.
#[derive(Debug)]
pub struct TicketSearch {
    goal: Goal,
    found: Vec<Entry>,
    /// The trees still to visit, oldest first.
    trees: Vec<Tree>,
}

impl TicketSearch {
    fn add(&mut self, entries: Vec<Entry>) {
        for entry in entries.into_iter().rev() {
            let (is_wanted, is_last) = match self.goal {
                Goal::Page { before, limit } => {
                    (entry.number < before, entry.number < before && self.found.len() + 1 >= limit)
                }
                Goal::One { ticket, oldest } => {
                    let is_it = entry.ticket.ticket == ticket;
                    (is_it, is_it || entry.newest < ticket || entry.number <= oldest)
                }
            };
            self.found.extend(is_wanted.then_some(entry));
            if is_last {
                return self.trees.clear();
            }
        }
    }

    /// The tickets that were found, and the cursor of the next page.
    pub fn finish(self) -> Paged<Ticket, u64> {
        let next = self.found.last().map(|entry| entry.number).filter(|number| *number > 1);
        Paged { items: self.found.into_iter().map(|entry| entry.ticket).collect(), next }
    }
}

impl Gather for TicketSearch {
    type Entry = TicketSheet;

    fn wants(&mut self) -> Option<Place> {
        if let Goal::Page { before, .. } = self.goal {
            self.trees.retain(|tree| tree.first < before);
        }
        self.trees.last().map(|tree| tree.root)
    }

    fn take(&mut self, sheet: TicketSheet) {
        self.trees.pop();
        self.trees.extend(sheet.below.into_iter().flat_map(<[Tree; 2]>::from));
        self.add(sheet.entries);
    }
}
