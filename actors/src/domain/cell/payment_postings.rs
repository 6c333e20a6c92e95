//! Moves the money of [payments](crate::domain::payments): each change posts the difference between what the old and
//! the new state are due.

use stakehold_raft::machine::Stamp;

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    customers::cases::{Finding, Rule, Subject},
    ledger::Account,
    payments::{Facts, Flow, Holder, NewPayment, Payment, PaymentKind},
    records::Record,
    types::{
        Actor, Minor, Provider, Reference,
        decimals::{Currency, Decimals},
    },
    wallet::statement::LineKind,
};

impl Cell {
    /// Stores a new or changed payment. No other code changes one.
    pub(super) fn store_payment(&mut self, ctx: &mut ApplyContext<'_>, payment: Payment) {
        let before = self.payments.get(payment.number).cloned();
        let NewPayment { id, flow, amount, .. } = payment.call;
        let mut updated = ctx.stamp;
        // A revision names the state that it has read by this time, so no two states may share it.
        let is_revisable = if flow == Flow::Deposit { self.rules.payment_safeguards } else { self.rules.paid_once };
        if let Some(before) =
            before.as_ref().filter(|before| before.facts.completed || flow == Flow::Withdrawal && before.facts.returned)
            && is_revisable
        {
            updated = updated.max(before.updated.saturating_add(1));
        }
        let has_left = match flow {
            Flow::Deposit => {
                let before = before.map(|before| before.facts).unwrap_or_default();
                self.post_deposit(ctx, &before, &payment);
                let change = payment.facts.due(amount)[2] - before.due(amount)[2];
                self.add_unplayed(id.account, change.or_zero());
                change.is_negative()
            }
            Flow::Withdrawal => {
                let before = before.map_or(Holder::Wallet, |before| before.holder());
                self.post_withdrawal(ctx, before, &payment);
                before != Holder::Provider && payment.holder() == Holder::Provider
            }
        };
        self.payments.store(Payment { updated, ..payment });
        if has_left {
            self.limit_unplayed(id.account);
        }
    }

    fn post_deposit(&mut self, ctx: &mut ApplyContext<'_>, before: &Facts, payment: &Payment) {
        let (now, call, after) = (ctx.stamp, &payment.call, &payment.facts);
        let (old, new) = (before.due(call.amount), after.due(call.amount));
        let captured = new[0] - old[0];
        let refunded = captured - (new[1] - old[1]);
        let charged_back = captured - refunded - (new[2] - old[2]);
        // Credits come first, so that no debt arises on the way.
        let changes = [
            (PaymentKind::Deposit, LineKind::Deposit, captured),
            (PaymentKind::ChargebackReversal, LineKind::Repayment, (-charged_back).or_zero()),
            (PaymentKind::RefundReversal, LineKind::Repayment, (-refunded).or_zero()),
            (PaymentKind::Refund, LineKind::Reversal, -refunded.or_zero()),
            (PaymentKind::Chargeback, LineKind::Reversal, -charged_back.or_zero()),
        ];
        for (kind, line, change) in changes.into_iter().filter(|(.., change)| *change != Minor::ZERO) {
            self.post_to_wallet(ctx, call, Account::Provider(call.provider), line, change);
            self.record_payment(now, call, kind, change.max(-change));
        }
        if captured.is_positive() {
            let is_over_limit = self.rules.payment_safeguards
                && self.protections.check_deposit(now, call.id.account, captured).is_err();
            self.protections.count_deposit(now, call.id.account, captured);
            if self.check_allowed(now, payment).is_err() {
                self.open_payment_case(
                    now,
                    Rule::Payment,
                    payment,
                    "It was paid after the account was barred or closed.",
                );
            } else if is_over_limit {
                self.open_payment_case(now, Rule::Payment, payment, "It was paid beyond the account's deposit limit.");
            }
        }
        if refunded.is_negative() {
            let problem = format!("A refund of {} has failed.", self.in_units(-refunded, call.currency));
            self.open_payment_case(now, Rule::Payment, payment, &problem);
        }
        for (id, dispute) in after.disputes.iter().filter(|(_, dispute)| !dispute.won) {
            let again = match before.disputes.get(id) {
                None => "",
                Some(known) if known.won => " again",
                Some(_) => continue,
            };
            let problem =
                format!("The payer disputes {} of it{again} ({id}).", self.in_units(dispute.amount, call.currency));
            self.open_payment_case(now, Rule::Chargeback, payment, &problem);
        }
    }

