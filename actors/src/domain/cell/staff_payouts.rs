//! Withdrawals that staff pay outside the exchange. A person claims one, sends the money, and marks it paid. The claim
//! takes the place of a provider's idempotency key: only one can succeed, and it cannot be rejected meanwhile.

use super::{
    Cell,
    accounts::{Call, withdrawal_content},
    apply_context::ApplyContext,
};
use crate::domain::{
    customers::cases::Rule,
    payments::{Facts, Mark, Payment, PaymentStatus, StaffStep},
    retries::references::{Key, Known, Stored},
    types::{
        Actor, Refusal,
        content::{ANY_CONTENT, content},
    },
};

impl Cell {
    pub(super) fn staff_step(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        payment: Payment,
        actor: Actor,
        step: StaffStep,
    ) -> Result<(), Refusal> {
        use PaymentStatus::{Paid, Requested, Sending};
        if !payment.is_by_staff() {
            return Err(Refusal::PaymentDecided);
        }
        let (now, account, claim) = (ctx.stamp, payment.call.id.account, self.payments.marks.get(&payment.number));
        let may_end = matches!(claim, Some(Mark::Claimed(holder, _)) if [*holder, Actor::Operator].contains(&actor));
        match (step, payment.status()) {
            (StaffStep::Claim(_), Requested) if self.owes(account) => self.fail_payment(ctx, payment),
            (StaffStep::Claim(reference), Requested) => {
                self.check_allowed(now, &payment)?;
                self.payments.marks.insert(payment.number, Mark::Claimed(actor, reference));
                self.store_payment(ctx, Payment { sent: Some(now), ..payment });
            }
            (StaffStep::Claim(reference), Sending) => {
                if claim != Some(&Mark::Claimed(actor, reference)) {
                    return Err(Refusal::NotClaimant);
                }
            }
            (StaffStep::Release, Sending) if may_end => {
                self.payments.marks.remove(&payment.number);
                self.store_payment(ctx, Payment { sent: None, ..payment });
            }
            // The money has left, so the mark must succeed.
            (StaffStep::MarkPaid, Sending) if may_end => {
                if self.owes(account) || self.check_allowed(now, &payment).is_err() {
                    let problem = "It was marked paid after the account was held, blocked or in debt.";
                    self.open_payment_case(now, Rule::Payment, &payment, problem);
                }
                self.store_payment(ctx, Payment { facts: Facts { completed: true, ..Facts::default() }, ..payment });
            }
            (StaffStep::Release, Requested) => {}
            (StaffStep::MarkPaid, Paid) if may_end => {}
            (StaffStep::Release, Sending) | (StaffStep::MarkPaid, Requested | Sending | Paid) => {
                return Err(Refusal::NotClaimant);
            }
            _ => return Err(Refusal::PaymentDecided),
        }
        Ok(())
    }

    /// After a restore, takes over each such withdrawal as the `latest` known state has it. No provider could say
    /// again that it was paid.
    pub(super) fn recover_staff_payouts(&mut self, ctx: &mut ApplyContext<'_>, latest: &Cell) {
        for later in latest.payments.all().filter(|payment| payment.is_by_staff()) {
            let call = &later.call;
            if later.sent.is_some() {
                self.require_account_of(ctx, later).expect("the later state of this cell has that account");
            }
            let own = match (self.payments.by_id(call.id), self.wallets.get(call.id.account)) {
                (Some(own), _) if own.status().is_unfinished() => own.clone(),
                (None, Some(wallet)) if !later.facts.failed => {
                    let key = Key::wallet(call.id.account, &call.reference);
                    if self.lookup_call(key, ANY_CONTENT) == Known::New {
                        let receipt = Stored::Wallet { amount: call.amount, available: wallet.available() };
                        let is_instant = latest.has_withdrawn(call.id.account, call.amount, &call.reference);
                        let content = if is_instant {
                            withdrawal_content(call.amount)
                        } else {
                            content(&Call::Pay(call.flow, call.amount))
                        };
                        self.remember_call(key, content, &receipt);
                    }
                    let own = self.payments.draft(ctx.stamp, self.head.id, call.clone()).for_staff();
                    self.store_payment(ctx, own.clone());
                    own
                }
                _ => continue,
            };
            match latest.payments.marks.get(&later.number) {
                Some(claim) => self.payments.marks.insert(own.number, claim.clone()),
                None => self.payments.marks.remove(&own.number),
            };
            self.store_payment(ctx, Payment { sent: later.sent, facts: later.facts.clone(), ..own });
        }
    }
}
