//! Stripe Checkout. A session has no PaymentIntent until the customer tries to pay, so the session's id stays the
//! deposit's id at the provider, and its PaymentIntent supplies the facts.

use std::collections::BTreeMap;

use reqwest::Method;
use serde::Deserialize;
use serde_json::Value;
use stakehold_actors::shell::payments::{Error, Seen};

use super::{
    connection::NOT_FOUND,
    stripe::{Intent, List, METADATA_KEY, Stripe},
};

/// In the metadata of a PaymentIntent that belongs to a session.
pub(super) const CHECKOUT_KEY: &str = "stakehold_checkout";
pub(super) const SESSIONS: [&str; 3] = ["v1", "checkout", "sessions"];

#[derive(Deserialize)]
pub(super) struct Session {
    id: String,
    status: String,
    url: Option<String>,
    amount_total: i64,
    currency: String,
    #[serde(default)]
    metadata: BTreeMap<String, Value>,
    payment_intent: Option<String>,
}

pub(super) fn is_session(key: &str) -> bool {
    key.starts_with("cs_")
}

/// The fields of a new session.
pub(super) fn fields(id: &str, amount: i64, currency: &str, return_url: &str) -> Vec<(String, String)> {
    let price = "line_items[0][price_data]";
    let fields = [
        ("mode".to_owned(), "payment"),
        ("success_url".into(), return_url),
        ("cancel_url".into(), return_url),
        // Otherwise the customer might pay another amount in another currency.
        ("adaptive_pricing[enabled]".into(), "false"),
        // Many accounts have it on. Stripe would then be the seller, and add tax.
        ("managed_payments[enabled]".into(), "false"),
        ("line_items[0][quantity]".into(), "1"),
        (format!("{price}[currency]"), currency),
        (format!("{price}[unit_amount]"), &amount.to_string()),
        (format!("{price}[product_data][name]"), "Deposit"),
        (format!("metadata[{METADATA_KEY}]"), id),
        (format!("payment_intent_data[metadata][{METADATA_KEY}]"), id),
        (format!("payment_intent_data[metadata][{CHECKOUT_KEY}]"), "1"),
    ];
    fields.into_iter().map(|(name, value)| (name, value.to_owned())).collect()
}

impl Stripe {
    pub(super) async fn session(&self, id: &str) -> Result<Option<Seen>, Error> {
        let request = self.0.request(Method::GET, &[&SESSIONS[..], &[id]].concat(), &[]);
        let Some(session) = self.0.send(request, NOT_FOUND).await? else { return Ok(None) };
        self.seen_in(session).await.map(Some)
    }

    pub(super) async fn session_of(&self, intent: &str) -> Result<Session, Error> {
        let mut sessions: List<Session> = self.0.get(&SESSIONS, &[("payment_intent", intent)]).await?;
        sessions.data.pop().ok_or_else(|| self.0.error("has no Checkout Session for one of its PaymentIntents"))
    }

    pub(super) async fn seen_in(&self, session: Session) -> Result<Seen, Error> {
        let intent = match &session.payment_intent {
            Some(id) => self.intent(id).await?.ok_or_else(|| self.0.error("lacks a session's PaymentIntent"))?,
            None => {
                let (amount, currency, metadata) =
                    (session.amount_total, session.currency.clone(), session.metadata.clone());
                Intent { amount, currency, metadata, ..Intent::default() }
            }
        };
        self.observed(session.applied_to(intent)).await
    }
}

impl Session {
    /// The PaymentIntent with the session's id and page. One that the customer can no longer pay counts as cancelled.
    fn applied_to(self, intent: Intent) -> Intent {
        let is_over = match &*self.status {
            "expired" => intent.status != "succeeded",
            // A method that takes days, such as a direct debit, has failed.
            "complete" => intent.status == "requires_payment_method",
            _ => false,
        };
        let status = if is_over { "canceled".into() } else { intent.status };
        Intent { id: self.id, own_id: Some(intent.id), status, client_secret: self.url, ..intent }
    }
}
