//! A lay must not live on rounding: each fill's liability is rounded down, and whoever repeats a small one wins stakes
//! and risks next to nothing for them. Cells ask this before they place, move or reduce an order, and say of which
//! [format](mod@format) they are. Reads only.

use stakehold_raft::mistake;

use super::{Market, ReplaceRequest, limits::ROUNDING_TAKES};
use crate::domain::{
    format,
    ladder::Tick,
    types::{AccountId, Minor, OrderId, OrderRequest, Refusal, Side},
};

impl Market {
    /// A new lay is judged at its limit, and at the lowest price that it takes.
    ///
    /// # Errors
    /// `INVALID_PROFIT_RATIO`, unless the order breaks a rule that comes before.
    pub fn check_rounding(&self, order: &OrderRequest, format: u16) -> Result<(), Refusal> {
        match (order.side, self.runner_number(order.runner), Tick::of_price(order.price)) {
            (Side::Lay, Some(runner), Some(tick))
                if self.is_size_of_new_order(order.size, tick)
                    && self.rounds_away(order.account, runner, tick, order.size, format) =>
            {
                self.check(order)?;
                Err(Refusal::InvalidProfitRatio)
            }
            _ => Ok(()),
        }
    }

    /// The same for one that is to move.
    ///
    /// # Errors
    /// As for [`check_rounding`](Self::check_rounding).
    pub fn check_rounding_of_move(&self, request: &ReplaceRequest, format: u16) -> Result<(), Refusal> {
        let old = self.own_resting(request.account, request.order).map(|number| self.order_ref(number));
        match (old, Tick::of_price(request.price)) {
            (Ok(old), Some(tick))
                if old.side == Side::Lay
                    && self.rounds_away(request.account, old.runner, tick, old.remaining(), format) =>
            {
                self.check_replacement(request)?;
                Err(Refusal::InvalidProfitRatio)
            }
            _ => Ok(()),
        }
    }

    /// What a reduction leaves of a lay is judged like a new one (exchange rules, section 2).
    ///
    /// # Errors
    /// `INVALID_REDUCTION`. Whatever else is wrong with it, [`cancel`](Self::cancel) says.
    pub fn check_rounding_of_rest(
        &self,
        account: AccountId,
        order: OrderId,
        by: Minor,
        format: u16,
    ) -> Result<(), Refusal> {
        if format < format::NO_WAY_AROUND_ROUNDING || mistake!("reduction.leaves_what_rounds_away") {
            return Ok(());
        }
        let order = self.allows_changes().and_then(|()| self.own_resting(account, order));
        let Ok(order) = order.map(|number| self.order_ref(number)) else { return Ok(()) };
        let leaves_a_lay = order.side == Side::Lay && by.is_positive() && by < order.remaining();
        if leaves_a_lay && self.is_spared(order.remaining() - by, order.tick) {
            Err(Refusal::InvalidReduction)
        } else {
            Ok(())
        }
    }

    fn rounds_away(&self, layer: AccountId, runner: u16, limit: Tick, size: Minor, format: u16) -> bool {
        // So large a one owes so much even at 1.01 that a unit does not count: the book need not be looked at.
        let is_large = i128::from(size.0) >= 100 * ROUNDING_TAKES;
        if is_large || format < format::NO_GAIN_BY_ROUNDING || mistake!("order.judged_at_its_limit") {
            return false;
        }
        let passes_own = format >= format::NO_WAY_AROUND_ROUNDING && !mistake!("order.judged_at_its_own_decoy");
        let own = self.account_number(layer).filter(|_| passes_own);
        let lowest = self.offered_to(own, runner, Side::Lay, limit).next();
        self.is_spared(size, limit) || lowest.is_some_and(|(tick, _)| self.is_spared(size, tick))
    }

    /// Whether rounding spares the layer too much of what he owes. Where a stake of one unit is taken, as replays do
    /// it, that is all of it.
    fn is_spared(&self, size: Minor, tick: Tick) -> bool {
        let most = if self.definition.min_stake > Minor(1) { ROUNDING_TAKES } else { 1 };
        let exact = i128::from(size.0) * i128::from(tick.price() - 100);
        exact % 100 * most >= exact
    }
}
