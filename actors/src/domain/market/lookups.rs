//! Indexes that avoid scanning all orders of an account or a book. A client can create any number of orders and then
//! repeat requests that cost it nothing, such as listing a page or sending a fill-or-kill that fails.
//!
//! The indexes are derived from the orders. They are not serialised, but rebuilt on restore.

use std::collections::{BTreeMap, BTreeSet};

use super::Market;
use crate::domain::{
    trading::{book::OrderNo, ladder::Tick},
    types::{Minor, OrderId, Side},
};

/// An account with up to this many resting orders is scanned instead of indexed.
const SCAN_MAX: usize = 8;
/// Number of an account's orders between two milestones.
const MILESTONE_INTERVAL: u32 = 64;

/// Runner, side and price.
type Level = (u16, Side, Tick);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Lookups {
    /// Resting size per level, for accounts with more than [`SCAN_MAX`] resting orders.
    offers: BTreeMap<u32, BTreeMap<Level, Minor>>,
    /// Sparse entry points into each account's order chain, which links only backwards.
    milestones: BTreeSet<(u32, OrderNo)>,
}

impl Market {
    /// Rebuilds the indexes after deserialising.
    pub(super) fn rebuild_lookups(&mut self) {
        for order in 0..self.orders.len() as u32 {
            self.index_order(OrderNo(order));
        }
        let many = (0..self.accounts.len() as u32).filter(|account| self.offers_many(*account));
        self.lookups.offers = many.map(|account| (account, self.sum_offers(account))).collect();
    }

    /// Indexes an account's newest order.
    pub(super) fn index_order(&mut self, order: OrderNo) {
        let account = self.order_ref(order).account;
        let owner = self.account_mut(account);
        owner.orders += 1;
        if owner.orders.is_multiple_of(MILESTONE_INTERVAL) {
            self.lookups.milestones.insert((account, order));
        }
    }

    /// Records a signed change of an order's resting size.
    pub(super) fn index_resting_change(&mut self, order: OrderNo, more: Minor) {
        let (account, level) = (self.order_ref(order).account, self.level_of(order));
        if !self.offers_many(account) {
            self.lookups.offers.remove(&account);
        } else if let Some(offers) = self.lookups.offers.get_mut(&account) {
            let offered = offers.entry(level).or_default();
            *offered += more;
            if *offered == Minor::ZERO {
                offers.remove(&level);
            }
        } else {
            self.lookups.offers.insert(account, self.sum_offers(account));
        }
    }

    /// The size that other accounts offer to this taker at each price, best first.
    pub(super) fn offered_to(
        &self,
        account: Option<u32>,
        runner: u16,
        taker: Side,
        limit: Tick,
    ) -> impl Iterator<Item = (Tick, Minor)> {
        let levels = self.runners[usize::from(runner)].book.levels_against(taker, limit);
        levels.filter_map(move |(side, tick, total)| {
            let own = account.map_or(Minor::ZERO, |account| self.offered_by(account, (runner, side, tick)));
            (total > own).then_some((tick, total - own))
        })
    }

    /// Index of the first order with an id above `id`, or the list's length if there is none.
    pub(super) fn first_after(&self, id: Option<OrderId>) -> OrderNo {
        OrderNo(self.orders.partition_point(|order| Some(order.id) <= id) as u32)
    }

    /// The account's oldest `count` orders from `first` on, plus a bounded number of later ones, newest first.
    pub(super) fn orders_down_to(&self, account: u32, first: OrderNo, count: u32) -> impl Iterator<Item = OrderNo> {
        let mut ahead = self.lookups.milestones.range((account, first)..(account + 1, OrderNo(0)));
        let beyond = ahead.nth(count.div_ceil(MILESTONE_INTERVAL) as usize).map(|(_, order)| *order);
        self.orders_back_from(beyond.or(self.accounts[account as usize].latest))
            .take_while(move |order| *order >= first)
    }

    fn offered_by(&self, account: u32, level: Level) -> Minor {
        match self.lookups.offers.get(&account) {
            Some(offers) => offers.get(&level).copied().unwrap_or_default(),
            None => self.offers_of(account).filter(|(at, _)| *at == level).map(|(_, size)| size).sum(),
        }
    }

    fn offers_many(&self, account: u32) -> bool {
        self.accounts[account as usize].resting.len() > SCAN_MAX
    }

    fn offers_of(&self, account: u32) -> impl Iterator<Item = (Level, Minor)> {
        let resting = self.accounts[account as usize].resting.iter();
        resting.map(|order| (self.level_of(order), self.order_ref(order).remaining()))
    }

    fn sum_offers(&self, account: u32) -> BTreeMap<Level, Minor> {
        let mut sums = BTreeMap::new();
        for (level, size) in self.offers_of(account) {
            *sums.entry(level).or_default() += size;
        }
        sums
    }

    fn level_of(&self, order: OrderNo) -> Level {
        let order = self.order_ref(order);
        (order.runner, order.side, order.tick)
    }
}
