//! The wallet's side of keeping a call's orders [in line](super::line). Their fundings come one behind the other,
//! without waiting for answers. Where one finds no room, those behind it are turned away too, or they would pass it.
//! What never lives here: anything that must outlast a leader.

use std::collections::BTreeMap;

use stakehold_raft::{mistake, reached};

use super::admission::FUNDING_WAITS;
use crate::domain::command::{Fund, OrderKey};

/// By then whoever was on the way behind a funding has come, and has queued for as long as anybody does.
const KEPT_MS: u64 = 2 * FUNDING_WAITS.as_millis() as u64;

/// The order that is funded, unless it has come back for more: then it has left its line.
pub(super) fn place_in_line(fund: &Fund) -> Option<OrderKey> {
    (fund.attempt == 1).then(|| fund.instruction.key())
}

/// Orders whose first funding was turned away and has not come again, and when, by the clock that only goes on.
#[derive(Debug, Default)]
pub(super) struct Gaps(BTreeMap<OrderKey, u64>);

impl Gaps {
    /// The order is turned away. So is each behind it when it next comes, whatever it was told before.
    pub(super) fn open(&mut self, order: OrderKey, now_ms: u64) {
        let last = OrderKey { index: u16::MAX, ..order.clone() };
        self.0.extract_if(order.clone()..=last, |_, _| true).for_each(drop);
        self.0.insert(order, now_ms);
    }

    /// Whether the order may go on. One that comes again may: its market knows of the gap by then, and has let those in
    /// front of it go first, which may have needed no money any more.
    pub(super) fn admit(&mut self, order: &OrderKey) -> bool {
        if self.0.is_empty() || mistake!("fund.passes_one_without_room") {
            return true;
        }
        let up_to_it = OrderKey { index: 0, ..order.clone() }..=order.clone();
        if self.0.contains_key(order) {
            self.0.extract_if(up_to_it, |_, _| true).for_each(drop);
            return true;
        }
        let is_behind_a_gap = self.0.range(up_to_it).next().is_some();
        reached!("fund.behind_a_gap", is_behind_a_gap);
        !is_behind_a_gap
    }

    /// Forgets those behind which nobody is on the way any more.
    pub(super) fn forget_old(&mut self, now_ms: u64) {
        self.0.retain(|_, since| now_ms < *since + KEPT_MS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::types::{AccountId, MarketId, Reference};

    fn order(call: &str, index: u16) -> OrderKey {
        OrderKey { account: AccountId(1), market: MarketId(1), reference: Reference::new(call).unwrap(), index }
    }

    fn gaps(indices: &[u16]) -> Gaps {
        let mut gaps = Gaps::default();
        indices.iter().for_each(|index| gaps.open(order("b", *index), 0));
        gaps
    }

    #[test]
    fn a_gap_holds_up_only_those_behind_it_in_its_call_until_it_is_closed() {
        let mut gaps = gaps(&[1]);
        let come = [("a", 2), ("c", 2), ("b", 0), ("b", 2), ("b", 1), ("b", 2)];
        assert_eq!(come.map(|(call, index)| gaps.admit(&order(call, index))), [true, true, true, false, true, true]);
    }

    #[test]
    fn nobody_waits_for_an_order_that_needs_no_money_any_more() {
        let mut gaps = gaps(&[0, 1]);
        assert!(gaps.admit(&order("b", 1)) && gaps.admit(&order("b", 2)));
    }

    #[test]
    fn an_order_that_is_turned_away_again_is_not_passed_by_one_that_comes_again() {
        assert!(!gaps(&[0, 1, 0]).admit(&order("b", 1)));
    }

    #[test]
    fn a_gap_that_nobody_closes_is_forgotten() {
        let mut gaps = gaps(&[0]);
        gaps.forget_old(KEPT_MS - 1);
        assert!(!gaps.admit(&order("b", 1)));
        gaps.forget_old(KEPT_MS);
        assert!(gaps.0.is_empty());
    }
}
