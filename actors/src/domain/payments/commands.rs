//! The rules of each [`PaymentCommand`].

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use super::{
    Facts, Handling, Holder, Host, Mark, NewPayment, Observation, PER_DAY_MAX, Payment, PaymentCommand, PaymentId,
    PaymentStatus, Payments, UNFINISHED_MAX, UNPAID_BY_STAFF_MAX,
    limits::owes,
    postings::{in_units, open_payment_case},
};
use crate::domain::{
    base::{Base, WalletCall},
    customers::{
        Customers,
        cases::{DAY_MS, Rule},
        notices::Notice,
    },
    types::{Actor, Flow, Minor, Provider, Refusal},
    wallet::{MAX_BALANCE, check_amount, views::WalletReceipt},
};

impl Payments {
    /// Only a new payment has a receipt.
    pub(crate) fn apply(
        &mut self,
        turn: &mut impl Host,
        customers: &mut Customers,
        command: PaymentCommand,
    ) -> Result<Option<WalletReceipt>, Refusal> {
        if !turn.rules.payments {
            return Err(Refusal::WrongState);
        }
        let by_id = |id| self.by_id(id).cloned().ok_or(Refusal::UnknownPayment);
        match command {
            PaymentCommand::BeginWith(..)
            | PaymentCommand::Revise { .. }
            | PaymentCommand::ByStaff { .. }
            | PaymentCommand::Adopt(..)
                if !turn.rules.payment_safeguards =>
            {
                return Err(Refusal::WrongState);
            }
            PaymentCommand::Begin(call) => {
                return self.begin_once(turn, customers, &call, Handling::default()).map(Some);
            }
            PaymentCommand::BeginWith(NewPayment { flow: Flow::Deposit, .. }, _) => return Err(Refusal::WrongState),
            PaymentCommand::BeginWith(call, handling) => {
                return self.begin_once(turn, customers, &call, handling).map(Some);
            }
            PaymentCommand::ByStaff { account, payment, actor, step } => {
                let payment = self.own_payment(account, payment).ok_or(Refusal::UnknownPayment)?.clone();
                self.staff_step(turn, customers, payment, actor, step)?;
            }
            PaymentCommand::Revise { id, seen, read } => self.revise(turn, customers, &by_id(id)?, seen, read)?,
            PaymentCommand::Review { account, payment, approves } => {
                let payment = self.own_payment(account, payment).ok_or(Refusal::UnknownPayment)?.clone();
                self.review_withdrawal(turn, customers, payment, approves)?;
            }
            PaymentCommand::Send(id) => self.send_withdrawal(turn, customers, by_id(id)?)?,
            PaymentCommand::Observe(id, seen) => self.observe(turn, customers, &by_id(id)?, &seen)?,
            PaymentCommand::Adopt(id, seen) => {
                let payment = self.adopt_payment(turn, customers, id, &seen)?;
                self.observe(turn, customers, &payment, &seen)?;
            }
            PaymentCommand::Abandon(id) => {
                let payment = by_id(id)?;
                if (payment.call.flow, payment.status()) == (Flow::Deposit, PaymentStatus::Requested) {
                    self.fail_payment(turn, customers, payment);
                }
            }
            PaymentCommand::Missing(id) => self.miss(turn, customers, by_id(id)?),
        }
        Ok(None)
    }

    fn begin_once(
        &mut self,
        turn: &mut impl Host,
        customers: &mut Customers,
        call: &NewPayment,
        handling: Handling,
    ) -> Result<WalletReceipt, Refusal> {
        let NewPayment { id, flow, amount, ref reference, .. } = *call;
        let content = if handling.is_instant { WalletCall::Withdraw(amount) } else { WalletCall::Pay(flow, amount) };
        content.once(turn, id.account, reference, |turn| self.begin_payment(turn, customers, call.clone(), handling))
    }

