//! Cancelling and reducing unmatched orders, and changing their persistence.

use super::{Changes, Market, matching::WithdrawReason, orders::Order};
use crate::domain::{
    rules::Rules,
    types::{AccountId, MarketStatus, Minor, OrderId, OrderView, Persistence, Refusal},
};

impl Market {
    /// Cancels an order's unmatched part, or reduces it by `reduction` while keeping its queue position. A reduction
    /// above the unmatched size cancels all of it, since the order may have been partly matched meanwhile. Returns the
    /// cancelled size.
    ///
    /// # Errors
    /// If the market is closed, the order is not a resting order of the account, or the remainder would be invalid for
    /// a new order.
    pub fn cancel(
        &mut self,
        account: AccountId,
        id: OrderId,
        reduction: Option<Minor>,
        out: &mut Changes,
    ) -> Result<Minor, Refusal> {
        self.cancel_in(account, id, reduction, &Rules::NONE, out)
    }

    /// As [`cancel`](Self::cancel), by the rules of a format.
    pub(crate) fn cancel_in(
        &mut self,
        account: AccountId,
        id: OrderId,
        reduction: Option<Minor>,
        rules: &Rules,
        out: &mut Changes,
    ) -> Result<Minor, Refusal> {
        self.begin(out);
        self.allows_changes()?;
        let number = self.own_resting(account, id)?;
        let order = self.order_ref(number);
        let remaining = order.remaining();
        let amount = reduction.unwrap_or(remaining).min(remaining);
        // Checked first, because subtracting a negative reduction could overflow.
        if !amount.is_positive() {
            return Err(Refusal::InvalidReduction);
        }
        let left = remaining - amount;
        if left.is_positive() && !self.may_remain(left, order.tick, rules) {
            return Err(Refusal::InvalidReduction);
        }
        self.withdraw(number, amount, WithdrawReason::Cancelled, out);
        self.finish(out, false);
        Ok(amount)
    }

    /// Cancels all of the account's unmatched orders and returns their ids and cancelled sizes.
    pub fn cancel_all(&mut self, account: AccountId, out: &mut Changes) -> Vec<(OrderId, Minor)> {
        self.begin(out);
        let resting = self.account(account).map(|account| account.resting.clone()).unwrap_or_default();
        let cancelled = resting
            .iter()
            .map(|number| {
                let order = self.order_ref(number);
                let cancelled = (order.id, order.remaining());
                self.withdraw_rest(number, WithdrawReason::Cancelled, out);
                cancelled
            })
            .collect();
        self.finish(out, false);
        cancelled
    }

    /// The accounts that have unmatched orders, with the number of those.
    pub(crate) fn accounts_with_unmatched(&self) -> Vec<(AccountId, u64)> {
        let count = |id| Some((id, self.account(id)?.resting.iter().count() as u64));
        self.accounts().filter_map(count).filter(|(_, orders)| *orders > 0).collect()
    }

    /// Sets whether the order lapses when the market turns in-play. It keeps its queue position.
    ///
    /// # Errors
    /// If the market is closed, the order is not a resting order of the account, or the persistence is not allowed.
    pub fn set_persistence(
        &mut self,
        account: AccountId,
        id: OrderId,
        persistence: Persistence,
        out: &mut Changes,
    ) -> Result<OrderView, Refusal> {
        self.begin(out);
        self.allows_changes()?;
        let number = self.own_resting(account, id)?;
        let &Order { runner, persistence: before, .. } = self.order_ref(number);
        self.check_persistence(account, runner, persistence)?;
        if [before, persistence].contains(&Persistence::MarketOnClose) {
            self.switch_on_close(number, persistence, out)?;
        }
        self.order_mut(number).persistence = persistence;
        out.touched.orders.push(number);
        self.finish(out, false);
        Ok(self.order_view(number))
    }

    /// Orders can be changed until the market closes, even while it is suspended.
    pub(super) fn allows_changes(&self) -> Result<(), Refusal> {
        if self.status == MarketStatus::Closed { Err(Refusal::MarketClosed) } else { Ok(()) }
    }
}
