//! Placing and replacing orders.

use serde::{Deserialize, Serialize};

use super::{
    Changes, Market, PlaceError,
    check::Checked,
    matching::WithdrawReason,
    orders::{Flags, HOUSE, Order},
    route::{Offers, Taker},
};
use crate::domain::{
    ordering::instruction::Replacement,
    rules::Rules,
    trading::{book::OrderNo, ladder::Tick},
    types::{AccountId, Minor, OrderId, OrderRequest, OrderView, Persistence, Reference, Refusal, Side},
};

/// A new price for an order's unmatched part, which is cancelled and becomes a new order under `reference`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplaceRequest {
    pub account: AccountId,
    pub order: OrderId,
    /// Decimal odds in hundredths.
    pub price: u32,
    pub reference: Reference,
    pub index: u16,
}

/// The caller-supplied fields of a new order record.
pub(super) struct NewOrder<'a> {
    id: OrderId,
    placed: u64,
    account: u32,
    side: Side,
    size: Minor,
    reference: &'a Reference,
    index: u16,
}

impl<'a> NewOrder<'a> {
    pub fn of(order: &'a OrderRequest, id: OrderId, placed: u64, account: u32) -> Self {
        let OrderRequest { side, size, ref reference, index, .. } = *order;
        Self { id, placed, account, side, size, reference, index }
    }

    fn replacing(old: &Order, request: &'a ReplaceRequest, id: OrderId, placed: u64) -> Self {
        let ReplaceRequest { ref reference, index, .. } = *request;
        Self { id, placed, account: old.account, side: old.side, size: old.remaining(), reference, index }
    }
}

impl Market {
    /// Validates and matches an order, and rests any remainder.
    ///
    /// `id` must exceed all earlier order ids in this market. `funded` is added to the margin, and any excess is
    /// released at once. `event_exposure_others` is the account's exposure in the event's other markets.
    ///
    /// # Errors
    /// The first rule that the order breaks, or the shortfall. The market is then unchanged and has not taken `funded`.
    pub fn place(
        &mut self,
        stamp: u64,
        id: OrderId,
        order: &OrderRequest,
        funded: Minor,
        event_exposure_others: Minor,
        out: &mut Changes,
    ) -> Result<OrderView, PlaceError> {
        self.begin(out);
        let checked = self.check(order)?;
        let account = self.account_number(order.account);
        let margin = self.margin_of(account);
        let after = self.exposure_if_open(account, checked, order.side, order.size);
        self.check_volume(order.size)?;
        self.check_caps(margin, after, event_exposure_others)?;
        self.check_funds(margin, self.margin_for(order.account, after), funded)?;

        let account = account.unwrap_or_else(|| self.accounts.enter(order.account));
        let number = self.record_order(NewOrder::of(order, id, stamp, account), checked, funded, out);
        self.execute(number, order, Offers::All, out);
        self.finish(out, false);
        Ok(self.order_view(number))
    }

    /// Atomically moves an order's unmatched part to the back of another price's queue, under a new id. Returns the new
    /// order. See [`Market::place`] for the arguments.
    ///
    /// # Errors
    /// As for [`Market::place`]. The old order is then untouched.
    pub fn replace(
        &mut self,
        stamp: u64,
        new_id: OrderId,
        request: &ReplaceRequest,
        funded: Minor,
        event_exposure_others: Minor,
        out: &mut Changes,
    ) -> Result<OrderView, PlaceError> {
        self.begin(out);
        let (old, checked) = self.check_replacement(request)?;
        let margin = self.margin(request.account);
        let after = self.exposure_if_moved(self.order_ref(old), checked);
        self.check_caps(margin, after, event_exposure_others)?;
        self.check_funds(margin, self.margin_for(request.account, after), funded)?;

        let new = NewOrder::replacing(self.order_ref(old), request, new_id, stamp);
        self.withdraw_rest(old, WithdrawReason::Cancelled, out);
        Ok(self.succeed(old, new, checked, funded, out))
    }

