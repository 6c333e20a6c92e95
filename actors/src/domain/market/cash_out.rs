//! Runs a [cash-out](crate::domain::ordering::cash_out) on a copy of the market. A quote reads the copy, a refusal drops it, and
//! an accepted cash-out makes it the market.
//!
//! The hedges run in turn because, with cross-matching, each can take offers that a later one would have had.

use std::iter;

use super::{
    Changes, Market,
    check::Checked,
    matching::WithdrawReason,
    orders::Flags,
    place::NewOrder,
    route::{Offers, Step, Taker},
};
use crate::domain::{
    ordering::cash_out::{
        CANCELS_MAX, CashOut, CashedOut, FILLS_MAX, HEDGES_MAX, Hedge, Quote, SLIPPAGE_ONE_IN, WHOLE_BP,
    },
    rules::Rules,
    trading::{
        book::{OrderNo, accepts},
        cross::pot,
        ladder::Tick,
        position::liability,
    },
    types::{Minor, OrderId, OrderRequest, Persistence, Refusal, Side},
};

/// A market after a cash-out, before any money has moved.
pub(crate) struct Trial {
    market: Market,
    changes: Changes,
    account: u32,
    pub result: CashedOut,
    /// What the margin lacks.
    pub funds_needed: Minor,
}

impl Trial {
    pub fn quote(self) -> Quote {
        let CashedOut { value, exposure, cancelled, orders } = self.result;
        let hedges = orders.into_iter().map(|order| Hedge {
            runner: order.runner,
            side: order.side,
            price: order.price,
            size: order.matched,
        });
        Quote { value, exposure, funds_needed: self.funds_needed, cancelled, hedges: hedges.collect() }
    }
}

/// The hedge that one runner needs.
#[derive(Clone, Copy)]
struct Target {
    runner: u16,
    side: Side,
    /// The most that the pots of its fills may total. A fill moves the runner's swing by its pot.
    pot: Minor,
}

impl Market {
    /// Runs a cash-out with a valid share on a copy. The hedges get consecutive ids. See [`Market::place`] for
    /// `event_exposure_others`.
    pub(crate) fn try_cash_out(
        &self,
        now: u64,
        first_id: OrderId,
        call: &CashOut,
        event_exposure_others: Minor,
    ) -> Result<Trial, Refusal> {
        self.accepts_orders()?;
        let account = self.account_number(call.account).ok_or(Refusal::NothingToCashOut)?;
        let (targets, owner) = (self.targets(account, call.share_bp), &self.accounts[account as usize]);
        if targets.is_empty() {
            return Err(Refusal::NothingToCashOut);
        }
        if targets.len() > HEDGES_MAX || owner.resting.len() > CANCELS_MAX {
            return Err(Refusal::CashOutTooLarge);
        }

        let (mut market, mut changes) = (self.clone(), Changes { now, ..Changes::default() });
        for order in owner.resting.iter() {
            market.withdraw_rest(order, WithdrawReason::Cancelled, &mut changes);
        }
        let worst_before = market.least_profit(&market.accounts[account as usize].positions);
        market.place_hedges(first_id, call, account, &targets, &mut changes)?;

        let value = market.least_profit(&market.accounts[account as usize].positions);
        if value < worst_before.min(Minor::ZERO) {
            return Err(Refusal::ExposureWouldRise);
        }
        let bound = || self.guard.as_ref().map(|_| self.least_fair_value(&market, account, &targets));
        if call.min_value.or_else(bound).is_some_and(|least| value < least) {
            return Err(Refusal::ValueTooLow);
        }
        let exposure = market.exposure_of(&market.accounts[account as usize]);
        self.check_caps(owner.margin, exposure, event_exposure_others)?;
        let orders = (self.order_count()..market.order_count()).map(|number| market.order_view(OrderNo(number)));
        let result = CashedOut { value, exposure, cancelled: owner.resting.len() as u32, orders: orders.collect() };
        Ok(Trial { market, changes, account, result, funds_needed: (exposure - owner.margin).or_zero() })
    }

