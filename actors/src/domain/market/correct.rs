//! Voiding matches, correcting a reduction factor, and removing a runner after the result.
//!
//! Each changes the positions by the difference between the old and the new matches. An unsettled market is then
//! suspended and its margins are adjusted, as after a removal. A settled one is settled again with the same result.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Changes, Market,
    matched::Matched,
    restatements::{Amounts, Removal},
};
use crate::domain::{
    listing::options::NonRunners,
    oversight::corrections::{Bets, Fix, Impact, MATCHES_MAX, Preview},
    records::{self, FillKind},
    trading::{
        book::opposite,
        position::{Positions, liability},
    },
    types::{AccountId, MarketResult, MarketStatus, Minor, OrderId, Refusal, RunnerId, Side},
};

/// A correction that the market, as it is now, cannot refuse.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    /// The matches that change, with their new price, or `None` if they become void.
    changes: Vec<(Matched, Option<u32>)>,
    /// The index of the runner that is removed or gets another factor, and the factor.
    factor: Option<(u16, u32)>,
    /// The result by which a settled market is settled again.
    result: Option<MarketResult>,
}

/// The matches that are voided together.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum BalancedSet {
    Direct((u16, u32)),
    Cross(OrderId),
    Auction(u16),
}

impl BalancedSet {
    fn of(matched: &Matched) -> Self {
        match matched.kind {
            FillKind::Direct => Self::Direct(matched.id()),
            FillKind::Cross => Self::Cross(matched.taker),
            FillKind::StartingPrice => Self::Auction(matched.runner),
        }
    }
}

impl Market {
    pub(crate) fn plan_correction(&self, fix: &Fix) -> Result<Plan, Refusal> {
        if self.finalised() {
            return Err(Refusal::MarketFinal);
        }
        if self.reconciling() {
            return Err(Refusal::Reconciling);
        }
        if self.settling() || !self.knows_matches() {
            return Err(Refusal::WrongState);
        }
        if self.settlement.is_void() {
            return Err(Refusal::NothingToCorrect);
        }
        let mut result = match &self.supplement.finishing_order[..] {
            [] => self.result().cloned(),
            order => Some(MarketResult::FinishingOrder(order.to_vec())),
        };
        let (changes, factor) = match *fix {
            Fix::VoidBets { ref bets, .. } => (self.plan_void(bets)?, None),
            Fix::Factor { runner, factor, .. } if self.knows_removals() => {
                let number = self.runner_number(runner).ok_or(Refusal::InvalidRunner)?;
                if self.runners[usize::from(number)].removed.is_none_or(|old| old == factor) {
                    return Err(Refusal::NothingToCorrect);
                }
                let price = |old: &Matched| self.reduced(old.id(), old.original_price, Some((number, factor)));
                (self.plan_prices(|old| Some(price(old))), Some((number, factor)))
            }
            Fix::NonRunner { runner, factor, .. } if self.knows_removals() => {
                if self.non_runners == NonRunners::None {
                    return Err(Refusal::RemovalNotAllowed);
                }
                let number = self.live_runner(runner)?;
                leave_out(runner, result.as_mut().ok_or(Refusal::WrongState)?)?;
                let price = |old: &Matched| (old.runner != number).then(|| self.reduced_by(old.price, factor));
                (self.plan_prices(price), Some((number, factor)))
            }
            _ => return Err(Refusal::WrongState),
        };
        Ok(Plan { changes, factor, result })
    }

    fn plan_prices(&self, price: impl Fn(&Matched) -> Option<u32>) -> Vec<(Matched, Option<u32>)> {
        self.standing_matches().map(|old| (old, price(&old))).filter(|(old, new)| Some(old.price) != *new).collect()
    }

