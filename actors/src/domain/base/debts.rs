//! Follows the debts that corrections create, and reports each to its market when it is paid or written off.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::Base;
use crate::domain::{
    ledger::Account,
    types::{AccountId, MarketId, Minor},
    wallet::{
        debts::Debt,
        transfers::{CollectLine, CreditKind, CreditLine},
    },
};

impl Base {
    /// `left` is the part of the collection that the wallet could not pay.
    pub(crate) fn open_debt(&mut self, now: Stamp, market: MarketId, line: &CollectLine, left: Minor) {
        let account = line.account;
        assert!((Minor::ZERO..=line.amount).contains(&left), "I2: account {account} owes a part of what was collected");
        let mut new = Debt { account, market, since: now, collected: line.amount, left };
        if left == Minor::ZERO || self.rules.exact_corrections {
            self.debts.paid.push(new.take_paid());
        }
        if left == Minor::ZERO {
            return;
        }

        let debts = Arc::make_mut(&mut self.debts.open);
        let add = |old: &mut Debt| (old.collected, old.left) = (old.collected + new.collected, old.left + left);
        debts.entry((account, market)).and_modify(add).or_insert(new);
    }

    /// Charges the rest of the debt to the house's commission.
    pub(crate) fn write_off(&mut self, debt: Debt) {
        let split = self.wallets.change(debt.account, |wallet| wallet.credit(debt.left));
        assert_eq!(split.map(|split| split.owed), Some(debt.left), "I2: a wallet owes its debts");
        // This repays no other debt.
        self.wallets.pop_repayment();
        self.ledger.measured.commission -= i128::from(debt.left.0);
        self.ledger.post(Account::Commission, Account::Owed(debt.account), debt.left);
        Arc::make_mut(&mut self.debts.open).remove(&(debt.account, debt.market));
        *Arc::make_mut(&mut self.debts.written_off).entry((debt.account, debt.market)).or_default() += debt.left;
        self.debts.paid.push(debt);
    }

    /// The part of a market's payment that goes to the house: a loss that the account never paid must not be refunded to
    /// it. The caller must collect and post it.
    pub(crate) fn recover_write_off(&mut self, market: MarketId, line: &CreditLine) -> Minor {
        let key = (line.account, market);
        if line.kind == CreditKind::Return || !self.debts.written_off.contains_key(&key) {
            return Minor::ZERO;
        }
        let left = Arc::make_mut(&mut self.debts.written_off).entry(key).or_default();
        let recovered = line.amount.min(*left);
        *left -= recovered;
        assert!(
            !recovered.is_negative(),
            "I1: the house recovers no more than it wrote off for account {}",
            line.account
        );
        self.ledger.measured.commission += i128::from(recovered.0);
        recovered
    }

    /// Applies `Message::Left`. A wallet with money still in transit keeps the market, which repeats the message when
    /// it returns that money.
    pub(crate) fn left(&mut self, market: MarketId, accounts: &[AccountId]) {
        for account in accounts {
            self.wallets.change(*account, |wallet| wallet.left(market));
            self.debts.forget_write_off(*account, market);
        }
    }
}
