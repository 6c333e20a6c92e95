//! Reference cash-out (betting products). It hedges on a copy of the market, and finds each stake by bisection.

use stakehold_actors::domain::{
    ordering::{
        cash_out::{CashOut, CashedOut},
        instruction::OrderKey,
    },
    types::{AccountId, Minor, OrderId, OrderRequest, Persistence, Refusal, RunnerId, Side},
};

use super::{
    cell::{Cell, KNOWN_OUTCOMES},
    lines,
    market::{Market, worst},
    matching::{No, With},
    rules::liability,
};

const CANCELS_MAX: usize = 1_000;
const HEDGES_MAX: usize = 200;
const FILLS_MAX: usize = 2_000;

fn pot(stake: i64, price: u32) -> i128 {
    i128::from(stake) * i128::from(price) / 100
}

/// The most stake, up to `offered`, whose pot is at most `left`.
fn most_stake(offered: i64, price: u32, left: i128) -> i64 {
    let (mut fits, mut exceeds) = (0, offered + 1);
    while exceeds - fits > 1 {
        let middle = fits.midpoint(exceeds);
        if pot(middle, price) <= left { fits = middle } else { exceeds = middle }
    }
    fits
}

impl Market {
    /// The profit of the account's fills if the runner wins, and if it loses.
    fn position(&self, account: AccountId, runner: RunnerId) -> (i64, i64) {
        self.stake(account).and_then(|stake| stake.positions.get(&runner).copied()).unwrap_or_default()
    }

    /// For an account whose only unmatched orders wait for the starting price, or in a firm delay.
    fn worst_profit(&self, account: AccountId) -> i64 {
        let waiting =
            self.stake(account).into_iter().flat_map(|stake| &stake.open).map(|at| self.orders[*at].unmatched());
        let waiting: Vec<_> =
            waiting.chain(self.waiting_of(account).flat_map(|waiting| waiting.claim.clone())).collect();
        let worth = |runner: &RunnerId| {
            let on_runner = waiting.iter().copied().filter(|order| order.0 == *runner);
            on_runner.fold(self.position(account, *runner), |(win, lose), (_, side, size, price, _)| match side {
                Side::Back => (win, lose - size),
                Side::Lay => (win - liability(size, price), lose),
            })
        };
        let worth: Vec<_> = self.live.iter().map(worth).collect();
        if self.definition.winners == 0 {
            return lines::least_profit(&self.definition, &worth);
        }
        worst(&worth, usize::from(self.definition.winners), self.definition.complete)
    }

    /// Each runner that needs a hedge, with its side and pot.
    fn hedges_needed(&self, call: &CashOut) -> Vec<(RunnerId, Side, i128)> {
        let contest = if self.definition.winners == 0 { 2 } else { self.live.len().max(1) };
        let hedged =
            |runners: &[RunnerId]| Vec::from_iter(runners.iter().copied().filter(|id| !self.ruled_out.contains(id)));
        self.live.chunks(contest).flat_map(|runners| self.hedges_among(call, &hedged(runners))).collect()
    }

    /// The same for the runners of one line, or all.
    fn hedges_among(&self, call: &CashOut, runners: &[RunnerId]) -> Vec<(RunnerId, Side, i128)> {
        let positions = runners.iter().map(|runner| self.position(call.account, *runner));
        let swings: Vec<i64> = positions.map(|(win, lose)| win - lose).collect();
        let has_one_sign = swings.iter().all(|swing| *swing > 0) || swings.iter().all(|swing| *swing < 0);
        let is_levelled = has_one_sign && self.definition.complete && self.definition.winners <= 1;
        let level = swings.iter().copied().min_by_key(|swing| swing.abs()).filter(|_| is_levelled).unwrap_or(0);
        let hedges = runners.iter().zip(&swings).map(|(runner, swing)| {
            let side = if *swing > level { Side::Lay } else { Side::Back };
            (*runner, side, i128::from(swing.abs_diff(level)) * i128::from(call.share_bp) / 10_000)
        });
        hedges.filter(|(.., pot)| *pot > 0).collect()
    }

    /// Gives an order at any price the stake and the limit that use up the pot.
    fn fit(&self, order: &mut OrderRequest, mut left: i128, fills_before: usize) -> Result<(), Refusal> {
        let makers = self.queue(order.runner, if order.side == Side::Back { Side::Lay } else { Side::Back });
        let direct = makers.iter().map(|at| (self.orders[*at].price, self.orders[*at].remaining()));
        let mut offers: Vec<_> =
            direct.chain(self.cross_fills(order).iter().map(|fill| (fill.price, fill.stake))).collect();
        // The sort is stable, so direct offers stay ahead of virtual ones at their price.
        offers.sort_by_key(|(price, _)| if order.side == Side::Lay { *price } else { u32::MAX - price });
        order.size = Minor::ZERO;
        for (count, &(price, offered)) in offers.iter().enumerate() {
            let stake = most_stake(offered, price, left);
            if stake > 0 {
                if fills_before + count >= FILLS_MAX {
                    return Err(Refusal::CashOutTooLarge);
                }
                (order.price, order.size, left) = (price, order.size + Minor(stake), left - pot(stake, price));
            }
            if stake < offered {
                return Ok(());
            }
        }
        let last = offers.last().map(|(price, _)| price).or(self.last.get(&order.runner));
        if last.is_some_and(|price| pot(1, *price) > left) { Ok(()) } else { Err(Refusal::NotFilled) }
    }

