//! Bounds the bets in progress in all cells that this node leads, and with them the latency under overload.
//!
//! The cells share one thread, so their own [limits](super::admission) add up to seconds of work. Work is counted in
//! orders, plus a fixed amount for each call.

use std::sync::atomic::{AtomicUsize, Ordering};

use stakehold_raft::Cells;

use super::admission::busy;
use crate::{api::ApiError, shell::limits::Limits};

/// A single bet costs about four times as much CPU as an order in a large batch.
const WORK_PER_CALL: usize = 3;

pub struct Backlog {
    work: AtomicUsize,
    work_max: usize,
    /// A cell with fewer calls in flight is exempt, so that a hot or stalled cell cannot shut out the others.
    cell_share: usize,
}

/// One call's part of the backlog, released on drop.
pub struct BacklogPermit<'a> {
    backlog: &'a Backlog,
    work: usize,
}

impl Backlog {
    /// The node takes as many single bets as one cell does.
    pub fn new(limits: &Limits, cells: Cells) -> Self {
        let bets = limits.calls_per_cell / 2;
        Self {
            work: AtomicUsize::new(0),
            work_max: bets.saturating_mul(WORK_PER_CALL + 1),
            cell_share: bets.div_ceil(cells.count().into()),
        }
    }

    pub fn admit(&self, orders: usize, in_flight_in_cell: usize) -> Result<BacklogPermit<'_>, ApiError> {
        let permit = BacklogPermit { backlog: self, work: WORK_PER_CALL + orders };
        let work = self.work.fetch_add(permit.work, Ordering::Relaxed) + permit.work;
        if work <= self.work_max || in_flight_in_cell < self.cell_share { Ok(permit) } else { Err(busy()) }
    }
}

impl Drop for BacklogPermit<'_> {
    fn drop(&mut self) {
        self.backlog.work.fetch_sub(self.work, Ordering::Relaxed);
    }
}
