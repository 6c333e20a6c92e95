//! What the driver needs from a payment provider.

use futures::future::BoxFuture;

use crate::{
    api::ApiError,
    domain::{
        payments::{Observation, PaymentId, PaymentView},
        types::Provider,
    },
};

/// Why a step must be repeated. It never means that the payment has failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("The provider `{}` {}.", .0.name(), .1)]
    Provider(Provider, String),
    #[error(transparent)]
    Exchange(#[from] ApiError),
}

/// A provider's record, which has passed [`Observation::validate`].
#[derive(Clone, Debug)]
pub struct Seen {
    /// `None` if the record carries no id of the exchange's form.
    pub id: Option<PaymentId>,
    pub observation: Observation,
}

/// One page of a provider's list.
#[derive(Debug)]
pub struct Listed {
    /// A record that cannot be read does not hide the others.
    pub records: Vec<Result<Seen, Error>>,
    pub next: Option<String>,
}

pub type Answer<'a, T> = BoxFuture<'a, Result<T, Error>>;

pub trait Client: Send + Sync {
    fn provider(&self) -> Provider;

    /// Counts a failure. `predicate` says what the provider does.
    fn error(&self, predicate: &str) -> Error;

    /// The key by which the provider finds the payment, if there is one yet.
    fn key(&self, payment: &PaymentView) -> Option<String>;

    /// Creates the payment under its idempotency key. `None` if the provider rejects the request.
    fn create<'a>(&'a self, payment: &'a PaymentView) -> Answer<'a, Option<Seen>>;

    /// `None` if the provider does not know the key.
    fn fetch<'a>(&'a self, key: &'a str) -> Answer<'a, Option<Seen>>;

    /// Asks to cancel a deposit. Only a later fetch tells whether it was paid first.
    fn cancel<'a>(&'a self, key: &'a str) -> Answer<'a, ()>;

    /// The records that have changed since that time.
    fn list<'a>(&'a self, since_ms: u64, cursor: Option<&'a str>) -> Answer<'a, Listed>;
}
