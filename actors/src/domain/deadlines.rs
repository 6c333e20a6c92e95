//! Replicated timers that survive failover. The leader proposes a tick when the earliest is due, and applying an entry
//! fires the due ones in order.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use crate::domain::{
    retries::references::Key,
    types::{AccountId, ApprovalId, MarketId, StaffId, TicketId},
};

/// Milliseconds after which the next step of a long job is due.
pub(crate) const STEP_PAUSE_MS: u64 = 100;

/// A timer's action. Deadlines with the same stamp fire in variant order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Deadline {
    /// The scheduled start: the market suspends itself.
    Start(MarketId),
    /// The heartbeat expires, which cancels the account's unmatched orders.
    Heartbeat(AccountId),
    /// A pending instruction expires and its held money is refunded.
    Pending(MarketId, Key),
    /// The next step of a settlement.
    Settlement(MarketId),
    /// The next step of archiving a final market's orders.
    Filing(MarketId),
    /// The account's oldest refusals in a market, or those of its wallet, are evicted.
    Refusals(Option<MarketId>, AccountId),
    /// The next runner's auction for its starting price.
    Reconciliation(MarketId),
    /// A settled market stops storing verdicts and is queued for filing.
    Seal(MarketId),
    /// The next step of filing the sealed markets.
    FilingStep,
    /// A proposal expires, or takes effect unopposed.
    Approval(ApprovalId),
    /// A waiting ticket is refused, or a refused one is forgotten.
    Ticket(TicketId),
    /// The next step of reviewing tickets after an outcome.
    TicketStep,
    /// Firm delays in this market end.
    Delay(MarketId),
    /// The heartbeat of this service key expires, which suspends its events in play.
    Feed(StaffId),
    /// A second of a pending result's rest has passed.
    Rest(MarketId),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deadlines {
    table: BTreeSet<(Stamp, Deadline)>,
}

impl Deadlines {
    pub fn set(&mut self, due: Stamp, deadline: Deadline) {
        self.table.insert((due, deadline));
    }

    pub fn clear(&mut self, due: Stamp, deadline: Deadline) {
        self.table.remove(&(due, deadline));
    }

    pub fn next(&self) -> Option<Stamp> {
        self.table.first().map(|(due, _)| *due)
    }

    /// The pending steps of long jobs. None is due more than one pause after the first deadline, which bounds the scan.
    pub(crate) fn steps(&self) -> impl Iterator<Item = (Stamp, Deadline)> {
        use Deadline::{Filing, FilingStep, Settlement, TicketStep};
        let last = self.next().unwrap_or(0).saturating_add(STEP_PAUSE_MS);
        let soon = self.table.iter().copied().take_while(move |(due, _)| *due <= last);
        soon.filter(|(_, deadline)| matches!(deadline, Settlement(_) | TicketStep | Filing(_) | FilingStep))
    }

    /// Removes and returns the deadlines due at `stamp`. One that is set while these fire waits for the next call, even
    /// if it is already due.
    pub fn due(&mut self, stamp: Stamp) -> BTreeSet<(Stamp, Deadline)> {
        let Some(after) = stamp.checked_add(1) else { return std::mem::take(&mut self.table) };
        let later = self.table.split_off(&(after, Deadline::Start(MarketId(0))));
        std::mem::replace(&mut self.table, later)
    }
}

/// Network and commit latency alone could trip a shorter timeout.
pub const MIN_HEARTBEAT_MS: u64 = 500;
/// A longer timeout would offer no useful protection.
pub const MAX_HEARTBEAT_MS: u64 = 24 * 3_600_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deadlines_come_in_order_and_once() {
        let mut deadlines = Deadlines::default();
        let (start, step) = (Deadline::Start(MarketId(9)), Deadline::Settlement(MarketId(1)));
        let heartbeat = Deadline::Heartbeat(AccountId(3));
        for (due, deadline) in [(20, step), (20, heartbeat), (21, start), (10, step), (15, heartbeat)] {
            deadlines.set(due, deadline);
        }
        deadlines.clear(15, heartbeat);
        assert_eq!(deadlines.next(), Some(10));
        let due: Vec<_> = deadlines.due(20).into_iter().collect();
        assert_eq!(due, [(10, step), (20, heartbeat), (20, step)]);
        assert_eq!(deadlines.next(), Some(21));
        assert!(deadlines.due(20).is_empty());
    }
}
