//! Cells whose leaders this node has been looking for in vain.
//!
//! Through an election a call waits. But a cell without a quorum has no leader until somebody comes to start a node, and
//! whoever waits for it takes room from calls for other cells: at the gateway, and on every market where one of its
//! accounts bets. So what one call has waited counts for those that come after it. Nothing here keeps a call from
//! asking: the first that is answered ends the outage.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use stakehold_raft::{CellId, Cells};

/// Tries that came to nothing, one soon after the other, by the steady clock in nanoseconds. Calls that race here cost
/// each other a wait or spare it, and no more.
#[derive(Debug, Default)]
pub(super) struct Outage {
    since: AtomicU64,
    /// If nobody has tried again by then, nothing is known any more.
    until: AtomicU64,
}

impl Outage {
    /// A try came to nothing `now`. Whether all have for as long as `patience`.
    pub(super) fn has_outlasted(&self, patience: u64, now: u64) -> bool {
        if self.until.swap(now + patience, Relaxed) <= now {
            self.since.store(now, Relaxed);
        }
        now >= self.since.load(Relaxed) + patience
    }

    pub(super) fn end(&self) {
        self.until.store(0, Relaxed);
    }
}

#[derive(Debug)]
pub(super) struct Outages {
    cells: Vec<Outage>,
    meta: Outage,
}

impl Outages {
    pub(super) fn new(cells: Cells) -> Self {
        Self { cells: cells.all().map(|_| Outage::default()).collect(), meta: Outage::default() }
    }

    pub(super) fn of(&self, cell: CellId) -> &Outage {
        self.cells.get(usize::from(cell.0)).unwrap_or(&self.meta)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_lasts_until_somebody_is_answered_or_nobody_asks() {
        let outage = Outage::default();
        let tries = |times: [u64; 3]| times.map(|now| outage.has_outlasted(30, now));
        assert_eq!(tries([0, 29, 30]), [false, false, true]);
        assert_eq!(tries([59, 88, 118]), [true, true, false], "it may have been led meanwhile");
        assert_eq!(tries([130, 147, 148]), [false, false, true]);
        outage.end();
        assert_eq!(tries([149, 178, 179]), [false, false, true]);
    }
}
