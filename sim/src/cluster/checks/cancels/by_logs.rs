//! A cell must not commit "no such order" for an order that was admitted before the cancel was sent and has not
//! expired.

use smallvec::SmallVec;
use stakehold_actors::{
    api::WhichOrder,
    domain::{
        command::{Command, Verdict},
        ordering::instruction::OrderKey,
        types::Refusal,
    },
};
use stakehold_raft::machine::Stamp;

use crate::{cluster::checks::requests::GRAIN_MS, oracles::Violation, table::Table};

#[derive(Debug, Default)]
pub struct ByLogs {
    /// By order, until it is decided.
    races: Table<OrderKey, Race>,
}

/// Between an order and its cancel.
#[derive(Debug, Default)]
struct Race {
    fundings: SmallVec<Funding, 1>,
    /// When a node was first asked for the cancel, in virtual microseconds.
    cancel_asked_us: Option<u64>,
    /// When the market's cell first said that there is no such order.
    not_found: Option<Stamp>,
}

/// An order's money has set out.
#[derive(Clone, Copy, Debug)]
pub struct Funding {
    /// When the market's leader had taken the order in, at the latest, in virtual microseconds.
    pub taken_in_us: u64,
    pub good_until: Stamp,
}

/// The order that a command cancels as a whole, by its reference.
fn cancelled(command: &Command) -> Option<OrderKey> {
    match *command {
        Command::Cancel {
            account,
            market,
            which: WhichOrder::Reference(ref reference, index),
            reduction: None,
            ..
        } => Some(OrderKey { account, market, reference: reference.clone(), index }),
        _ => None,
    }
}

impl ByLogs {
    /// A node is asked for something that is no order.
    pub fn hear(&mut self, command: &Command, now_us: u64) {
        if let Some(key) = cancelled(command) {
            self.races.entry(key).or_default().cancel_asked_us.get_or_insert(now_us);
        }
    }

    /// Something that is no order was committed.
    ///
    /// # Errors
    /// When it is a cancel that has overlooked its order.
    pub fn committed(&mut self, command: &Command, verdict: &Verdict, stamp: Stamp) -> Result<(), Violation> {
        let not_found = *verdict == Verdict::Refused(Refusal::UnknownOrder);
        let Some(key) = cancelled(command).filter(|_| not_found) else { return Ok(()) };
        let race = self.races.entry(key.clone()).or_default();
        race.not_found.get_or_insert(stamp);
        race.check(&key)
    }

    /// A wallet's cell has sent an order on.
    ///
    /// # Errors
    /// When a cancel has overlooked it.
    pub fn funded(&mut self, key: &OrderKey, funding: Funding) -> Result<(), Violation> {
        let race = self.races.entry(key.clone()).or_default();
        race.fundings.push(funding);
        race.check(key)
    }

    /// An order has its verdict.
    pub fn decided(&mut self, key: &OrderKey) {
        self.races.swap_remove(key);
    }
}

impl Race {
    fn check(&self, key: &OrderKey) -> Result<(), Violation> {
        let (Some(asked_us), Some(not_found)) = (self.cancel_asked_us, self.not_found) else { return Ok(()) };
        let was_under_way =
            |funding: &&Funding| funding.taken_in_us + GRAIN_MS * 1_000 < asked_us && not_found < funding.good_until;
        let Some(Funding { taken_in_us, good_until }) = self.fundings.iter().find(was_under_way) else { return Ok(()) };
        let message = format!(
            "{key:?} was taken in by {taken_in_us} us and is funded, but a cancel of {asked_us} us found no such \
             order, with {} ms left to accept it",
            good_until - not_found
        );
        Err(Violation::new("Gateway", message))
    }
}

#[cfg(test)]
mod tests {
    use stakehold_actors::domain::types::{AccountId, MarketId, Reference};

    use super::*;

    #[test]
    fn a_cancel_may_miss_only_what_came_after_it_or_has_no_time_left() {
        let which = WhichOrder::Reference(Reference::new("r").expect("it is one"), 0);
        let cancel =
            Command::Cancel { account: AccountId(1), market: MarketId(1), which, reduction: None, in_funding: false };
        let (key, not_found) = (cancelled(&cancel).expect("by reference"), Verdict::Refused(Refusal::UnknownOrder));
        for (taken_in_us, good_until, may) in [(900_000, 1_101, false), (900_000, 1_100, true), (990_000, 9_000, true)]
        {
            let funding = Funding { taken_in_us, good_until };
            let [mut funded_first, mut cancelled_first] = [(); 2].map(|()| ByLogs::default());
            funded_first.hear(&cancel, 1_000_000);
            assert!(funded_first.funded(&key, funding).is_ok());
            assert_eq!(funded_first.committed(&cancel, &not_found, 1_100).is_ok(), may);
            cancelled_first.hear(&cancel, 1_000_000);
            assert!(cancelled_first.committed(&cancel, &not_found, 1_100).is_ok());
            assert_eq!(cancelled_first.funded(&key, funding).is_ok(), may);
        }
    }
}
