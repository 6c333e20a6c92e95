//! The times at which a cell's epochs last advanced.
//!
//! An order in its bet delay is not in the log, so a failover loses the epochs under which it was admitted. The gateway
//! retries with the original arrival time, and the new leader checks here whether the order was invalidated since.
//!
//! Only admission may read this. Verdicts must depend on the epochs in the command.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use crate::domain::types::{AccountId, MarketId};

/// Minimum retention, several times a gateway's retry window.
const RETENTION_MS: u64 = 60_000;

/// An event that invalidates in-flight orders.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Interruption {
    MarketChanged(MarketId),
    CancelledAll(AccountId, MarketId),
    CancelledEverywhere(AccountId),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Interruptions {
    last: BTreeMap<Interruption, Stamp>,
    /// When expired entries were last removed.
    swept: Stamp,
}

impl Interruptions {
    pub(crate) fn note(&mut self, interruption: Interruption, stamp: Stamp) {
        let old = stamp.saturating_sub(RETENTION_MS);
        if self.swept < old {
            self.last.retain(|_, last| *last >= old);
            self.swept = stamp;
        }
        self.last.insert(interruption, stamp);
    }

    /// Strictly after `stamp`: a client can cancel all and place a new order within one millisecond.
    pub(crate) fn came_after(&self, interruption: Interruption, stamp: Stamp) -> bool {
        self.last.get(&interruption).is_some_and(|last| *last > stamp)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interruptions_are_retained_for_one_to_two_minutes() {
        let (mut interruptions, of) =
            (Interruptions::default(), |second| Interruption::MarketChanged(MarketId(second)));
        for second in 1..300_u64 {
            interruptions.note(of(second), second * 1_000);
            let oldest = second.saturating_sub(60).max(1);
            assert!(interruptions.came_after(of(oldest), oldest * 1_000 - 1));
            assert!(!interruptions.came_after(of(oldest), oldest * 1_000));
            assert!(interruptions.last.len() <= 121);
        }
    }
}
