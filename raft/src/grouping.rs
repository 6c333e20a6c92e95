//! Assigns cells to Raft groups.
//!
//! The cells of a group share one log, one leader and one set of replicas. A group is named by its lowest cell, so a
//! cell that has a group to itself is stored and addressed under its own id.

use crate::ids::{CellId, Cells};

/// The division of a cluster's cells into Raft groups at founding. Later splits are in the
/// [topology](crate::topology).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Grouping {
    cells: Cells,
    groups: u16,
}

impl Grouping {
    /// # Errors
    /// Fails unless there is at least one group and at most one per cell.
    pub fn new(cells: Cells, groups: u16) -> Result<Self, String> {
        if (1..=cells.count()).contains(&groups) {
            Ok(Self { cells, groups })
        } else {
            Err(format!("{groups} groups: choose between 1 and the number of cells, {}", cells.count()))
        }
    }

    /// The number of groups, without that of the meta cell.
    pub fn count(self) -> u16 {
        self.groups
    }

    /// Whether any group has more than one cell.
    pub fn is_shared(self) -> bool {
        self.groups < self.cells.count()
    }

    /// All groups except that of the meta cell.
    pub fn all(self) -> impl Iterator<Item = CellId> {
        (0..self.groups).map(CellId)
    }

    /// An extra cell, such as the meta cell, has its own group.
    pub fn group_of(self, cell: CellId) -> CellId {
        if cell.0 < self.cells.count() { CellId(cell.0 % self.groups) } else { cell }
    }

    /// All cells in the same group as `cell`, in ascending order.
    pub fn cells_of(self, cell: CellId) -> impl Iterator<Item = CellId> {
        let first = self.group_of(cell).0;
        (first..=first.max(self.cells.count() - 1)).step_by(self.groups.into()).map(CellId)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_assignment_never_changes() {
        let grouping = Grouping::new(Cells::new(8).unwrap(), 3).unwrap();
        let cells = |cell| grouping.cells_of(cell).map(|cell| cell.0).collect::<Vec<_>>();
        assert_eq!(grouping.all().map(cells).collect::<Vec<_>>(), [vec![0, 3, 6], vec![1, 4, 7], vec![2, 5]]);
        assert_eq!(cells(CellId(7)), [1, 4, 7]);
        assert_eq!(cells(CellId::META), [CellId::META.0]);
    }

    #[test]
    fn every_group_needs_a_cell() {
        let is_valid = |groups| Grouping::new(Cells::new(4).unwrap(), groups).is_ok();
        assert_eq!([0, 1, 4, 5].map(is_valid), [false, true, true, false]);
    }
}
