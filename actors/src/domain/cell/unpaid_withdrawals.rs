//! Whether withdrawals have only debited a wallet, so that something outside the exchange paid them.
//!
//! An operator's payout job may still watch for withdrawals. It would pay those that staff pay a second time.

use std::collections::BTreeSet;

use super::{Cell, accounts::withdrawal_content};
use crate::domain::{
    retries::references::{Key, Known, Stored},
    types::{AccountId, Minor, Reference, Refusal},
};

impl Cell {
    /// `None` before [`unpaid_withdrawals`](crate::domain::rules::Rules::unpaid_withdrawals).
    pub fn has_unpaid_withdrawals(&self) -> Option<bool> {
        (self.rules.unpaid_withdrawals).then_some(self.has_unpaid_withdrawals)
    }

    /// The stored verdict of an instant withdrawal, if it has one.
    pub(crate) fn verdict_of_withdrawal(
        &self,
        account: AccountId,
        amount: Minor,
        reference: &Reference,
    ) -> Option<Result<(), Refusal>> {
        match self.lookup_call(Key::wallet(account, reference), withdrawal_content(amount)) {
            Known::New => None,
            Known::Same(Stored::Wallet { .. }) => Some(Ok(())),
            Known::Same(Stored::Refused(refusal)) => Some(Err(refusal)),
            Known::Same(_) | Known::Reused => Some(Err(Refusal::ReferenceReused)),
        }
    }

    /// The answer for an older format. Verdicts do not say who asked, so the operator's withdrawals count too.
    pub(super) fn has_unpaid_receipts(&self) -> bool {
        let payments = self.payments.all().map(|payment| Key::wallet(payment.call.id.account, &payment.call.reference));
        let paid: BTreeSet<Key> = payments.collect();
        let mut receipts = self.verdicts.calls.receipts().chain(self.verdicts.unassigned.receipts());
        receipts.any(|(key, content, amount)| content == withdrawal_content(amount) && !paid.contains(&key))
    }
}
