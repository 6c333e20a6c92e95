//! Read-only queries on a market.

use super::{
    Market,
    orders::{Flags, Order},
};
use crate::domain::{
    reads::views::{MarketSummary, MarketView, OrdersPage, RunnerView},
    trading::{
        book::OrderNo,
        depth::{BookView, RunnerBook},
        ladder::Tick,
    },
    types::{AccountId, MarketDefinition, MarketId, MarketStatus, Minor, OrderId, OrderView, RunnerId, Side},
};

impl Market {
    pub fn id(&self) -> MarketId {
        self.id
    }

    pub fn definition(&self) -> &MarketDefinition {
        &self.definition
    }

    pub fn status(&self) -> MarketStatus {
        self.status
    }

    pub fn in_play(&self) -> bool {
        self.in_play
    }

    /// Advances when the market opens, suspends, turns in-play, closes or loses a runner. Orders admitted in an earlier
    /// epoch are refused.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Incremented by every operation that changes a book or the market's state.
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// The delay for new orders, which is zero unless the market is in play.
    pub fn bet_delay_ms(&self) -> u64 {
        if self.in_play { u64::from(self.definition.bet_delay_s) * 1000 } else { 0 }
    }

    /// The number of the latest settlement, also of one under way; 0 before the first.
    pub fn settlement(&self) -> u32 {
        self.settlement.version
    }

    /// Whether the latest settlement can no longer be corrected.
    pub fn finalised(&self) -> bool {
        self.settlement.finalised
    }

    /// Whether the cell archived the orders and fills after settlement. This type's queries then find none.
    pub fn is_filed(&self) -> bool {
        self.is_filed
    }

    pub(crate) fn has_account(&self, account: AccountId) -> bool {
        self.account_number(account).is_some()
    }

    pub fn summary(&self) -> MarketSummary {
        MarketSummary {
            market: self.id,
            event: self.definition.event,
            event_name: self.definition.event_name.clone(),
            name: self.definition.name.clone(),
            market_type: self.definition.market_type.clone(),
            status: self.status,
            in_play: self.in_play,
            matched: self.matched,
        }
    }

    pub fn view(&self) -> MarketView {
        let runners = self.runners.iter().zip(&self.definition.runners).map(|(runner, defined)| RunnerView {
            runner: runner.id,
            name: defined.name.clone(),
            removed: runner.removed,
            last_price: runner.last.map(Tick::price),
            matched: runner.matched,
        });
        MarketView {
            summary: self.summary(),
            definition: self.definition.clone(),
            runners: runners.collect(),
            epoch: self.epoch,
            settlement: self.settlement.version,
            result: self.settlement.result.clone(),
            finalised: self.settlement.finalised,
        }
    }

    pub fn book(&self) -> BookView {
        let runners = self.runners.iter().map(|runner| {
            let offers = |side| runner.book.depth(side).into_iter().map(|(tick, size)| (tick.price(), size)).collect();
            RunnerBook {
                runner: runner.id,
                to_back: offers(Side::Lay),
                to_lay: offers(Side::Back),
                last_price: runner.last.map(Tick::price),
                matched: runner.matched,
            }
        });
        BookView {
            market: self.id,
            status: self.status,
            in_play: self.in_play,
            sequence: self.sequence,
            runners: runners.collect(),
        }
    }

    /// Stake traded on the runner at each price (hundredths), lowest first. Each match counts once.
    pub fn traded(&self, runner: RunnerId) -> Vec<(u32, Minor)> {
        let traded = self.runner_number(runner).map(|number| &self.runners[usize::from(number)].traded);
        traded.into_iter().flatten().map(|&(tick, stake)| (tick.price(), stake)).collect()
    }

    pub fn order(&self, id: OrderId) -> Option<OrderView> {
        self.order_number(id).map(|number| self.order_view(number))
    }

    /// The owner and current state of an order listed in [`Changes::orders`](super::Changes::orders).
    pub fn changed(&self, order: OrderNo) -> (AccountId, OrderView) {
        (self.accounts[self.order_ref(order).account as usize].id, self.order_view(order))
    }

    pub fn owner(&self, id: OrderId) -> Option<AccountId> {
        self.order_number(id).map(|number| self.accounts[self.order_ref(number).account as usize].id)
    }

    /// All orders of the account, done or not, oldest first.
    pub fn orders_of(&self, account: AccountId) -> Vec<OrderView> {
        let numbers = self.account(account).into_iter().flat_map(|account| self.orders_of_account(account));
        let mut orders: Vec<OrderView> = numbers.map(|number| self.order_view(number)).collect();
        orders.reverse();
        orders
    }

