//! Holds the gains from [corrections](super::correct) until the wallets have paid all that was collected for them.
//!
//! Held money stays in the account's margin, and a settlement keeps it back. Once the wallets have said what they owe,
//! only that much stays held, along the [trail](super::trail). Before the result, a hold adds to the margin that a new order
//! needs. A debtor gets no margin back and places no order, since it could lose the money that it owes to an accomplice.
//! Without a trail, that applies to every party.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{
    Changes, Market,
    trail::{Amounts, Node},
};
use crate::domain::types::{AccountId, MarketStatus, Minor};

pub(super) type Holds = BTreeMap<AccountId, Party>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Party {
    /// In the best result for it.
    gain: Minor,
    /// Collected, and not reported as paid.
    unpaid: Minor,
}

impl Market {
    pub(crate) fn is_holding(&self) -> bool {
        !self.holds.is_empty()
    }

    /// What the account's margin must have beyond its exposure. `None` if none of it may leave, and no order may come.
    pub(super) fn set_aside(&self, account: AccountId) -> Option<Minor> {
        let Some(party) = self.holds.get(&account) else { return Some(Minor::ZERO) };
        (self.trail.is_some() && !party.unpaid.is_positive()).then_some(party.gain)
    }

    pub(super) fn hold_gain(&mut self, account: AccountId, gain: Minor) {
        Arc::make_mut(&mut self.holds).entry(account).or_default().gain += gain.or_zero();
    }

    pub(super) fn await_collections(&mut self, out: &mut Changes) {
        out.awaits_payment = true;
        for (account, amount) in &out.collects {
            Arc::make_mut(&mut self.holds).entry(*account).or_default().unpaid += *amount;
        }
        if let Some(trail) = &mut self.trail {
            Arc::make_mut(trail).unanswered.extend(out.collects.iter().map(|(account, _)| *account));
        }
    }

    /// Takes the gains out of a settlement step's payouts. What an account owes is paid out first, which repays it.
    pub(super) fn withhold(&mut self, out: &mut Changes) {
        for (account, payout) in &mut out.releases {
            if let Some((party, number)) = self.holds.get(account).zip(self.account_number(*account)) {
                let kept = (*payout - party.unpaid).or_zero().min(party.gain);
                assert!((Minor::ZERO..=*payout).contains(&kept), "I2: account {account} has only its payout withheld");
                *payout -= kept;
                self.account_mut(number).margin += kept;
                self.margins += i128::from(kept.0);
            }
        }
        out.releases.retain(|(_, payout)| payout.is_positive());
        self.await_collections(out);
    }

    /// Returns the parties if nothing is unpaid any more.
    pub(super) fn end_holds(&mut self) -> Vec<AccountId> {
        if self.settling() || self.holds.values().any(|party| party.unpaid.is_positive()) {
            return Vec::new();
        }
        self.trail = None;
        std::mem::take(&mut self.holds).keys().copied().collect()
    }

    /// Lowers the holds to the debts, if those are known. Returns the parties.
    fn narrow_holds(&mut self) -> Vec<AccountId> {
        let trail = self.trail.as_ref().filter(|trail| trail.unanswered.is_empty() && !self.settling());
        let Some(trail) = trail else { return Vec::new() };
        let is_closed = self.status == MarketStatus::Closed;
        let cash_of = |(id, party): (&AccountId, &Party)| {
            let account = self.account(*id).expect("a party has entered the market");
            let bound = if is_closed { Minor::ZERO } else { self.exposure_of(account) + party.unpaid };
            (*id, (account.margin - bound).or_zero().min(party.gain))
        };
        let cash = Amounts::from_iter(self.holds.iter().map(cash_of));
        let mut debts = Amounts::from_iter(self.holds.iter().map(|(id, party)| (*id, party.unpaid)));
        let mut spare = cash.clone();
        let reached = trail.lay(&mut debts, &mut spare);
        // Before the result, any account on the trail may turn out to be the one that gains.
        let uncovered = if is_closed { Minor::ZERO } else { debts.into_values().sum() };
        Arc::make_mut(&mut self.holds).retain(|id, party| {
            let more = if reached.contains(&Node::Account(*id)) { uncovered } else { Minor::ZERO };
            party.gain = party.gain.min(cash[id] - spare[id] + more);
            *party != Party::default()
        });
        cash.into_keys().collect()
    }

    /// Notes collections as paid, and releases the gains that no debt holds any more.
    pub(crate) fn release_holds(&mut self, paid: &[(AccountId, Minor)], out: &mut Changes) {
        self.begin(out);
        for (account, amount) in paid {
            Arc::make_mut(&mut self.holds).entry(*account).and_modify(|party| party.unpaid -= *amount);
            self.trail.iter_mut().for_each(|trail| _ = Arc::make_mut(trail).unanswered.remove(account));
        }
        for id in [self.end_holds(), self.narrow_holds()].concat() {
            let number = self.account_number(id).expect("a party has entered the market");
            if self.status == MarketStatus::Closed {
                let held = self.holds.get(&id).map_or(Minor::ZERO, |party| party.gain);
                let freed = (self.margin(id) - held).or_zero();
                self.account_mut(number).margin -= freed;
                self.margins -= i128::from(freed.0);
                out.releases.extend(freed.is_positive().then_some((id, freed)));
            } else {
                out.touched.accounts.push(number);
            }
        }
        self.finish(out, false);
    }
}
