//! The wallet's side of [keeping a batch in order](super::order::Progress). A batch's fundings are pipelined, so when one is
//! rejected for lack of capacity, those behind it must be rejected too, or they would overtake it.

use std::collections::BTreeMap;

use stakehold_raft::reached;

use super::{MostlyOne, admission::FUNDING_WAIT_MAX};
use crate::domain::ordering::instruction::{Fund, OrderKey};

/// By then, every funding pipelined behind a rejected one has arrived and finished queueing.
const RETENTION_MS: u64 = 2 * FUNDING_WAIT_MAX.as_millis() as u64;

/// The funded orders, without top-ups, which are not ordered.
pub fn first_fundings(funds: &[Fund]) -> MostlyOne<OrderKey> {
    funds.iter().filter(|fund| fund.attempt == 1).map(|fund| fund.instruction.key()).collect()
}

/// Orders whose first funding was rejected and not yet retried, with the monotonic time of the rejection in
/// milliseconds.
#[derive(Debug, Default)]
pub struct RejectedFundings(BTreeMap<OrderKey, u64>);

impl RejectedFundings {
    /// Records a rejection. Each later order of the batch is rejected on its next arrival, even if that is a retry.
    fn reject(&mut self, order: OrderKey, now_ms: u64) {
        let last = OrderKey { index: u16::MAX, ..order.clone() };
        self.0.extract_if(order.clone()..=last, |_, _| true).for_each(drop);
        self.0.insert(order, now_ms);
    }

    pub fn reject_all(&mut self, orders: MostlyOne<OrderKey>, now_ms: u64) {
        orders.into_iter().for_each(|order| self.reject(order, now_ms));
    }

    /// Whether the funding may proceed. A retry may: its market has by then let the earlier orders go first, although
    /// they may no longer have needed funding.
    pub fn admit(&mut self, order: &OrderKey) -> bool {
        if self.0.is_empty() {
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

    pub fn expire(&mut self, now_ms: u64) {
        self.0.retain(|_, since| now_ms < *since + RETENTION_MS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::types::{AccountId, MarketId, Reference};

    fn order(call: &str, index: u16) -> OrderKey {
        OrderKey { account: AccountId(1), market: MarketId(1), reference: Reference::new(call).unwrap(), index }
    }

    fn rejected(indices: &[u16]) -> RejectedFundings {
        let mut rejected = RejectedFundings::default();
        indices.iter().for_each(|index| rejected.reject(order("b", *index), 0));
        rejected
    }

    #[test]
    fn a_rejection_blocks_only_later_orders_of_its_batch_until_the_retry() {
        let mut rejected = rejected(&[1]);
        let come = [("a", 2), ("c", 2), ("b", 0), ("b", 2), ("b", 1), ("b", 2)];
        assert_eq!(
            come.map(|(call, index)| rejected.admit(&order(call, index))),
            [true, true, true, false, true, true]
        );
    }

    #[test]
    fn an_order_that_no_longer_needs_funding_blocks_nothing() {
        let mut rejected = rejected(&[0, 1]);
        assert!(rejected.admit(&order("b", 1)) && rejected.admit(&order("b", 2)));
    }

    #[test]
    fn a_retry_does_not_overtake_an_order_that_was_rejected_again() {
        assert!(!rejected(&[0, 1, 0]).admit(&order("b", 1)));
    }

    #[test]
    fn a_rejection_without_a_retry_expires() {
        let mut rejected = rejected(&[0]);
        rejected.expire(RETENTION_MS - 1);
        assert!(!rejected.admit(&order("b", 1)));
        rejected.expire(RETENTION_MS);
        assert!(rejected.0.is_empty());
    }
}
