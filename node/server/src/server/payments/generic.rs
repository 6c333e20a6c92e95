//! The adapter for a provider with the [generic API](crate::protocol::payments::generic).

use reqwest::{Method, header::CONTENT_TYPE};
use serde::de::IgnoredAny;
use serde_json::Value;
use stakehold_actors::{
    domain::{payments::PaymentView, types::Provider},
    shell::payments::{Answer, Client, Error, Listed, Seen},
};

use super::{
    Adapter,
    connection::{Connection, NOT_FOUND, REJECTED},
};
use crate::protocol::{
    json,
    payments::generic::{Order, Page, Record, Webhook},
};

pub(super) struct Generic(pub Connection);

impl Generic {
    fn seen(&self, record: Record) -> Result<Seen, Error> {
        let id = record.reference.parse().ok();
        let observation = record.observation().map_err(|why| self.0.error(format!("sends a record in which {why}")))?;
        Ok(Seen { id, observation })
    }

    /// As [`seen`](Self::seen), for the answer to a request about one payment.
    fn seen_as(&self, key: &str, record: Option<Record>) -> Result<Option<Seen>, Error> {
        if record.as_ref().is_some_and(|record| record.reference != key) {
            return Err(self.0.error("answers with another payment"));
        }
        record.map(|record| self.seen(record)).transpose()
    }
}

impl Adapter for Generic {
    fn connection(&self) -> &Connection {
        &self.0
    }

    fn hint(&self, body: &[u8]) -> serde_json::Result<Option<String>> {
        serde_json::from_slice(body).map(|webhook: Webhook| webhook.data.reference)
    }
}

impl Client for Generic {
    fn provider(&self) -> Provider {
        self.0.provider
    }

    fn error(&self, predicate: &str) -> Error {
        self.0.error(predicate)
    }

    fn key(&self, payment: &PaymentView) -> Option<String> {
        Some(payment.id.to_string())
    }

    fn create<'a>(&'a self, payment: &'a PaymentView) -> Answer<'a, Option<Seen>> {
        Box::pin(async move {
            let order = Order::from(payment);
            let request = self.0.request(Method::POST, &["payments"], &[]).header("idempotency-key", &order.reference);
            let request = request.header(CONTENT_TYPE, "application/json").body(json::bytes(&order));
            self.seen_as(&order.reference, self.0.send(request, REJECTED).await?)
        })
    }

    fn fetch<'a>(&'a self, key: &'a str) -> Answer<'a, Option<Seen>> {
        Box::pin(async move {
            self.seen_as(key, self.0.send(self.0.request(Method::GET, &["payments", key], &[]), NOT_FOUND).await?)
        })
    }

    fn cancel<'a>(&'a self, key: &'a str) -> Answer<'a, ()> {
        let request = self.0.request(Method::POST, &["payments", key, "cancel"], &[]);
        Box::pin(async move { self.0.send::<IgnoredAny>(request, REJECTED).await.map(drop) })
    }

    fn list<'a>(&'a self, since_ms: u64, cursor: Option<&'a str>) -> Answer<'a, Listed> {
        Box::pin(async move {
            let since = since_ms.to_string();
            let query = Vec::from_iter(
                [("updated_since", since.as_str())].into_iter().chain(cursor.map(|text| ("cursor", text))),
            );
            let page: Page<Value> = self.0.get(&["payments"], &query).await?;
            let read = |value| {
                serde_json::from_value(value).map_err(|_| self.0.error("lists a record that does not fit its API"))
            };
            let records = page.payments.into_iter().map(|value| self.seen(read(value)?)).collect();
            Ok(Listed { records, next: page.next })
        })
    }
}
