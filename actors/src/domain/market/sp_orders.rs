//! The orders that wait for a starting price: SP orders, and resting orders with persistence `MARKET_ON_CLOSE`.
//! [`reconcile`](super::reconcile) matches them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{
    Changes, Market,
    check::Checked,
    chunks::Chunks,
    matching::WithdrawReason,
    orders::{Flags, Order},
    reconcile::{AuctionResult, Phase},
};
use crate::domain::{
    ordering::starting_price::{
        LIABILITY_MIN, OrderType, RunnerSp, SpTerms, StartingPrices, WAITING_MAX, WAITING_PER_ACCOUNT_MAX,
    },
    trading::{auction::Auction, book::OrderNo, ladder::Tick, position::cost},
    types::{AccountId, Minor, OrderId, OrderRequest, Persistence, Refusal, Side},
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SpBook {
    pub phase: Phase,
    /// By runner index.
    pub results: BTreeMap<u16, AuctionResult>,
    /// The stake that all auctions matched.
    pub matched: Minor,
    /// Both kinds of waiting order, by runner index.
    waiting: Vec<BTreeSet<OrderNo>>,
    /// Their number by account and runner.
    counts: BTreeMap<(u32, u16), usize>,
    /// The waiting SP orders, which are not among their accounts' resting orders.
    by_account: BTreeSet<(u32, OrderNo)>,
    /// Of every SP order, by ascending number.
    liabilities: Chunks<(OrderNo, Minor)>,
}

impl SpBook {
    pub fn new(runners: usize) -> Self {
        Self { waiting: vec![BTreeSet::new(); runners], ..Self::default() }
    }

    /// Drops what grows with the orders.
    pub fn drop_bets(&mut self) {
        self.liabilities = Chunks::default();
        self.counts.clear();
        self.results.values_mut().for_each(|result| result.earlier_fills.clear());
    }
}

impl Order {
    /// The terms on which a waiting order enters the auction. `None` for a lay whose remainder is too small.
    pub fn bid(&self) -> Option<SpTerms> {
        let liability =
            if self.is_sp() { self.remaining() } else { cost(self.side, self.remaining(), self.tick.price()) };
        (self.side == Side::Back || liability >= LIABILITY_MIN).then(|| self.sp_terms(liability))
    }

    fn sp_terms(&self, liability: Minor) -> SpTerms {
        SpTerms { limit: self.flags.has(Flags::LIMITED).then(|| self.tick.price()), liability }
    }
}

impl Market {
    pub fn starting_prices(&self) -> StartingPrices {
        let runners = (0..self.runners.len() as u16).filter(|_| self.sp.is_some());
        let runners = runners.map(|runner| match self.auction_on(runner) {
            Some(result) => result.view.clone(),
            None => self.projection(runner, self.auction(runner).estimate()),
        });
        StartingPrices {
            market: self.id,
            sequence: self.sequence,
            reconciliation: self.reconciliation(),
            runners: runners.collect(),
        }
    }

    /// `None` unless the order was placed at the starting price.
    pub fn sp_terms(&self, order: OrderId) -> Option<SpTerms> {
        self.sp.as_ref()?;
        self.sp_terms_of(self.order_number(order)?)
    }

    pub(crate) fn sp_terms_of(&self, order: OrderNo) -> Option<SpTerms> {
        let liabilities = &self.sp.as_ref()?.liabilities;
        let (_, liability) = liabilities[liabilities.find_sorted(&order, |(order, _)| *order)?];
        Some(self.order_ref(order).sp_terms(liability))
    }

    /// The runner's auction as it would run now.
    pub(super) fn auction(&self, runner: u16) -> Auction {
        let mut auction = Auction::default();
        for side in [Side::Back, Side::Lay] {
            for (tick, stake) in self.runners[usize::from(runner)].book.depth(side) {
                auction.add_stake(side, tick.price(), stake);
            }
        }
        for (_, order) in self.waiting_on(runner) {
            if !order.is_sp() {
                auction.add_stake(order.side, order.tick.price(), -order.remaining());
            }
            if let Some(SpTerms { limit, liability }) = order.bid() {
                auction.add_liability(order.side, limit.unwrap_or(Tick::any_price(order.side).price()), liability);
            }
        }
        auction
    }

    /// The view of a runner whose auction would match at `price`.
    pub(super) fn projection(&self, number: u16, price: Option<u32>) -> RunnerSp {
        let mut far = Auction::default();
        for (_, order) in self.waiting_on(number).filter(|(_, order)| order.is_sp()) {
            far.add_liability(order.side, order.tick.price(), order.remaining());
        }
        let runner = &self.runners[usize::from(number)];
        let best = |side| runner.book.best(side).map(Tick::price);
        RunnerSp {
            runner: runner.id,
            near: price.or_else(|| Some(best(Side::Back)?.midpoint(best(Side::Lay)?))),
            backs: far.backs_by_limit(),
            lays: far.liabilities_by_limit(),
            far: far.estimate(),
            actual: None,
            matched: Minor::ZERO,
        }
    }

    /// Oldest first.
    pub(super) fn waiting_on(&self, runner: u16) -> impl Iterator<Item = (OrderNo, &Order)> {
        let waiting = self.sp.iter().flat_map(move |sp| &sp.waiting[usize::from(runner)]);
        waiting.map(|number| (*number, self.order_ref(*number)))
    }

    /// The account's waiting SP orders from `first` on, oldest first.
    pub(super) fn sp_orders_since(&self, account: u32, first: OrderNo) -> impl Iterator<Item = OrderNo> {
        let own = self.sp.iter().flat_map(move |sp| sp.by_account.range((account, first)..(account + 1, OrderNo(0))));
        own.map(|(_, order)| *order)
    }

    pub(crate) fn awaits_starting_prices(&self) -> bool {
        self.reconciling() || self.sp.as_ref().is_some_and(|sp| !sp.by_account.is_empty())
    }

    /// Whether an auction now would take a starting-price order, or one that is `MARKET_ON_CLOSE`.
    pub(crate) fn has_orders_for_auction(&self) -> bool {
        self.sp.as_ref().is_some_and(|sp| sp.waiting.iter().any(|orders| !orders.is_empty()))
    }

    pub(super) fn matched_at_sp(&self) -> Minor {
        self.sp.as_ref().map_or(Minor::ZERO, |sp| sp.matched)
    }

    pub(super) fn accepts_sp(&self, account: AccountId, runner: u16) -> Result<(), Refusal> {
        let sp = self.sp.as_ref().filter(|sp| sp.phase == Phase::Pending);
        let sp = sp.ok_or(Refusal::StartingPriceNotAvailable)?;
        let own = self.account_number(account).and_then(|account| sp.counts.get(&(account, runner)));
        let has_room =
            sp.waiting[usize::from(runner)].len() < WAITING_MAX && own.is_none_or(|own| *own < WAITING_PER_ACCOUNT_MAX);
        if has_room { Ok(()) } else { Err(Refusal::MarketCap) }
    }

    pub(super) fn check_sp_order(&self, order: &OrderRequest, order_type: OrderType) -> Result<Checked, Refusal> {
        let runner = self.live_runner(order.runner)?;
        self.accepts_sp(order.account, runner)?;
        let tick = Tick::of_price(order.price).ok_or(Refusal::InvalidOdds)?;
        let least = if order.side == Side::Back { self.definition.min_stake } else { LIABILITY_MIN };
        if !(least..=self.definition.max_stake.max(least)).contains(&order.size) {
            return Err(Refusal::InvalidSize);
        }
        if order.fill_or_kill || order.min_fill.is_some() || order.post_only {
            return Err(Refusal::Conflict);
        }
        Ok(Checked { runner, tick, persistence: order.persistence, flags: Flags::of(order_type) })
    }

    /// Keeps the liability of the SP order that was just recorded.
    pub(super) fn note_sp_order(&mut self, number: OrderNo) {
        if let Some(sp) = &mut self.sp {
            sp.liabilities.push((number, self.orders[number.0 as usize].size));
        }
    }

    /// Must follow every change of an order whose persistence is or was `MARKET_ON_CLOSE`.
    pub(super) fn index_waiting(&mut self, number: OrderNo, out: &mut Changes) {
        let (Some(sp), order) = (&mut self.sp, &self.orders[number.0 as usize]) else { return };
        let waiting = &mut sp.waiting[usize::from(order.runner)];
        let count = sp.counts.entry((order.account, order.runner)).or_default();
        if order.persistence == Persistence::MarketOnClose && order.remaining().is_positive() {
            *count += usize::from(waiting.insert(number));
            sp.by_account.extend(order.is_sp().then_some((order.account, number)));
        } else {
            *count -= usize::from(waiting.remove(&number));
            sp.by_account.remove(&(order.account, number));
        }
        out.touched.starting_prices = true;
    }

    /// Changes a persistence to or from `MARKET_ON_CLOSE`. It brings no money, so it must not raise a reserve.
    pub(super) fn switch_on_close(
        &mut self,
        number: OrderNo,
        persistence: Persistence,
        out: &mut Changes,
    ) -> Result<(), Refusal> {
        let (rule, order) = (self.margin_rule(), self.order_ref(number));
        let (&Order { account, runner, side, .. }, size) = (order, order.remaining());
        let switched = Checked { persistence, ..order.checked() };
        let needed = self.margin_for(self.accounts[account as usize].id, self.exposure_if_moved(order, switched));
        if needed > self.margin_of(Some(account)) {
            return Err(Refusal::PersistenceNotAllowed);
        }
        for change in [order.resize(size, Minor::ZERO), switched.open(side, size)] {
            let owner = self.account_mut(account);
            rule.resize(owner.positions.get_mut(runner), &mut owner.stakes, change);
        }
        self.order_mut(number).persistence = persistence;
        self.index_waiting(number, out);
        out.touched.accounts.push(account);
        Ok(())
    }

    /// As [`Market::withdraw_all`], for the waiting SP orders.
    pub(super) fn withdraw_sp_orders(&mut self, out: &mut Changes, which: impl Fn(&Order) -> Option<WithdrawReason>) {
        let Some(sp) = &self.sp else { return };
        for (_, number) in sp.by_account.clone() {
            if let Some(how) = which(self.order_ref(number)) {
                self.withdraw_rest(number, how, out);
            }
        }
    }
}
