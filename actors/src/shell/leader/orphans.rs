//! Orders that no actor on this node owns, but that may still reach their market.
//!
//! A cancel by reference must leave a tombstone for such an order. Otherwise the client would be told that there is no
//! such order, and it would then be placed.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use stakehold_raft::{host::Leadership, machine::Stamp};

use super::lock;
use crate::{
    domain::{
        market::Market,
        ordering::instruction::{Instruction, OrderKey},
        types::MarketId,
    },
    shell::{replica::CellReplica, router::call::BET_DELAY_MAX_MS},
};

/// Time past an order's deadline in which its verdict, most likely `Expired`, may still arrive.
pub const VERDICT_GRACE_MS: u64 = 500;

pub struct Orphans {
    replica: Arc<CellReplica>,
    call_timeout_ms: u64,
    term: Mutex<Option<Term>>,
    abandoned: Mutex<Abandoned>,
}

/// The term in which this node leads.
#[derive(Clone, Copy)]
struct Term {
    number: u64,
    /// Monotonic clock.
    began_ms: u64,
    /// The number of the cell's newest market when this term began.
    markets: u64,
}

/// Orders given up with an unknown outcome, and the monotonic time in milliseconds until which each may be accepted.
#[derive(Default)]
struct Abandoned(BTreeMap<OrderKey, u64>);

impl Orphans {
    pub fn new(replica: Arc<CellReplica>, call_timeout_ms: u64) -> Self {
        Self { replica, call_timeout_ms, term: Mutex::default(), abandoned: Mutex::default() }
    }

    pub fn may_arrive(&self, order: &OrderKey) -> bool {
        let is_abandoned = lock(&self.abandoned).0.contains_key(order);
        is_abandoned || self.may_have_inherited_orders(order.market)
    }

    pub fn abandon(&self, instruction: &Instruction, good_until: Stamp) {
        let left_ms = good_until.saturating_add(VERDICT_GRACE_MS).saturating_sub(self.replica.clock.now_ms());
        let first = instruction.key();
        for index in (first.index..=u16::MAX).take(instruction.order_count()) {
            let order = OrderKey { index, ..first.clone() };
            lock(&self.abandoned).insert(order, self.replica.monotonic_ms().saturating_add(left_ms));
        }
    }

    pub fn expire(&self) {
        lock(&self.abandoned).expire(self.replica.monotonic_ms());
    }

    pub fn leadership_changed(&self, Leadership { leading, term: number }: Leadership) {
        let markets = self.replica.read(|cell| cell.markets().last_number());
        *lock(&self.term) = leading.then(|| Term { number, began_ms: self.replica.monotonic_ms(), markets });
    }

    /// Whether orders that a previous leader accepted may still reach the market, with their funding or as retries.
    fn may_have_inherited_orders(&self, market: MarketId) -> bool {
        let current = self.replica.group.leadership().term;
        let Some(term) = lock(&self.term).filter(|term| term.number == current) else { return true };
        // They wait out the bet delay of their own time, which the cell does not remember.
        let in_play = self.replica.read(|cell| cell.market(market).is_some_and(Market::in_play));
        let delay_ms = if in_play { BET_DELAY_MAX_MS } else { self.replica.bet_delay_ms(market) };
        let until_ms = term.began_ms + self.call_timeout_ms + delay_ms + VERDICT_GRACE_MS;
        self.replica.monotonic_ms() < until_ms && market.number().is_some_and(|number| number <= term.markets)
    }
}

impl Abandoned {
    fn insert(&mut self, order: OrderKey, until_ms: u64) {
        // An earlier attempt may have had a later deadline.
        self.0.entry(order).and_modify(|until| *until = until_ms.max(*until)).or_insert(until_ms);
    }

    fn expire(&mut self, now_ms: u64) {
        self.0.retain(|_, until_ms| now_ms <= *until_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::types::{AccountId, Reference};

    #[test]
    fn an_abandoned_order_is_expected_until_the_latest_deadline_of_its_attempts() {
        let key =
            OrderKey { account: AccountId(1), market: MarketId(1), reference: Reference::new("r").unwrap(), index: 0 };
        let mut abandoned = Abandoned::default();
        abandoned.insert(key.clone(), 9_000);
        abandoned.insert(key.clone(), 2_000);
        abandoned.expire(9_000);
        assert!(abandoned.0.contains_key(&key));
        abandoned.expire(9_001);
        assert!(abandoned.0.is_empty());
    }
}
