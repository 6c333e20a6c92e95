//! What a provider says about a payment.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::domain::types::{
    Flow, Minor, Provider,
    decimals::Currency,
    validation::{self, InvalidField},
};

/// Disputes per payment.
pub const DISPUTES_MAX: usize = 32;
const PROVIDER_ID_BYTES_MAX: usize = 128;
const CHECKOUT_CHARS_MAX: usize = 2_048;

/// The provider's record of a payment, fetched at some time. It may be older than an earlier one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    pub provider: Provider,
    pub provider_id: String,
    pub flow: Flow,
    pub amount: Minor,
    pub currency: Currency,
    /// What the customer needs to pay a deposit: a URL, or Stripe's client secret.
    pub checkout: Option<String>,
    pub facts: Facts,
}

/// Everything that has ever been true of a payment. Merging two is commutative, associative and idempotent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Facts {
    /// The deposit was captured, or the withdrawal paid. This outweighs `failed`.
    pub completed: bool,
    pub failed: bool,
    /// The withdrawal has come back. This outweighs `completed`.
    pub returned: bool,
    /// The sum of a deposit's refunds.
    pub refunded: Minor,
    /// A deposit's disputes, by the provider's id.
    pub disputes: BTreeMap<String, Dispute>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dispute {
    pub amount: Minor,
    /// Whether the exchange has won it.
    pub won: bool,
}

impl Facts {
    #[must_use]
    pub fn merged(&self, other: &Self) -> Self {
        let mut disputes = self.disputes.clone();
        for (id, new) in &other.disputes {
            let known = disputes.entry(id.clone()).or_insert(*new);
            *known = Dispute { amount: known.amount.max(new.amount), won: known.won || new.won };
        }
        Self {
            completed: self.completed || other.completed,
            failed: self.failed || other.failed,
            returned: self.returned || other.returned,
            refunded: self.refunded.max(other.refunded),
            disputes,
        }
    }

    /// The sum of the disputes that are open or lost.
    pub fn disputed(&self) -> Minor {
        self.disputes.values().filter(|dispute| !dispute.won).map(|dispute| dispute.amount).sum()
    }

    /// What the wallet is due from a deposit of `amount`: as captured, after its refunds, and after its disputes too.
    pub(crate) fn due(&self, amount: Minor) -> [Minor; 3] {
        let captured = if self.completed { amount } else { Minor::ZERO };
        [captured, (captured - self.refunded).or_zero(), (captured - self.refunded - self.disputed()).or_zero()]
    }
}

impl Observation {
    /// # Errors
    /// The first field that breaks a limit.
    pub fn validate(&self) -> Result<(), InvalidField> {
        let amount = |field, amount: Minor| validation::within(field, amount.0, 0..=Minor::MAX_AMOUNT.0);
        validate_id("id", &self.provider_id)?;
        amount("amount", self.amount)?;
        amount("refunded", self.facts.refunded)?;
        self.checkout.iter().try_for_each(|text| validation::line("checkout", text, CHECKOUT_CHARS_MAX))?;
        validation::entries("disputes", self.facts.disputes.len(), DISPUTES_MAX)?;
        let mut disputes = self.facts.disputes.iter();
        disputes.try_for_each(|(id, dispute)| validate_id("disputes", id).and(amount("disputes", dispute.amount)))
    }
}

/// A provider's ids appear in URLs and in cases, so they are limited to characters that need no escaping.
pub fn is_plain_id(id: &str) -> bool {
    (1..=PROVIDER_ID_BYTES_MAX).contains(&id.len())
        && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
}

fn validate_id(field: &str, id: &str) -> Result<(), InvalidField> {
    let problem = format_args!("must be 1 to {PROVIDER_ID_BYTES_MAX} letters, digits, `_` or `-`");
    validation::require(is_plain_id(id), field, problem)
}