    /// A page of the account's orders. The cost depends on the page size, not on the number of orders.
    pub fn orders_on(&self, account: AccountId, page: OrdersPage) -> Vec<OrderView> {
        let Some(account) = self.account_number(account) else { return Vec::new() };
        let first = self.first_after(page.after);
        let mut numbers: Vec<OrderNo> = if page.open {
            let resting = self.accounts[account as usize].resting.since(first).take(page.limit as usize);
            let mut numbers: Vec<_> =
                resting.chain(self.sp_orders_since(account, first).take(page.limit as usize)).collect();
            numbers.sort_unstable();
            numbers
        } else {
            let mut numbers: Vec<OrderNo> = self.orders_down_to(account, first, page.limit).collect();
            numbers.reverse();
            numbers
        };
        numbers.truncate(page.limit as usize);
        numbers.into_iter().map(|number| self.order_view(number)).collect()
    }

    /// All orders with their owners, by descending account and order id. Resumes after `last`, if given.
    pub fn orders_below(&self, last: Option<OrderId>) -> impl Iterator<Item = (AccountId, OrderView)> {
        self.numbers_below(last).map(|order| self.changed(order))
    }

    /// As [`Market::orders_below`], ignoring the market's result.
    pub(crate) fn unsettled_orders_below(&self, last: Option<OrderId>) -> impl Iterator<Item = (AccountId, OrderView)> {
        self.numbers_below(last).map(|order| self.unsettled(order))
    }

    /// As [`Market::changed`], ignoring the market's result.
    pub(super) fn unsettled(&self, order: OrderNo) -> (AccountId, OrderView) {
        (self.accounts[self.order_ref(order).account as usize].id, self.view_of(order, false))
    }

    fn numbers_below(&self, last: Option<OrderId>) -> impl Iterator<Item = OrderNo> {
        let latest_below = |account| self.accounts.below(account).find_map(|account| account.latest);
        let next = move |order: &OrderNo| {
            let Order { earlier, account, .. } = self.order_ref(*order);
            earlier.or_else(|| latest_below(Some(self.accounts[*account as usize].id)))
        };
        let first = match last {
            Some(last) => self.order_number(last).and_then(|last| next(&last)),
            None => latest_below(None),
        };
        std::iter::successors(first, next)
    }

    /// The account's money in this market.
    pub fn margin(&self, account: AccountId) -> Minor {
        self.margin_of(self.account_number(account))
    }

    /// The number of the account's orders in the book.
    pub(crate) fn resting_count(&self, account: AccountId) -> usize {
        self.account_number(account).map_or(0, |number| self.accounts[number as usize].resting.len())
    }

    pub(super) fn margin_of(&self, account: Option<u32>) -> Minor {
        account.map_or(Minor::ZERO, |number| self.accounts[number as usize].margin)
    }

    /// The account's largest possible loss in this market.
    pub fn exposure(&self, account: AccountId) -> Minor {
        match self.account_number(account) {
            Some(number) if !self.is_paid_out(number) => self.exposure_of(&self.accounts[number as usize]),
            _ => Minor::ZERO,
        }
    }

    /// Every account that has placed an order here, in order of entry.
    pub fn accounts(&self) -> impl Iterator<Item = AccountId> {
        self.accounts.iter().map(|account| account.id)
    }

    pub fn margins_total(&self) -> i128 {
        self.margins
    }

    pub(super) fn order_view(&self, number: OrderNo) -> OrderView {
        self.view_of(number, self.settlement.is_void())
    }

    fn view_of(&self, number: OrderNo, is_market_void: bool) -> OrderView {
        let order: &Order = self.order_ref(number);
        let void = order.flags.has(Flags::VOIDED) || is_market_void;
        let corrected = || self.restatements.void_stakes.get(&order.id).copied().unwrap_or_default();
        let voided = if void { order.matched } else { corrected() };
        let matched = order.matched - voided;
        OrderView {
            order: order.id,
            market: self.id,
            runner: self.runners[usize::from(order.runner)].id,
            side: order.side,
            price: order.tick.price(),
            size: order.size,
            persistence: order.persistence,
            matched,
            matched_value: if void { 0 } else { i128::from(order.matched_value) },
            remaining: order.remaining(),
            cancelled: order.cancelled,
            lapsed: order.lapsed,
            voided,
            placed: order.placed,
            reference: order.reference.clone(),
            index: order.index,
        }
    }
}
