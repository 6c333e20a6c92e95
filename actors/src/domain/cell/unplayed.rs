//! Tracks the money that came through a provider and was never bet. Paying it out again would turn a stolen card into
//! clean money.

use super::Cell;
use crate::domain::{
    payments::Flow,
    types::{AccountId, Minor},
};

impl Cell {
    pub(super) fn add_unplayed(&mut self, account: AccountId, amount: Minor) {
        if self.rules.payment_safeguards {
            self.payments.set_unplayed(account, self.payments.unplayed(account) + amount);
        }
    }

    /// `stake` was won or lost. An order that is unmatched, cancelled or void does not count.
    pub(super) fn count_play(&mut self, account: AccountId, stake: Minor) {
        self.payments.set_unplayed(account, self.payments.unplayed(account) - stake);
    }

    /// Call this when money has left the exchange: no more can be unplayed than the account still has.
    pub(super) fn limit_unplayed(&mut self, account: AccountId) {
        let unplayed = self.payments.unplayed(account);
        let Some(wallet) = self.wallets.get(account).filter(|_| unplayed.is_positive()) else { return };
        let withdrawals = self.payments.of_account(account).filter(|payment| payment.call.flow == Flow::Withdrawal);
        let unpaid = withdrawals.filter(|payment| payment.status().is_unfinished()).map(|payment| payment.call.amount);
        let funds = wallet.available() + wallet.in_markets() + unpaid.sum();
        self.payments.set_unplayed(account, unplayed.min(funds));
    }
}
