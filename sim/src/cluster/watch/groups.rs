//! The division of cells into Raft groups, following the committed splits.

use std::collections::BTreeSet;

use stakehold_raft::{CellId, grouping::Grouping};

pub(super) struct Groups {
    founding: Grouping,
    /// The cells that left in each split, oldest first.
    splits: Vec<BTreeSet<CellId>>,
}

impl Groups {
    pub fn new(founding: Grouping) -> Self {
        Self { founding, splits: Vec::new() }
    }

    pub fn split(&mut self, cells: &BTreeSet<CellId>) {
        self.splits.push(cells.clone());
    }

    pub fn group_of(&self, cell: CellId) -> CellId {
        let latest = self.splits.iter().rfind(|cells| cells.contains(&cell));
        latest.and_then(BTreeSet::first).copied().unwrap_or(self.founding.group_of(cell))
    }

    pub fn cells_of(&self, group: CellId) -> Vec<CellId> {
        self.founding.cells_of(group).filter(|cell| self.group_of(*cell) == group).collect()
    }

    /// Whether the group began with several cells. That decides the encoding of its entries for good.
    pub fn is_shared(&self, group: CellId) -> bool {
        let split = self.splits.iter().find(|cells| cells.first() == Some(&group));
        split.map_or_else(|| self.founding.cells_of(group).count(), BTreeSet::len) > 1
    }
}
