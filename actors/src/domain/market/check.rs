//! Read-only order validation. The checks run in this order: market state, runner, odds, size, minimum fill, profit
//! ratio, persistence, post-only, fill-or-kill, caps, funds. The first failure is the verdict.

use super::{
    Market, PlaceError, ReplaceRequest, VOLUME_MAX,
    limits::{FIRST_FUNDING_MIN, SMALL_STAKE_RETURN_MIN},
    margin::Resize,
    orders::{Flags, Order},
    route::{Offers, Taker},
};
use crate::domain::{
    rules::Rules,
    trading::{book::OrderNo, ladder::Tick, position::liability},
    types::{AccountId, MarketStatus, Minor, OrderId, OrderRequest, Persistence, Refusal, RunnerId, Side},
};

/// Odds of 2.00, at which a lay risks its size.
const EVENS: u32 = 200;

/// The terms of a validated order.
#[derive(Clone, Copy, Debug)]
pub(super) struct Checked {
    pub runner: u16,
    pub tick: Tick,
    pub persistence: Persistence,
    pub flags: Flags,
}

impl Checked {
    /// The change that a new order of this side and size makes.
    pub fn open(self, side: Side, size: Minor) -> Resize {
        // The size of an order at the starting price is its liability.
        let price = if self.flags.has(Flags::STARTING_PRICE) { EVENS } else { self.tick.price() };
        let on_close = self.persistence == Persistence::MarketOnClose;
        Resize { runner: self.runner, side, price, before: Minor::ZERO, after: size, on_close }
    }
}

impl Market {
    /// The account's exposure if this order rested or filled at its limit. The excess over the current margin must be
    /// funded.
    ///
    /// # Errors
    /// The first rule that the order breaks. Caps and funds are not checked.
    pub fn exposure_with(&self, order: &OrderRequest) -> Result<Minor, Refusal> {
        let checked = self.check(order)?;
        Ok(self.exposure_if_open(self.account_number(order.account), checked, order.side, order.size))
    }

    /// The account's exposure if the order's unmatched part moved to the new price.
    ///
    /// # Errors
    /// The first rule that the replacement breaks. Caps and funds are not checked.
    pub fn exposure_with_replacement(&self, request: &ReplaceRequest) -> Result<Minor, Refusal> {
        let (old, checked) = self.check_replacement(request)?;
        Ok(self.exposure_if_moved(self.order_ref(old), checked))
    }

    pub(super) fn check(&self, order: &OrderRequest) -> Result<Checked, Refusal> {
        self.accepts_orders()?;
        let checked = self.check_limit_order(order, Offers::All)?;
        if self.lacks_offers(order, checked, Offers::All) { Err(Refusal::NotFilled) } else { Ok(checked) }
    }

    pub(super) fn live_runner(&self, id: RunnerId) -> Result<u16, Refusal> {
        let runner = self.runner_number(id).ok_or(Refusal::InvalidRunner)?;
        if self.runners[usize::from(runner)].is_live() { Ok(runner) } else { Err(Refusal::RunnerRemoved) }
    }

    /// The checks from the runner to post-only.
    pub(super) fn check_limit_order(&self, order: &OrderRequest, offers: Offers) -> Result<Checked, Refusal> {
        let runner = self.live_runner(order.runner)?;
        if self.is_ruled_out(runner) {
            return Err(Refusal::RunnerRemoved);
        }
        let tick = Tick::of_price(order.price).ok_or(Refusal::InvalidOdds)?;
        if !self.is_size_of_new_order(order.size, tick) {
            return Err(Refusal::InvalidSize);
        }
        if let Some(least) = order.min_fill
            && !(order.fill_or_kill && least.is_positive() && least <= order.size)
        {
            return Err(Refusal::InvalidMinFill);
        }
        check_profit_ratio(order.size, tick)?;
        self.check_persistence(order.account, runner, order.persistence)?;
        if order.post_only && order.fill_or_kill {
            return Err(Refusal::Conflict);
        }
        let checked = Checked { runner, tick, persistence: order.persistence, flags: Flags::default() };
        if order.post_only && self.would_match(Taker { offers, ..self.taker(order, checked) }) {
            return Err(Refusal::WouldMatch);
        }
        Ok(checked)
    }

    /// Whether the order is a fill-or-kill that cannot reach its minimum.
    pub(super) fn lacks_offers(&self, order: &OrderRequest, checked: Checked, offers: Offers) -> bool {
        order.fill_or_kill && !self.can_fill(order, checked, offers, order.min_fill.unwrap_or(order.size))
    }

    /// Applies the rules for a new order, except the stake limits.
    pub(super) fn check_replacement(&self, request: &ReplaceRequest) -> Result<(OrderNo, Checked), Refusal> {
        self.accepts_orders()?;
        let number = self.own_resting(request.account, request.order)?;
        let old = self.order_ref(number);
        let tick = Tick::of_price(request.price).ok_or(Refusal::InvalidOdds)?;
        check_profit_ratio(old.remaining(), tick)?;
        if old.flags.has(Flags::POST_ONLY) && self.would_match(Taker { limit: tick, ..old.into() }) {
            return Err(Refusal::WouldMatch);
        }
        Ok((number, Checked { tick, ..old.checked() }))
    }

