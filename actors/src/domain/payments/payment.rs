//! One payment: its status, who holds its money, and what must be done for it next.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{
    BY_STAFF, DEPOSIT_OPEN_MS, DISPUTES_MAX, Facts, NewPayment, Observation, PaymentId, PaymentKey, PaymentNumber,
    REPEAT_MS,
};
use crate::domain::types::{Flow, Minor, Provider, Reference, decimals::Currency};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum PaymentStatus {
    AwaitingApproval,
    /// The provider has not been asked, or has not created the deposit yet.
    Requested,
    /// The customer can pay.
    Open,
    /// Refunds and disputes leave this status unchanged.
    Captured,
    /// The provider may have been asked to pay.
    Sending,
    Paid,
    Failed,
    Returned,
}

impl PaymentStatus {
    pub const UNFINISHED: [Self; 4] = [Self::AwaitingApproval, Self::Requested, Self::Open, Self::Sending];

    pub fn is_unfinished(self) -> bool {
        Self::UNFINISHED.contains(&self)
    }
}

/// What the cell's leader does for an unfinished payment, the most urgent first. Each step can be repeated, also by
/// two leaders at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    /// Commit [`PaymentCommand::Send`](super::PaymentCommand::Send).
    Send,
    /// Ask the provider to create the payment, with its id as the idempotency key.
    Create,
    /// Ask the provider to cancel the deposit.
    Cancel,
    /// Commit [`PaymentCommand::Abandon`](super::PaymentCommand::Abandon).
    Abandon,
    /// Fetch the payment, and never create it.
    Fetch,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentView {
    pub number: PaymentNumber,
    pub id: PaymentId,
    pub flow: Flow,
    pub status: PaymentStatus,
    pub amount: Minor,
    pub currency: Currency,
    pub reference: Reference,
    pub provider: Provider,
    pub provider_id: Option<String>,
    /// See [`Observation::checkout`]. Only while the deposit is open.
    pub checkout: Option<String>,
    pub refunded: Minor,
    /// The sum of the disputes that are open or lost.
    pub disputed: Minor,
    pub created: Stamp,
    pub updated: Stamp,
}

impl PaymentView {
    pub fn key(&self) -> PaymentKey {
        (self.created, self.number)
    }

    /// Whether it is a withdrawal that staff pay. Its `provider` then has no meaning.
    pub fn is_by_staff(&self) -> bool {
        self.provider_id.as_deref() == Some(BY_STAFF)
    }
}

/// The ledger account that has a withdrawal's money.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Holder {
    Wallet,
    Payout,
    Provider,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Payment {
    pub number: PaymentNumber,
    pub call: NewPayment,
    pub created: Stamp,
    pub updated: Stamp,
    pub awaits_approval: bool,
    /// When a withdrawal began to be sent.
    pub sent: Option<Stamp>,
    pub provider_id: Option<String>,
    pub checkout: Option<String>,
    pub facts: Facts,
}

impl Payment {
    pub fn status(&self) -> PaymentStatus {
        let Facts { completed, failed, returned, .. } = self.facts;
        match self.call.flow {
            Flow::Deposit if completed => PaymentStatus::Captured,
            Flow::Withdrawal if returned => PaymentStatus::Returned,
            Flow::Withdrawal if completed => PaymentStatus::Paid,
            Flow::Deposit | Flow::Withdrawal if failed => PaymentStatus::Failed,
            Flow::Deposit if self.provider_id.is_some() => PaymentStatus::Open,
            Flow::Withdrawal if self.sent.is_some() => PaymentStatus::Sending,
            Flow::Withdrawal if self.awaits_approval => PaymentStatus::AwaitingApproval,
            Flow::Deposit | Flow::Withdrawal => PaymentStatus::Requested,
        }
    }

    #[must_use]
    pub fn for_staff(self) -> Self {
        Self { provider_id: Some(BY_STAFF.into()), ..self }
    }

    pub fn is_by_staff(&self) -> bool {
        self.provider_id.as_deref() == Some(BY_STAFF)
    }

    /// For a withdrawal.
    pub fn holder(&self) -> Holder {
        match self.status() {
            PaymentStatus::Paid => Holder::Provider,
            status if status.is_unfinished() => Holder::Payout,
            _ => Holder::Wallet,
        }
    }

    /// Whether the provider has not acknowledged a withdrawal in the time for which it may be repeated.
    pub fn is_overdue(&self, now: Stamp) -> bool {
        self.provider_id.is_none() && self.sent.is_some_and(|sent| now >= sent.saturating_add(REPEAT_MS))
    }

    /// `is_allowed` says whether the account may still make such a payment.
    pub fn next_step(&self, now: Stamp, is_allowed: impl FnOnce() -> bool) -> Option<Step> {
        let is_fresh = now < self.created.saturating_add(DEPOSIT_OPEN_MS);
        match (self.call.flow, self.status()) {
            (Flow::Deposit, PaymentStatus::Requested) => {
                Some(if is_fresh && is_allowed() { Step::Create } else { Step::Abandon })
            }
            (_, PaymentStatus::Open) => Some(if is_fresh && is_allowed() { Step::Fetch } else { Step::Cancel }),
            (Flow::Withdrawal, PaymentStatus::Requested) => is_allowed().then_some(Step::Send),
            (_, PaymentStatus::Sending) if self.provider_id.is_some() || self.is_overdue(now) => Some(Step::Fetch),
            (_, PaymentStatus::Sending) => Some(Step::Create),
            _ => None,
        }
    }

    /// The payment after the observation, or what the observation contradicts.
    pub fn observing(&self, now: Stamp, seen: &Observation) -> Result<Self, &'static str> {
        let facts = self.facts.merged(&seen.facts);
        let differences = [
            ("provider", seen.provider != self.call.provider),
            ("provider's id", self.provider_id.as_ref().is_some_and(|known| *known != seen.provider_id)),
            ("direction", seen.flow != self.call.flow),
            ("amount", seen.amount != self.call.amount),
            ("currency", seen.currency != self.call.currency),
            ("number of disputes", facts.disputes.len() > DISPUTES_MAX),
        ];
        if let Some((what, _)) = differences.into_iter().find(|(_, differs)| *differs) {
            return Err(what);
        }
        // A restored exchange can learn of a payout that it does not remember having sent.
        let sent = self.sent.or((self.call.flow == Flow::Withdrawal).then_some(now));
        let mut next = Self { provider_id: Some(seen.provider_id.clone()), sent, facts, ..self.clone() };
        next.checkout = next.checkout.take().or_else(|| seen.checkout.clone());
        if next.status() != PaymentStatus::Open {
            next.checkout = None;
        }
        Ok(next)
    }

    pub fn view(&self) -> PaymentView {
        let NewPayment { id, flow, amount, ref reference, provider, currency, .. } = self.call;
        PaymentView {
            number: self.number,
            id,
            flow,
            status: self.status(),
            amount,
            currency,
            reference: reference.clone(),
            provider,
            provider_id: self.provider_id.clone(),
            checkout: self.checkout.clone(),
            refunded: self.facts.refunded,
            disputed: self.facts.disputed(),
            created: self.created,
            updated: self.updated,
        }
    }
}
