//! Removing a non-runner: voids its bets, reduces the prices of existing fills on other runners, and covers any
//! increase in exposure.

use stakehold_raft::reached;

use super::{Changes, Market, matching::WithdrawReason, orders::Flags, restatements::Removal};
use crate::domain::{
    listing::options::NonRunners,
    ordering::order_details::LapseReason,
    rules::Rules,
    trading::{
        position::liability,
        settlement::{SMALL_FACTOR, WHOLE_FACTOR, reduced_place_price, reduced_price},
    },
    types::{MarketStatus, Minor, Refusal, RunnerId, Side},
};

impl Market {
    /// Removes a runner with a reduction factor in thousandths of a percent, and suspends the
    /// market if it is open. Where exposures rise, they are covered by the margin's excess, then by
    /// cancelling the account's unmatched orders, then by `collects`; caps do not apply.
    ///
    /// # Errors
    /// The market is closed or reconciling, allows no removal, has no such runner, or the factor is not below 100 %.
    pub fn remove_runner(
        &mut self,
        rules: &Rules,
        runner: RunnerId,
        factor: u32,
        out: &mut Changes,
    ) -> Result<(), Refusal> {
        self.begin(out);
        if self.status == MarketStatus::Closed {
            return Err(Refusal::MarketClosed);
        }
        if self.reconciling() {
            return Err(Refusal::Reconciling);
        }
        if self.non_runners == NonRunners::None {
            return Err(Refusal::RemovalNotAllowed);
        }
        let number = self.live_runner(runner)?;
        if factor >= WHOLE_FACTOR {
            return Err(Refusal::InvalidFactor);
        }
        if self.status == MarketStatus::Open {
            self.status = MarketStatus::Suspended;
        }
        self.epoch += 1;
        self.drop_claims();
        if rules.market_safeguards {
            self.factors.push(factor);
            let fills = self.runners.iter().map(|runner| runner.fills.len() as u32).collect();
            self.restatements_mut().removals.push(Removal { runner: number, fills });
        }
        self.withdraw_all(out, |order| match order.side {
            _ if order.runner == number => Some(WithdrawReason::Lapsed(LapseReason::RunnerRemoved)),
            Side::Lay => Some(WithdrawReason::Cancelled),
            Side::Back => None,
        });
        self.withdraw_sp_orders(out, |order| match order.side {
            _ if order.runner == number => Some(WithdrawReason::Lapsed(LapseReason::RunnerRemoved)),
            Side::Lay => order.flags.has(Flags::LIMITED).then_some(WithdrawReason::Cancelled),
            Side::Back => None,
        });
        self.void_runner(number, factor, out);
        let is_place = self.definition.winners > 1;
        if is_place && rules.place_reduction {
            self.reduce_prices(|price| reduced_place_price(price, factor), out);
        } else if is_place || factor >= SMALL_FACTOR {
            self.reduce_prices(|price| reduced_price(price, factor), out);
        }
        self.rebuild_stakes();
        self.relink_fills();
        self.cover(out);
        self.finish(out, true);
        Ok(())
    }

    pub(super) fn void_runner(&mut self, number: u16, factor: u32, out: &mut Changes) {
        let runner = &mut self.runners[usize::from(number)];
        assert!(runner.book.is_empty(), "the orders of a removed runner have lapsed");
        runner.removed = Some(factor);
        let fills = std::mem::take(&mut runner.fills);
        for fill in fills.iter() {
            for order in [fill.back, fill.lay] {
                self.order_mut(order).flags.set(Flags::VOIDED);
                out.touched.orders.push(order);
            }
        }
        self.note_removal(number, fills, out.now);
        self.live -= 1;
        for account in self.accounts.iter_mut() {
            account.positions.remove(number);
        }
    }

    /// Every fill so far gets its reduced price, and the layer's liability is computed again.
    fn reduce_prices(&mut self, reduce: impl Fn(u32) -> u32, out: &mut Changes) {
        for (runner, number) in self.runners.iter_mut().zip(0..) {
            for (fill, position) in runner.fills.iter_mut().zip(0..) {
                if self.restatements.is_void((number, position)) {
                    continue;
                }
                let reduced = reduce(fill.price);
                let less = liability(fill.stake, fill.price) - liability(fill.stake, reduced);
                let value_less = fill.stake.times(fill.price.strict_sub(reduced));
                fill.price = reduced;
                reached!("removal.reduces", value_less != 0);
                if value_less == 0 {
                    continue;
                }
                for order in [fill.back, fill.lay] {
                    let record = self.orders.at_mut(order.0 as usize);
                    record.matched_value = record.matched_value.strict_sub(value_less);
                    let account = self.accounts.at_mut(record.account as usize);
                    account.positions.get_mut(number).reduce(record.side, less);
                    out.touched.orders.push(order);
                }
            }
        }
    }

    /// Raises every short margin to its exposure. `finish` then releases any excess.
    pub(super) fn cover(&mut self, out: &mut Changes) {
        for number in 0..self.accounts.len() {
            if self.shortfall(number).is_positive() {
                for order in self.accounts[number].resting.clone().iter() {
                    self.withdraw_rest(order, WithdrawReason::Cancelled, out);
                }
            }
            let short = self.shortfall(number);
            if short.is_positive() {
                reached!("removal.collects");
                let account = self.accounts.at_mut(number);
                account.margin += short;
                self.margins += i128::from(short.0);
                out.collects.push((account.id, short));
            }
            out.touched.accounts.push(number as u32);
        }
    }

    fn shortfall(&self, number: usize) -> Minor {
        let account = &self.accounts[number];
        (self.exposure_of(account) - account.margin).or_zero()
    }
}
