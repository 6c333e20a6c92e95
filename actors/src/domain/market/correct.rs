//! Voiding matches, correcting a reduction factor, and removing a runner after the result.
//!
//! Each changes the positions by the difference between the old and the new matches. An unsettled market is then
//! suspended and its margins are adjusted, as after a removal. A settled one is settled again with the same result.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Changes, Market,
    matched::Matched,
    restatements::{Amounts, Removal},
    slices,
};
use crate::domain::{
    listing::options::NonRunners,
    reads::{
        corrections::{Bets, MATCHES_MAX},
        fills::{self, FillKind},
    },
    trading::{
        book::opposite,
        position::{Positions, liability},
    },
    types::{AccountId, MarketResult, MarketStatus, Minor, OrderId, Refusal, RunnerId, Side},
};

/// What a correction changes in one market.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MarketFix<'a> {
    Void(&'a Bets),
    Factor { runner: RunnerId, factor: u32 },
    NonRunner { runner: RunnerId, factor: u32 },
}

/// A correction that the market, as it is now, cannot refuse.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(super) changes: Vec<Change>,
    /// The index of the runner that is removed or gets another factor, and the factor.
    factor: Option<(u16, u32)>,
    /// The result by which a settled market is settled again.
    result: Option<MarketResult>,
}

impl Plan {
    pub fn matches(&self) -> usize {
        self.changes.len()
    }
}

/// A match with its new stake and price. Without a stake it is void.
#[derive(Clone, Copy, Debug)]
pub(super) struct Change {
    pub old: Matched,
    pub stake: Minor,
    pub price: u32,
}

impl Change {
    pub fn void(old: Matched) -> Self {
        Self { old, stake: Minor::ZERO, price: old.price }
    }

    /// Takes one side of the old match out of the positions, and puts that of the new one in.
    pub fn apply(&self, positions: &mut Positions, side: Side) {
        let position = positions.get_mut(self.old.runner);
        position.fill(opposite(side), self.old.stake, liability(self.old.stake, self.old.price));
        position.fill(side, self.stake, liability(self.stake, self.price));
    }
}

/// The matches that balance each other.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum BalancedSet {
    Direct((u16, u32)),
    Cross(OrderId),
    Auction(u16),
}

