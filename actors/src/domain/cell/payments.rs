//! The rules of each [`PaymentCommand`], and the reads of [payments](crate::domain::payments).

use stakehold_raft::machine::Stamp;

use super::{
    Cell,
    accounts::{Call, check_amount},
    apply_context::ApplyContext,
};
use crate::domain::{
    command::Verdict,
    containers::paging::Paged,
    customers::{
        cases::{DAY_MS, Rule},
        notices::Notice,
        restrictions::Direction,
    },
    payments::{
        Facts, Flow, Handling, Holder, Mark, NewPayment, Observation, PER_DAY_MAX, Payment, PaymentCommand, PaymentId,
        PaymentKey, PaymentNumber, PaymentQuery, PaymentStatus, PaymentView, Step, UNFINISHED_MAX, UNPAID_BY_STAFF_MAX,
    },
    types::{AccountId, Minor, Provider, Reference, Refusal},
    wallet::MAX_BALANCE,
};

impl Cell {
    pub(super) fn payment_command(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        command: PaymentCommand,
    ) -> Result<Verdict, Refusal> {
        if !self.rules.payments {
            return Err(Refusal::WrongState);
        }
        let by_id = |id| self.payments.by_id(id).cloned().ok_or(Refusal::UnknownPayment);
        match command {
            PaymentCommand::BeginWith(..)
            | PaymentCommand::Revise { .. }
            | PaymentCommand::ByStaff { .. }
            | PaymentCommand::Adopt(..)
                if !self.rules.payment_safeguards =>
            {
                return Err(Refusal::WrongState);
            }
            PaymentCommand::Begin(call) => return self.begin_once(ctx, &call, Handling::default()),
            PaymentCommand::BeginWith(NewPayment { flow: Flow::Deposit, .. }, _) => return Err(Refusal::WrongState),
            PaymentCommand::BeginWith(call, handling) => return self.begin_once(ctx, &call, handling),
            PaymentCommand::ByStaff { account, payment, actor, step } => {
                let payment = self.own_payment(account, payment).ok_or(Refusal::UnknownPayment)?.clone();
                self.staff_step(ctx, payment, actor, step)?;
            }
            PaymentCommand::Revise { id, seen, read } => self.revise(ctx, &by_id(id)?, seen, read)?,
            PaymentCommand::Review { account, payment, approves } => {
                let payment = self.own_payment(account, payment).ok_or(Refusal::UnknownPayment)?.clone();
                self.review_withdrawal(ctx, payment, approves)?;
            }
            PaymentCommand::Send(id) => self.send_withdrawal(ctx, by_id(id)?)?,
            PaymentCommand::Observe(id, seen) => self.observe(ctx, &by_id(id)?, &seen)?,
            PaymentCommand::Adopt(id, seen) => {
                let payment = self.adopt_payment(ctx, id, &seen)?;
                self.observe(ctx, &payment, &seen)?;
            }
            PaymentCommand::Abandon(id) => {
                let payment = by_id(id)?;
                if (payment.call.flow, payment.status()) == (Flow::Deposit, PaymentStatus::Requested) {
                    self.fail_payment(ctx, payment);
                }
            }
            PaymentCommand::Missing(id) => self.miss(ctx, by_id(id)?),
        }
        Ok(Verdict::Done)
    }

    fn begin_once(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        call: &NewPayment,
        handling: Handling,
    ) -> Result<Verdict, Refusal> {
        let NewPayment { id, flow, amount, ref reference, .. } = *call;
        let content = if handling.is_instant { Call::Withdraw(amount) } else { Call::Pay(flow, amount) };
        self.wallet_call(ctx.stamp, id.account, reference, &content, amount, |cell| {
            cell.begin_payment(ctx, call.clone(), handling)
        })
    }

    fn begin_payment(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        call: NewPayment,
        handling: Handling,
    ) -> Result<(), Refusal> {
        let (now, account, amount) = (ctx.stamp, call.id.account, call.amount);
        check_amount(amount)?;
        let available = self.wallets.get(account).ok_or(Refusal::UnknownAccount)?.available();
        if self.payments.by_id(call.id).is_some() {
            return Err(Refusal::ReferenceReused);
        }
        match call.flow {
            Flow::Deposit => {
                self.admin.check_payment(now, account, Direction::Deposit)?;
                self.check_deposit_limit(now, account, amount)?;
                if available + amount > MAX_BALANCE {
                    return Err(Refusal::InvalidAmount);
                }
            }
            Flow::Withdrawal => {
                self.admin.check_payment(now, account, Direction::Withdrawal)?;
                self.check_holds(now, account, amount, true)?;
                if available < amount {
                    return Err(Refusal::InsufficientFunds);
                }
            }
        }
        let last_day =
            || self.payments.of_account(account).take_while(|other| now < other.created.saturating_add(DAY_MS));
        let unfinished = self.payments.of_account(account).filter(|other| other.status().is_unfinished());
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
        let is_unplayed = handling.approve_unplayed && amount > available - self.payments.unplayed(account);
        let awaits_approval = call.flow == Flow::Withdrawal && (withdrawn + amount > call.approve_above || is_unplayed);
        if call.flow == Flow::Withdrawal {
            self.notify(now, account, Notice::Withdrawal(amount));
        }
        let payment = Payment { awaits_approval, ..self.payments.draft(now, self.head.id, call) };
        self.store_payment(ctx, if handling.by_staff { payment.for_staff() } else { payment });
        Ok(())
    }