    fn plan_void(&self, bets: &Bets) -> Result<Vec<(Matched, Option<u32>)>, Refusal> {
        let orders = BTreeSet::from_iter(&bets.orders);
        let mut unmatched = orders.clone();
        self.standing_matches().flat_map(|matched| matched.customers()).for_each(|(_, id)| _ = unmatched.remove(&id));
        if !unmatched.is_empty() {
            return Err(Refusal::NothingToCorrect);
        }
        let is_named = |(account, order): (u32, OrderId)| {
            (orders.is_empty() || orders.contains(&order))
                && bets.account.is_none_or(|id| self.accounts[account as usize].id == id)
        };
        let is_chosen = |matched: &Matched| {
            bets.span.is_none_or(|(from, to)| (from..=to).contains(&matched.at)) && matched.customers().any(is_named)
        };
        let sets: BTreeSet<_> = self.standing_matches().filter(is_chosen).map(|one| BalancedSet::of(&one)).collect();
        let void = self.standing_matches().filter(|matched| sets.contains(&BalancedSet::of(matched)));
        let changes: Vec<_> = void.map(|matched| (matched, None)).take(MATCHES_MAX + 1).collect();
        match changes.len() {
            0 => Err(Refusal::NothingToCorrect),
            1..=MATCHES_MAX => Ok(changes),
            _ => Err(Refusal::CorrectionTooLarge),
        }
    }

    /// The customers' sides of the matches that the plan voids one by one.
    pub(crate) fn voided_by(&self, plan: &Plan) -> Vec<records::Fill> {
        let void = plan.changes.iter().filter(|_| plan.factor.is_none());
        void.flat_map(|(matched, _)| self.records_of(*matched)).collect()
    }

    /// The accounts whose matches the plan changes.
    pub(crate) fn parties_to(&self, plan: &Plan) -> BTreeSet<AccountId> {
        let customers = plan.changes.iter().flat_map(|(matched, _)| matched.customers());
        customers.map(|(account, _)| self.accounts[account as usize].id).collect()
    }

    /// In a settled market, continue as after [`Market::resettle`].
    pub(crate) fn correct(&mut self, plan: Plan, out: &mut Changes) {
        self.begin(out);
        for (account, (_, most)) in self.gains(&plan) {
            self.hold_gain(account, most);
        }
        for &(matched, price) in &plan.changes {
            self.change_match(matched, price, plan.factor.is_none(), out);
        }
        if let Some((runner, factor)) = plan.factor {
            self.set_factor(runner, factor, out);
        }
        self.relink_fills();
        if let Some(result) = plan.result {
            self.note_amounts(&plan.changes);
            self.rebuild_stakes();
            return self.resettle(result, out).expect("the result fitted, and has lost only a runner without a share");
        }
        if self.status == MarketStatus::Open {
            self.status = MarketStatus::Suspended;
        }
        self.epoch += 1;
        self.drop_claims();
        self.rebuild_stakes();
        self.cover(out);
        self.await_collections(out);
        self.end_holds();
        self.finish(out, true);
    }

    /// Runs the plan on a copy.
    pub(crate) fn preview(&self, plan: Plan) -> Preview {
        let (matches, stake) = (plan.changes.len() as u64, plan.changes.iter().map(|(old, _)| old.stake).sum());
        let (gains, mut copy, mut out) = (self.gains(&plan), self.clone(), Changes::default());
        copy.correct(plan, &mut out);
        if copy.settling() {
            out.clear();
            copy.settlement_step(usize::MAX, &mut out);
        }
        let collected = BTreeMap::from_iter(out.collects);
        let kept = |market: &Self, id| market.account(id).map(|own| own.settled.net - own.settled.commission);
        let impact = |(account, gain): (AccountId, (Minor, Minor))| {
            let change = kept(&copy, account).unwrap_or_default() - kept(self, account).unwrap_or_default();
            let (least, most) = if self.result().is_some() { (change, change) } else { gain };
            Impact { account, least, most, collected: collected.get(&account).copied().unwrap_or_default() }
        };
        Preview { matches, stake, accounts: gains.into_iter().map(impact).collect() }
    }

