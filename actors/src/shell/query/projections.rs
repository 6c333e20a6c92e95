//! Keeps projected starting prices, so that a market's auctions run once per change instead of once per read.

use std::{
    collections::VecDeque,
    sync::{Mutex, PoisonError},
};

use crate::domain::{market::Market, ordering::starting_price::StartingPrices};

const MARKETS_MAX: usize = 64;

/// The most recently read market is first.
#[derive(Default)]
pub struct Projections(Mutex<VecDeque<StartingPrices>>);

impl Projections {
    pub fn of(&self, market: &Market) -> StartingPrices {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known = kept.iter().position(|prices| prices.market == market.id()).and_then(|at| kept.remove(at));
        // A reconciliation can begin in a suspended market without a new sequence.
        let is_current = |prices: &StartingPrices| {
            (prices.sequence, prices.reconciliation) == (market.sequence(), market.reconciliation())
        };
        let prices = known.filter(is_current).unwrap_or_else(|| market.starting_prices());
        kept.push_front(prices.clone());
        kept.truncate(MARKETS_MAX);
        prices
    }
}
