//! Reads of payments.

use stakehold_raft::machine::Stamp;

use super::{
    Observation, Payment, PaymentId, PaymentKey, PaymentNumber, PaymentQuery, PaymentStatus, PaymentView, Payments,
    Step, limits::owes,
};
use crate::domain::{
    base::Base,
    containers::paging::Paged,
    customers::Customers,
    types::{AccountId, Flow, Reference},
};

impl Payments {
    pub(super) fn own_payment(&self, account: AccountId, number: PaymentNumber) -> Option<&Payment> {
        self.get(number).filter(|payment| payment.call.id.account == account)
    }

    pub fn payment(&self, account: AccountId, number: PaymentNumber) -> Option<PaymentView> {
        self.own_payment(account, number).map(Payment::view)
    }

    pub fn payment_by_id(&self, id: PaymentId) -> Option<PaymentView> {
        self.by_id(id).map(Payment::view)
    }

    pub fn payment_by_reference(&self, account: AccountId, reference: &Reference) -> Option<PaymentView> {
        self.of_account(account).find(|payment| payment.call.reference == *reference).map(Payment::view)
    }

    pub(crate) fn find_payments(&self, base: &Base, query: &PaymentQuery) -> Paged<PaymentView, PaymentKey> {
        self.find(base.id, query)
    }

    pub(crate) fn has_observed(&self, base: &Base, id: PaymentId, seen: &Observation) -> bool {
        self.by_id(id).is_some_and(|payment| self.observing(base, 0, payment, seen).as_ref() == Ok(payment))
    }

    pub(crate) fn payment_steps(
        &self,
        base: &Base,
        customers: &Customers,
        now: Stamp,
    ) -> impl Iterator<Item = (Step, PaymentView)> {
        self.unfinished().filter(|payment| !payment.is_by_staff()).filter_map(move |payment| {
            // A debtor's withdrawal fails in spite of a hold, so that it pays the debt.
            let repays = || payment.call.flow == Flow::Withdrawal && owes(base, payment.call.id.account);
            let fits =
                || payment.call.flow == Flow::Withdrawal || self.fits_deposit_limit(base, customers, now, payment);
            let step =
                payment.next_step(now, || self.check_allowed(customers, now, payment).is_ok() && fits() || repays())?;
            Some((step, payment.view()))
        })
    }

    /// The status and the time of the last change of each unfinished payment.
    pub fn unfinished_payments(&self) -> impl Iterator<Item = (PaymentStatus, Stamp)> {
        self.unfinished().map(|payment| (payment.status(), payment.updated))
    }
}