    /// What each party gains in the result that is worst for it, and in the best.
    fn gains(&self, plan: &Plan) -> BTreeMap<AccountId, (Minor, Minor)> {
        let mut differences: BTreeMap<u32, [Positions; 2]> = BTreeMap::new();
        for (matched, price) in &plan.changes {
            for (side, (account, _)) in matched.sides().filter_map(|(side, party)| Some((side, party?))) {
                let [gain, loss] = differences.entry(account).or_default();
                matched.change(gain, side, *price);
                matched.change(loss, opposite(side), *price);
            }
        }
        let range = |[gain, loss]: &[Positions; 2]| (self.least_profit(gain), -self.least_profit(loss));
        differences.iter().map(|(account, both)| (self.accounts[*account as usize].id, range(both))).collect()
    }

    /// A non-runner's matches are not `named`: its removal voids their orders.
    fn change_match(&mut self, matched: Matched, price: Option<u32>, is_named: bool, out: &mut Changes) {
        if is_named {
            self.restatements_mut().void.insert(matched.id());
        }
        if let Some(price) = price.filter(|_| !self.is_filed()) {
            self.runners[usize::from(matched.runner)].fills.at_mut(matched.position as usize).price = price;
        }
        for (side, party) in matched.sides() {
            let Some((account, order)) = party else {
                matched.change(&mut self.extension.house.get_or_insert_default().positions, side, price);
                continue;
            };
            matched.change(&mut self.account_mut(account).positions, side, price);
            let Some(number) = self.order_number(order) else { continue };
            self.order_mut(number).matched_value +=
                matched.stake.times(price.unwrap_or(0)) - matched.stake.times(matched.price);
            if is_named {
                *self.restatements_mut().void_stakes.entry(order).or_default() += matched.stake;
            }
            out.touched.orders.push(number);
        }
    }

    fn set_factor(&mut self, runner: u16, factor: u32, out: &mut Changes) {
        match self.supplement.restatements.removals.iter().position(|removal| removal.runner == runner) {
            Some(nth) => {
                (self.supplement.factors[nth], self.runners[usize::from(runner)].removed) = (factor, Some(factor))
            }
            None => {
                self.supplement.factors.push(factor);
                self.restatements_mut().removals.push(Removal { runner, fills: Vec::new() });
                self.void_runner(runner, factor, out);
            }
        }
    }

    fn note_amounts(&mut self, changes: &[(Matched, Option<u32>)]) {
        let changed = changes.iter().flat_map(|(matched, _)| matched.customers());
        let mut orders: BTreeMap<_, _> = changed.map(|(_, order)| (order, Amounts::default())).collect();
        for matched in self.standing_matches() {
            let value = matched.stake.times(matched.price);
            for (_, order) in matched.customers() {
                orders.entry(order).and_modify(|sums| {
                    sums.matched += matched.stake;
                    sums.value += value;
                    sums.rounded_off = sums.rounded_off.saturating_add((value % 100) as u32);
                });
            }
        }
        self.restatements_mut().orders.append(&mut orders);
    }
}

impl Matched {
    /// Takes one side of the match out of the positions, and puts it back at the new price, if it has one.
    fn change(&self, positions: &mut Positions, side: Side, price: Option<u32>) {
        let position = positions.get_mut(self.runner);
        position.fill(opposite(side), self.stake, liability(self.stake, self.price));
        if let Some(price) = price {
            position.fill(side, self.stake, liability(self.stake, price));
        }
    }
}

/// A runner that has a share or a place in the result has run.
fn leave_out(runner: RunnerId, result: &mut MarketResult) -> Result<(), Refusal> {
    let has_run = match result {
        MarketResult::Fractions(shares) => {
            shares.extract_if(.., |(id, _)| *id == runner).any(|(_, share)| share.numerator > 0)
        }
        MarketResult::FinishingOrder(order) => order.iter().flatten().any(|id| *id == runner),
        MarketResult::Void | MarketResult::Score(_) => true,
    };
    if has_run { Err(Refusal::InvalidResult) } else { Ok(()) }
}
