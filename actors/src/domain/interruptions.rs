//! When a cell's epochs last rose. An order in its bet delay is in no log, and the epochs that it saw go with its
//! leader. Its gateway asks the next one, and says when it came: this tells what has ended it since.
//!
//! What must never be: a verdict that is taken from here. Those go by the epochs in the command.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::types::{AccountId, MarketId};

/// Each is remembered for at least so long: several times as long as a gateway asks again.
const KEPT_MS: u64 = 60_000;

/// What ends the orders that are on their way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Interruption {
    MarketChanged(MarketId),
    CancelledAll(AccountId, MarketId),
    CancelledEverywhere(AccountId),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Interruptions {
    last: BTreeMap<Interruption, Stamp>,
    /// When old ones were last forgotten.
    swept: Stamp,
}

impl Interruptions {
    pub(super) fn note(&mut self, interruption: Interruption, stamp: Stamp) {
        let old = stamp.saturating_sub(KEPT_MS);
        if self.swept < old {
            self.last.retain(|_, last| *last >= old);
            self.swept = stamp;
        }
        self.last.insert(interruption, stamp);
    }

    /// Not in the same millisecond: who has all cancelled and bets anew may be as quick as that.
    pub(super) fn came_after(&self, interruption: Interruption, stamp: Stamp) -> bool {
        self.last.get(&interruption).is_some_and(|last| *last > stamp)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_minute_is_known_and_no_more_than_two_are_kept() {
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
