//! What spares a walk through all orders of an account or of a book. Anybody can make those as many as he likes, and
//! then ask again and again for what changes nothing: a page of his orders, a fill-or-kill that is killed.
//!
//! All of it follows from the orders: it is never written, and made anew when a market is read.

use std::collections::{BTreeMap, BTreeSet};

use super::Market;
use crate::domain::{
    book::OrderNo,
    ladder::Tick,
    types::{Minor, OrderId, Side},
};

/// So many resting orders of an account are simply looked through.
const FEW: usize = 8;
/// Of so many orders of an account one is a milestone.
const MILE: u32 = 64;

/// Runner, side and price.
type Level = (u16, Side, Tick);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Lookups {
    /// How much an account offers at each level, if it has more than [`FEW`] resting orders.
    offers: BTreeMap<u32, BTreeMap<Level, Minor>>,
    /// Accounts and orders of theirs from which to walk back: an order knows only the one before it.
    milestones: BTreeSet<(u32, OrderNo)>,
}

impl Market {
    /// For a market that was just read.
    pub(super) fn make_lookups(&mut self) {
        for order in 0..self.orders.len() as u32 {
            self.note_taken(OrderNo(order));
        }
        let many = (0..self.accounts.len() as u32).filter(|account| self.offers_many(*account));
        self.lookups.offers = many.map(|account| (account, self.sum_offers(account))).collect();
    }

    /// The order is its account's latest.
    pub(super) fn note_taken(&mut self, order: OrderNo) {
        let account = self.order_ref(order).account;
        let owner = self.account_mut(account);
        owner.orders += 1;
        if owner.orders.is_multiple_of(MILE) {
            self.lookups.milestones.insert((account, order));
        }
    }

    /// So much more of the order is in the book now, or less.
    pub(super) fn note_offered(&mut self, order: OrderNo, more: Minor) {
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

    /// What others offer to an order of this account, side and limit: price by price, the best first.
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

    /// The first of the market's orders with a greater id, or the one that comes next.
    pub(super) fn first_after(&self, id: Option<OrderId>) -> OrderNo {
        OrderNo(self.orders.partition_point(|order| Some(order.id) <= id) as u32)
    }

    /// The account's orders down to `first`, the latest first: not all of them, but the oldest `count` and few more.
    pub(super) fn orders_down_to(&self, account: u32, first: OrderNo, count: u32) -> impl Iterator<Item = OrderNo> {
        let mut ahead = self.lookups.milestones.range((account, first)..(account + 1, OrderNo(0)));
        let beyond = ahead.nth(count.div_ceil(MILE) as usize).map(|(_, order)| *order);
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
        self.accounts[account as usize].resting.len() > FEW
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