    /// Checks exclusions and deposit limits. Deposits that can still be paid count as if they were.
    pub(super) fn check_deposit_limit(&self, now: Stamp, account: AccountId, amount: Minor) -> Result<(), Refusal> {
        self.protections.check_deposit(now, account, amount + self.unpaid_deposits(account))
    }

    fn unpaid_deposits(&self, account: AccountId) -> Minor {
        let deposits = self.payments.of_account(account).filter(|payment| payment.call.flow == Flow::Deposit);
        deposits.filter(|payment| payment.status().is_unfinished()).map(|payment| payment.call.amount).sum()
    }

    /// Whether an unpaid deposit is within the present limits. The oldest ones that fit take the room.
    fn fits_deposit_limit(&self, now: Stamp, deposit: &Payment) -> bool {
        let account = deposit.call.id.account;
        let fits = |sum| self.protections.check_deposit(now, account, sum).is_ok();
        // An account without a limit needs no search.
        if !self.rules.payment_safeguards || fits(MAX_BALANCE) {
            return true;
        }
        let older = self.payments.of_account(account).filter(|other| {
            other.number < deposit.number && other.call.flow == Flow::Deposit && other.status().is_unfinished()
        });
        let amounts = Vec::from_iter(older.map(|other| other.call.amount));
        let taken =
            amounts.into_iter().rfold(Minor::ZERO, |sum, amount| if fits(sum + amount) { sum + amount } else { sum });
        fits(taken + deposit.call.amount)
    }

    fn review_withdrawal(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        payment: Payment,
        approves: bool,
    ) -> Result<(), Refusal> {
        use PaymentStatus::{AwaitingApproval, Failed, Paid, Requested, Returned, Sending};
        match (payment.call.flow, payment.status(), approves) {
            (_, AwaitingApproval, true) => self.store_payment(ctx, Payment { awaits_approval: false, ..payment }),
            (Flow::Withdrawal, AwaitingApproval | Requested, false) => self.fail_payment(ctx, payment),
            (_, Sending, false) if payment.is_overdue(ctx.stamp) => self.fail_payment(ctx, payment),
            (Flow::Withdrawal, Requested | Sending | Paid | Returned, true) | (Flow::Withdrawal, Failed, false) => {}
            _ => return Err(Refusal::PaymentDecided),
        }
        Ok(())
    }

    fn send_withdrawal(&mut self, ctx: &mut ApplyContext<'_>, payment: Payment) -> Result<(), Refusal> {
        match (payment.call.flow, payment.status()) {
            _ if payment.is_by_staff() => {}
            (Flow::Withdrawal, PaymentStatus::Requested) if self.owes(payment.call.id.account) => {
                self.fail_payment(ctx, payment);
            }
            (Flow::Withdrawal, PaymentStatus::Requested) => {
                self.check_allowed(ctx.stamp, &payment)?;
                self.store_payment(ctx, Payment { sent: Some(ctx.stamp), ..payment });
            }
            _ => {}
        }
        Ok(())
    }

    fn observe(&mut self, ctx: &mut ApplyContext<'_>, payment: &Payment, seen: &Observation) -> Result<(), Refusal> {
        seen.validate().map_err(|_| Refusal::InvalidDefinition)?;
        match self.observing(ctx.stamp, payment, seen) {
            Ok(next) if next == *payment => {}
            Ok(next) => self.store_payment(ctx, next),
            Err(what) => {
                let Observation { provider_id, amount, currency, .. } = seen;
                let amount = self.in_units(*amount, *currency);
                let problem = format!("The provider reports another {what}: {provider_id} over {amount} {currency}.");
                self.open_payment_case(ctx.stamp, Rule::Payment, payment, &problem);
            }
        }
        Ok(())
    }

