//! Moves the money of [payments](crate::domain::payments): each change posts the difference between what the old and
//! the new state are due.

use super::{Facts, Holder, Host, NewPayment, Payment, PaymentKind, Payments};
use crate::domain::{
    base::{Base, Transfer},
    customers::{
        Customers,
        cases::{Finding, Rule, Subject},
    },
    ledger::Account,
    types::{
        Actor, Flow, Minor, Provider, Reference,
        decimals::{Currency, Decimals},
    },
    wallet::statement::LineKind,
};

impl Payments {
    /// Stores a new or changed payment. No other code changes one.
    pub(super) fn store_payment(&mut self, turn: &mut impl Host, customers: &mut Customers, payment: Payment) {
        let before = self.get(payment.number).cloned();
        let NewPayment { id, flow, amount, .. } = payment.call;
        assert!(amount.is_positive(), "payment {id} has an amount");
        assert!(before.as_ref().is_none_or(|before| before.call == payment.call), "payment {id} keeps its terms");
        let mut updated = turn.now();
        // A revision names the state that it has read by this time, so no two states may share it.
        let is_revisable = if flow == Flow::Deposit { turn.rules.payment_safeguards } else { turn.rules.paid_once };
        if let Some(before) =
            before.as_ref().filter(|before| before.facts.completed || flow == Flow::Withdrawal && before.facts.returned)
            && is_revisable
        {
            updated = updated.max(before.updated.saturating_add(1));
        }
        let has_left = match flow {
            Flow::Deposit => {
                let before = before.map(|before| before.facts).unwrap_or_default();
                self.post_deposit(turn, customers, &before, &payment);
                let change = payment.facts.due(amount)[2] - before.due(amount)[2];
                self.add_unplayed(turn, id.account, change.or_zero());
                change.is_negative()
            }
            Flow::Withdrawal => {
                let before = before.map_or(Holder::Wallet, |before| before.holder());
                self.post_withdrawal(turn, customers, before, &payment);
                before != Holder::Provider && payment.holder() == Holder::Provider
            }
        };
        self.store(Payment { updated, ..payment });
        if has_left {
            self.limit_unplayed(turn, id.account);
        }
    }

    fn post_deposit(&mut self, turn: &mut impl Host, customers: &mut Customers, before: &Facts, payment: &Payment) {
        let (now, call, after) = (turn.now(), &payment.call, &payment.facts);
        let (old, new) = (before.due(call.amount), after.due(call.amount));
        let captured = new[0] - old[0];
        assert!(!captured.is_negative(), "deposit {} stays captured", call.id);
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
        assert_eq!(
            changes.iter().map(|(.., change)| *change).sum::<Minor>(),
            new[2] - old[2],
            "I1: deposit {} moves what it is due",
            call.id
        );
        for (kind, line, change) in changes.into_iter().filter(|(.., change)| *change != Minor::ZERO) {
            self.post_to_wallet(turn, call, Account::Provider(call.provider), line, change);
            record_step(turn, call, kind, change.max(-change));
        }
        if captured.is_positive() {
            let is_over_limit = turn.rules.payment_safeguards
                && customers.protections.check_deposit(now, call.id.account, captured).is_err();
            customers.protections.count_deposit(now, call.id.account, captured);
            if self.check_allowed(customers, now, payment).is_err() {
                open_payment_case(
                    turn,
                    customers,
                    Rule::Payment,
                    payment,
                    "It was paid after the account was barred or closed.",
                );
            } else if is_over_limit {
                open_payment_case(
                    turn,
                    customers,
                    Rule::Payment,
                    payment,
                    "It was paid beyond the account's deposit limit.",
                );
            }
        }
        if refunded.is_negative() {
            let problem = format!("A refund of {} has failed.", in_units(turn, -refunded, call.currency));
            open_payment_case(turn, customers, Rule::Payment, payment, &problem);
        }
        for (id, dispute) in after.disputes.iter().filter(|(_, dispute)| !dispute.won) {
            let again = match before.disputes.get(id) {
                None => "",
                Some(known) if known.won => " again",
                Some(_) => continue,
            };
            let problem =
                format!("The payer disputes {} of it{again} ({id}).", in_units(turn, dispute.amount, call.currency));
            open_payment_case(turn, customers, Rule::Chargeback, payment, &problem);
        }
    }

