//! The gains that debts hold in the reference exchange (`docs/operations/corrections.md`).

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    types::{AccountId, MarketId, MarketResult},
    wallet::transfers::{CollectKind, CreditKind},
};

use super::{
    cell::{Cell, MONEY_SAFEGUARDS},
    corrections::Set,
    market::{Fill, HOUSE, Market},
    rules::liability,
};

#[derive(Clone, Copy, Debug, Default)]
pub struct Hold {
    pub gain: i64,
    pub unpaid: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Party {
    Account(AccountId),
    /// The house, in the cross-matches of the incoming order at this place.
    House(usize),
}

#[derive(Clone, Debug, Default)]
pub struct Trail {
    /// The most that the corrections have moved from one party to another.
    moved: BTreeMap<(Party, Party), i64>,
    /// The accounts whose wallet has not answered a collection.
    pub asked: Vec<AccountId>,
}

/// Every way from the debtor that still has room, shortest first.
fn ways(room: &BTreeMap<(Party, Party), i64>, debtor: AccountId) -> Vec<Vec<Party>> {
    let (mut ways, mut done) = (vec![vec![Party::Account(debtor)]], 0);
    while let Some(way) = ways.get(done).cloned() {
        for (&(from, to), _) in room.iter().filter(|(_, room)| **room > 0) {
            if way.last() == Some(&from) && ways.iter().all(|known| known.last() != Some(&to)) {
                ways.push([&way[..], &[to]].concat());
            }
        }
        done += 1;
    }
    ways
}

fn end_of(way: &[Party]) -> Option<AccountId> {
    if let Some(Party::Account(account)) = way.last() { Some(*account) } else { None }
}

impl Market {
    /// What stays in the account's margin beyond its exposure. `None` if all stays, and it may not bet.
    pub fn kept_of(&self, account: AccountId) -> Option<i64> {
        match self.holds.get(&account) {
            None => Some(0),
            Some(hold) if hold.unpaid > 0 || self.trail.is_none() => None,
            Some(hold) => Some(hold.gain),
        }
    }

    /// Notes what the change of each fill moves, before any gain is held.
    pub fn follow_changes(&mut self, changes: &[(Fill, Fill)]) {
        if self.format < MONEY_SAFEGUARDS || !self.holds.is_empty() && self.trail.is_none() {
            return;
        }
        let mut trail = self.trail.take().unwrap_or_default();
        for (old, new) in changes {
            let (win, lose) =
                (liability(new.stake, new.price) - liability(old.stake, old.price), old.stake - new.stake);
            let gains = match &self.result {
                // A late non-runner has left the result, by which it had lost.
                Some(MarketResult::Fractions(shares))
                    if self.definition.winners > 0 && shares.iter().all(|(runner, _)| *runner != old.runner) =>
                {
                    [lose; 2]
                }
                Some(_) => [self.net(|runner| if runner == old.runner { (win, lose) } else { (0, 0) }); 2],
                None => [win, lose],
            };
            let [backer, layer] = [old.back, old.lay].map(|at| match old.set {
                Some(Set::Cross(taker)) if at == HOUSE => Party::House(taker),
                _ => Party::Account(self.orders[at].account),
            });
            *trail.moved.entry((layer, backer)).or_default() += gains[0].max(gains[1]).max(0);
            *trail.moved.entry((backer, layer)).or_default() += (-gains[0].min(gains[1])).max(0);
        }
        self.trail = Some(trail);
    }

    fn narrow_holds(&mut self) {
        let Some(trail) = self.trail.as_ref().filter(|trail| trail.asked.is_empty()) else { return };
        let cash = |account: AccountId| {
            let Some(hold) = self.holds.get(&account) else { return 0 };
            let bound = if self.result.is_some() { 0 } else { self.exposure(account) + hold.unpaid };
            (self.margin(account) - bound).clamp(0, hold.gain)
        };
        let mut debts = Vec::from_iter(self.holds.iter().map(|(account, hold)| (*account, hold.unpaid)));
        let mut laid = BTreeMap::from_iter(self.holds.keys().map(|account| (*account, 0)));
        let unbounded = BTreeMap::from_iter(trail.moved.keys().map(|step| (*step, i64::MAX)));
        for mut room in [trail.moved.clone(), unbounded.clone()] {
            for (debtor, debt) in &mut debts {
                while *debt > 0 {
                    let spare = |account| cash(account) - laid.get(&account).unwrap_or(&0);
                    let with_cash = |way: Vec<Party>| Some((end_of(&way).filter(|end| spare(*end) > 0)?, way));
                    let Some((holder, way)) = ways(&room, *debtor).into_iter().find_map(with_cash) else { break };
                    let part = way
                        .array_windows()
                        .map(|[from, to]| room[&(*from, *to)])
                        .fold(spare(holder).min(*debt), i64::min);
                    way.array_windows().for_each(|[from, to]| *room.entry((*from, *to)).or_default() -= part);
                    *laid.entry(holder).or_default() += part;
                    *debt -= part;
                }
            }
        }
        debts.retain(|(_, debt)| *debt > 0 && self.result.is_none());
        let uncovered: i64 = debts.iter().map(|(_, debt)| debt).sum();
        for (account, hold) in &mut self.holds {
            let is_reached = debts
                .iter()
                .flat_map(|(debtor, _)| ways(&unbounded, *debtor))
                .any(|way| end_of(&way) == Some(*account));
            hold.gain = hold.gain.min(laid[account] + if is_reached { uncovered } else { 0 });
        }
        self.holds.retain(|_, hold| hold.gain > 0 || hold.unpaid > 0);
    }
}

impl Cell {
    pub(super) fn note_paid(&mut self, market: MarketId, account: AccountId, amount: i64) {
        let market = self.market(market).expect("it has collected");
        market.holds.entry(account).and_modify(|hold| hold.unpaid -= amount);
        market.trail.iter_mut().for_each(|trail| trail.asked.retain(|asked| *asked != account));
    }

    pub(super) fn end_holds(&mut self, id: MarketId) {
        let Some(market) = self.market(id).ok().filter(|market| market.reached.is_none()) else { return };
        let parties = Vec::from_iter(market.holds.keys().copied());
        if market.holds.values().all(|hold| hold.unpaid == 0) {
            (market.holds, market.trail) = Default::default();
        } else if market.trail.as_ref().is_some_and(|trail| trail.asked.is_empty()) {
            market.narrow_holds();
        } else {
            return;
        }
        if market.result.is_none() {
            let moves = market.released(&parties);
            return self.moved(id, &moves, CreditKind::Release, CollectKind::NonRunner);
        }
        let free = |account: &AccountId| {
            let (kept, stake) = (market.holds.get(account).map_or(0, |hold| hold.gain), market.stake_mut(*account));
            let freed = (stake.margin - kept).max(0);
            stake.margin -= freed;
            (*account, freed)
        };
        for (account, freed) in Vec::from_iter(parties.iter().map(free)).into_iter().filter(|(_, freed)| *freed > 0) {
            self.credit(id, account, freed, CreditKind::Correction, freed);
        }
    }
}
