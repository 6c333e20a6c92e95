//! Commands that involve only a wallet: create, deposit, withdraw, set the cap and set the discount. All but create are
//! deduplicated by reference.

use stakehold_raft::machine::Stamp;

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::Verdict,
    customers::{notices::Notice, restrictions::Direction},
    ledger::Account,
    payments::{Flow, PaymentKind},
    records::Record,
    retries::{
        references::{Key, Known, Stored},
        refusals::Refused,
    },
    trading::settlement::BASIS_POINTS,
    types::{AccountId, Minor, Reference, Refusal, content::content},
    wallet::{MAX_BALANCE, MAX_NAME, statement::LineKind, views::WalletReceipt},
};

/// Input to the content hash. The variant distinguishes different commands that use the same reference.
#[derive(serde::Serialize)]
pub(super) enum Call {
    Deposit(Minor),
    Withdraw(Minor),
    Cap(Option<Minor>),
    Discount(u32),
    Pay(Flow, Minor),
}

impl Cell {
    pub(super) fn create_account(&mut self, now: Stamp, account: AccountId, name: &str) -> Result<Verdict, Refusal> {
        if !self.holds_wallet(account) || !account.is_allowed() {
            return Err(Refusal::UnknownAccount);
        }
        let characters = self.rules.names_in_characters;
        let length = if characters { name.chars().count() } else { name.len() };
        if length > MAX_NAME {
            return Err(Refusal::InvalidDefinition);
        }
        let is_new = self.wallets.get(account).is_none();
        self.wallets.create(account, name)?;
        if is_new {
            self.record_account(now, account);
        }
        Ok(Verdict::Done)
    }

    pub(super) fn deposit(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        account: AccountId,
        amount: Minor,
        reference: &Reference,
    ) -> Result<Verdict, Refusal> {
        let stamp = ctx.stamp;
        self.wallet_call(stamp, account, reference, &Call::Deposit(amount), amount, |cell| {
            check_amount(amount)?;
            cell.admin.check_payment(stamp, account, Direction::Deposit)?;
            cell.check_deposit_limit(stamp, account, amount)?;
            let split = cell
                .wallets
                .change(account, |wallet| {
                    if wallet.available() + amount > MAX_BALANCE {
                        return Err(Refusal::InvalidAmount);
                    }
                    let split = wallet.credit(amount);
                    wallet.note(stamp, LineKind::Deposit, amount, None, Some(reference));
                    Ok(split)
                })
                .ok_or(Refusal::UnknownAccount)??;
            cell.head.books.measured.external -= i128::from(amount.0);
            ctx.post(Account::External, Account::Wallet(account), split.available);
            ctx.post(Account::External, Account::Owed(account), split.owed);
            if cell.rules.protection {
                cell.protections.count_deposit(stamp, account, amount);
            }
            let (kind, reference) = (PaymentKind::Deposit, reference.clone());
            cell.record(stamp, &Record::Payment { account, kind, amount, reference });
            Ok(())
        })
    }

    pub(super) fn withdraw(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        account: AccountId,
        amount: Minor,
        reference: &Reference,
    ) -> Result<Verdict, Refusal> {
        let stamp = ctx.stamp;
        self.wallet_call(stamp, account, reference, &Call::Withdraw(amount), amount, |cell| {
            check_amount(amount)?;
            cell.admin.check_payment(stamp, account, Direction::Withdrawal)?;
            cell.check_holds(stamp, account, amount, false)?;
            cell.wallets
                .change(account, |wallet| {
                    wallet.take(amount)?;
                    wallet.note(stamp, LineKind::Withdraw, amount, None, Some(reference));
                    Ok(())
                })
                .ok_or(Refusal::UnknownAccount)??;
            cell.head.books.measured.external += i128::from(amount.0);
            ctx.post(Account::Wallet(account), Account::External, amount);
            cell.limit_unplayed(account);
            cell.notify(stamp, account, Notice::Withdrawal(amount));
            let (kind, reference) = (PaymentKind::Withdrawal, reference.clone());
            cell.record(stamp, &Record::Payment { account, kind, amount, reference });
            Ok(())
        })
    }

    pub(super) fn set_cap(
        &mut self,
        ctx: &ApplyContext<'_>,
        account: AccountId,
        cap: Option<Minor>,
        reference: &Reference,
    ) -> Result<Verdict, Refusal> {
        self.wallet_call(ctx.stamp, account, reference, &Call::Cap(cap), cap.unwrap_or_default(), |cell| {
            if cap.is_some_and(|cap| cap.is_negative() || cap > MAX_BALANCE) {
                return Err(Refusal::InvalidAmount);
            }
            cell.wallets.change(account, |wallet| wallet.cap = cap).ok_or(Refusal::UnknownAccount)
        })
    }

    pub(super) fn set_discount(
        &mut self,
        ctx: &ApplyContext<'_>,
        account: AccountId,
        discount_bp: u32,
        reference: &Reference,
    ) -> Result<Verdict, Refusal> {
        self.wallet_call(ctx.stamp, account, reference, &Call::Discount(discount_bp), Minor::ZERO, |cell| {
            if i128::from(discount_bp) > BASIS_POINTS {
                return Err(Refusal::InvalidAmount);
            }
            cell.wallets.change(account, |wallet| wallet.discount_bp = discount_bp).ok_or(Refusal::UnknownAccount)
        })
    }

    /// Runs `act` and stores its verdict if the reference is new. Otherwise returns the stored verdict.
    pub(super) fn wallet_call(
        &mut self,
        now: Stamp,
        account: AccountId,
        reference: &Reference,
        call: &Call,
        amount: Minor,
        act: impl FnOnce(&mut Self) -> Result<(), Refusal>,
    ) -> Result<Verdict, Refusal> {
        if !self.holds_wallet(account) {
            return Err(Refusal::UnknownAccount);
        }
        let (key, content) = (Key::wallet(account, reference), content(call));
        let verdict = match self.lookup_call(key, content) {
            Known::Reused => return Err(Refusal::ReferenceReused),
            Known::Same(verdict) => verdict,
            Known::New => {
                let verdict = match act(self) {
                    Err(Refusal::WithdrawalHeld) => return Err(Refusal::WithdrawalHeld),
                    Err(refusal) => Stored::Refused(refusal),
                    Ok(()) => {
                        if matches!(call, Call::Cap(_) | Call::Discount(_)) {
                            self.record_account(now, account);
                        }
                        let available = self.wallets.get(account).map_or(Minor::ZERO, |wallet| wallet.available());
                        Stored::Wallet { amount, available }
                    }
                };
                match verdict {
                    Stored::Refused(refusal) => {
                        self.remember_refusal(now, None, Refused { key, call: key, content, refusal, keep_until: now });
                    }
                    _ => self.remember_call(key, content, &verdict),
                }
                verdict
            }
        };
        match verdict {
            Stored::Wallet { amount, available } => {
                Ok(Verdict::Wallet(WalletReceipt { account, reference: reference.clone(), amount, available }))
            }
            Stored::Refused(refusal) => Err(refusal),
            _ => Err(Refusal::ReferenceReused),
        }
    }
}

pub(super) fn deposit_content(amount: Minor) -> u64 {
    content(&Call::Deposit(amount))
}

pub(super) fn withdrawal_content(amount: Minor) -> u64 {
    content(&Call::Withdraw(amount))
}

/// Validates the amount of a deposit or withdrawal.
pub(super) fn check_amount(amount: Minor) -> Result<(), Refusal> {
    if amount.is_positive() && amount <= Minor::MAX_AMOUNT { Ok(()) } else { Err(Refusal::InvalidAmount) }
}
