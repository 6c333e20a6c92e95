//! What the node needs from a payment provider.

use futures::future::BoxFuture;
use stakehold_actors::domain::payments::{Observation, PaymentId, PaymentView};

use super::{Error, connection::Connection};

/// A provider's record, which has passed [`Observation::validate`].
#[derive(Clone, Debug)]
pub(super) struct Seen {
    /// `None` if the record carries no id of the exchange's form.
    pub id: Option<PaymentId>,
    pub observation: Observation,
}

/// One page of a provider's list.
pub(super) struct Listed {
    /// A record that cannot be read does not hide the others.
    pub records: Vec<Result<Seen, Error>>,
    pub next: Option<String>,
}

pub(super) type Answer<'a, T> = BoxFuture<'a, Result<T, Error>>;

pub(super) trait Adapter: Send + Sync {
    fn connection(&self) -> &Connection;

    /// The key by which the provider finds the payment, if there is one yet.
    fn key(&self, payment: &PaymentView) -> Option<String>;

    /// The key in a webhook's body. `None` for an event that is about no payment.
    fn hint(&self, body: &[u8]) -> serde_json::Result<Option<String>>;

    /// Creates the payment under its idempotency key. `None` if the provider rejects the request.
    fn create<'a>(&'a self, payment: &'a PaymentView) -> Answer<'a, Option<Seen>>;

    /// `None` if the provider does not know the key.
    fn fetch<'a>(&'a self, key: &'a str) -> Answer<'a, Option<Seen>>;

    /// Asks to cancel a deposit. Only a later fetch tells whether it was paid first.
    fn cancel<'a>(&'a self, key: &'a str) -> Answer<'a, ()>;

    /// The records that have changed since that time.
    fn list<'a>(&'a self, since_ms: u64, cursor: Option<&'a str>) -> Answer<'a, Listed>;
}
