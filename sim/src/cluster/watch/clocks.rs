//! Decides when a node whose clock is ahead can be required not to lead. As leader it would advance the cell's time.

use std::collections::BTreeMap;

use stakehold_raft::{CellId, points::EntryId};

use crate::{cluster::EPOCH_MS, oracles::Violation};

/// After so long all nodes know how their peers' clocks are set; what one may be ahead unnoticed, with all the
/// doubt that slow links leave.
const NOTICED_US: u64 = 3_000_000;
const AHEAD_MS: u64 = 2_000;

#[derive(Debug, Default)]
pub struct Clocks {
    /// Some clock was wrong: from then on nobody can say by whose a deadline has passed.
    pub doubtful: bool,
    /// From then on no leader's clock may be far ahead: whoever's is has noticed.
    right_from_us: u64,
    /// The last entry of each cell that was on a disk before. It may be committed much later, and by another leader.
    excused: BTreeMap<CellId, EntryId>,
}

impl Clocks {
    /// A node's clock is set; so many are wrong now, and so many were, of so many nodes.
    ///
    /// Nobody can tell who is right when several are wrong, or the only one, and peers remember one for a while that has
    /// been set right; and two that were wrong together may vouch for each other. But the first that goes wrong, and is
    /// alone in it, notices before it says what time it is.
    pub fn changed(&mut self, now_us: u64, wrong: usize, were: usize, nodes: usize) {
        self.doubtful |= wrong > 0;
        if wrong > 1 || wrong == nodes {
            self.right_from_us = u64::MAX;
        } else if were > 0 && (wrong == 0 || self.right_from_us != u64::MAX) {
            self.right_from_us = now_us + NOTICED_US;
        }
    }

    /// Some replica has the cell's entries through this one on its disk.
    pub fn kept(&mut self, now_us: u64, cell: CellId, through: EntryId) {
        if now_us <= self.right_from_us {
            let last = self.excused.entry(cell).or_default();
            *last = through.max(*last);
        }
    }

    /// An entry with this stamp is committed.
    ///
    /// # Errors
    /// When its leader's clock was far ahead, and the leader could have known.
    pub fn committed(&self, now_us: u64, cell: CellId, entry: EntryId, stamp: u64) -> Result<(), Violation> {
        let ahead_ms = stamp.saturating_sub(EPOCH_MS + now_us / 1_000);
        let excused = now_us <= self.right_from_us || self.excused.get(&cell).is_some_and(|last| entry <= *last);
        if ahead_ms > AHEAD_MS && !excused {
            let message = format!("a leader of {cell} proposes with a clock that is {ahead_ms} ms ahead");
            return Err(Violation::new("L1", message));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_judged_by_when_it_was_written() {
        let (cell, far_ahead, later_us) = (CellId(1), EPOCH_MS + 60_000, 2 * NOTICED_US);
        let mut clocks = Clocks::default();
        // One clock is set right, and the next goes wrong while that is remembered.
        clocks.changed(1, 0, 1, 3);
        clocks.changed(2, 1, 0, 3);
        clocks.kept(NOTICED_US, cell, (3, 7));
        clocks.kept(later_us, cell, (3, 8));
        let passes = |cell, entry, stamp| clocks.committed(later_us, cell, entry, stamp).is_ok();
        assert!(passes(cell, (3, 7), far_ahead));
        assert!(passes(cell, (3, 8), EPOCH_MS));
        assert!(!passes(cell, (3, 8), far_ahead));
        assert!(!passes(cell, (4, 7), far_ahead), "another leader's, in the same place");
        assert!(!passes(CellId(2), (3, 7), far_ahead));
    }
}
