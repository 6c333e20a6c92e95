//! Moves money between a wallet and a ledger account outside the markets, with its statement line and postings.

use stakehold_raft::machine::Stamp;

use super::Base;
use crate::domain::{
    ledger::Account,
    types::{AccountId, Minor, Reference},
    wallet::{Split, Wallet, statement::LineKind},
};

/// The caller must have checked that the wallet exists, and must measure the change of `other`.
#[derive(Clone, Copy)]
pub(crate) struct Transfer<'a> {
    pub account: AccountId,
    pub other: Account,
    pub amount: Minor,
    pub kind: LineKind,
    pub reference: &'a Reference,
}

impl Base {
    /// Pays into the wallet, which repays its debt first.
    pub(crate) fn credit(&mut self, now: Stamp, transfer: Transfer<'_>) {
        let Split { available, owed } = self.transfer(now, transfer, Wallet::credit);
        self.ledger.post(transfer.other, Account::Wallet(transfer.account), available);
        self.ledger.post(transfer.other, Account::Owed(transfer.account), owed);
    }

    /// Takes from the wallet. What it lacks becomes debt, and is returned.
    pub(crate) fn collect(&mut self, now: Stamp, transfer: Transfer<'_>) -> Minor {
        let Split { available, owed } = self.transfer(now, transfer, Wallet::collect);
        self.ledger.post(Account::Wallet(transfer.account), transfer.other, available);
        self.ledger.post(Account::Owed(transfer.account), transfer.other, owed);
        owed
    }

    /// Takes money that the caller has found to be available.
    pub(crate) fn debit(&mut self, now: Stamp, transfer: Transfer<'_>) {
        let owed = self.collect(now, transfer);
        assert_eq!(owed, Minor::ZERO, "I2: account {} had the money for a debit", transfer.account);
    }

    fn transfer(&mut self, now: Stamp, transfer: Transfer<'_>, change: fn(&mut Wallet, Minor) -> Split) -> Split {
        let Transfer { account, other, amount, kind, reference } = transfer;
        assert!(!matches!(other, Account::Wallet(_) | Account::Owed(_)), "no money moves straight between wallets");
        let split = self.wallets.change(account, |wallet| {
            let split = change(wallet, amount);
            wallet.note(now, kind, amount, None, Some(reference));
            split
        });
        let split = split.unwrap_or_else(|| panic!("account {account} has a wallet"));
        assert_eq!(split.available + split.owed, amount, "I1: a transfer of account {account} arrives whole");
        split
    }
}
