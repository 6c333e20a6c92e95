//! What a [correction](super::correct) would do to the market's accounts and to the house.

use std::collections::{BTreeMap, BTreeSet};

use super::{Changes, Market, Plan, correct::Change, matched::Matched};
use crate::domain::{
    reads::{
        corrections::{Hedge, Impact, Preview},
        fills::FillKind,
    },
    trading::{book::opposite, position::Positions},
    types::{AccountId, Minor, OrderId},
};

/// The other accounts that a [`Hedge`] names.
const COUNTERPARTIES_MAX: usize = 20;

impl Market {
    /// Runs the plan on a copy.
    pub(crate) fn preview(&self, plan: Plan) -> Preview {
        let stake_of =
            |&Change { old, stake, price }: &Change| old.stake - if price == old.price { stake } else { Minor::ZERO };
        let (matches, stake) = (plan.changes.len() as u64, plan.changes.iter().map(stake_of).sum());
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

    /// What the house gains by its side of the cross-matches, in its worst and in its best result.
    pub(crate) fn house_gain(&self, plan: &Plan) -> (Minor, Minor) {
        let Some(net) = self.payoff() else { return self.gains_by_index(plan).remove(&None).unwrap_or_default() };
        let before = self.house.as_ref().map(|house| house.positions.clone()).unwrap_or_default();
        let mut after = before.clone();
        for change in &plan.changes {
            change
                .old
                .sides()
                .filter(|(_, party)| party.is_none())
                .for_each(|(side, _)| change.apply(&mut after, side));
        }
        let gain = net(&after) - net(&before);
        (gain, gain)
    }

    /// The debtors' bets that the plan leaves standing, except those that have won.
    pub(crate) fn debtors_hedges(&self, plan: &Plan, debtors: &BTreeSet<AccountId>) -> Vec<Hedge> {
        let (void, net) = (plan.changes.iter().filter(|change| !change.stake.is_positive()), self.payoff());
        let void = BTreeSet::from_iter(void.map(|change| change.old.id()));
        let standing = || self.standing_matches().filter(|matched| !void.contains(&matched.id()));
        let id_of = |index: u32| self.accounts[index as usize].id;
        let accounts = |matched: Matched| matched.customers().map(|(account, _)| id_of(account));
        let mut crossed: BTreeMap<OrderId, BTreeSet<AccountId>> = BTreeMap::new();
        for matched in standing().filter(|matched| matched.kind == FillKind::Cross) {
            crossed.entry(matched.taker).or_default().extend(accounts(matched));
        }
        let mut hedges: BTreeMap<OrderId, Hedge> = BTreeMap::new();
        for matched in standing() {
            for (side, (account, order)) in matched.sides().filter_map(|(side, party)| Some((side, party?))) {
                let (account, mut own) = (id_of(account), Positions::default());
                Change::void(matched).apply(&mut own, opposite(side));
                if !debtors.contains(&account) || net.as_ref().is_some_and(|net| !net(&own).is_negative()) {
                    continue;
                }
                let new =
                    Hedge { account, market: self.id, order, stake: Minor::ZERO, counterparties: BTreeSet::new() };
                let hedge = hedges.entry(order).or_insert(new);
                hedge.stake += matched.stake;
                let set = crossed.get(&matched.taker).filter(|_| matched.kind == FillKind::Cross);
                let others =
                    accounts(matched).chain(set.into_iter().flatten().copied()).filter(|other| *other != account);
                hedge.counterparties.extend(others.take(COUNTERPARTIES_MAX - hedge.counterparties.len()));
            }
        }
        hedges.into_values().collect()
    }
}