    /// The value if the hedges that `hedged` has were matched at the last traded prices, less a tenth of their stakes
    /// there. A starting price counts until there is another.
    fn least_fair_value(&self, hedged: &Self, account: u32, targets: &[Target]) -> Minor {
        let (before, mut fair) =
            (&self.accounts[account as usize].positions, hedged.accounts[account as usize].positions.clone());
        let mut stakes = Minor::ZERO;
        for &Target { runner, side, .. } in targets {
            let auction = || self.actual_prices().get(&self.definition.runners[usize::from(runner)].id).copied();
            let Some(last) = self.runners[usize::from(runner)].last.map(Tick::price).or_else(auction) else { continue };
            let (old, new) = (before.get(runner), fair.get_mut(runner));
            let pot = i128::from(((new.win - new.lose) - (old.win - old.lose)).0).abs();
            let stake = Minor((100 * pot / i128::from(last)) as i64);
            (new.win, new.lose) = (old.win, old.lose);
            new.fill(side, stake, Minor(pot as i64) - stake);
            stakes += stake;
        }
        hedged.least_profit(&fair) - Minor(stakes.0 / SLIPPAGE_ONE_IN)
    }

    /// Adopts a trial of this market in its present state. `funded` must cover [`Trial::funds_needed`], and any excess
    /// is released.
    pub(crate) fn commit_cash_out(&mut self, trial: Trial, funded: Minor, out: &mut Changes) -> CashedOut {
        assert!(funded >= trial.funds_needed, "I2: a cash-out that needs {} has {funded}", trial.funds_needed);
        self.begin(out);
        (*self, *out) = (trial.market, trial.changes);
        self.margins += i128::from(funded.0);
        self.account_mut(trial.account).margin += funded;
        self.sort_trades(out);
        self.finish(out, false);
        trial.result
    }

    /// The side of each hedge that the cash-out needs.
    pub(super) fn hedges(&self, call: &CashOut) -> impl Iterator<Item = Side> {
        let targets = self.account_number(call.account).map(|account| self.targets(account, call.share_bp));
        targets.into_iter().flatten().map(|target| target.side)
    }

    /// A runner's swing is the profit of the account's fills if it wins, minus that if it loses.
    fn targets(&self, account: u32, share_bp: u32) -> Vec<Target> {
        let positions = &self.accounts[account as usize].positions;
        let swing = |runner: u16| positions.get(runner).win - positions.get(runner).lose;
        let live =
            self.runners.iter().zip(0..).filter(|(runner, number)| runner.is_live() && !self.is_ruled_out(*number));
        let swings = live.map(|(_, runner)| (runner, swing(runner)));
        // If exactly one listed runner wins, the part that all swings share is certain and needs no hedge.
        let has_one_winner = self.definition.complete && self.definition.winners == 1;
        let amounts = swings.clone().map(|(_, swing)| swing);
        let shared = match (amounts.clone().min(), amounts.max()) {
            (Some(least), Some(most)) if has_one_winner => Minor::ZERO.clamp(least, most),
            _ => Minor::ZERO,
        };
        let targets = swings.map(|(runner, own)| {
            // The same holds for the two runners of a line.
            let other = self.definition.has_lines().then(|| swing(runner ^ 1));
            let swing = own - other.map_or(shared, |other| Minor::ZERO.clamp(own.min(other), own.max(other)));
            let pot = i128::from(swing.0).abs() * i128::from(share_bp) / i128::from(WHOLE_BP);
            Target { runner, side: if swing.is_positive() { Side::Lay } else { Side::Back }, pot: Minor(pot as i64) }
        });
        targets.filter(|target| target.pot.is_positive()).collect()
    }

