//! An account's results in the markets of one cell: an append-only list, archived like a [statement](crate::domain::wallet::statement)
//! but keyed by time. The market's cell keeps it, so settlement sends nothing extra to wallets.
//!
//! A correction appends another entry. Readers skip the one that it supersedes.

use serde::{Deserialize, Serialize};
use stakehold_raft::history::{Gather, History, Place};

use crate::domain::{
    containers::{
        filing::{Filing, Tree},
        paging::{Paged, SCAN_MAX},
    },
    reads::cleared::{ClearedAmounts, ClearedKey},
    types::{AccountId, MarketId},
};

/// Entries that are archived together. Few, because an account can have a list in every cell.
const SHEET_ENTRIES: usize = 8;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub key: ClearedKey,
    pub settlement: u32,
    pub amounts: ClearedAmounts,
}

/// Consecutive entries, oldest first, and the older and newer subtree.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Sheet {
    account: AccountId,
    entries: Vec<Entry>,
    below: Option<(Tree, Tree)>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Results {
    count: u64,
    newest: Vec<Entry>,
    trees: Vec<Tree>,
}

impl Results {
    pub fn push(&mut self, settled_at: u64, market: MarketId, settlement: u32, amounts: ClearedAmounts) {
        self.count += 1;
        self.newest.reserve_exact(1);
        self.newest.push(Entry { key: ClearedKey { settled_at, number: self.count, market }, settlement, amounts });
    }

    /// Archives the newest entries if they fill a sheet.
    pub fn file(&mut self, account: AccountId, history: &mut History, filing: Filing) {
        if self.newest.len() >= SHEET_ENTRIES.min(filing.lines) {
            let entries = std::mem::take(&mut self.newest);
            let first = entries[0].key.settled_at;
            Tree::push(&mut self.trees, first, |below| {
                history.put(&Sheet { account, entries, below }, filing.volume_bytes)
            });
        }
    }

    pub fn search(self, before: Option<ClearedKey>, goal: Goal) -> ResultSearch {
        let mut search = ResultSearch { before, goal, found: Vec::new(), trees: self.trees };
        search.add(self.newest);
        search
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Goal {
    Page {
        limit: usize,
    },
    /// One settlement's entry, which is no older than `since`.
    One {
        market: MarketId,
        settlement: u32,
        since: u64,
    },
}

/// An incremental search for an account's results, newest first.
#[derive(Debug)]
pub struct ResultSearch {
    before: Option<ClearedKey>,
    goal: Goal,
    found: Vec<Entry>,
    /// The trees still to visit, oldest first.
    trees: Vec<Tree>,
}

impl ResultSearch {
    fn add(&mut self, entries: Vec<Entry>) {
        let older = entries.into_iter().rev().filter(|entry| self.before.is_none_or(|before| entry.key < before));
        let known = self.found.len();
        self.found.extend(older);
        let is_done = match self.goal {
            // One entry beyond the limit shows that there is another page.
            Goal::Page { limit } => self.found.len() > limit,
            Goal::One { since, .. } => {
                self.found.len() >= SCAN_MAX
                    || self.found[known..].iter().any(|entry| self.goal.includes(entry) || entry.key.settled_at < since)
            }
        };
        if is_done {
            self.trees.clear();
        }
    }

    pub(crate) fn page(mut self) -> Paged<Entry, ClearedKey> {
        self.found.retain(|entry| self.goal.includes(entry));
        let limit = match self.goal {
            Goal::Page { limit } => limit,
            Goal::One { .. } => 1,
        };
        Paged { items: self.found, next: None }.truncated(limit, |entry| entry.key)
    }
}

impl Goal {
    fn includes(self, entry: &Entry) -> bool {
        match self {
            Self::Page { .. } => true,
            Self::One { market, settlement, .. } => (entry.key.market, entry.settlement) == (market, settlement),
        }
    }
}

impl Gather for ResultSearch {
    type Entry = Sheet;

    fn wants(&mut self) -> Option<Place> {
        self.trees.retain(|tree| self.before.is_none_or(|before| tree.first <= before.settled_at));
        self.trees.last().map(|tree| tree.root)
    }

    fn take(&mut self, sheet: Sheet) {
        self.trees.pop();
        self.trees.extend(sheet.below.into_iter().flat_map(<[Tree; 2]>::from));
        self.add(sheet.entries);
    }
}
