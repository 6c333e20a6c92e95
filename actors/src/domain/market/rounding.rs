//! Read-only checks that stop layers from profiting by rounding.
//!
//! Each fill's liability is rounded down, so repeating a tiny lay could win stakes at almost no risk. The cell runs
//! these checks before it places, replaces or reduces an order, and passes its [format](mod@format).

use super::{
    Market, ReplaceRequest,
    limits::ROUNDING_LOSS_DIVISOR,
    route::{Offers, Taker},
};
use crate::domain::{
    rules::Rules,
    trading::ladder::Tick,
    types::{AccountId, Minor, OrderId, OrderRequest, Refusal, Side},
};

impl Market {
    /// Checks a new lay at its limit and at the lowest price that it would match.
    ///
    /// # Errors
    /// `INVALID_PROFIT_RATIO`, unless the order also breaks an earlier rule.
    pub fn check_rounding(&self, order: &OrderRequest, rules: &Rules) -> Result<(), Refusal> {
        match (order.side, self.runner_number(order.runner), Tick::of_price(order.price)) {
            (Side::Lay, Some(runner), Some(tick))
                if self.is_size_of_new_order(order.size, tick)
                    && self.rounds_away(order.account, runner, tick, order.size, Offers::All, rules) =>
            {
                self.check(order)?;
                Err(Refusal::InvalidProfitRatio)
            }
            _ => Ok(()),
        }
    }

    /// Checks a lay at its replacement price.
    ///
    /// # Errors
    /// As for [`check_rounding`](Self::check_rounding).
    pub fn check_rounding_of_move(&self, request: &ReplaceRequest, rules: &Rules) -> Result<(), Refusal> {
        let old = self.own_resting(request.account, request.order).map(|number| self.order_ref(number));
        match (old, Tick::of_price(request.price)) {
            (Ok(old), Some(tick))
                if old.side == Side::Lay
                    && self.rounds_away(request.account, old.runner, tick, old.remaining(), Offers::All, rules) =>
            {
                self.check_replacement(request)?;
                Err(Refusal::InvalidProfitRatio)
            }
            _ => Ok(()),
        }
    }

    /// Checks the remainder of a reduced lay like a new one (`docs/exchange-rules.md`, section 2).
    ///
    /// # Errors
    /// `INVALID_REDUCTION`. [`cancel`](Self::cancel) reports all other errors.
    pub fn check_rounding_of_rest(
        &self,
        account: AccountId,
        order: OrderId,
        by: Minor,
        rules: &Rules,
    ) -> Result<(), Refusal> {
        if !rules.no_way_around_rounding {
            return Ok(());
        }
        let order = self.allows_changes().and_then(|()| self.own_resting(account, order));
        let Ok(order) = order.map(|number| self.order_ref(number)) else { return Ok(()) };
        let leaves_a_lay = order.side == Side::Lay && by.is_positive() && by < order.remaining();
        if leaves_a_lay && self.rounding_gains_too_much(order.remaining() - by, order.tick) {
            Err(Refusal::InvalidReduction)
        } else {
            Ok(())
        }
    }

    pub(super) fn rounds_away(
        &self,
        layer: AccountId,
        runner: u16,
        limit: Tick,
        size: Minor,
        offers: Offers,
        rules: &Rules,
    ) -> bool {
        // A lay this large passes even at 1.01, so the book need not be read.
        let is_large = i128::from(size.0) >= 100 * ROUNDING_LOSS_DIVISOR;
        if is_large || !rules.no_gain_by_rounding {
            return false;
        }
        let passes_own = rules.no_way_around_rounding;
        let own = self.account_number(layer).filter(|_| passes_own);
        let lowest = self.offered_to(own, runner, Side::Lay, limit).next();
        let route = self.route(Taker { account: own, runner, side: Side::Lay, limit, size, offers });
        let lowest_virtual = route.and_then(|route| route.virtual_prices().min());
        self.rounding_gains_too_much(size, limit)
            || lowest.is_some_and(|(tick, _)| self.rounding_gains_too_much(size, tick))
            || lowest_virtual.is_some_and(|tick| self.rounding_gains_too_much(size, tick))
    }

    /// Whether rounding removes too much of the liability. With a minimum stake of one unit, as in replays, only
    /// removing all of it is too much.
    fn rounding_gains_too_much(&self, size: Minor, tick: Tick) -> bool {
        let most = if self.definition.min_stake > Minor(1) { ROUNDING_LOSS_DIVISOR } else { 1 };
        let exact = i128::from(size.0) * i128::from(tick.price() - 100);
        exact % 100 * most >= exact
    }
}
