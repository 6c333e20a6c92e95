//! Whether withdrawals have only debited a wallet, so that something outside the exchange paid them.
//!
//! An operator's payout job may still watch for withdrawals. It would pay those that staff pay a second time.

use std::collections::BTreeSet;

use super::{Cell, accounts::withdrawal_content};
use crate::domain::{format, retries::references::Key};

impl Cell {
    /// `None` before [`format::UNPAID_WITHDRAWALS`].
    pub fn has_unpaid_withdrawals(&self) -> Option<bool> {
        (self.format >= format::UNPAID_WITHDRAWALS).then_some(self.has_unpaid_withdrawals)
    }

    /// Verdicts do not say who asked, so the operator's withdrawals count too.
    pub(super) fn backfill_unpaid_withdrawals(&mut self) {
        let payments = self.payments.all().map(|payment| Key::wallet(payment.call.id.account, &payment.call.reference));
        let paid: BTreeSet<Key> = payments.collect();
        let mut receipts = self.verdicts.calls.receipts().chain(self.verdicts.unassigned.receipts());
        self.has_unpaid_withdrawals =
            receipts.any(|(key, content, amount)| content == withdrawal_content(amount) && !paid.contains(&key));
    }
}
