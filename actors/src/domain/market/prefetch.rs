//! Prefetches the market state that an order will touch; see [`prefetch`](crate::domain::containers::prefetch).

use super::{Market, orders::Runner};
use crate::domain::{
    containers::prefetch,
    trading::{book::OrderNo, ladder::Tick},
    types::OrderRequest,
};

/// Length of the pointer chain from a market to the account of the first matching order.
pub const PREFETCH_DEPTH: u8 = 6;
const ACCOUNTS_AHEAD: usize = 2;
const RESTING_AHEAD: usize = 16;

impl Market {
    /// Prefetches, by depth, the order's account and runner, the book, the first matching order and its account.
    pub fn prefetch(&self, order: &OrderRequest, depth: u8) {
        let runner = || self.runner_number(order.runner).and_then(|number| self.runners.get(usize::from(number)));
        let limit = || Tick::of_price(order.price);
        let maker = |runner: &Runner| runner.book.first_against(order.side, limit()?).map(|maker| maker.order);
        self.accounts.prefetch_by_id(order.account, depth);
        match (depth, (depth > 0).then(runner).flatten()) {
            (0, _) => {
                prefetch::value(&*self.by_runner_id);
                self.orders.prefetch_end();
                self.notes.prefetch_end();
            }
            (1, Some(runner)) => prefetch::value(runner),
            (2, Some(runner)) => {
                runner.book.prefetch_levels();
                runner.fills.prefetch_end();
                prefetch::value(&*runner.traded);
            }
            (3, Some(runner)) => limit().into_iter().for_each(|limit| runner.book.prefetch_queues(order.side, limit)),
            (4, Some(runner)) => maker(runner).into_iter().for_each(|OrderNo(at)| {
                self.orders.prefetch(at as usize);
                self.notes.prefetch(at as usize);
            }),
            (5, Some(runner)) => {
                maker(runner).into_iter().for_each(|maker| self.accounts.prefetch(self.order_ref(maker).account));
            }
            _ => {}
        }
    }

    /// For a walk over all resting orders that is at `account`: prefetches those of the next accounts.
    pub(super) fn prefetch_resting(&self, account: usize) {
        let later = (account + ACCOUNTS_AHEAD < self.accounts.len()).then(|| &self.accounts[account + ACCOUNTS_AHEAD]);
        if let Some(later) = later.filter(|later| later.resting.iter().next().is_some()) {
            later.positions.prefetch();
            later.stakes.prefetch();
            for OrderNo(at) in later.resting.iter().rev().take(RESTING_AHEAD) {
                self.orders.prefetch(at as usize);
                self.notes.prefetch(at as usize);
            }
        }
    }
}
