//! The limits and holds that can stop a payment.

use stakehold_raft::machine::Stamp;

use super::{Payment, Payments};
use crate::domain::{
    base::Base,
    customers::Customers,
    types::{AccountId, Flow, Minor, Refusal},
    wallet::MAX_BALANCE,
};

impl Payments {
    /// Refuses a withdrawal that is held, or that `waits` for the winnings that it needs while they rest.
    pub(crate) fn check_holds(
        &self,
        base: &Base,
        customers: &Customers,
        now: Stamp,
        account: AccountId,
        amount: Minor,
        waits: bool,
    ) -> Result<(), Refusal> {
        let available = base.wallets.get(account).map_or(Minor::ZERO, |wallet| wallet.available());
        let resting =
            customers.restrictions.get(&account).filter(|_| waits).map_or(Minor::ZERO, |own| own.resting(now));
        let needs_winnings = amount <= available && amount > available - resting;
        if needs_winnings || self.is_held(customers, now, account) { Err(Refusal::WithdrawalHeld) } else { Ok(()) }
    }

    fn is_held(&self, customers: &Customers, now: Stamp, account: AccountId) -> bool {
        customers.cases.holds(now, account) || self.lost_withdrawals.contains_key(&account)
    }

    /// Checks exclusions and deposit limits. Deposits that can still be paid count as if they were.
    pub(crate) fn check_deposit_limit(
        &self,
        customers: &Customers,
        now: Stamp,
        account: AccountId,
        amount: Minor,
    ) -> Result<(), Refusal> {
        customers.protections.check_deposit(now, account, amount + self.unpaid_deposits(account))
    }

    fn unpaid_deposits(&self, account: AccountId) -> Minor {
        let deposits = self.of_account(account).filter(|payment| payment.call.flow == Flow::Deposit);
        deposits.filter(|payment| payment.status().is_unfinished()).map(|payment| payment.call.amount).sum()
    }

    /// Whether an unpaid deposit is within the present limits. The oldest ones that fit take the room.
    pub(super) fn fits_deposit_limit(&self, base: &Base, customers: &Customers, now: Stamp, deposit: &Payment) -> bool {
        let account = deposit.call.id.account;
        let fits = |sum| customers.protections.check_deposit(now, account, sum).is_ok();
        // An account without a limit needs no search.
        if !base.rules.payment_safeguards || fits(MAX_BALANCE) {
            return true;
        }
        let older = self.of_account(account).filter(|other| {
            other.number < deposit.number && other.call.flow == Flow::Deposit && other.status().is_unfinished()
        });
        let amounts = Vec::from_iter(older.map(|other| other.call.amount));
        let taken =
            amounts.into_iter().rfold(Minor::ZERO, |sum, amount| if fits(sum + amount) { sum + amount } else { sum });
        fits(taken + deposit.call.amount)
    }

    /// The blocks, bars and holds that may have come since the payment began.
    pub(super) fn check_allowed(&self, customers: &Customers, now: Stamp, payment: &Payment) -> Result<(), Refusal> {
        let account = payment.call.id.account;
        match payment.call.flow {
            Flow::Deposit => {
                customers.check_payment(now, account, Flow::Deposit)?;
                customers.protections.require_not_barred(now, account)
            }
            Flow::Withdrawal if self.is_held(customers, now, account) => Err(Refusal::WithdrawalHeld),
            Flow::Withdrawal => customers.check_payment(now, account, Flow::Withdrawal),
        }
    }
}

pub(super) fn owes(base: &Base, account: AccountId) -> bool {
    base.wallets.get(account).is_some_and(|wallet| wallet.owed().is_positive())
}
