//! The JSON of the generic provider's API, which `docs/operations/payments.md` specifies.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    payments::{self, Facts, Observation, PaymentView},
    types::{Flow, Minor, Provider, decimals::Currency},
};

/// The body of `POST /payments`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// The exchange's id of the payment.
    pub reference: String,
    pub flow: Flow,
    pub account: u64,
    pub amount: Minor,
    pub currency: String,
}

impl From<&PaymentView> for Order {
    fn from(payment: &PaymentView) -> Self {
        let PaymentView { id, flow, amount, currency, .. } = *payment;
        Self { reference: id.to_string(), flow, account: id.account.0, amount, currency: currency.to_string() }
    }
}

/// The provider's record of a payment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub id: String,
    pub reference: String,
    pub flow: Flow,
    pub amount: Minor,
    pub currency: String,
    pub status: Status,
    #[serde(default)]
    pub checkout_url: Option<String>,
    #[serde(default)]
    pub refunded: Minor,
    #[serde(default)]
    pub disputes: Vec<Dispute>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Status {
    Pending,
    Succeeded,
    Failed,
    Returned,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dispute {
    pub id: String,
    pub amount: Minor,
    /// Whether the exchange has won it.
    #[serde(default)]
    pub won: bool,
}

/// The response to `GET /payments`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Page<R = Record> {
    pub payments: Vec<R>,
    #[serde(default)]
    pub next: Option<String>,
}

/// The part of a webhook that the exchange reads.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Webhook {
    pub data: Hint,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Hint {
    #[serde(default)]
    pub reference: Option<String>,
}

impl Record {
    /// # Errors
    /// The field that cannot be used.
    pub fn observation(self) -> Result<Observation, String> {
        // The console shows it as a link.
        if self.checkout_url.as_ref().is_some_and(|url| !url.starts_with("https://") && !url.starts_with("http://")) {
            return Err("`checkout_url` is not an HTTP URL".into());
        }
        let dispute = |Dispute { id, amount, won }| (id, payments::Dispute { amount, won });
        let observation = Observation {
            provider: Provider::Generic,
            provider_id: self.id,
            flow: self.flow,
            amount: self.amount,
            currency: Currency::new(&self.currency).ok_or("`currency` is not three letters")?,
            checkout: self.checkout_url,
            facts: Facts {
                completed: matches!(self.status, Status::Succeeded | Status::Returned),
                failed: self.status == Status::Failed,
                returned: self.status == Status::Returned,
                refunded: self.refunded,
                disputes: self.disputes.into_iter().map(dispute).collect(),
            },
        };
        observation.validate().map(|()| observation).map_err(|invalid| invalid.to_string())
    }
}
