//! Payments through a provider as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    containers::paging::Paged,
    payments::{PaymentKey, PaymentNumber, PaymentStatus, PaymentView},
    types::{Flow, Minor, Provider, Reference, decimals::Currency},
};
use utoipa::ToSchema;

use super::{all, named};

/// A deposit through a provider, or a withdrawal that a provider or staff pay.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Payment {
    pub payment: u64,
    pub account: u64,
    /// The payment's name at the provider and in the journal.
    pub id: String,
    #[schema(value_type = named::PaymentFlow)]
    pub flow: Flow,
    #[schema(value_type = named::PaymentStatus)]
    pub status: PaymentStatus,
    pub amount: i64,
    pub currency: String,
    #[schema(value_type = named::Reference)]
    pub reference: Reference,
    #[schema(value_type = named::Provider)]
    pub provider: Provider,
    /// The provider's own id, once it has answered.
    pub provider_id: Option<String>,
    /// While a deposit is open: the URL at which to pay it, or the client secret for Stripe.js. Staff do not see it.
    pub checkout: Option<String>,
    pub refunded: i64,
    /// The sum of the disputes that are open or lost.
    pub disputed: i64,
    pub created: u64,
    pub updated: u64,
    /// Whether staff pay this withdrawal. `provider` and `provider_id` then have no meaning.
    #[serde(default)]
    pub by_staff: bool,
}

impl From<PaymentView> for Payment {
    fn from(view: PaymentView) -> Self {
        Self {
            by_staff: view.is_by_staff(),
            payment: view.number.0,
            account: view.id.account.0,
            id: view.id.to_string(),
            flow: view.flow,
            status: view.status,
            amount: view.amount.0,
            currency: view.currency.to_string(),
            reference: view.reference,
            provider: view.provider,
            provider_id: view.provider_id,
            checkout: view.checkout,
            refunded: view.refunded.0,
            disputed: view.disputed.0,
            created: view.created,
            updated: view.updated,
        }
    }
}

impl TryFrom<Payment> for PaymentView {
    type Error = &'static str;

    fn try_from(json: Payment) -> Result<Self, Self::Error> {
        Ok(Self {
            number: PaymentNumber(json.payment),
            id: json.id.parse()?,
            flow: json.flow,
            status: json.status,
            amount: Minor(json.amount),
            currency: Currency::new(&json.currency).ok_or("a currency is three letters")?,
            reference: json.reference,
            provider: json.provider,
            provider_id: json.provider_id,
            checkout: json.checkout,
            refunded: Minor(json.refunded),
            disputed: Minor(json.disputed),
            created: json.created,
            updated: json.updated,
        })
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Payments {
    /// Newest first. A page can be short before the list ends.
    pub payments: Vec<Payment>,
    /// The cursor of the next page.
    pub next: Option<String>,
}

impl From<Paged<PaymentView, PaymentKey>> for Payments {
    fn from(page: Paged<PaymentView, PaymentKey>) -> Self {
        Self { payments: all(page.items), next: page.next.map(cursor) }
    }
}

pub fn cursor((created, number): PaymentKey) -> String {
    format!("{created}.{number}")
}

pub fn parse_cursor(text: &str) -> Result<PaymentKey, &'static str> {
    let key = |(created, number): (&str, &str)| Some((created.parse().ok()?, PaymentNumber(number.parse().ok()?)));
    text.trim().split_once('.').and_then(key).ok_or("it is not the `next` of a page of payments")
}

/// The cluster's only currency.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterCurrency {
    /// An ISO 4217 code.
    pub currency: String,
    /// Decimal places between the currency's unit and the minor unit of all amounts. With 2, 1000 is 10.00.
    #[schema(maximum = 4)]
    pub decimals: u8,
}

/// The providers that take new payments.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct PaymentProviders {
    #[schema(value_type = Option<named::Provider>)]
    pub deposits: Option<Provider>,
    #[schema(value_type = Option<named::Provider>)]
    pub withdrawals: Option<Provider>,
    pub currency: Option<String>,
    /// Whether staff pay the withdrawals that no provider pays.
    #[serde(default)]
    pub staff_payouts: bool,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReconcilePayments {
    /// How far back to compare. Unfinished payments are compared whatever their age. Defaults to 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 400)]
    pub days: Option<u32>,
}

/// One comparison of the exchange's payments with the providers' records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PaymentReconciliation {
    pub started: u64,
    /// Null while it runs.
    pub finished: Option<u64>,
    pub days: u32,
    /// Records that were read from the providers.
    pub compared: u64,
    /// Payments that a restore had lost, and that are now booked.
    #[serde(default)]
    pub booked: u64,
    /// Payments that only a provider knows. The first 100 have a case, and so has every payout of an account.
    pub only_at_provider: u64,
    /// Payments that their provider does not know. Each has a case.
    pub only_at_exchange: u64,
    /// Records with another amount, currency or id than their payment. Each has a case.
    pub mismatched: u64,
    /// Why it is incomplete.
    pub error: Option<String>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LatestReconciliation {
    /// The latest on this node since it started.
    pub reconciliation: Option<PaymentReconciliation>,
}

/// A provider's event. The exchange reads only which payment it names, and fetches that from the provider.
#[derive(Debug, Deserialize, ToSchema)]
pub struct WebhookEvent {}
