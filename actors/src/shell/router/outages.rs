//! Tracks Raft groups for which this node keeps failing to find a leader.
//!
//! A call waits through an election. A cell without a quorum, however, stays leaderless until an operator acts, and
//! calls waiting for it hold capacity at the gateway and in every market where its accounts bet. So the time that
//! earlier calls waited counts for later ones. Every call still tries, and the first response ends the outage.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use stakehold_raft::{CellId, Cells};

/// A run of failed attempts, in nanoseconds of the monotonic clock. A race between calls only changes how long they
/// wait.
#[derive(Debug, Default)]
pub struct Outage {
    since: AtomicU64,
    /// The run ends at this time unless another attempt fails.
    until: AtomicU64,
}

impl Outage {
    /// Records a failed attempt. Returns whether attempts have been failing for at least `limit`.
    pub fn has_outlasted(&self, limit: u64, now: u64) -> bool {
        if self.until.swap(now + limit, Relaxed) <= now {
            self.since.store(now, Relaxed);
        }
        now >= self.since.load(Relaxed) + limit
    }

    pub fn end(&self) {
        self.until.store(0, Relaxed);
    }
}

#[derive(Debug)]
pub struct Outages {
    /// By group. Any cell may come to name one.
    groups: Vec<Outage>,
    meta: Outage,
}

impl Outages {
    pub fn new(cells: Cells) -> Self {
        Self { groups: cells.all().map(|_| Outage::default()).collect(), meta: Outage::default() }
    }

    pub fn of(&self, group: CellId) -> &Outage {
        self.groups.get(usize::from(group.0)).unwrap_or(&self.meta)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_ends_with_a_response_or_when_attempts_stop() {
        let outage = Outage::default();
        let tries = |times: [u64; 3]| times.map(|now| outage.has_outlasted(30, now));
        assert_eq!(tries([0, 29, 30]), [false, false, true]);
        assert_eq!(tries([59, 88, 118]), [true, true, false], "the cell may have had a leader in between");
        assert_eq!(tries([130, 147, 148]), [false, false, true]);
        outage.end();
        assert_eq!(tries([149, 178, 179]), [false, false, true]);
    }
}
