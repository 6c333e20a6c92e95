//! Tracks the money that came through a provider and was never bet. Paying it out again would turn a stolen card into
//! clean money.

use stakehold_raft::machine::Stamp;

use super::Payments;
use crate::domain::{
    base::Base,
    customers::Customers,
    staff::AdminState,
    types::{AccountId, Flow, Minor},
    wallet::transfers::{CreditKind, Payout},
};

impl Payments {
    pub(super) fn add_unplayed(&mut self, base: &Base, account: AccountId, amount: Minor) {
        if base.rules.payment_safeguards {
            self.set_unplayed(account, self.unplayed(account) + amount);
        }
    }

    /// `stake` was won or lost. An order that is unmatched, cancelled or void does not count.
    fn count_play(&mut self, account: AccountId, stake: Minor) {
        self.set_unplayed(account, self.unplayed(account) - stake);
    }

    /// Call this when money has left the exchange: no more can be unplayed than the account still has.
    pub(super) fn limit_unplayed(&mut self, base: &Base, account: AccountId) {
        let unplayed = self.unplayed(account);
        let Some(wallet) = base.wallets.get(account).filter(|_| unplayed.is_positive()) else { return };
        let withdrawals = self.of_account(account).filter(|payment| payment.call.flow == Flow::Withdrawal);
        let unpaid = withdrawals.filter(|payment| payment.status().is_unfinished()).map(|payment| payment.call.amount);
        let funds = wallet.available() + wallet.in_markets() + unpaid.sum();
        self.set_unplayed(account, unplayed.min(funds));
    }

    /// Counts a payout towards the limits and as play, and lets it rest.
    pub(crate) fn count_payout(
        &mut self,
        base: &Base,
        customers: &mut Customers,
        admin: &AdminState,
        now: Stamp,
        payout: Payout,
    ) {
        let line = match payout {
            Payout::Credit(line) => line,
            Payout::TakenBack(account, amount) => {
                return customers.protections.count_result(now, account, Minor::ZERO, amount);
            }
        };
        // A gain that the market holds is counted in `left_market`.
        let stake = if line.kind == CreditKind::Settlement { line.left_market.or_zero() } else { Minor::ZERO };
        let winnings = line.amount - line.left_market;
        customers.protections.count_result(now, line.account, stake, -winnings);
        let rest_ms = u64::from(admin.payout_rest_s()) * 1_000;
        // A wrong result can also return a stake that the true one would take.
        let resting = if base.rules.payment_safeguards { line.amount } else { winnings };
        if rest_ms > 0 && resting.is_positive() {
            customers.restrict(line.account).rest(now, rest_ms, resting);
        }
        // A void bet plays nothing, also beside one that loses.
        self.count_play(line.account, if winnings.is_positive() { stake } else { -winnings });
    }
}
