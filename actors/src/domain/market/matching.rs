//! Matching, resting and withdrawing orders, and the common end of an operation, which releases excess margin and
//! reports the changes.

use stakehold_raft::reached;

use super::{
    Changes, Market, SELF_CANCELS_MAX,
    fills::FillNo,
    orders::{Fill, Order},
    route::{Offers, Taker},
};
use crate::domain::{
    ordering::order_details::LapseReason,
    reads::views::{LevelChange, Trade},
    trading::{
        book::{OrderNo, Resting},
        ladder::Tick,
        position::liability,
    },
    types::{Minor, Persistence},
};

/// Why unmatched size is removed from an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WithdrawReason {
    Cancelled,
    Lapsed(LapseReason),
}

impl Market {
    /// Every operation starts here.
    pub(super) fn begin(&self, out: &Changes) {
        assert!(out.is_empty(), "the changes of the previous operation were not taken");
    }

    /// Matches an incoming order against these offers.
    pub(super) fn cross(&mut self, taker: OrderNo, offers: Offers, out: &mut Changes) {
        if self.house.is_some()
            && let Some(route) = self.route(Taker { offers, ..self.order_ref(taker).into() })
        {
            self.follow(taker, route, out);
        }
        self.match_directly(taker, self.order_ref(taker).tick, out);
    }

    /// Matches an incoming order in price-time priority. Each fill takes the resting order's price. Self-trade
    /// prevention cancels any resting order of the same account that matching reaches.
    pub(super) fn match_directly(&mut self, taker: OrderNo, limit: Tick, out: &mut Changes) {
        let &Order { side, account, runner, .. } = self.order_ref(taker);
        loop {
            let wanted = self.order_ref(taker).remaining();
            if wanted == Minor::ZERO {
                return;
            }
            let Some(maker) = self.runners[usize::from(runner)].book.first_against(side, limit) else {
                return;
            };
            if self.order_ref(maker.order).account == account {
                self.cancel_own(maker.order, out);
            } else {
                self.fill(taker, maker, wanted.min(maker.size), out);
            }
        }
    }

    /// Self-trade prevention.
    pub(super) fn cancel_own(&mut self, resting: OrderNo, out: &mut Changes) {
        reached!("match.own_order_cancelled");
        if out.self_cancelled.len() < SELF_CANCELS_MAX {
            out.self_cancelled.push(self.order_ref(resting).id);
        }
        self.withdraw_rest(resting, WithdrawReason::Cancelled, out);
    }

    fn fill(&mut self, taker: OrderNo, maker: Resting, stake: Minor, out: &mut Changes) {
        let price = maker.tick.price();
        self.leave_book(maker.order, stake, out);
        for number in [taker, maker.order] {
            self.fill_side(number, stake, price, out);
        }
        let runner = self.order_ref(taker).runner;
        self.record_trade(runner, Fill::new(maker.side, maker.order, taker, stake, price), maker.tick, out);
    }

    /// Matches a part of an order's unmatched size.
    pub(super) fn fill_side(&mut self, number: OrderNo, stake: Minor, price: u32, out: &mut Changes) {
        self.change(number, out, |order| order.add_match(stake, price));
        self.add_to_position(number, stake, price);
    }

    pub(super) fn add_to_position(&mut self, number: OrderNo, stake: Minor, price: u32) {
        let fill_liability = liability(stake, price);
        let &Order { account, runner, side, .. } = self.order_ref(number);
        self.account_mut(account).positions.get_mut(runner).fill(side, stake, fill_liability);
        if self.is_covered() {
            let removals = self.removals_left();
            self.account_mut(account).stakes.add_fill(runner, side, price, stake, removals);
        }
    }

    pub(super) fn record_trade(&mut self, runner: u16, fill: Fill, tick: Tick, out: &mut Changes) {
        let number = FillNo { runner, position: self.runners[usize::from(runner)].fills.len() as u32 };
        out.fills.push(number);
        let runner = &mut self.runners[usize::from(runner)];
        runner.record(fill, tick);
        self.matched += fill.stake;
        out.trades.push(Trade { runner: runner.id, price: fill.price, size: fill.stake });
        self.note_fill(number, out.now);
    }

    /// Puts the trades of an operation on several runners in the order in which [`Market::trades`] lists them.
    pub(super) fn sort_trades(&self, out: &mut Changes) {
        out.trades.sort_by_key(|trade| self.runner_number(trade.runner));
    }

    /// Queues the order's unmatched part at its price.
    pub(super) fn rest(&mut self, number: OrderNo, out: &mut Changes) {
        let order = self.orders.at_mut(number.0 as usize);
        let left = order.remaining();
        if left == Minor::ZERO {
            return;
        }
        let book = &mut self.runners[usize::from(order.runner)].book;
        order.slot = Some(book.rest(number, order.side, order.tick, left));
        self.accounts.at_mut(order.account as usize).resting.insert(number);
        out.touched.levels.push((order.runner, order.side, order.tick));
        self.index_resting_change(number, left);
    }

