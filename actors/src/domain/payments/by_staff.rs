//! Withdrawals that staff pay outside the exchange. A person claims one, sends the money, and marks it paid. The claim
//! takes the place of a provider's idempotency key: only one can succeed, and it cannot be rejected meanwhile.

use super::{
    Facts, Host, Mark, Payment, PaymentStatus, Payments, StaffStep, limits::owes, lost::require_account_of,
    postings::open_payment_case,
};
use crate::domain::{
    base::WalletCall,
    customers::{Customers, cases::Rule},
    retries::{
        references::{Key, Known, Stored},
        verdicts::Verdicts,
    },
    types::{Actor, Refusal, content::ANY_CONTENT},
};

impl Payments {
    pub(super) fn staff_step(
        &mut self,
        turn: &mut impl Host,
        customers: &mut Customers,
        payment: Payment,
        actor: Actor,
        step: StaffStep,
    ) -> Result<(), Refusal> {
        use PaymentStatus::{Paid, Requested, Sending};
        if !payment.is_by_staff() {
            return Err(Refusal::PaymentDecided);
        }
        let (now, account, claim) = (turn.now(), payment.call.id.account, self.marks.get(&payment.number));
        let may_end = matches!(claim, Some(Mark::Claimed(holder, _)) if [*holder, Actor::Operator].contains(&actor));
        match (step, payment.status()) {
            (StaffStep::Claim(_), Requested) if owes(turn, account) => self.fail_payment(turn, customers, payment),
            (StaffStep::Claim(reference), Requested) => {
                self.check_allowed(customers, now, &payment)?;
                self.marks.insert(payment.number, Mark::Claimed(actor, reference));
                self.store_payment(turn, customers, Payment { sent: Some(now), ..payment });
            }
            (StaffStep::Claim(reference), Sending) => {
                if claim != Some(&Mark::Claimed(actor, reference)) {
                    return Err(Refusal::NotClaimant);
                }
            }
            (StaffStep::Release, Sending) if may_end => {
                self.marks.remove(&payment.number);
                self.store_payment(turn, customers, Payment { sent: None, ..payment });
            }
            // The money has left, so the mark must succeed.
            (StaffStep::MarkPaid, Sending) if may_end => {
                if owes(turn, account) || self.check_allowed(customers, now, &payment).is_err() {
                    let problem = "It was marked paid after the account was held, blocked or in debt.";
                    open_payment_case(turn, customers, Rule::Payment, &payment, problem);
                }
                self.store_payment(
                    turn,
                    customers,
                    Payment { facts: Facts { completed: true, ..Facts::default() }, ..payment },
                );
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
    pub(super) fn recover_staff_payouts(
        &mut self,
        turn: &mut impl Host,
        customers: &mut Customers,
        latest: &Self,
        verdicts: &Verdicts,
    ) {
        for later in latest.all().filter(|payment| payment.is_by_staff()) {
            let call = &later.call;
            if later.sent.is_some() {
                require_account_of(turn, customers, later).expect("the later state of this cell has that account");
            }
            let own = match (self.by_id(call.id), turn.wallets.get(call.id.account)) {
                (Some(own), _) if own.status().is_unfinished() => own.clone(),
                (None, Some(wallet)) if !later.facts.failed => {
                    let key = Key::wallet(call.id.account, &call.reference);
                    if turn.verdicts.lookup_call(key, ANY_CONTENT) == Known::New {
                        let receipt = Stored::Wallet { amount: call.amount, available: wallet.available() };
                        let is_instant = verdicts.has_receipt(key, WalletCall::Withdraw(call.amount).content());
                        let content = if is_instant {
                            WalletCall::Withdraw(call.amount).content()
                        } else {
                            WalletCall::Pay(call.flow, call.amount).content()
                        };
                        turn.remember_call(key, content, &receipt);
                    }
                    let own = self.draft(turn.now(), turn.id, call.clone()).for_staff();
                    self.store_payment(turn, customers, own.clone());
                    own
                }
                _ => continue,
            };
            match latest.marks.get(&later.number) {
                Some(claim) => self.marks.insert(own.number, claim.clone()),
                None => self.marks.remove(&own.number),
            };
            self.store_payment(turn, customers, Payment { sent: later.sent, facts: later.facts.clone(), ..own });
        }
    }
}