    /// Completes a replacement after its [firm delay](Self::delay), which has taken `size` off the book and kept the
    /// margin for it.
    pub(crate) fn replace_delayed(
        &mut self,
        new_id: OrderId,
        request: &ReplaceRequest,
        size: Minor,
        out: &mut Changes,
    ) -> Result<OrderView, Refusal> {
        self.begin(out);
        let number = self.order_number(request.order).ok_or(Refusal::UnknownOrder)?;
        let (old, tick) = (self.order_ref(number), Tick::of_price(request.price).ok_or(Refusal::InvalidOdds)?);
        if old.flags.has(Flags::POST_ONLY) && self.would_match(Taker { limit: tick, size, ..old.into() }) {
            return Err(Refusal::WouldMatch);
        }
        if old.side == Side::Lay && self.rounds_away(request.account, old.runner, tick, size, Offers::All, &Rules::ALL)
        {
            return Err(Refusal::InvalidProfitRatio);
        }
        let new = NewOrder { size, ..NewOrder::replacing(old, request, new_id, out.now) };
        Ok(self.succeed(number, new, Checked { tick, ..old.checked() }, Minor::ZERO, out))
    }

    /// Records, matches and rests the successor of an order that has left the book.
    fn succeed(
        &mut self,
        old: OrderNo,
        new: NewOrder<'_>,
        checked: Checked,
        funded: Minor,
        out: &mut Changes,
    ) -> OrderView {
        let number = self.record_order(new, checked, funded, out);
        self.label_newest(&self.refs_of(old));
        self.cross(number, Offers::All, out);
        self.rest(number, out);
        self.finish(out, false);
        self.order_view(number)
    }

    /// Keeps an order post-only across replacements. The cell calls this separately, because older
    /// [formats](crate::domain::rules::Rules::stays_post_only) do not store the flag.
    pub fn stay_post_only(&mut self, order: OrderId) {
        if let Some(number) = self.order_number(order) {
            self.order_mut(number).flags.set(Flags::POST_ONLY);
        }
    }

    /// Matches a recorded limit order, and rests or kills the remainder.
    pub(super) fn execute(&mut self, number: OrderNo, order: &OrderRequest, offers: Offers, out: &mut Changes) {
        self.cross(number, offers, out);
        if order.fill_or_kill {
            self.withdraw_rest(number, WithdrawReason::Cancelled, out);
        } else {
            self.rest(number, out);
        }
    }

    /// Records a fully unmatched order and adds its funding to the margin.
    pub(super) fn record_order(
        &mut self,
        new: NewOrder<'_>,
        checked: Checked,
        funded: Minor,
        out: &mut Changes,
    ) -> OrderNo {
        assert!(!funded.is_negative(), "an order brings money or none");
        assert!(self.orders.last().is_none_or(|last| last.id < new.id), "order ids rise, {} does not", new.id);
        assert!(self.orders.len() < HOUSE as usize, "a market has fewer than 2^31 orders");
        let number = OrderNo(self.orders.len() as u32);
        let order = Order {
            id: new.id,
            placed: new.placed,
            reference: new.reference.clone(),
            size: new.size,
            matched: Minor::ZERO,
            cancelled: Minor::ZERO,
            lapsed: Minor::ZERO,
            matched_value: 0,
            account: new.account,
            slot: None,
            earlier: self.accounts[new.account as usize].latest,
            runner: checked.runner,
            tick: checked.tick,
            index: new.index,
            side: new.side,
            persistence: checked.persistence,
            flags: checked.flags,
        };
        self.margins += i128::from(funded.0);
        let rule = self.margin_rule();
        let owner = self.account_mut(new.account);
        owner.margin += funded;
        owner.latest = Some(number);
        rule.resize(owner.positions.get_mut(checked.runner), &mut owner.stakes, checked.open(order.side, order.size));
        self.resting += order.size;
        self.orders.push(order);
        self.index_order(number);
        self.note_order();
        if checked.persistence == Persistence::MarketOnClose {
            self.index_waiting(number, out);
        }
        out.touched.accounts.push(new.account);
        out.touched.orders.push(number);
        number
    }
}

impl From<&Replacement> for ReplaceRequest {
    fn from(replacement: &Replacement) -> Self {
        let Replacement { account, order, price, ref reference, .. } = *replacement;
        Self { account, order, price, reference: reference.clone(), index: 0 }
    }
}
