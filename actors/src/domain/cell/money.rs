//! Moves money between wallets and markets. [`Context::on_market`] turns a market's [`Changes`] into postings, transfers
//! and effects.

use std::{collections::BTreeMap, sync::Arc};

use stakehold_raft::{CellId, reached};

use super::context::Context;
use crate::domain::{
    base::Base,
    command::Effect,
    corrections::{CorrectionMessage, Host as _},
    ledger::Account,
    lifecycle::Host as _,
    market::{Changes, Market, MarketAccount},
    reads::views::{Few, MarketDelta},
    types::{AccountId, MarketId, Minor},
    wallet::{
        Split,
        statement::LineKind,
        transfers::{CollectKind, CollectLine, CreditKind, CreditLine, Payout},
    },
};

/// How a wallet classifies the releases and collections of a market operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TransferKinds {
    pub credit: CreditKind,
    pub collect: CollectKind,
}

/// For all operations other than settlement steps.
pub(super) const TRADING: TransferKinds =
    TransferKinds { credit: CreditKind::Release, collect: CollectKind::NonRunner };

impl Context<'_> {
    /// Pays a wallet, local or remote, from the ledger account `source`.
    pub(super) fn pay(&mut self, source: Account, market: MarketId, line: CreditLine) {
        assert!(!line.amount.is_negative(), "market {market} pays {line:?}");
        if let Some(pool) = &mut self.pool
            && (pool.account, pool.market, CreditKind::Release, line.amount)
                == (line.account, market, line.kind, line.left_market)
        {
            pool.spare += line.amount;
            return self.ledger.post(source, Account::Held(market, line.account), line.amount);
        }
        let to = self.wallet_cell(line.account);
        if to == self.id {
            self.credit_wallet(source, market, &line);
        } else {
            self.base.ledger.post(source, self.transit_to(to), line.amount);
            self.credits.add(to, market, line);
        }
    }

    /// Collects from a wallet, local or remote, into the ledger account `target`.
    fn charge(&mut self, target: Account, market: MarketId, line: CollectLine) {
        assert!(!line.amount.is_negative(), "market {market} collects {line:?}");
        let to = self.wallet_cell(line.account);
        if to == self.id {
            self.charge_wallet(target, market, &line);
        } else {
            self.base.ledger.post(self.transit_to(to), target, line.amount);
            self.collects.add(to, market, line);
        }
    }

    /// Tells the accounts' wallets that they have nothing left in the market.
    pub(super) fn notify_left(&mut self, market: MarketId, accounts: impl IntoIterator<Item = AccountId>) {
        for account in accounts {
            self.left.add(self.wallet_cell(account), market, account);
        }
    }

    pub(super) fn credit_wallet(&mut self, source: Account, market: MarketId, line: &CreditLine) {
        let (account, stamp) = (line.account, self.now);
        let kind = match line.kind {
            CreditKind::Release => LineKind::Release,
            CreditKind::Return => LineKind::Return,
            CreditKind::Settlement => LineKind::Settle,
            CreditKind::Correction => LineKind::Correct,
        };
        let (recovered, mut taken) = (self.recover_write_off(market, line), Split::default());
        let split = self.wallets.change(account, |wallet| {
            let split = wallet.credit(line.amount);
            wallet.moved(market, -line.left_market);
            // An account that lost its whole margin still gets a settlement line.
            if line.amount.is_positive() || line.kind == CreditKind::Settlement {
                wallet.note(stamp, kind, line.amount, Some(market), None);
            }
            if recovered.is_positive() {
                taken = wallet.collect(recovered);
                wallet.note(stamp, LineKind::Collect, recovered, Some(market), None);
            }
            split
        });
        let split = split
            .unwrap_or_else(|| panic!("money comes back only to a wallet that gave some, not to account {account}"));
        assert!(recovered <= line.amount, "I1: the house recovers only from this payment to account {account}");
        self.wallets.report(Payout::Credit(*line));
        reached!("money.paid_a_debt", split.owed.is_positive());
        self.ledger.post(source, Account::Wallet(account), split.available);
        self.ledger.post(source, Account::Owed(account), split.owed);
        self.ledger.post(Account::Wallet(account), Account::Commission, taken.available);
        self.ledger.post(Account::Owed(account), Account::Commission, taken.owed);
        if !self.quiet {
            self.emit(Effect::Credited { account, market });
        }
    }

    pub(super) fn charge_wallet(&mut self, target: Account, market: MarketId, line: &CollectLine) {
        let (account, stamp) = (line.account, self.now);
        let split = self.wallets.change(account, |wallet| {
            let split = wallet.collect(line.amount);
            if line.kind.is_margin() {
                wallet.moved(market, line.amount);
            }
            wallet.note(stamp, LineKind::Collect, line.amount, Some(market), None);
            split
        });
        let split = split.unwrap_or_else(|| {
            panic!("a market collects only from a wallet that gave some, not from account {account}")
        });
        if !line.kind.is_margin() {
            self.wallets.report(Payout::TakenBack(account, line.amount));
        }
        if matches!(line.kind, CollectKind::AwaitedMargin | CollectKind::AwaitedLoss) {
            self.open_debt(stamp, market, line, split.owed);
        }
        reached!("money.collected", split.available.is_positive());
        reached!("money.owed", split.owed.is_positive());
        self.ledger.post(Account::Wallet(account), target, split.available);
        self.ledger.post(Account::Owed(account), target, split.owed);
        if !self.quiet {
            self.emit(Effect::Credited { account, market });
        }
    }

    /// Runs a market operation and applies its changes to wallets, feeds and the ledger. Returns `None` for an unknown
    /// market.
    pub(super) fn on_market<R>(
        &mut self,
        id: MarketId,
        kinds: TransferKinds,
        act: impl FnOnce(&mut Market, &mut Changes) -> R,
    ) -> Option<R> {
        let Base { markets, ledger, .. } = &mut *self.base;
        let mut changes = markets.changes.take().unwrap_or_default();
        let market = Arc::make_mut(&mut markets.slot_mut(id)?.market);
        let before = (market.margins_total(), market.clearing(), market.sequence());
        let version = market.version();
        changes.now = self.now;
        let result = act(market, &mut changes);

        assert!(market.margins_total() >= 0, "I2: market {id} holds no negative margin");

        let measured = &mut ledger.measured;
        measured.margin += market.margins_total() - before.0;
        measured.clearing += i128::from(market.clearing().0) - i128::from(before.1.0);
        measured.commission += i128::from(changes.commission.0);
        measured.rounding += i128::from(changes.rounding.0) + i128::from(changes.cross.0);
        ledger.cross.total += i128::from(changes.cross.0);

        for &order in changes.orders.iter().filter(|_| !self.quiet) {
            let (account, order) = market.changed(order);
            self.out.tell(Effect::Order { account, order });
        }
        let is_redefined = market.version() != version;
        if is_redefined {
            self.out.tell(Effect::Redefined(Box::new(market.state())));
        }
        if market.sequence() != before.2 {
            self.out.tell(Effect::Market(MarketDelta {
                market: id,
                sequence: market.sequence(),
                at: self.now,
                status: market.status(),
                in_play: market.in_play(),
                levels: Few::from(&changes.levels[..]),
                trades: Few::from(&changes.trades[..]),
            }));
        }
        self.record_trading(id, &changes);
        if is_redefined {
            self.record_market(id);
        }
        self.apply_changes(id, kinds, &changes);
        changes.clear();
        self.markets.changes = Some(changes);
        Some(result)
    }

    fn apply_changes(&mut self, market: MarketId, kinds: TransferKinds, changes: &Changes) {
        // Net change of each margin from settlement postings, before the payouts below.
        let mut moved: BTreeMap<AccountId, Minor> = BTreeMap::new();
        for posting in &changes.postings {
            let account = |side| match side {
                MarketAccount::Margin(account) => Account::Margin(market, account),
                MarketAccount::Clearing => Account::Clearing(market),
                MarketAccount::Commission => Account::Commission,
                MarketAccount::Rounding => Account::Rounding,
                MarketAccount::Cross => Account::Cross,
            };
            if let MarketAccount::Margin(account) = posting.debit {
                *moved.entry(account).or_default() -= posting.amount;
            }
            if let MarketAccount::Margin(account) = posting.credit {
                *moved.entry(account).or_default() += posting.amount;
            }
            self.ledger.post(account(posting.debit), account(posting.credit), posting.amount);
        }
        let kind = match kinds.collect {
            CollectKind::NonRunner if changes.awaits_payment => CollectKind::AwaitedMargin,
            CollectKind::Correction if changes.awaits_payment => CollectKind::AwaitedLoss,
            kind => kind,
        };
        for (account, amount) in &changes.collects {
            let line = CollectLine { account: *account, amount: *amount, kind };
            // Any rest of the loss was paid from a held gain.
            moved.entry(*account).and_modify(|change| *change += *amount);
            self.charge(Account::Margin(market, *account), market, line);
        }
        for (account, amount) in &changes.releases {
            let left_market = *amount - moved.remove(account).unwrap_or_default();
            let line = CreditLine { account: *account, amount: *amount, kind: kinds.credit, left_market };
            self.pay(Account::Margin(market, *account), market, line);
        }
        // An account that lost its whole margin gets no payout, but its wallet must stop counting that money.
        for (account, change) in moved {
            if change != Minor::ZERO {
                let line = CreditLine { account, amount: Minor::ZERO, kind: kinds.credit, left_market: -change };
                self.pay(Account::Margin(market, account), market, line);
            }
        }
    }

    /// Ends every command, message and deadline. Gains that a market releases can pay further debts.
    pub(crate) fn report_paid_debts(&mut self) {
        loop {
            while let Some((account, amount)) = self.wallets.pop_repayment() {
                if !self.debts.open.is_empty() {
                    let paid = self.base.debts.repay(account, amount, self.base.rules.exact_corrections);
                    self.debts.paid.extend(paid);
                }
            }
            if self.debts.paid.is_empty() {
                return;
            }
            let mut paid: BTreeMap<MarketId, Vec<(AccountId, Minor)>> = BTreeMap::new();
            for debt in self.debts.paid.drain(..) {
                paid.entry(debt.market).or_default().push((debt.account, debt.collected));
            }
            for (market, lines) in paid {
                let cell = CellId(market.cell().expect("the market has collected"));
                if cell == self.id {
                    self.release_holds(market, &lines);
                } else {
                    self.send_correction(cell, CorrectionMessage::Paid { market, lines });
                }
            }
        }
    }
}
