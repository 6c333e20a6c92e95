//! Placing a [`Batch`] atomically.
//!
//! Nothing is ever undone. Every order is checked before the first is placed, and the margin must cover them all as if
//! they rested. A fill or cancel never raises an exposure, so no order can then fail for money.
//!
//! After a firm delay the book refuses no batch, since its sender could arrange that. It only kills single orders.

use smallvec::SmallVec;

use super::{
    Changes, Market, PlaceError,
    check::Checked,
    matching::WithdrawReason,
    orders::Flags,
    place::NewOrder,
    plan_size::BATCH_MAKERS_MAX,
    route::{Offers, Taker},
};
use crate::domain::{
    ordering::{
        batch::{Batch, BatchRefusal},
        starting_price::OrderType,
    },
    rules::Rules,
    trading::book::OrderNo,
    types::{Minor, OrderId, OrderRequest, OrderView, Refusal, Side},
};

/// For each order that cancelled resting orders of its own account, their ids.
pub(crate) type SelfCancels = Vec<(OrderId, Vec<OrderId>)>;

type CheckedOrders = SmallVec<(OrderRequest, Checked), 1>;

impl Market {
    /// As [`Market::exposure_with`], for a [valid](Batch::validate) batch.
    pub(crate) fn exposure_with_batch(&self, batch: &Batch) -> Result<Minor, BatchRefusal> {
        Ok(self.exposure_if_all_open(self.account_number(batch.account), &self.check_batch(batch, false)?))
    }

    /// As [`Market::place`], for a [valid](Batch::validate) batch, with consecutive ids. Returns the first order.
    pub(crate) fn place_batch(
        &mut self,
        first_id: OrderId,
        batch: &Batch,
        mut funded: Minor,
        event_exposure_others: Minor,
        rules: &Rules,
        out: &mut Changes,
    ) -> Result<(OrderView, SelfCancels), PlaceError> {
        self.begin(out);
        let has_waited = self.has_firm_delay();
        let orders = self.check_batch(batch, has_waited).map_err(|refused| refused.refusal)?;
        let account = self.account_number(batch.account);
        let (margin, after) = (self.margin_of(account), self.exposure_if_all_open(account, &orders));
        self.check_caps(margin, after, event_exposure_others)?;
        self.check_funds(margin, self.margin_for(batch.account, after), funded)?;

        let account = account.unwrap_or_else(|| self.accounts.enter(batch.account));
        let (first, mut self_cancels) = (OrderNo(self.order_count()), SelfCancels::new());
        let mut planned = 0;
        for ((order, checked), given) in orders.iter().zip(&batch.orders) {
            let id = OrderId(first_id.0 + u64::from(order.index));
            let number = self.record_order(
                NewOrder::of(order, id, out.now, account),
                *checked,
                std::mem::take(&mut funded),
                out,
            );
            self.label_newest(&given.refs);
            let offers = if planned < BATCH_MAKERS_MAX { Offers::All } else { Offers::Direct };
            if offers == Offers::All && given.order_type == OrderType::Limit && rules.bounded_work {
                planned += self.plan_size(checked.runner, order.side, checked.tick);
            }
            if given.order_type != OrderType::Limit {
                self.note_sp_order(number);
            } else if self.is_killed(order, *checked, offers, has_waited) {
                self.withdraw_rest(number, WithdrawReason::Cancelled, out);
            } else {
                self.execute(number, order, offers, out);
            }
            if !out.self_cancelled.is_empty() {
                self_cancels.push((id, std::mem::take(&mut out.self_cancelled)));
            }
        }
        self.sort_trades(out);
        self.finish(out, false);
        Ok((self.order_view(first), self_cancels))
    }

    pub(super) fn check_batch(&self, batch: &Batch, has_waited: bool) -> Result<CheckedOrders, BatchRefusal> {
        self.accepts_orders()?;
        let mut orders = CheckedOrders::new();
        for (order, given) in batch.requests().zip(&batch.orders) {
            let blame = |refusal| BatchRefusal { refusal, index: Some(order.index) };
            let checked = self.check_in_batch(&order, given.order_type, has_waited).map_err(blame)?;
            orders.push((order, checked));
        }
        self.check_volume(orders.iter().map(|(order, _)| order.size).sum())?;
        Ok(orders)
    }

    fn check_in_batch(
        &self,
        order: &OrderRequest,
        order_type: OrderType,
        has_waited: bool,
    ) -> Result<Checked, Refusal> {
        if order_type != OrderType::Limit {
            return self.check_sp_order(order, order_type);
        }
        // A refused batch costs its sender nothing, so checking it plans only the first order's route.
        let offers = if order.index == 0 { Offers::All } else { Offers::Direct };
        let mut checked = if has_waited {
            self.check_limit_order(&OrderRequest { post_only: false, ..order.clone() }, offers)?
        } else {
            self.check_limit_order(order, offers)?
        };
        if order.post_only {
            checked.flags.set(Flags::POST_ONLY);
        }
        if !has_waited && self.gains_by_rounding(order, checked, offers) {
            Err(Refusal::InvalidProfitRatio)
        } else {
            Ok(checked)
        }
    }

    /// The conditions that depend on the book, which the batch's earlier orders or its delay may have changed.
    fn is_killed(&self, order: &OrderRequest, checked: Checked, offers: Offers, has_waited: bool) -> bool {
        let would_take = || order.post_only && self.would_match(Taker { offers, ..self.taker(order, checked) });
        self.lacks_offers(order, checked, offers)
            || ((order.index > 0 || has_waited) && (would_take() || self.gains_by_rounding(order, checked, offers)))
    }

    fn gains_by_rounding(&self, order: &OrderRequest, Checked { runner, tick, .. }: Checked, offers: Offers) -> bool {
        order.side == Side::Lay && self.rounds_away(order.account, runner, tick, order.size, offers, &Rules::ALL)
    }

    pub(super) fn exposure_if_all_open(&self, account: Option<u32>, orders: &[(OrderRequest, Checked)]) -> Minor {
        if let [(order, checked)] = orders {
            // Needs no copy of the positions.
            return self.exposure_if_open(account, *checked, order.side, order.size);
        }
        let (rule, account) = (self.margin_rule(), account.map(|number| &self.accounts[number as usize]));
        let (mut positions, mut stakes) =
            account.map(|account| (account.positions.clone(), account.stakes.clone())).unwrap_or_default();
        for (order, checked) in orders {
            rule.resize(positions.get_mut(checked.runner), &mut stakes, checked.open(order.side, order.size));
        }
        rule.margin(&positions, &stakes)
    }
}
