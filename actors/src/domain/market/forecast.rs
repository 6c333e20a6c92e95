//! What the orders of one call will need, one after the other, while none of them has arrived yet. Who lays every
//! runner loses on one only: asked for each order alone, his wallet could be empty for a moment, for other markets too.
//!
//! What never lives here: anything that decides. Where a forecast is wrong, money comes back or is asked for again.

use super::{Market, check::Checked, margin::MarginRule};
use crate::domain::{
    position::Positions,
    reserve::Stakes,
    types::{AccountId, Minor, OrderRequest},
};

/// An account's part in a market as it was, and as if the orders that were added since rested there.
#[derive(Debug)]
pub struct Forecast {
    rule: MarginRule,
    positions: Positions,
    stakes: Stakes,
    /// Unknown behind an order that will not just rest.
    exposure: Option<Minor>,
}

impl Forecast {
    /// From what the account has in the market now.
    pub fn begin(market: &Market, account: AccountId) -> Self {
        let held = market.account(account).map(|account| (account.positions.clone(), account.stakes.clone()));
        let (positions, stakes) = held.unwrap_or_default();
        Self { rule: market.margin_rule(), positions, stakes, exposure: Some(market.margin(account)) }
    }

    /// By how much one more order raises the exposure. One that breaks a rule as its market is now does not count.
    /// `None` behind one that would match, or pass the market's cap: money may go back then that the others counted on.
    pub fn add(&mut self, market: &Market, order: &OrderRequest, format: u16) -> Option<Minor> {
        let before = self.exposure?;
        let checked = market.check(order).and_then(|checked| market.check_rounding(order, format).map(|()| checked));
        let Ok(checked @ Checked { runner, tick }) = checked else { return Some(Minor::ZERO) };
        self.rule.resize(self.positions.get_mut(runner), &mut self.stakes, checked.open(order.side, order.size));
        let after = self.rule.margin(&self.positions, &self.stakes);
        let rests = market.runners[usize::from(runner)].book.first_against(order.side, tick).is_none()
            && market.check_caps(before, after, Minor::ZERO).is_ok();
        self.exposure = rests.then_some(after);
        Some((after - before).or_zero())
    }
}
