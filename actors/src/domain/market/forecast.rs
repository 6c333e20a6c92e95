//! Estimates the funding for each order of a batch before any of them is applied.
//!
//! An account that lays every runner can lose on only one. Funding each order in isolation could briefly empty its
//! wallet and starve its orders in other markets. A forecast decides nothing: if it is wrong, the excess is returned or
//! the shortfall is requested.

use super::{Market, check::Checked, margin::MarginRule};
use crate::domain::{
    rules::Rules,
    trading::{position::Positions, reserve::Stakes},
    types::{AccountId, Minor, OrderRequest},
};

/// A copy of an account's positions, updated as if each added order rested in the book.
#[derive(Debug)]
pub struct Forecast {
    rule: MarginRule,
    positions: Positions,
    stakes: Stakes,
    /// `None` after an order that would not simply rest.
    exposure: Option<Minor>,
}

impl Forecast {
    /// Starts from the account's current positions.
    pub fn begin(market: &Market, account: AccountId) -> Self {
        let held = market.account(account).map(|account| (account.positions.clone(), account.stakes.clone()));
        let (positions, stakes) = held.unwrap_or_default();
        Self { rule: market.margin_rule(), positions, stakes, exposure: Some(market.margin(account)) }
    }

    /// Adds an order and returns the increase in exposure, which is zero if the order is currently invalid.
    ///
    /// Returns `None` once an earlier order would match or exceed the market cap, since that may return money on which
    /// later orders rely.
    pub fn add(&mut self, market: &Market, order: &OrderRequest, rules: &Rules) -> Option<Minor> {
        let before = self.exposure.take().filter(|_| !market.is_funded_first(order, rules))?;
        self.exposure = Some(before);
        let checked = market.check(order).and_then(|checked| market.check_rounding(order, rules).map(|()| checked));
        let Ok(checked @ Checked { runner, .. }) = checked else { return Some(Minor::ZERO) };
        self.rule.resize(self.positions.get_mut(runner), &mut self.stakes, checked.open(order.side, order.size));
        let after = self.rule.margin(&self.positions, &self.stakes);
        let rests =
            !market.would_match(market.taker(order, checked)) && market.check_caps(before, after, Minor::ZERO).is_ok();
        self.exposure = rests.then_some(after);
        Some((after - before).or_zero())
    }
}