    fn begin_payment(
        &mut self,
        turn: &mut impl Host,
        customers: &mut Customers,
        call: NewPayment,
        handling: Handling,
    ) -> Result<(), Refusal> {
        let (now, account, amount) = (turn.now(), call.id.account, call.amount);
        check_amount(amount)?;
        let available = turn.wallets.get(account).ok_or(Refusal::UnknownAccount)?.available();
        if self.by_id(call.id).is_some() {
            return Err(Refusal::ReferenceReused);
        }
        match call.flow {
            Flow::Deposit => {
                customers.check_payment(now, account, Flow::Deposit)?;
                self.check_deposit_limit(customers, now, account, amount)?;
                if available + amount > MAX_BALANCE {
                    return Err(Refusal::InvalidAmount);
                }
            }
            Flow::Withdrawal => {
                customers.check_payment(now, account, Flow::Withdrawal)?;
                self.check_holds(turn, customers, now, account, amount, true)?;
                if available < amount {
                    return Err(Refusal::InsufficientFunds);
                }
            }
        }
        let last_day = || self.of_account(account).take_while(|other| now < other.created.saturating_add(DAY_MS));
        let unfinished = self.of_account(account).filter(|other| other.status().is_unfinished());
        let is_alike = |other: &&Payment| other.is_by_staff() == handling.by_staff;
        let is_too_many = match unfinished.filter(is_alike).count() {
            unfinished if handling.by_staff => unfinished >= UNPAID_BY_STAFF_MAX,
            unfinished => unfinished >= UNFINISHED_MAX || last_day().filter(is_alike).count() >= PER_DAY_MAX,
        };
        if is_too_many {
            return Err(Refusal::TooManyPayments);
        }
        let withdrawn =
            last_day().filter(|other| other.call.flow == Flow::Withdrawal && other.holder() != Holder::Wallet);
        let withdrawn: Minor = withdrawn.map(|other| other.call.amount).sum();
        let is_unplayed = handling.approve_unplayed && amount > available - self.unplayed(account);
        let awaits_approval = call.flow == Flow::Withdrawal && (withdrawn + amount > call.approve_above || is_unplayed);
        if call.flow == Flow::Withdrawal {
            customers.notify(turn, now, account, Notice::Withdrawal(amount));
        }
        let payment = Payment { awaits_approval, ..self.draft(now, turn.id, call) };
        self.store_payment(turn, customers, if handling.by_staff { payment.for_staff() } else { payment });
        Ok(())
    }

    fn review_withdrawal(
        &mut self,
        turn: &mut impl Host,
        customers: &mut Customers,
        payment: Payment,
        approves: bool,
    ) -> Result<(), Refusal> {
        use PaymentStatus::{AwaitingApproval, Failed, Paid, Requested, Returned, Sending};
        match (payment.call.flow, payment.status(), approves) {
            (_, AwaitingApproval, true) => {
                self.store_payment(turn, customers, Payment { awaits_approval: false, ..payment })
            }
            (Flow::Withdrawal, AwaitingApproval | Requested, false) => self.fail_payment(turn, customers, payment),
            (_, Sending, false) if payment.is_overdue(turn.now()) => self.fail_payment(turn, customers, payment),
            (Flow::Withdrawal, Requested | Sending | Paid | Returned, true) | (Flow::Withdrawal, Failed, false) => {}
            _ => return Err(Refusal::PaymentDecided),
        }
        Ok(())
    }

    fn send_withdrawal(
        &mut self,
        turn: &mut impl Host,
        customers: &mut Customers,
        payment: Payment,
    ) -> Result<(), Refusal> {
        match (payment.call.flow, payment.status()) {
            _ if payment.is_by_staff() => {}
            (Flow::Withdrawal, PaymentStatus::Requested) if owes(turn, payment.call.id.account) => {
                self.fail_payment(turn, customers, payment);
            }
            (Flow::Withdrawal, PaymentStatus::Requested) => {
                self.check_allowed(customers, turn.now(), &payment)?;
                self.store_payment(turn, customers, Payment { sent: Some(turn.now()), ..payment });
            }
            _ => {}
        }
        Ok(())
    }

