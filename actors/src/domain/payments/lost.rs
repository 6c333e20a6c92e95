//! Takes over the payments that a restore has lost: from the backup's later state, and from the provider.

use super::{Host, NewPayment, Observation, Payment, PaymentId, Payments, postings::open_payment_case};
use crate::domain::{
    base::WalletCall,
    customers::{Customers, accounts::create_account, cases::Rule, restrictions::Standing},
    retries::{
        references::{Key, Known, Stored},
        verdicts::Verdicts,
    },
    types::{Flow, Minor, Reference, Refusal, content::ANY_CONTENT},
    wallet::{MAX_BALANCE, check_amount},
};

/// The name of an account of which only payments are left.
const LOST_ACCOUNT: &str = "Lost in a restore";

impl Payments {
    /// After a restore, takes over the payments that the provider may know from the `latest` known state, without
    /// their facts: the provider supplies those again. Later rejections apply, and since the old cluster may have rejected
    /// any other unsent withdrawal too, each needs a new approval.
    pub(crate) fn recover_payments(
        &mut self,
        turn: &mut impl Host,
        customers: &mut Customers,
        latest: Option<(&Self, &Verdicts)>,
    ) {
        if let Some((latest, verdicts)) = latest {
            self.recover_staff_payouts(turn, customers, latest, verdicts);
        }
        for later in latest.into_iter().flat_map(|(latest, _)| latest.all()).filter(|later| !later.is_by_staff()) {
            let NewPayment { id, flow, amount, ref reference, .. } = later.call;
            let Some(wallet) = turn.wallets.get(id.account) else { continue };
            if later.provider_id.is_none() && (later.sent.is_none() || later.facts.failed) {
                let own = self.by_id(id).filter(|own| own.sent.is_none() && own.status().is_unfinished());
                if let Some(own) = own.filter(|_| flow == Flow::Withdrawal && later.facts.failed).cloned() {
                    self.fail_payment(turn, customers, own);
                }
                continue;
            }
            let (key, receipt) =
                (Key::wallet(id.account, reference), Stored::Wallet { amount, available: wallet.available() });
            if turn.verdicts.lookup_call(key, ANY_CONTENT) == Known::New {
                turn.remember_call(key, WalletCall::Pay(flow, amount).content(), &receipt);
            }
            let own = self.by_id(id).cloned();
            let own = own.unwrap_or_else(|| self.draft(turn.now(), turn.id, later.call.clone()));
            if own.provider_id.is_none() {
                self.store_payment(
                    turn,
                    customers,
                    Payment { sent: later.sent, provider_id: later.provider_id.clone(), ..own },
                );
            }
        }
        let unsent = self.unfinished().filter(|own| own.call.flow == Flow::Withdrawal && own.sent.is_none());
        for payment in unsent.cloned().collect::<Vec<_>>() {
            self.store_payment(turn, customers, Payment { awaits_approval: true, ..payment });
        }
    }

    /// The payment with this id. If the cell lacks it, it is stored as the provider was asked for it, without facts.
    pub(super) fn adopt_payment(
        &mut self,
        turn: &mut impl Host,
        customers: &mut Customers,
        id: PaymentId,
        seen: &Observation,
    ) -> Result<Payment, Refusal> {
        seen.validate().map_err(|_| Refusal::InvalidDefinition)?;
        if let Some(known) = self.by_id(id) {
            return Ok(known.clone());
        }
        let (now, account, Observation { flow, amount, provider, currency, .. }) =
            (turn.now(), id.account, seen.clone());
        check_amount(amount)?;
        let wallet = turn.wallets.get(account);
        if wallet.is_some_and(|wallet| wallet.available().max(wallet.owed()) + amount > MAX_BALANCE) {
            return Err(Refusal::InvalidAmount);
        }
        let reference = Reference::new(&id.to_string()).expect("an id has at most 53 visible characters");
        let call = NewPayment { id, flow, amount, reference, provider, currency, approve_above: Minor::ZERO };
        let sent = (flow == Flow::Withdrawal).then_some(now);
        let payment = Payment { sent, ..self.draft(now, turn.id, call) };
        require_account_of(turn, customers, &payment)?;
        self.store_payment(turn, customers, payment.clone());
        Ok(payment)
    }

    pub(crate) fn has_used_provider(&self) -> bool {
        self.all().any(|payment| !payment.is_by_staff())
    }
}

/// Creates and blocks the payment's account if a restore has lost it, so that its number is not used again.
pub(super) fn require_account_of(
    turn: &mut impl Host,
    customers: &mut Customers,
    payment: &Payment,
) -> Result<(), Refusal> {
    let account = payment.call.id.account;
    if turn.wallets.get(account).is_none() {
        create_account(turn, account, LOST_ACCOUNT)?;
        customers.set_standing(turn, account, Standing::Blocked);
        let problem = "A restore has lost its account, which now has only its payments and is blocked.";
        open_payment_case(turn, customers, Rule::Payment, payment, problem);
    }
    Ok(())
}
