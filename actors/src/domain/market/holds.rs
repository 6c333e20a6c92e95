//! Holds the gains from [corrections](super::correct) until the wallets have paid all that was collected for them.
//!
//! Held money stays in the account's margin. Before the result, a party gets no margin back and places no order, since
//! it could otherwise lose its gain, or the money that it owes, to an accomplice. A settlement keeps back the most that
//! the party can have gained.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{Changes, Market};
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
        !self.supplement.holds.is_empty()
    }

    pub(super) fn hold_gain(&mut self, account: AccountId, gain: Minor) {
        Arc::make_mut(&mut self.supplement.holds).entry(account).or_default().gain += gain.or_zero();
    }

    pub(super) fn await_collections(&mut self, out: &mut Changes) {
        out.awaits_payment = true;
        for (account, amount) in &out.collects {
            Arc::make_mut(&mut self.supplement.holds).entry(*account).or_default().unpaid += *amount;
        }
    }

    /// Takes the gains out of a settlement step's payouts. What an account owes is paid out first, which repays it.
    pub(super) fn withhold(&mut self, out: &mut Changes) {
        for (account, payout) in &mut out.releases {
            if let Some((party, number)) = self.supplement.holds.get(account).zip(self.account_number(*account)) {
                let kept = (*payout - party.unpaid).or_zero().min(party.gain);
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
        if self.settling() || self.supplement.holds.values().any(|party| party.unpaid.is_positive()) {
            return Vec::new();
        }
        std::mem::take(&mut self.supplement.holds).keys().copied().collect()
    }

    /// Notes collections as paid, and releases the gains after the last.
    pub(crate) fn release_holds(&mut self, paid: &[(AccountId, Minor)], out: &mut Changes) {
        self.begin(out);
        for (account, amount) in paid {
            Arc::make_mut(&mut self.supplement.holds).entry(*account).and_modify(|party| party.unpaid -= *amount);
        }
        for id in self.end_holds() {
            let number = self.account_number(id).expect("a party has entered the market");
            if self.status == MarketStatus::Closed {
                let held = std::mem::take(&mut self.account_mut(number).margin);
                self.margins -= i128::from(held.0);
                out.releases.extend(held.is_positive().then_some((id, held)));
            } else {
                out.touched.accounts.push(number);
            }
        }
        self.finish(out, false);
    }
}