    /// Places at least one hedge. One that is too small to be a bet is left out, so that the remainder of an earlier
    /// cash-out cannot block the other runners.
    fn place_hedges(
        &mut self,
        first_id: OrderId,
        call: &CashOut,
        account: u32,
        targets: &[Target],
        out: &mut Changes,
    ) -> Result<(), Refusal> {
        let (mut index, mut if_none) = (0, Refusal::NothingToCashOut);
        for &target in targets {
            let Target { runner, side, .. } = target;
            let fills_left = FILLS_MAX.saturating_sub(out.fills.len());
            let Some((tick, size)) = self.walk(account, target, fills_left)? else { continue };
            if size > self.definition.max_stake {
                return Err(Refusal::InvalidSize);
            }
            let rounds_away =
                side == Side::Lay && self.rounds_away(call.account, runner, tick, size, Offers::All, &Rules::ALL);
            if rounds_away || liability(size, tick.price()) == Minor::ZERO {
                if_none = Refusal::InvalidProfitRatio;
                continue;
            }
            self.check_volume(size)?;
            let order = OrderRequest {
                account: call.account,
                market: self.id,
                runner: self.runners[usize::from(runner)].id,
                side,
                price: tick.price(),
                size,
                persistence: Persistence::Lapse,
                fill_or_kill: true,
                min_fill: None,
                post_only: false,
                reference: call.reference.clone(),
                index,
            };
            let new = NewOrder::of(&order, OrderId(first_id.0 + u64::from(index)), out.now, account);
            let checked = Checked { runner, tick, persistence: order.persistence, flags: Flags::default() };
            let number = self.record_order(new, checked, Minor::ZERO, out);
            self.execute(number, &order, Offers::All, out);
            if self.order_ref(number).matched == Minor::ZERO {
                // The house's guard can reject a part of a virtual offer that it accepts whole.
                return Err(Refusal::NotFilled);
            }
            index += 1;
        }
        if index == 0 { Err(if_none) } else { Ok(()) }
    }

    /// The most stake whose pots stay within the target, and the worst price that it takes. `None` if that is nothing.
    fn walk(&self, account: u32, target: Target, fills_left: usize) -> Result<Option<(Tick, Minor)>, Refusal> {
        let most_stake = |pot: i128, tick: Tick| (100 * pot + 99) / i128::from(tick.price());
        let (mut left, mut taken) = (i128::from(target.pot.0), None);
        for (count, (tick, offered)) in self.offers_for(account, target).enumerate() {
            let stake = Minor(most_stake(left, tick).min(offered.0.into()) as i64);
            if stake.is_positive() {
                if count >= fills_left {
                    return Err(Refusal::CashOutTooLarge);
                }
                left -= pot(stake, tick.price());
                taken = Some((tick, taken.map_or(stake, |(_, size)| size + stake)));
            }
            if stake < offered {
                return Ok(taken);
            }
        }
        // The offers have run out. That is harmless if the rest would buy no stake at the last price.
        let last = taken.map(|(tick, _)| tick).or(self.runners[usize::from(target.runner)].last);
        if last.is_some_and(|tick| most_stake(left, tick) == 0) { Ok(taken) } else { Err(Refusal::NotFilled) }
    }

    /// The resting orders and virtual offers in the order in which matching takes them. The account has no orders in
    /// the book.
    fn offers_for(&self, account: u32, target: Target) -> impl Iterator<Item = (Tick, Minor)> {
        let (Target { runner, side, pot }, limit) = (target, Tick::any_price(target.side));
        // A stake never exceeds its pot.
        let size = pot.min(Minor::MAX_AMOUNT);
        let route = self.route(Taker { account: Some(account), runner, side, limit, size, offers: Offers::All });
        let crossed = route.unwrap_or_default().steps.into_iter().filter_map(|step| match step {
            Step::Cross { tick, stake, .. } => Some((tick, stake)),
            Step::Direct(_) => None,
        });
        let direct = self.runners[usize::from(runner)].book.against(side, limit).map(|maker| (maker.tick, maker.size));
        let (mut crossed, mut direct) = (crossed.peekable(), direct.peekable());
        iter::from_fn(move || {
            let best_direct = direct.peek().map(|(tick, _)| *tick);
            // A direct offer wins a tie.
            let is_better = |(tick, _): &(Tick, Minor)| !best_direct.is_some_and(|best| accepts(side, *tick, best));
            crossed.next_if(is_better).or_else(|| direct.next())
        })
    }
}
