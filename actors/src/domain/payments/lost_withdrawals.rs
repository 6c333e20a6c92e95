//! The instant withdrawals that a restore has lost. Their money is back in the wallet and may also be in the customer's
//! bank, so the account's withdrawals are held until each is booked again or dismissed.

use std::sync::Arc;

use super::{Host, PaymentKind, Payments};
use crate::domain::{
    base::{Transfer, WalletCall},
    ledger::Account,
    types::{AccountId, Minor, Reference, Refusal},
    wallet::{statement::LineKind, views::WalletReceipt},
};

impl Payments {
    pub fn is_lost_withdrawal(&self, account: AccountId, amount: Minor, reference: &Reference) -> bool {
        self.lost_withdrawals.get(&account).into_iter().flatten().any(|lost| (&lost.0, lost.1) == (reference, amount))
    }

    pub fn lost_withdrawals(&self) -> impl Iterator<Item = (AccountId, Reference, Minor)> {
        let all = self.lost_withdrawals.iter();
        all.flat_map(|(account, lost)| lost.iter().map(|(reference, amount)| (*account, reference.clone(), *amount)))
    }

    /// The money has left already, so no hold stops this, and what the wallet lacks becomes debt.
    pub(crate) fn book_lost_withdrawal(
        &mut self,
        turn: &mut impl Host,
        account: AccountId,
        amount: Minor,
        reference: &Reference,
    ) -> Result<WalletReceipt, Refusal> {
        // Not stored, so that the reference still works once the account has been created again.
        turn.wallets.get(account).ok_or(Refusal::UnknownAccount)?;
        let now = turn.now();
        WalletCall::Withdraw(amount).once(turn, account, reference, |turn| {
            turn.collect(
                now,
                Transfer { account, other: Account::External, amount, kind: LineKind::Withdraw, reference },
            );
            turn.ledger.measured.external += i128::from(amount.0);
            self.limit_unplayed(turn, account);
            self.forget_lost_withdrawal(account, reference);
            turn.record_payment(account, PaymentKind::Withdrawal, amount, reference.clone());
            Ok(())
        })
    }

    /// `None` if there is no such withdrawal.
    pub(crate) fn forget_lost_withdrawal(&mut self, account: AccountId, reference: &Reference) -> Option<()> {
        let all = Arc::make_mut(&mut self.lost_withdrawals);
        let lost = all.get_mut(&account)?;
        lost.remove(lost.iter().position(|(known, _)| known == reference)?);
        if lost.is_empty() {
            all.remove(&account);
        }
        Some(())
    }
}