    /// An observation may be older than a revision, so it must not bring back what that has removed.
    fn observing(&self, now: Stamp, payment: &Payment, seen: &Observation) -> Result<Payment, &'static str> {
        let mut next = payment.observing(now, seen)?;
        // A generic provider may give the checkout only once.
        if self.rules.checkout_ends && seen.provider == Provider::Stripe && seen.checkout.is_none() {
            next.checkout = None;
        }
        Ok(if self.payments.marks.get(&payment.number) == Some(&Mark::Revised) { payment.clone() } else { next })
    }

    fn revise(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        payment: &Payment,
        seen: Observation,
        read: Stamp,
    ) -> Result<(), Refusal> {
        seen.validate().map_err(|_| Refusal::InvalidDefinition)?;
        let is_finished = match payment.status() {
            PaymentStatus::Captured => seen.facts.completed,
            PaymentStatus::Paid | PaymentStatus::Returned => {
                self.rules.paid_once && (seen.facts.completed || seen.facts.returned)
            }
            _ => false,
        };
        if payment.updated == read && is_finished && payment.observing(ctx.stamp, &seen).is_ok() {
            let mut facts = Facts { refunded: seen.facts.refunded, ..payment.facts.clone() };
            facts.disputes.extend(seen.facts.disputes);
            if payment.call.flow == Flow::Withdrawal {
                (facts.completed, facts.returned) = (facts.completed || seen.facts.completed, seen.facts.returned);
            }
            if facts != payment.facts {
                self.payments.marks.insert(payment.number, Mark::Revised);
                self.store_payment(ctx, Payment { facts, ..payment.clone() });
            }
        }
        Ok(())
    }

    fn miss(&mut self, ctx: &mut ApplyContext<'_>, payment: Payment) {
        if payment.provider_id.is_some() || payment.is_overdue(ctx.stamp) {
            self.open_payment_case(ctx.stamp, Rule::Payment, &payment, "The provider does not know it.");
            if payment.status() == PaymentStatus::Open {
                self.fail_payment(ctx, payment);
            }
        }
    }

    pub(super) fn fail_payment(&mut self, ctx: &mut ApplyContext<'_>, payment: Payment) {
        let facts = Facts { failed: true, ..payment.facts.clone() };
        self.store_payment(ctx, Payment { facts, checkout: None, ..payment });
    }

    pub(super) fn owes(&self, account: AccountId) -> bool {
        self.wallets.get(account).is_some_and(|wallet| wallet.owed().is_positive())
    }

    /// The blocks, bars and holds that may have come since the payment began.
    pub(super) fn check_allowed(&self, now: Stamp, payment: &Payment) -> Result<(), Refusal> {
        let account = payment.call.id.account;
        match payment.call.flow {
            Flow::Deposit => {
                self.admin.check_payment(now, account, Direction::Deposit)?;
                self.protections.require_not_barred(now, account)
            }
            Flow::Withdrawal if self.is_held(now, account) => Err(Refusal::WithdrawalHeld),
            Flow::Withdrawal => self.admin.check_payment(now, account, Direction::Withdrawal),
        }
    }

    fn own_payment(&self, account: AccountId, number: PaymentNumber) -> Option<&Payment> {
        self.payments.get(number).filter(|payment| payment.call.id.account == account)
    }

    pub fn payment(&self, account: AccountId, number: PaymentNumber) -> Option<PaymentView> {
        self.own_payment(account, number).map(Payment::view)
    }

    pub fn payment_by_id(&self, id: PaymentId) -> Option<PaymentView> {
        self.payments.by_id(id).map(Payment::view)
    }

    pub fn payment_by_reference(&self, account: AccountId, reference: &Reference) -> Option<PaymentView> {
        self.payments.of_account(account).find(|payment| payment.call.reference == *reference).map(Payment::view)
    }

    /// Newest first.
    pub fn find_payments(&self, query: &PaymentQuery) -> Paged<PaymentView, PaymentKey> {
        self.payments.find(self.head.id, query)
    }

    /// Whether committing the observation would change nothing.
    pub fn has_observed(&self, id: PaymentId, seen: &Observation) -> bool {
        self.payments.by_id(id).is_some_and(|payment| self.observing(0, payment, seen).as_ref() == Ok(payment))
    }

    /// What the leader must do for the unfinished payments, oldest first.
    pub fn payment_steps(&self, now: Stamp) -> impl Iterator<Item = (Step, PaymentView)> {
        self.payments.unfinished().filter(|payment| !payment.is_by_staff()).filter_map(move |payment| {
            // A debtor's withdrawal fails in spite of a hold, so that it pays the debt.
            let repays = || payment.call.flow == Flow::Withdrawal && self.owes(payment.call.id.account);
            let fits = || payment.call.flow == Flow::Withdrawal || self.fits_deposit_limit(now, payment);
            let step = payment.next_step(now, || self.check_allowed(now, payment).is_ok() && fits() || repays())?;
            Some((step, payment.view()))
        })
    }

    /// The status and the time of the last change of each unfinished payment.
    pub fn unfinished_payments(&self) -> impl Iterator<Item = (PaymentStatus, Stamp)> {
        self.payments.unfinished().map(|payment| (payment.status(), payment.updated))
    }
}