    /// Checks the market and event caps. An order that does not raise the exposure always passes.
    pub(super) fn check_caps(&self, before: Minor, after: Minor, elsewhere: Minor) -> Result<(), Refusal> {
        let above = |cap: Option<Minor>, exposure: i128| cap.is_some_and(|cap| exposure > i128::from(cap.0));
        let in_event = i128::from(after.0) + i128::from(elsewhere.0);
        if after <= before {
            Ok(())
        } else if above(self.definition.market_cap, i128::from(after.0)) {
            Err(Refusal::MarketCap)
        } else if above(self.definition.event_cap, in_event) {
            Err(Refusal::EventCap)
        } else {
            Ok(())
        }
    }

    /// Enforces [`VOLUME_MAX`], an overflow guard that real trading does not reach.
    pub(super) fn check_volume(&self, size: Minor) -> Result<(), Refusal> {
        if self.matched + self.matched_at_sp() + self.resting + size > VOLUME_MAX {
            Err(Refusal::MarketCap)
        } else {
            Ok(())
        }
    }

    /// The margin that the account needs for an order that gives it this exposure. That includes its [hold](super::holds).
    ///
    /// Its first order in the market needs at least one minor unit. Otherwise a risk-free order could be placed for an
    /// account that does not exist. Any excess is released.
    pub fn margin_for(&self, account: AccountId, exposure: Minor) -> Minor {
        match self.account_number(account) {
            None => exposure.max(FIRST_FUNDING_MIN),
            Some(_) => exposure + self.set_aside(account).unwrap_or_default(),
        }
    }

    pub(super) fn check_funds(&self, margin: Minor, after: Minor, funded: Minor) -> Result<(), PlaceError> {
        let short = after - margin - funded;
        if short.is_positive() { Err(PlaceError::Short(short)) } else { Ok(()) }
    }

    /// Resolves `id` to a resting order of `account`.
    pub(super) fn own_resting(&self, account: AccountId, id: OrderId) -> Result<OrderNo, Refusal> {
        let number = self.order_number(id).ok_or(Refusal::UnknownOrder)?;
        let order = self.order_ref(number);
        if self.accounts[order.account as usize].id != account {
            return Err(Refusal::UnknownOrder);
        }
        match order.slot {
            Some(_) => Ok(number),
            None if order.remaining().is_positive() => Err(Refusal::StartingPriceBinding),
            None => Err(Refusal::OrderDone),
        }
    }

    /// Checks the stake limits. A stake below the minimum passes if its potential return is large enough.
    pub(super) fn is_size_of_new_order(&self, size: Minor, tick: Tick) -> bool {
        let d = &self.definition;
        size.is_positive()
            && size <= d.max_stake
            && (size >= d.min_stake || size.times(tick.price()) >= SMALL_STAKE_RETURN_MIN)
    }

    /// Whether a reduction can leave this size at this price.
    pub(super) fn may_remain(&self, size: Minor, tick: Tick, rules: &Rules) -> bool {
        // Each fill can lose almost a minor unit to rounding, so many tiny remainders would pay their layer.
        let is_allowed = rules.customer_allowances && size + size >= self.definition.min_stake;
        (is_allowed || self.is_size_of_new_order(size, tick)) && check_profit_ratio(size, tick).is_ok()
    }

    pub(super) fn exposure_if_open(&self, account: Option<u32>, checked: Checked, side: Side, size: Minor) -> Minor {
        let account = account.map(|number| &self.accounts[number as usize]);
        self.margin_rule().margin_after(account, checked.runner, &[checked.open(side, size)])
    }

    pub(super) fn exposure_if_moved(&self, old: &Order, checked: Checked) -> Minor {
        let changes = [old.resize(old.remaining(), Minor::ZERO), checked.open(old.side, old.remaining())];
        self.margin_rule().margin_after(Some(&self.accounts[old.account as usize]), checked.runner, &changes)
    }

    pub(super) fn accepts_orders(&self) -> Result<(), Refusal> {
        match self.status {
            MarketStatus::Open => Ok(()),
            MarketStatus::Inactive => Err(Refusal::MarketNotOpen),
            MarketStatus::Suspended => Err(Refusal::MarketSuspended),
            MarketStatus::Closed => Err(Refusal::MarketClosed),
        }
    }

    /// Whether other accounts offer at least `least` at the limit or better.
    fn can_fill(&self, order: &OrderRequest, checked: Checked, offers: Offers, least: Minor) -> bool {
        if let Some(route) = self.route(Taker { offers, ..self.taker(order, checked) }) {
            return route.matched >= least;
        }
        let own = self.account_number(order.account);
        let mut on_offer = Minor::ZERO;
        self.offered_to(own, checked.runner, order.side, checked.tick).any(|(_, size)| {
            on_offer += size;
            on_offer >= least
        })
    }
}

fn check_profit_ratio(size: Minor, tick: Tick) -> Result<(), Refusal> {
    if liability(size, tick.price()).is_positive() { Ok(()) } else { Err(Refusal::InvalidProfitRatio) }
}