    fn post_withdrawal(&mut self, ctx: &mut ApplyContext<'_>, before: Holder, payment: &Payment) {
        let (now, call, amount) = (ctx.stamp, &payment.call, payment.call.amount);
        let payout = Account::Payout(call.id.account);
        let provider = if payment.is_by_staff() { Account::External } else { Account::Provider(call.provider) };
        let kind = match (before, payment.holder()) {
            (Holder::Wallet, Holder::Payout) => {
                self.post_to_wallet(ctx, call, payout, LineKind::Withdraw, -amount);
                PaymentKind::PayoutRequest
            }
            (Holder::Payout, Holder::Provider) => {
                self.measure(payout, -amount);
                self.measure(provider, amount);
                ctx.post(payout, provider, amount);
                PaymentKind::Payout
            }
            (Holder::Payout, Holder::Wallet) => {
                self.post_to_wallet(ctx, call, payout, LineKind::Repayment, amount);
                PaymentKind::PayoutFailure
            }
            (Holder::Provider, Holder::Wallet) => {
                self.post_to_wallet(ctx, call, provider, LineKind::Repayment, amount);
                PaymentKind::PayoutReturn
            }
            (Holder::Wallet, Holder::Provider) => {
                self.post_to_wallet(ctx, call, provider, LineKind::Reversal, -amount);
                self.open_payment_case(now, Rule::Chargeback, payment, "The provider paid it after it had failed.");
                PaymentKind::Payout
            }
            (Holder::Wallet, Holder::Wallet)
            | (Holder::Payout, Holder::Payout)
            | (Holder::Provider, Holder::Provider) => {
                return;
            }
            (Holder::Provider, Holder::Payout) => unreachable!("a payment's facts only grow"),
        };
        self.record_payment(now, call, kind, amount);
    }

    /// Credits the wallet from `other`, or collects a negative `change` into it.
    fn post_to_wallet(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        call: &NewPayment,
        other: Account,
        line: LineKind,
        change: Minor,
    ) {
        let (now, account) = (ctx.stamp, call.id.account);
        let split = self.wallets.change(account, |wallet| {
            let split = if change.is_negative() { wallet.collect(-change) } else { wallet.credit(change) };
            wallet.note(now, line, change.max(-change), None, Some(&call.reference));
            split
        });
        let split = split.expect("a payment's account exists");
        let signed = |part: Minor| if change.is_negative() { -part } else { part };
        self.measure(other, -change);
        ctx.post(other, Account::Wallet(account), signed(split.available));
        ctx.post(other, Account::Owed(account), signed(split.owed));
    }

    fn measure(&mut self, account: Account, change: Minor) {
        *self.head.books.measured.class(account) += i128::from(change.0);
        if let Account::Provider(provider) = account {
            self.payments.add_to_balance(provider, change);
        }
    }

    fn record_payment(&mut self, now: Stamp, call: &NewPayment, kind: PaymentKind, amount: Minor) {
        let reference = Reference::new(&call.id.to_string()).expect("an id has at most 53 visible characters");
        self.record(now, &Record::Payment { account: call.id.account, kind, amount, reference });
    }

    /// A chargeback's case holds the account's withdrawals.
    pub(super) fn open_payment_case(&mut self, now: Stamp, rule: Rule, payment: &Payment, problem: &str) {
        let NewPayment { id, flow, amount, provider, currency, .. } = payment.call;
        let (amount, payer) = match payment.is_by_staff() {
            true => (format!("{} minor units", amount.0), "staff"),
            false => (self.in_units(amount, currency), provider.name()),
        };
        let flow = if flow == Flow::Deposit { "Deposit" } else { "Withdrawal" };
        let finding = Finding {
            rule,
            subject: Subject::Account(id.account),
            at: now,
            summary: format!("{flow} {id} of {amount} through {payer}: {problem}"),
            figures: Vec::new(),
            leaves: Vec::new(),
            related: Vec::new(),
            hold: rule == Rule::Chargeback,
        };
        // The money must move even if the cell has no room for a case without a hold.
        let _ = self.open_case(now, Actor::Operator, finding);
    }

    /// A node uses a provider only if the exchange counts in the currency's own decimals.
    pub(super) fn in_units(&self, amount: Minor, currency: Currency) -> String {
        if !self.rules.payment_safeguards { Decimals::TWO } else { Decimals::of(currency) }.format(amount.0)
    }

    /// The balances of the providers' accounts, and one entry for each withdrawal that is under way.
    pub(super) fn payment_balances(&self) -> impl Iterator<Item = (Account, i128)> {
        let providers = Provider::ALL.map(|provider| (Account::Provider(provider), self.payments.balance(provider)));
        let withdrawals = self.payments.unfinished().filter(|payment| payment.call.flow == Flow::Withdrawal);
        let payouts =
            withdrawals.map(|payment| (Account::Payout(payment.call.id.account), payment.call.amount.0.into()));
        providers.into_iter().filter(|(_, balance)| *balance != 0).chain(payouts)
    }
}