impl Market {
    pub(crate) fn plan_correction(&self, fix: MarketFix<'_>) -> Result<Plan, Refusal> {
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
        let mut result = match &self.finishing_order[..] {
            [] => self.result().cloned(),
            order => Some(MarketResult::FinishingOrder(order.to_vec())),
        };
        let (changes, factor) = match fix {
            MarketFix::Void(bets) => (self.plan_void(bets)?, None),
            MarketFix::Factor { runner, factor } if self.knows_removals() => {
                let number = self.runner_number(runner).ok_or(Refusal::InvalidRunner)?;
                if self.runners[usize::from(number)].removed.is_none_or(|old| old == factor) {
                    return Err(Refusal::NothingToCorrect);
                }
                let price = |old: &Matched| self.reduced(old.id(), old.original_price, Some((number, factor)));
                (self.plan_prices(|old| Some(price(old))), Some((number, factor)))
            }
            MarketFix::NonRunner { runner, factor } if self.knows_removals() => {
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

    fn plan_prices(&self, price: impl Fn(&Matched) -> Option<u32>) -> Vec<Change> {
        let changed = self.standing_matches().filter(|old| price(old) != Some(old.price));
        changed
            .map(|old| price(&old).map_or(Change::void(old), |price| Change { old, stake: old.stake, price }))
            .collect()
    }

    fn plan_void(&self, bets: &Bets) -> Result<Vec<Change>, Refusal> {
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
        let is_exact = self.rules.exact_corrections;
        let set_of = |matched: &Matched| match matched.kind {
            FillKind::Cross => BalancedSet::Cross(matched.taker),
            FillKind::StartingPrice if !is_exact => BalancedSet::Auction(matched.runner),
            FillKind::StartingPrice | FillKind::Direct => BalancedSet::Direct(matched.id()),
        };
        let chosen = self.standing_matches().filter(is_chosen).take(MATCHES_MAX + 1);
        let mut sets: BTreeMap<_, _> = chosen.map(|matched| (set_of(&matched), Vec::new())).collect();
        for matched in self.standing_matches() {
            sets.entry(set_of(&matched)).and_modify(|set| set.push(matched));
        }
        let void = |set: Vec<Matched>| match is_exact {
            true => slices::void(&set, is_chosen),
            false => set.into_iter().map(Change::void).collect(),
        };
        let mut changes = Vec::from_iter(sets.into_values().flat_map(void));
        changes.sort_by_key(|change| change.old.id());
        match changes.len() {
            0 => Err(Refusal::NothingToCorrect),
            1..=MATCHES_MAX => Ok(changes),
            _ => Err(Refusal::CorrectionTooLarge),
        }
    }

    /// The customers' sides of the matches that the plan voids one by one.
    pub(crate) fn voided_by(&self, plan: &Plan) -> Vec<fills::Fill> {
        let void = plan.changes.iter().filter(|_| plan.factor.is_none());
        void.flat_map(|&Change { old, stake, .. }| self.records_of(Matched { stake: old.stake - stake, ..old }))
            .collect()
    }

    /// The accounts whose matches the plan changes.
    pub(crate) fn parties_to(&self, plan: &Plan) -> BTreeSet<AccountId> {
        let customers = plan.changes.iter().flat_map(|change| change.old.customers());
        customers.map(|(account, _)| self.accounts[account as usize].id).collect()
    }

    /// In a settled market, continue as after [`Market::resettle`].
    pub(crate) fn correct(&mut self, plan: Plan, out: &mut Changes) {
        self.begin(out);
        self.extend_trail(&plan.changes);
        for (account, (_, most)) in self.gains(&plan) {
            self.hold_gain(account, most);
        }
        for change in &plan.changes {
            self.change_match(change, plan.factor.is_none(), out);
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

    /// What each party gains in the result that is worst for it, and in the best.
    pub(super) fn gains(&self, plan: &Plan) -> BTreeMap<AccountId, (Minor, Minor)> {
        let customers = self.gains_by_index(plan).into_iter();
        customers.filter_map(|(account, range)| Some((self.accounts[account? as usize].id, range))).collect()
    }

    /// The house has no index.
    pub(super) fn gains_by_index(&self, plan: &Plan) -> BTreeMap<Option<u32>, (Minor, Minor)> {
        let mut differences: BTreeMap<_, [Positions; 2]> = BTreeMap::new();
        for change in &plan.changes {
            for (side, party) in change.old.sides() {
                let [gain, loss] = differences.entry(party.map(|(account, _)| account)).or_default();
                change.apply(gain, side);
                change.apply(loss, opposite(side));
            }
        }
        let range = |[gain, loss]: &[Positions; 2]| (self.least_profit(gain), -self.least_profit(loss));
        differences.iter().map(|(account, both)| (*account, range(both))).collect()
    }

    /// A non-runner's matches are not `named`: its removal voids their orders.
    fn change_match(&mut self, change: &Change, is_named: bool, out: &mut Changes) {
        let &Change { old, stake, price } = change;
        if is_named && stake.is_positive() {
            self.restatements_mut().sliced.insert(old.id(), stake);
        } else if is_named {
            self.restatements_mut().void.insert(old.id());
        }
        if price != old.price && !self.is_filed() {
            self.runners[usize::from(old.runner)].fills.at_mut(old.position as usize).price = price;
        }
        for (side, party) in old.sides() {
            let Some((account, order)) = party else {
                change.apply(&mut self.house.get_or_insert_default().positions, side);
                continue;
            };
            change.apply(&mut self.account_mut(account).positions, side);
            let Some(number) = self.order_number(order) else { continue };
            self.order_mut(number).matched_value += stake.times(price) - old.stake.times(old.price);
            if is_named {
                *self.restatements_mut().void_stakes.entry(order).or_default() += old.stake - stake;
            }
            out.touched.orders.push(number);
        }
    }

    fn set_factor(&mut self, runner: u16, factor: u32, out: &mut Changes) {
        match self.restatements.removals.iter().position(|removal| removal.runner == runner) {
            Some(nth) => (self.factors[nth], self.runners[usize::from(runner)].removed) = (factor, Some(factor)),
            None => {
                self.factors.push(factor);
                self.restatements_mut().removals.push(Removal { runner, fills: Vec::new() });
                self.void_runner(runner, factor, out);
            }
        }
    }

    fn note_amounts(&mut self, changes: &[Change]) {
        let changed = changes.iter().flat_map(|change| change.old.customers());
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

/// A runner that has a share or a place in the result has run.
pub(crate) fn leave_out(runner: RunnerId, result: &mut MarketResult) -> Result<(), Refusal> {
    let has_run = match result {
        MarketResult::Fractions(shares) => {
            shares.extract_if(.., |(id, _)| *id == runner).any(|(_, share)| share.numerator > 0)
        }
        MarketResult::FinishingOrder(order) => order.iter().flatten().any(|id| *id == runner),
        MarketResult::Void | MarketResult::Score(_) => true,
    };
    if has_run { Err(Refusal::InvalidResult) } else { Ok(()) }
}
