//! The limits of archiving, and the trees of an append-only list in the history.
//!
//! To *file* is to archive, and a *sheet* is one archived node.

use serde::{Deserialize, Serialize};
use stakehold_raft::history::Place;

/// Maximum number of lines held in a wallet.
pub const STATEMENT_LINES: usize = 50;

/// A complete binary tree of sheets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tree {
    /// Location of the newest sheet.
    pub(crate) root: Place,
    pub(crate) sheets: u32,
    /// The key of the tree's oldest entry: in a statement, the line's number.
    pub(crate) first: u64,
}

impl Tree {
    /// Adds a sheet whose oldest entry has the key `first`. `put` writes it with its older and newer subtree.
    pub(crate) fn push(trees: &mut Vec<Tree>, first: u64, put: impl FnOnce(Option<(Tree, Tree)>) -> Place) {
        let below = match trees[..] {
            [.., older, newer] if older.sheets == newer.sheets => Some((older, newer)),
            _ => None,
        };
        trees.truncate(trees.len() - if below.is_some() { 2 } else { 0 });
        trees.push(Tree {
            root: put(below),
            sheets: 1 + below.map_or(0, |(older, newer)| older.sheets + newer.sheets),
            first: below.map_or(first, |(older, _)| older.first),
        });
    }
}

/// Archiving limits. All replicas of a cell must use the same values, so changing them needs a new
/// [format](mod@crate::domain::past::format).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Filing {
    /// Maximum lines per wallet, half of which are archived at a time. Also the node capacity for [archived
    /// orders](crate::domain::archive::filed_orders).
    pub lines: usize,
    pub volume_bytes: usize,
}

impl Default for Filing {
    fn default() -> Self {
        Self { lines: STATEMENT_LINES, volume_bytes: 512 << 10 }
    }
}