    /// Removes `amount` of an order's unmatched size, whether or not it is in the book.
    pub(super) fn withdraw(&mut self, number: OrderNo, amount: Minor, how: WithdrawReason, out: &mut Changes) {
        self.note_withdrawal(number, how, out.now);
        self.leave_book(number, amount, out);
        self.change(number, out, |order| match how {
            WithdrawReason::Cancelled => order.cancelled += amount,
            WithdrawReason::Lapsed(_) => order.lapsed += amount,
        });
    }

    /// Removes all of an order's unmatched size, if any.
    pub(super) fn withdraw_rest(&mut self, number: OrderNo, how: WithdrawReason, out: &mut Changes) {
        let left = self.order_ref(number).remaining();
        if left.is_positive() {
            self.withdraw(number, left, how, out);
        }
    }

    /// Withdraws each resting order for which `which` returns a reason, account by account and newest first.
    pub(super) fn withdraw_all(&mut self, out: &mut Changes, which: impl Fn(&Order) -> Option<WithdrawReason>) {
        for account in 0..self.accounts.len() {
            self.prefetch_resting(account);
            for number in self.accounts[account].resting.clone().iter().rev() {
                if let Some(how) = which(self.order_ref(number)) {
                    self.withdraw_rest(number, how, out);
                }
            }
        }
    }

    /// Takes `amount` off the order's entry in the book, if it has one.
    pub(super) fn leave_book(&mut self, number: OrderNo, amount: Minor, out: &mut Changes) {
        let order = self.orders.at_mut(number.0 as usize);
        let Some(slot) = order.slot else { return };
        if self.runners[usize::from(order.runner)].book.reduce(slot, amount) {
            order.slot = None;
            let was_there = self.accounts.at_mut(order.account as usize).resting.remove(number);
            assert!(was_there, "an order in the book is among its account's");
        }
        out.touched.levels.push((order.runner, order.side, order.tick));
        self.index_resting_change(number, -amount);
    }

    /// Changes an order's amounts and updates the account's position for the new unmatched size.
    fn change(&mut self, number: OrderNo, out: &mut Changes, change: impl FnOnce(&mut Order)) {
        let rule = self.margin_rule();
        let order = self.orders.at_mut(number.0 as usize);
        let left_before = order.remaining();
        change(order);
        let account = self.accounts.at_mut(order.account as usize);
        let resize = order.resize(left_before, order.remaining());
        rule.resize(account.positions.get_mut(order.runner), &mut account.stakes, resize);
        self.resting -= left_before - order.remaining();
        out.touched.accounts.push(order.account);
        out.touched.orders.push(number);
        if order.persistence == Persistence::MarketOnClose {
            self.index_waiting(number, out);
        }
    }

    /// Ends an operation: releases the touched accounts' excess margin and reports the changes. `state_changed` forces
    /// a feed delta even without changed levels or trades.
    pub(super) fn finish(&mut self, out: &mut Changes, state_changed: bool) {
        out.touched.accounts.sort_unstable();
        out.touched.accounts.dedup();
        let rule = self.margin_rule();
        for &number in &out.touched.accounts {
            let set_aside = self.set_aside(self.accounts[number as usize].id);
            let account = self.accounts.at_mut(number as usize);
            let exposure = rule.margin(&account.positions, &account.stakes).max(self.delays.floor(account.id));
            let excess = account.margin - exposure;
            // Funds were checked before the order was taken, and a fill never raises an exposure.
            assert!(!excess.is_negative(), "I2: account {} lacks {} of margin", account.id, -excess);
            if let Some(excess) = set_aside.map(|held| excess - held).filter(|excess| excess.is_positive()) {
                account.margin -= excess;
                self.margins -= i128::from(excess.0);
                out.releases.push((account.id, excess));
            }
        }
        self.report(out, state_changed);
    }

    /// Reports the changes without releasing margin. Settlement pays margins out itself.
    pub(super) fn report(&mut self, out: &mut Changes, state_changed: bool) {
        let touched = &mut out.touched;
        touched.accounts.clear();
        touched.orders.sort_unstable();
        touched.orders.dedup();
        out.orders.append(&mut touched.orders);
        touched.levels.sort_unstable();
        touched.levels.dedup();
        out.levels.extend(touched.levels.drain(..).map(|(runner, side, tick)| {
            let runner = &self.runners[usize::from(runner)];
            LevelChange { runner: runner.id, side, price: tick.price(), size: runner.book.total(side, tick) }
        }));
        if std::mem::take(&mut touched.starting_prices)
            || state_changed
            || !out.levels.is_empty()
            || !out.trades.is_empty()
        {
            self.sequence += 1;
        }
        if state_changed {
            self.raise_version(out.now);
        }
    }
}
