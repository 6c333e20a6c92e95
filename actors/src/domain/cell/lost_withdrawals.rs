//! The instant withdrawals that a restore has lost. Their money is back in the wallet and may also be in the customer's
//! bank, so the account's withdrawals are held until each is booked again or dismissed.

use std::sync::Arc;

use super::{Cell, accounts::Call, apply_context::ApplyContext};
use crate::domain::{
    command::Verdict,
    ledger::Account,
    payments::PaymentKind,
    records::Record,
    types::{AccountId, Minor, Reference, Refusal},
    wallet::statement::LineKind,
};

impl Cell {
    /// Runs outside the log, like [`recover`](Self::recover). The account need not exist yet.
    pub fn note_lost_withdrawal(&mut self, account: AccountId, amount: Minor, reference: Reference) {
        if !self.is_lost_withdrawal(account, amount, &reference) {
            Arc::make_mut(&mut self.lost_withdrawals).entry(account).or_default().push((reference, amount));
        }
    }

    pub fn is_lost_withdrawal(&self, account: AccountId, amount: Minor, reference: &Reference) -> bool {
        self.lost_withdrawals.get(&account).into_iter().flatten().any(|lost| (&lost.0, lost.1) == (reference, amount))
    }

    pub fn lost_withdrawals(&self) -> impl Iterator<Item = (AccountId, Reference, Minor)> {
        let all = self.lost_withdrawals.iter();
        all.flat_map(|(account, lost)| lost.iter().map(|(reference, amount)| (*account, reference.clone(), *amount)))
    }

    /// The money has left already, so no hold stops this, and what the wallet lacks becomes debt.
    pub(super) fn book_lost_withdrawal(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        account: AccountId,
        amount: Minor,
        reference: &Reference,
    ) -> Result<Verdict, Refusal> {
        // Not stored, so that the reference still works once the account has been created again.
        self.wallets.get(account).ok_or(Refusal::UnknownAccount)?;
        let now = ctx.stamp;
        self.wallet_call(now, account, reference, &Call::Withdraw(amount), amount, |cell| {
            let split = cell.wallets.change(account, |wallet| {
                let split = wallet.collect(amount);
                wallet.note(now, LineKind::Withdraw, amount, None, Some(reference));
                split
            });
            let split = split.expect("it was read");
            cell.head.books.measured.external += i128::from(amount.0);
            ctx.post(Account::Wallet(account), Account::External, split.available);
            ctx.post(Account::Owed(account), Account::External, split.owed);
            cell.limit_unplayed(account);
            cell.forget_lost_withdrawal(account, reference);
            let (kind, reference) = (PaymentKind::Withdrawal, reference.clone());
            cell.record(now, &Record::Payment { account, kind, amount, reference });
            Ok(())
        })
    }

    /// `None` if there is no such withdrawal.
    pub(super) fn forget_lost_withdrawal(&mut self, account: AccountId, reference: &Reference) -> Option<()> {
        let all = Arc::make_mut(&mut self.lost_withdrawals);
        let lost = all.get_mut(&account)?;
        lost.remove(lost.iter().position(|(known, _)| known == reference)?);
        if lost.is_empty() {
            all.remove(&account);
        }
        Some(())
    }
}