    fn observe(
        &mut self,
        turn: &mut impl Host,
        customers: &mut Customers,
        payment: &Payment,
        seen: &Observation,
    ) -> Result<(), Refusal> {
        seen.validate().map_err(|_| Refusal::InvalidDefinition)?;
        match self.observing(turn, turn.now(), payment, seen) {
            Ok(next) if next == *payment => {}
            Ok(next) => self.store_payment(turn, customers, next),
            Err(what) => {
                let Observation { provider_id, amount, currency, .. } = seen;
                let amount = in_units(turn, *amount, *currency);
                let problem = format!("The provider reports another {what}: {provider_id} over {amount} {currency}.");
                open_payment_case(turn, customers, Rule::Payment, payment, &problem);
            }
        }
        Ok(())
    }

    /// An observation may be older than a revision, so it must not bring back what that has removed.
    pub(super) fn observing(
        &self,
        base: &Base,
        now: Stamp,
        payment: &Payment,
        seen: &Observation,
    ) -> Result<Payment, &'static str> {
        let mut next = payment.observing(now, seen)?;
        // A generic provider may give the checkout only once.
        if base.rules.checkout_ends && seen.provider == Provider::Stripe && seen.checkout.is_none() {
            next.checkout = None;
        }
        Ok(if self.marks.get(&payment.number) == Some(&Mark::Revised) { payment.clone() } else { next })
    }

    fn revise(
        &mut self,
        turn: &mut impl Host,
        customers: &mut Customers,
        payment: &Payment,
        seen: Observation,
        read: Stamp,
    ) -> Result<(), Refusal> {
        seen.validate().map_err(|_| Refusal::InvalidDefinition)?;
        let is_finished = match payment.status() {
            PaymentStatus::Captured => seen.facts.completed,
            PaymentStatus::Paid | PaymentStatus::Returned => {
                turn.rules.paid_once && (seen.facts.completed || seen.facts.returned)
            }
            _ => false,
        };
        if payment.updated == read && is_finished && payment.observing(turn.now(), &seen).is_ok() {
            let mut facts = Facts { refunded: seen.facts.refunded, ..payment.facts.clone() };
            facts.disputes.extend(seen.facts.disputes);
            if payment.call.flow == Flow::Withdrawal {
                (facts.completed, facts.returned) = (facts.completed || seen.facts.completed, seen.facts.returned);
            }
            if facts != payment.facts {
                self.marks.insert(payment.number, Mark::Revised);
                self.store_payment(turn, customers, Payment { facts, ..payment.clone() });
            }
        }
        Ok(())
    }

    fn miss(&mut self, turn: &mut impl Host, customers: &mut Customers, payment: Payment) {
        if payment.provider_id.is_some() || payment.is_overdue(turn.now()) {
            open_payment_case(turn, customers, Rule::Payment, &payment, "The provider does not know it.");
            if payment.status() == PaymentStatus::Open {
                self.fail_payment(turn, customers, payment);
            }
        }
    }

    pub(super) fn fail_payment(&mut self, turn: &mut impl Host, customers: &mut Customers, payment: Payment) {
        let facts = Facts { failed: true, ..payment.facts.clone() };
        self.store_payment(turn, customers, Payment { facts, checkout: None, ..payment });
    }

    pub(crate) fn note_requester(&mut self, base: &Base, id: PaymentId, actor: Actor) {
        if base.rules.oversight_safeguards && !matches!(actor, Actor::Account(_)) {
            let mut requesters = Arc::unwrap_or_clone(std::mem::take(&mut self.requesters));
            requesters.retain(|number, _| self.get(*number).is_some_and(|payment| payment.status().is_unfinished()));
            requesters.extend(self.by_id(id).map(|payment| (payment.number, actor)));
            self.requesters = Arc::new(requesters);
        }
    }
}
