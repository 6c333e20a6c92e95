//! Deposits and withdrawals that only change the wallet, because something outside the exchange moves the money.
//!
//! An operator's payout job may watch for such withdrawals. It would pay those that staff pay a second time, so the cell
//! remembers whether it has had any.

use std::collections::BTreeSet;

use super::{Host, PaymentKind, Payments};
use crate::domain::{
    base::{Base, Transfer, WalletCall},
    customers::{Customers, notices::Notice},
    ledger::Account,
    retries::references::Key,
    staff::AdminState,
    types::{AccountId, Flow, Minor, Reference, Refusal},
    wallet::{MAX_BALANCE, check_amount, statement::LineKind, views::WalletReceipt},
};

impl Payments {
    pub(crate) fn has_unpaid_withdrawals(&self, base: &Base) -> Option<bool> {
        base.rules.unpaid_withdrawals.then_some(self.has_unpaid_withdrawals)
    }

    /// The answer for an older format. Verdicts do not say who asked, so the operator's withdrawals count too.
    pub(crate) fn has_unpaid_receipts(&self, base: &Base) -> bool {
        let payments = self.all().map(|payment| Key::wallet(payment.call.id.account, &payment.call.reference));
        let paid: BTreeSet<Key> = payments.collect();
        let mut receipts = base.verdicts.calls.receipts().chain(base.verdicts.unassigned.receipts());
        receipts.any(|(key, content, amount)| content == WalletCall::Withdraw(amount).content() && !paid.contains(&key))
    }

    pub(crate) fn deposit(
        &self,
        turn: &mut impl Host,
        customers: &mut Customers,
        account: AccountId,
        amount: Minor,
        reference: &Reference,
    ) -> Result<WalletReceipt, Refusal> {
        let stamp = turn.now();
        WalletCall::Deposit(amount).once(turn, account, reference, |turn| {
            check_amount(amount)?;
            customers.check_payment(stamp, account, Flow::Deposit)?;
            self.check_deposit_limit(customers, stamp, account, amount)?;
            if turn.wallets.get(account).ok_or(Refusal::UnknownAccount)?.available() + amount > MAX_BALANCE {
                return Err(Refusal::InvalidAmount);
            }
            turn.credit(
                stamp,
                Transfer { account, other: Account::External, amount, kind: LineKind::Deposit, reference },
            );
            turn.ledger.measured.external -= i128::from(amount.0);
            if turn.rules.protection {
                customers.protections.count_deposit(stamp, account, amount);
            }
            turn.record_payment(account, PaymentKind::Deposit, amount, reference.clone());
            Ok(())
        })
    }

    pub(crate) fn withdraw(
        &mut self,
        turn: &mut impl Host,
        customers: &mut Customers,
        admin: &AdminState,
        account: AccountId,
        amount: Minor,
        reference: &Reference,
    ) -> Result<WalletReceipt, Refusal> {
        let stamp = turn.now();
        WalletCall::Withdraw(amount).once(turn, account, reference, |turn| {
            check_amount(amount)?;
            customers.check_payment(stamp, account, Flow::Withdrawal)?;
            self.check_holds(turn, customers, stamp, account, amount, admin.rests_instant_withdrawals())?;
            if turn.wallets.get(account).ok_or(Refusal::UnknownAccount)?.available() < amount {
                return Err(Refusal::InsufficientFunds);
            }
            turn.debit(
                stamp,
                Transfer { account, other: Account::External, amount, kind: LineKind::Withdraw, reference },
            );
            turn.ledger.measured.external += i128::from(amount.0);
            self.limit_unplayed(turn, account);
            customers.notify(turn, stamp, account, Notice::Withdrawal(amount));
            turn.record_payment(account, PaymentKind::Withdrawal, amount, reference.clone());
            Ok(())
        })
    }
}