    fn post_withdrawal(&mut self, turn: &mut impl Host, customers: &mut Customers, before: Holder, payment: &Payment) {
        let (call, amount) = (&payment.call, payment.call.amount);
        let payout = Account::Payout(call.id.account);
        let provider = if payment.is_by_staff() { Account::External } else { Account::Provider(call.provider) };
        let kind = match (before, payment.holder()) {
            (Holder::Wallet, Holder::Payout) => {
                self.post_to_wallet(turn, call, payout, LineKind::Withdraw, -amount);
                PaymentKind::PayoutRequest
            }
            (Holder::Payout, Holder::Provider) => {
                self.measure(turn, payout, -amount);
                self.measure(turn, provider, amount);
                turn.ledger.post(payout, provider, amount);
                PaymentKind::Payout
            }
            (Holder::Payout, Holder::Wallet) => {
                self.post_to_wallet(turn, call, payout, LineKind::Repayment, amount);
                PaymentKind::PayoutFailure
            }
            (Holder::Provider, Holder::Wallet) => {
                self.post_to_wallet(turn, call, provider, LineKind::Repayment, amount);
                PaymentKind::PayoutReturn
            }
            (Holder::Wallet, Holder::Provider) => {
                self.post_to_wallet(turn, call, provider, LineKind::Reversal, -amount);
                open_payment_case(
                    turn,
                    customers,
                    Rule::Chargeback,
                    payment,
                    "The provider paid it after it had failed.",
                );
                PaymentKind::Payout
            }
            (Holder::Wallet, Holder::Wallet)
            | (Holder::Payout, Holder::Payout)
            | (Holder::Provider, Holder::Provider) => {
                return;
            }
            (Holder::Provider, Holder::Payout) => unreachable!("a payment's facts only grow"),
        };
        record_step(turn, call, kind, amount);
    }

    /// Credits the wallet from `other`, or collects a negative `change` into it.
    fn post_to_wallet(
        &mut self,
        turn: &mut impl Host,
        call: &NewPayment,
        other: Account,
        line: LineKind,
        change: Minor,
    ) {
        let (now, amount) = (turn.now(), change.max(-change));
        let transfer = Transfer { account: call.id.account, other, amount, kind: line, reference: &call.reference };
        if change.is_negative() {
            turn.collect(now, transfer);
        } else {
            turn.credit(now, transfer);
        }
        self.measure(turn, other, -change);
    }

    fn measure(&mut self, turn: &mut impl Host, account: Account, change: Minor) {
        *turn.ledger.measured.class(account) += i128::from(change.0);
        if let Account::Provider(provider) = account {
            self.add_to_balance(provider, change);
        }
    }

    /// The balances of the providers' accounts, and one entry for each withdrawal that is under way.
    pub(crate) fn payment_balances(&self) -> impl Iterator<Item = (Account, i128)> {
        let providers = Provider::ALL.map(|provider| (Account::Provider(provider), self.balance(provider)));
        let withdrawals = self.unfinished().filter(|payment| payment.call.flow == Flow::Withdrawal);
        let payouts =
            withdrawals.map(|payment| (Account::Payout(payment.call.id.account), payment.call.amount.0.into()));
        providers.into_iter().filter(|(_, balance)| *balance != 0).chain(payouts)
    }
}

fn record_step(turn: &mut impl Host, call: &NewPayment, kind: PaymentKind, amount: Minor) {
    let reference = Reference::new(&call.id.to_string()).expect("an id has at most 53 visible characters");
    turn.record_payment(call.id.account, kind, amount, reference);
}

/// A chargeback's case holds the account's withdrawals.
pub(super) fn open_payment_case(
    turn: &mut impl Host,
    customers: &mut Customers,
    rule: Rule,
    payment: &Payment,
    problem: &str,
) {
    let NewPayment { id, flow, amount, provider, currency, .. } = payment.call;
    let (amount, payer) = match payment.is_by_staff() {
        true => (format!("{} minor units", amount.0), "staff"),
        false => (in_units(turn, amount, currency), provider.name()),
    };
    let flow = if flow == Flow::Deposit { "Deposit" } else { "Withdrawal" };
    let finding = Finding {
        rule,
        subject: Subject::Account(id.account),
        at: turn.now(),
        summary: format!("{flow} {id} of {amount} through {payer}: {problem}"),
        figures: Vec::new(),
        leaves: Vec::new(),
        related: Vec::new(),
        hold: rule == Rule::Chargeback,
    };
    // The money must move even if the cell has no room for a case without a hold.
    let _ = customers.open_case(turn, Actor::Operator, finding);
}

/// A node uses a provider only if the exchange counts in the currency's own decimals.
pub(super) fn in_units(base: &Base, amount: Minor, currency: Currency) -> String {
    if !base.rules.payment_safeguards { Decimals::TWO } else { Decimals::of(currency) }.format(amount.0)
}
