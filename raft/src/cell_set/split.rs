//! Splits: some cells leave their group by an entry of its log, and continue as a new group on the same replicas.
//!
//! The list of splits is replicated state, so a replica that skips the entry by installing a snapshot still learns that
//! it is a voter of the new group.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{CellSet, FrozenCells};
use crate::{
    ids::{CellId, RaftId},
    machine::Machine,
    replica::Replica,
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Split {
    /// Never empty.
    pub cells: BTreeSet<CellId>,
    /// The new group's first voters.
    pub voters: BTreeSet<RaftId>,
    /// The entry. The new group's log continues from it, so a cell's terms and indexes never fall.
    pub term: u64,
    pub index: u64,
}

impl Split {
    /// The new group.
    pub fn group(&self) -> CellId {
        *self.cells.first().expect("a split has cells")
    }
}

/// A split that this node has yet to complete.
#[derive(Clone, Debug)]
pub(crate) struct PendingSplit {
    pub split: Split,
    /// Whether this replica applied the entry, and so has the cells' state as of the split.
    pub has_state: bool,
}

impl<M: Machine> CellSet<M> {
    /// Applies a split. It has no effect unless its cells are in this group, without the lowest.
    pub fn split(&mut self, split: Split) {
        let can_leave = |cell| self.replicas.keys().skip(1).any(|own| own == cell);
        if !split.cells.is_empty() && split.cells.iter().all(can_leave) {
            self.depart(split, true);
        }
    }

    fn depart(&mut self, split: Split, has_state: bool) {
        self.departed.extend(split.cells.iter().filter_map(|cell| self.replicas.remove_entry(cell)));
        self.splits.push(split.clone());
        self.pending.push(PendingSplit { split, has_state });
    }

    /// Takes over the state of a [restored](Self::restore) snapshot.
    pub fn install(&mut self, restored: Self) {
        for split in restored.splits.into_iter().skip(self.splits.len()) {
            self.depart(split, false);
        }
        self.replicas = restored.replicas;
    }

    pub fn splits(&self) -> &[Split] {
        &self.splits
    }

    pub fn pending_splits(&self) -> &[PendingSplit] {
        &self.pending
    }

    /// Whether the log must be kept, because it may hold the only copy of a new group's state.
    pub fn holds_log(&self) -> bool {
        self.pending.iter().any(|pending| pending.has_state)
    }

    /// The state of the cells that left in a pending split.
    pub fn freeze_departed(&self, split: &Split) -> FrozenCells<M> {
        FrozenCells::of(split.cells.iter().map(|cell| &self.departed[cell]), split.cells.len() > 1, &[])
    }

    /// Takes out the cells whose split this replica has applied, each with that split.
    pub fn take_departed(&mut self) -> Vec<(Split, Replica<M>)> {
        let applied = self.pending.iter().filter(|pending| pending.has_state);
        let cells = applied.flat_map(|pending| pending.split.cells.iter().map(move |cell| (&pending.split, cell)));
        cells.filter_map(|(split, cell)| Some((split.clone(), self.departed.remove(cell)?))).collect()
    }

    pub fn complete_split(&mut self, group: CellId) {
        self.pending.retain(|pending| pending.split.group() != group);
    }

    /// Frees the last state of departed cells, unless a pending split or a reader needs it.
    pub fn free_departed(&mut self, has_reader: impl Fn(CellId) -> bool) {
        let is_pending = |cell| self.pending.iter().any(|pending| pending.split.cells.contains(&cell));
        self.departed.retain(|cell, _| is_pending(*cell) || has_reader(*cell));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::tests::cell;

    fn of(cell: u16) -> Split {
        Split { cells: [CellId(cell)].into(), voters: BTreeSet::new(), term: 1, index: cell.into() }
    }

    #[test]
    fn only_a_present_cell_above_the_lowest_leaves_and_the_log_is_held_until_it_has_a_home() {
        let mut set = CellSet::new([0, 1].map(cell));
        [0, 1, 1, 2].into_iter().for_each(|cell| set.split(of(cell)));
        assert_eq!((set.splits(), set.holds_log()), (&[of(1)][..], true));
        set.complete_split(CellId(1));
        assert!(!set.holds_log());
    }

    #[test]
    fn a_snapshot_adds_only_the_splits_that_the_replica_has_missed() {
        let [mut behind, mut ahead] = [(); 2].map(|()| CellSet::new([0, 1, 2].map(cell)));
        behind.split(of(2));
        behind.complete_split(CellId(2));
        [2, 1].into_iter().for_each(|cell| ahead.split(of(cell)));
        behind.install(ahead);
        assert_eq!(behind.splits(), [of(2), of(1)]);
        assert!(matches!(behind.pending_splits(), [PendingSplit { has_state: false, .. }]));
    }
}
