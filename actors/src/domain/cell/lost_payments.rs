//! Takes over the payments that a restore has lost: from the backup's later state, and from the provider.

use super::{
    Cell,
    accounts::{Call, check_amount},
    apply_context::ApplyContext,
};
use crate::domain::{
    customers::{cases::Rule, restrictions::Standing},
    payments::{Flow, NewPayment, Observation, Payment, PaymentId},
    retries::references::{Key, Known, Stored},
    types::{
        Minor, Reference, Refusal,
        content::{ANY_CONTENT, content},
    },
    wallet::MAX_BALANCE,
};

/// The name of an account of which only payments are left.
const LOST_ACCOUNT: &str = "Lost in a restore";

impl Cell {
    /// After a restore, takes over the payments that the provider may know from the `latest` known state, without
    /// their facts: the provider supplies those again. Later rejections apply, and since the old cluster may have rejected
    /// any other unsent withdrawal too, each needs a new approval.
    pub(super) fn recover_payments(&mut self, ctx: &mut ApplyContext<'_>, latest: Option<&Cell>) {
        if let Some(latest) = latest {
            self.recover_staff_payouts(ctx, latest);
        }
        for later in latest.into_iter().flat_map(|cell| cell.payments.all()).filter(|later| !later.is_by_staff()) {
            let NewPayment { id, flow, amount, ref reference, .. } = later.call;
            let Some(wallet) = self.wallets.get(id.account) else { continue };
            if later.provider_id.is_none() && (later.sent.is_none() || later.facts.failed) {
                let own = self.payments.by_id(id).filter(|own| own.sent.is_none() && own.status().is_unfinished());
                if let Some(own) = own.filter(|_| flow == Flow::Withdrawal && later.facts.failed).cloned() {
                    self.fail_payment(ctx, own);
                }
                continue;
            }
            let (key, receipt) =
                (Key::wallet(id.account, reference), Stored::Wallet { amount, available: wallet.available() });
            if self.lookup_call(key, ANY_CONTENT) == Known::New {
                self.remember_call(key, content(&Call::Pay(flow, amount)), &receipt);
            }
            let own = self.payments.by_id(id).cloned();
            let own = own.unwrap_or_else(|| self.payments.draft(ctx.stamp, self.head.id, later.call.clone()));
            if own.provider_id.is_none() {
                self.store_payment(ctx, Payment { sent: later.sent, provider_id: later.provider_id.clone(), ..own });
            }
        }
        let unsent = self.payments.unfinished().filter(|own| own.call.flow == Flow::Withdrawal && own.sent.is_none());
        for payment in unsent.cloned().collect::<Vec<_>>() {
            self.store_payment(ctx, Payment { awaits_approval: true, ..payment });
        }
    }

    /// The payment with this id. If the cell lacks it, it is stored as the provider was asked for it, without facts.
    pub(super) fn adopt_payment(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        id: PaymentId,
        seen: &Observation,
    ) -> Result<Payment, Refusal> {
        seen.validate().map_err(|_| Refusal::InvalidDefinition)?;
        if let Some(known) = self.payments.by_id(id) {
            return Ok(known.clone());
        }
        let (now, account, Observation { flow, amount, provider, currency, .. }) =
            (ctx.stamp, id.account, seen.clone());
        check_amount(amount)?;
        let wallet = self.wallets.get(account);
        if wallet.is_some_and(|wallet| wallet.available().max(wallet.owed()) + amount > MAX_BALANCE) {
            return Err(Refusal::InvalidAmount);
        }
        let reference = Reference::new(&id.to_string()).expect("an id has at most 53 visible characters");
        let call = NewPayment { id, flow, amount, reference, provider, currency, approve_above: Minor::ZERO };
        let sent = (flow == Flow::Withdrawal).then_some(now);
        let payment = Payment { sent, ..self.payments.draft(now, self.head.id, call) };
        self.require_account_of(ctx, &payment)?;
        self.store_payment(ctx, payment.clone());
        Ok(payment)
    }

    /// Creates and blocks the payment's account if a restore has lost it, so that its number is not used again.
    pub(super) fn require_account_of(&mut self, ctx: &mut ApplyContext<'_>, payment: &Payment) -> Result<(), Refusal> {
        let account = payment.call.id.account;
        if self.wallets.get(account).is_none() {
            self.create_account(ctx.stamp, account, LOST_ACCOUNT)?;
            self.set_standing(ctx, account, Standing::Blocked);
            let problem = "A restore has lost its account, which now has only its payments and is blocked.";
            self.open_payment_case(ctx.stamp, Rule::Payment, payment, problem);
        }
        Ok(())
    }

    pub(crate) fn has_used_provider(&self) -> bool {
        self.payments.all().any(|payment| !payment.is_by_staff())
    }
}
