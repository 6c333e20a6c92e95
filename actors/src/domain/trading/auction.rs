//! The price of a uniform-price call auction on one runner. Prices and limits are odds in hundredths.

use std::collections::BTreeMap;

use super::ladder::Tick;
use crate::domain::types::{Minor, Side};

/// A price competes only if its matched stake times the price reaches this share of the best. Otherwise a large lay at
/// 1.01 would set the price for all backers, to match one more unit.
const PAYOUT_PERCENT_MIN: i128 = 90;
/// An estimate adds up liabilities by limit if there are more than this.
const EXACT_LIABILITIES_MAX: usize = 200;

/// Demand and supply by limit.
#[derive(Clone, Debug, Default)]
pub(crate) struct Auction {
    backs: BTreeMap<u32, Minor>,
    lays: BTreeMap<u32, Minor>,
    /// Lays whose stake depends on the price. Each is rounded by itself.
    liabilities: Vec<(u32, Minor)>,
}

impl Auction {
    /// A negative stake takes back an earlier one.
    pub fn add_stake(&mut self, side: Side, limit: u32, stake: Minor) {
        let levels = if side == Side::Back { &mut self.backs } else { &mut self.lays };
        *levels.entry(limit).or_default() += stake;
    }

    /// Adds an order that names the most that it can lose.
    pub fn add_liability(&mut self, side: Side, limit: u32, liability: Minor) {
        match side {
            Side::Back => self.add_stake(side, limit, liability),
            Side::Lay => self.liabilities.push((limit, liability)),
        }
    }

    pub fn backs_by_limit(&self) -> Vec<(u32, Minor)> {
        self.backs.iter().map(|(limit, stake)| (*limit, *stake)).collect()
    }

    pub fn liabilities_by_limit(&self) -> Vec<(u32, Minor)> {
        let mut sums = BTreeMap::new();
        for (limit, liability) in &self.liabilities {
            *sums.entry(*limit).or_default() += *liability;
        }
        sums.into_iter().collect()
    }

    /// The price that matches the most stake, and the highest such. `None` if nothing matches.
    pub fn price(&self) -> Option<u32> {
        let balance = self.balance();
        let prices = Tick::all().map(Tick::price).chain([balance, balance + 1]);
        // Below the balance, supply exceeds demand and need not be summed.
        let matched =
            |price| if price < balance { self.demand(price) } else { self.demand(price).min(self.supply(price)) };
        let candidates: Vec<_> = prices.map(|price| (matched(price), price)).collect();
        let payout = |&(stake, price): &(i128, u32)| stake * i128::from(price);
        let best = candidates.iter().map(payout).max().filter(|best| *best > 0)?;
        let competes = |candidate: &_| 100 * payout(candidate) >= PAYOUT_PERCENT_MIN * best;
        candidates.into_iter().filter(competes).max().map(|(_, price)| price)
    }

    /// As [`price`](Self::price), but cheap for many lays, whose supply it may overstate by a minor unit each.
    pub fn estimate(mut self) -> Option<u32> {
        if self.liabilities.len() > EXACT_LIABILITIES_MAX {
            self.liabilities = self.liabilities_by_limit();
        }
        self.price()
    }

    /// The highest price at which supply covers demand, or else the lowest price. A binary search.
    fn balance(&self) -> u32 {
        let (mut low, mut high) = (Tick::LOWEST.price(), Tick::HIGHEST.price());
        while low < high {
            let middle = (low + high).div_ceil(2);
            (low, high) = if self.supply(middle) >= self.demand(middle) { (middle, high) } else { (low, middle - 1) };
        }
        low
    }

    fn demand(&self, price: u32) -> i128 {
        self.backs.range(..=price).map(|(_, stake)| i128::from(stake.0)).sum()
    }

    fn supply(&self, price: u32) -> i128 {
        let fixed = self.lays.range(price..).map(|(_, stake)| *stake);
        let within = self.liabilities.iter().filter(|(limit, _)| *limit >= price);
        fixed.chain(within.map(|(_, liability)| lay_stake(*liability, price))).map(|stake| i128::from(stake.0)).sum()
    }
}

/// The stake that a liability covers at a price. Only an estimate's sums are large enough to saturate.
pub(crate) fn lay_stake(liability: Minor, price: u32) -> Minor {
    Minor(liability.0.saturating_mul(100) / i64::from(price - 100))
}
