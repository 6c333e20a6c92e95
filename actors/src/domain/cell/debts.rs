//! Follows the debts that corrections create, and reports each to its market when it is paid or written off.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use stakehold_raft::CellId;

use super::{
    Cell,
    apply_context::{ApplyContext, TRADING, TransferKinds},
};
use crate::domain::{
    corrections::{CorrectionMessage, LISTED_MAX},
    ledger::Account,
    past::format,
    types::{AccountId, MarketId, Minor},
    wallet::{
        debts::Debt,
        transfers::{CollectLine, CreditKind, CreditLine},
    },
};

impl Cell {
    /// `left` is the part of the collection that the wallet could not pay.
    pub(super) fn open_debt(&mut self, ctx: &mut ApplyContext<'_>, market: MarketId, line: &CollectLine, left: Minor) {
        let account = line.account;
        let mut new = Debt { account, market, since: ctx.stamp, collected: line.amount, left };
        if left == Minor::ZERO || self.rules.exact_corrections {
            ctx.paid.push(new.take_paid());
        }
        if left == Minor::ZERO {
            return;
        }
        // The market's cell has that format, so every node knows it.
        self.raise(ctx, format::CORRECTIONS);
        let debts = &mut Arc::make_mut(&mut self.admin.corrections).debts;
        let add = |old: &mut Debt| (old.collected, old.left) = (old.collected + new.collected, old.left + left);
        debts.entry((account, market)).and_modify(add).or_insert(new);
    }

    /// Charges the rest of the debt to the house's commission.
    pub(super) fn write_off(&mut self, ctx: &mut ApplyContext<'_>, debt: Debt) {
        let split = self.wallets.change(debt.account, |wallet| wallet.credit(debt.left));
        assert_eq!(split.map(|split| split.owed), Some(debt.left), "I2: a wallet owes its debts");
        // This repays no other debt.
        self.wallets.pop_repayment();
        self.head.books.measured.commission -= i128::from(debt.left.0);
        ctx.post(Account::Commission, Account::Owed(debt.account), debt.left);
        let corrections = Arc::make_mut(&mut self.admin.corrections);
        corrections.debts.remove(&(debt.account, debt.market));
        *corrections.written_off.entry((debt.account, debt.market)).or_default() += debt.left;
        ctx.paid.push(debt);
    }

    /// The part of a market's payment that goes to the house: a loss that the account never paid must not be refunded to
    /// it. The caller must collect and post it.
    pub(super) fn recover_write_off(&mut self, market: MarketId, line: &CreditLine) -> Minor {
        let key = (line.account, market);
        if line.kind == CreditKind::Return || !self.admin.corrections.written_off.contains_key(&key) {
            return Minor::ZERO;
        }
        let left = Arc::make_mut(&mut self.admin.corrections).written_off.entry(key).or_default();
        let recovered = line.amount.min(*left);
        *left -= recovered;
        self.head.books.measured.commission += i128::from(recovered.0);
        recovered
    }

    pub(super) fn forget_write_off(&mut self, account: AccountId, market: MarketId) {
        if self.admin.corrections.written_off.contains_key(&(account, market)) {
            Arc::make_mut(&mut self.admin.corrections).written_off.remove(&(account, market));
        }
    }

    /// Ends every command, message and deadline. Gains that a market releases can pay further debts.
    pub(super) fn report_paid_debts(&mut self, ctx: &mut ApplyContext<'_>) {
        loop {
            while let Some((account, amount)) = self.wallets.pop_repayment() {
                if !self.admin.corrections.debts.is_empty() {
                    ctx.paid.extend(Arc::make_mut(&mut self.admin.corrections).repay(
                        account,
                        amount,
                        self.rules.exact_corrections,
                    ));
                }
            }
            if ctx.paid.is_empty() {
                return;
            }
            let mut paid: BTreeMap<MarketId, Vec<(AccountId, Minor)>> = BTreeMap::new();
            for debt in ctx.paid.drain(..) {
                paid.entry(debt.market).or_default().push((debt.account, debt.collected));
            }
            for (market, lines) in paid {
                let cell = CellId(market.cell().expect("the market has collected"));
                self.tell(ctx, cell, CorrectionMessage::Paid { market, lines });
            }
        }
    }

    pub(super) fn release_holds(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId, paid: &[(AccountId, Minor)]) {
        let Some(market) = self.market(id).filter(|market| market.is_holding()) else { return };
        let credit = if market.settlement() == 0 { CreditKind::Release } else { CreditKind::Correction };
        self.on_market(ctx, id, TransferKinds { credit, ..TRADING }, |market, out| market.release_holds(paid, out));
    }

    /// The largest first.
    pub fn debts(&self) -> Vec<Debt> {
        let mut debts = Vec::from_iter(self.admin.corrections.debts.values().copied());
        debts.sort_by_key(|debt| Reverse(debt.left));
        debts.truncate(LISTED_MAX);
        debts
    }
}