    /// The value if each hedge in `after` had matched its pot at the last traded price, less a tenth of those stakes.
    fn fair_bound(&self, after: &Market, account: AccountId) -> Minor {
        let (mut fair, mut stakes) = (after.clone(), 0);
        let mut prices = self.auctions.published();
        prices.extend(&self.last);
        for (runner, last) in &prices {
            let ((win, lose), hedged) = (self.position(account, *runner), after.position(account, *runner));
            let pot = (hedged.0 - hedged.1) - (win - lose);
            let stake = (100 * i128::from(pot) / i128::from(*last)) as i64;
            fair.stake_mut(account).positions.insert(*runner, (win + pot - stake, lose - stake));
            stakes += stake.abs();
        }
        Minor(fair.worst_profit(account) - stakes / 10)
    }

    /// The market after a cash-out, with the margins as they were, and the answer.
    fn cashed_out(&self, call: &CashOut, with: With) -> Result<(Market, CashedOut), Refusal> {
        self.takes_orders()?;
        let (account, needed, mut copy) =
            (call.account, self.hedges_needed(call), Market { now: with.stamp, ..self.clone() });
        if needed.is_empty() {
            return Err(Refusal::NothingToCashOut);
        }
        let cancelled = copy.cancel_all(account).len();
        if needed.len() > HEDGES_MAX || cancelled > CANCELS_MAX {
            return Err(Refusal::CashOutTooLarge);
        }
        let (exposure_before, mut has_skipped) = ((-copy.worst_profit(account)).max(0), false);
        for (runner, side, pot) in needed {
            let index = (copy.orders.len() - self.orders.len()) as u16;
            let mut order = OrderRequest {
                account,
                market: self.id,
                runner,
                side,
                price: if side == Side::Back { 101 } else { 100_000 },
                size: Minor(pot as i64).min(Minor::MAX_AMOUNT),
                persistence: Persistence::Lapse,
                fill_or_kill: false,
                min_fill: None,
                post_only: false,
                reference: call.reference.clone(),
                index,
            };
            copy.fit(&mut order, pot, copy.fills.len() - self.fills.len())?;
            if order.size > self.definition.max_stake {
                return Err(Refusal::InvalidSize);
            }
            if liability(order.size.0, order.price) == 0 || copy.check_offers(&order, with.format).is_err() {
                has_skipped |= order.size.is_positive();
                continue;
            }
            let at = copy.enter(&order, OrderId(with.id.0 + u64::from(index)), with.stamp);
            copy.take(at, true);
            if copy.orders[at].matched == 0 {
                return Err(Refusal::NotFilled);
            }
        }
        let orders: Vec<_> = copy.orders[self.orders.len()..].iter().map(|order| copy.view(order)).collect();
        let (value, exposure) = (Minor(copy.worst_profit(account)), Minor(copy.exposure(account)));
        if orders.is_empty() {
            Err(if has_skipped { Refusal::InvalidProfitRatio } else { Refusal::NothingToCashOut })
        } else if -value.0 > exposure_before {
            Err(Refusal::ExposureWouldRise)
        } else if Some(value)
            < call.min_value.or_else(|| (with.format >= KNOWN_OUTCOMES).then(|| self.fair_bound(&copy, account)))
        {
            Err(Refusal::ValueTooLow)
        } else {
            Ok((copy, CashedOut { value, exposure, cancelled: cancelled as u32, orders }))
        }
    }
}

impl Cell {
    /// The market after a cash-out that has its money, and the answer.
    pub(super) fn try_cash_out(&self, call: &CashOut, with: With) -> Result<(Market, CashedOut), No> {
        let market = &self.markets[&call.market];
        let (mut after, answer) = market.cashed_out(call, with).map_err(No::Refused)?;
        let funded = after.take_money(call.account, 0, answer.exposure.0, with);
        let key =
            |index| OrderKey { account: call.account, market: call.market, reference: call.reference.clone(), index };
        match (funded, self.taken_key(market, (1..answer.orders.len() as u16).map(key))) {
            (Err(No::Refused(refusal)), _) | (_, Some(refusal)) => Err(No::Refused(refusal)),
            (funded, None) => funded.map(|()| (after, answer)),
        }
    }
}
