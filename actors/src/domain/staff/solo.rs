//! What each member of staff has moved without a second person. It counts towards the four-eyes thresholds, so that
//! splitting an act over many accounts or markets does not avoid them.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use crate::domain::{
    customers::restrictions::{HOUR_MS, is_recent},
    types::{Flow, MarketId, Minor, StaffId},
};

/// The sum, up to a bound that is far above any threshold, and low enough to be added to a day's totals.
pub(crate) fn add_capped(sum: Minor, more: Minor) -> Minor {
    Minor(sum.0.saturating_add(more.0).min(i64::MAX / 4))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Movement {
    Payment(Flow),
    /// Several acts on one market put the same money at stake, so only the largest counts.
    Market(MarketId),
}

impl Movement {
    pub(super) fn adds_to(self, earlier: Self) -> bool {
        match self {
            Self::Payment(_) => earlier == self,
            Self::Market(_) => matches!(earlier, Self::Market(_)) && earlier != self,
        }
    }
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Entry {
    staff: StaffId,
    hour: u64,
    movement: Movement,
    amount: Minor,
}

/// An amount counts for 24 to 25 hours.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct SoloTotals(Vec<Entry>);

impl SoloTotals {
    /// The sum to which a further such movement adds: payments in the same direction, or the other markets.
    pub fn before(&self, now: Stamp, staff: StaffId, movement: Movement) -> Minor {
        let own = self.0.iter().filter(|entry| entry.staff == staff && is_recent(entry.hour, now));
        own.filter(|entry| movement.adds_to(entry.movement)).map(|entry| entry.amount).sum()
    }

    pub fn count(&mut self, now: Stamp, staff: StaffId, movement: Movement, amount: Minor) {
        self.0.retain(|entry| is_recent(entry.hour, now));
        let hour = now / HOUR_MS;
        // The latest entry of a payment has the highest hour.
        let latest = self.0.iter_mut().rfind(|entry| (entry.staff, entry.movement) == (staff, movement));
        match (latest, movement) {
            (Some(entry), Movement::Market(_)) => (entry.hour, entry.amount) = (hour, entry.amount.max(amount)),
            (Some(entry), Movement::Payment(_)) if entry.hour == hour => entry.amount += amount,
            _ => self.0.extend(amount.is_positive().then_some(Entry { staff, hour, movement, amount })),
        }
    }
}
