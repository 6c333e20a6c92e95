//! The adapter for Stripe. A deposit is a PaymentIntent or a [`checkout`] session with one, and its latest charge has the refunds and disputes.

use std::collections::{BTreeMap, BTreeSet};

use reqwest::{Method, header::CONTENT_TYPE};
use serde::{
    Deserialize,
    de::{DeserializeOwned, IgnoredAny},
};
use serde_json::Value;
use stakehold_actors::{
    domain::{
        payments::{self, Facts, Observation, PaymentView, is_plain_id},
        types::{
            Flow, Minor, Provider,
            decimals::{Currency, Decimals},
        },
    },
    shell::payments::{Answer, Client, Error, Listed, Seen},
};

use stakehold_raft::seam::Clock as _;

use super::{
    Adapter,
    checkout::{self, CHECKOUT_KEY, SESSIONS, is_session},
    connection::{Connection, Failure, NOT_FOUND, REJECTED},
};
use crate::sys::world::SystemClock;

/// Without it, the shape of a response depends on a setting of the Stripe account.
pub(super) const API_VERSION: &str = "2026-12-16.endive";
/// The key of a PaymentIntent's metadata that holds the exchange's id.
pub(super) const METADATA_KEY: &str = "stakehold_payment";
/// The list has the new PaymentIntents, and then those that these resources name. A cursor within a resource begins with
/// its name and a colon.
const REVERSALS: [&str; 3] = ["events", "refunds", "disputes"];
/// Stripe keeps events for 30 days. Only a longer period needs the other two resources.
const EVENTS_KEPT_S: u64 = 29 * 24 * 3_600;

/// The currencies that Stripe counts without decimals, and with three. It counts ISK and UGX with two, and MGA with none,
/// unlike ISO 4217. See <https://docs.stripe.com/currencies>.
const WHOLE_CURRENCIES: &str = "BIF CLP DJF GNF JPY KMF KRW MGA PYG RWF VND VUV XAF XOF XPF";
const THOUSANDTH_CURRENCIES: &str = "BHD JOD KWD OMR TND";

/// With the address to which Stripe Checkout returns, if new deposits use it.
pub(super) struct Stripe(pub Connection, pub Option<String>);

/// Converts between the exchange's minor units and Stripe's.
#[derive(Clone, Copy)]
struct Scale {
    ours: i64,
    theirs: i64,
}

impl Scale {
    fn of(currency: Currency) -> Self {
        let theirs = match currency.to_string() {
            code if WHOLE_CURRENCIES.contains(&code) => 1,
            code if THOUSANDTH_CURRENCIES.contains(&code) => 1_000,
            _ => 100,
        };
        Self { ours: Decimals::of(currency).unit(), theirs }
    }

    /// `None` if Stripe cannot charge exactly this amount.
    fn outgoing(self, amount: Minor) -> Option<i64> {
        amount.0.checked_mul(self.theirs).filter(|scaled| scaled % self.ours == 0).map(|scaled| scaled / self.ours)
    }

    fn incoming(self, amount: i64) -> Minor {
        Minor(amount.saturating_mul(self.ours) / self.theirs)
    }
}

#[derive(Default, Deserialize)]
pub(super) struct Intent {
    pub id: String,
    pub created: u64,
    pub status: String,
    pub amount: i64,
    pub amount_received: Option<i64>,
    pub currency: String,
    pub client_secret: Option<String>,
    #[serde(default)]
    pub metadata: BTreeMap<String, Value>,
    pub latest_charge: Option<Charge>,
    /// Its own id, where `id` has become that of its session.
    #[serde(skip)]
    pub own_id: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Charge {
    amount_refunded: i64,
    #[serde(default)]
    disputed: bool,
}

#[derive(Deserialize)]
struct Dispute {
    id: String,
    amount: i64,
    status: String,
    balance_transactions: Option<Vec<BalanceTransaction>>,
}

/// A change of the balance at Stripe, without its fee, in the currency in which the Stripe account settles.
#[derive(Deserialize)]
struct BalanceTransaction {
    amount: i64,
    currency: Option<String>,
}

impl Dispute {
    /// What Stripe has withdrawn and not reinstated, in the charge's currency. `None` if it has moved nothing, as for an
    /// inquiry.
    fn withheld(&self, currency: &str) -> Option<i64> {
        let Some(moves) = &self.balance_transactions else {
            // An imitation of Stripe may lack the list.
            let is_won = matches!(&*self.status, "won" | "prevented");
            return (!self.status.starts_with("warning_")).then_some(if is_won { 0 } else { self.amount });
        };
        let withheld = if moves.iter().all(|one| one.currency.as_deref().is_none_or(|own| own == currency)) {
            moves.iter().fold(0_i64, |sum, one| sum.saturating_sub(one.amount))
        } else {
            // The exchange rate changes between a withdrawal and its reinstatement, so only their number tells.
            self.amount.saturating_mul(-moves.iter().map(|one| one.amount.signum()).sum::<i64>())
        };
        moves.iter().any(|one| one.amount != 0).then_some(withheld.max(0).min(self.amount))
    }
}

/// An event, a refund or a dispute.
#[derive(Deserialize)]
struct Event {
    id: String,
    payment_intent: Option<String>,
    #[serde(default)]
    created: u64,
    #[serde(default, rename = "type")]
    kind: String,
    #[serde(default)]
    data: Value,
}

/// Newest first.
#[derive(Deserialize)]
pub(super) struct List<T> {
    pub data: Vec<T>,
    has_more: bool,
}

impl Event {
    /// The PaymentIntent or session that the event's object is, or the PaymentIntent that it belongs to.
    fn intent(&self) -> Option<&str> {
        let object = &self.data["object"];
        let field = if matches!(object["object"].as_str(), Some("payment_intent" | "checkout.session")) {
            "id"
        } else {
            "payment_intent"
        };
        self.payment_intent.as_deref().or(object[field].as_str())
    }
}

impl Stripe {
    async fn seen(&self, intent: Intent) -> Result<Seen, Error> {
        if !intent.metadata.contains_key(CHECKOUT_KEY) {
            return self.observed(intent).await;
        }
        // This copy is older than the session will be, so it is read again.
        self.seen_in(self.session_of(&intent.id).await?).await
    }

    pub(super) async fn intent(&self, id: &str) -> Result<Option<Intent>, Error> {
        let request = self.0.request(Method::GET, &["v1", "payment_intents", id], &[("expand[]", "latest_charge")]);
        self.0.send(request, NOT_FOUND).await
    }

    pub(super) async fn observed(&self, intent: Intent) -> Result<Seen, Error> {
        let currency = Currency::new(&intent.currency).ok_or_else(|| self.0.error("sends an unknown currency"))?;
        let scale = Scale::of(currency);
        let is_captured = intent.status == "succeeded";
        let mut facts = Facts { completed: is_captured, failed: intent.status == "canceled", ..Facts::default() };
        if let Some(charge) = intent.latest_charge.filter(|_| is_captured) {
            facts.refunded = scale.incoming(charge.amount_refunded);
            if charge.disputed {
                let query = [("payment_intent", intent.own_id.as_deref().unwrap_or(&intent.id)), ("limit", "100")];
                let disputes: List<Dispute> = self.0.get(&["v1", "disputes"], &query).await?;
                for dispute in disputes.data {
                    let Some(withheld) = dispute.withheld(&intent.currency) else { continue };
                    let won = withheld == 0;
                    let amount = scale.incoming(if won { dispute.amount } else { withheld });
                    facts.disputes.insert(dispute.id, payments::Dispute { amount, won });
                }
            }
        }
        let observation = Observation {
            provider: Provider::Stripe,
            provider_id: intent.id,
            flow: Flow::Deposit,
            amount: scale.incoming(intent.amount_received.filter(|_| is_captured).unwrap_or(intent.amount)),
            currency,
            // A debit can take days, in which the customer must not be asked to pay again.
            checkout: intent.client_secret.filter(|_| intent.status != "processing"),
            facts,
        };
        observation.validate().map_err(|why| self.0.error(format!("sends a record in which {why}")))?;
        Ok(Seen { id: intent.metadata.get(METADATA_KEY).and_then(|id| id.as_str()?.parse().ok()), observation })
    }

    async fn seen_if(&self, intent: Option<Intent>) -> Result<Option<Seen>, Error> {
        let Some(intent) = intent else { return Ok(None) };
        self.seen(intent).await.map(Some)
    }

    /// The items of one page that are not older than `since_s`, and the id after which more of them follow.
    async fn page<T: DeserializeOwned>(
        &self,
        (resource, expand): (&str, Option<&str>),
        since_s: u64,
        after: Option<&str>,
        place: fn(&T) -> (u64, &String),
    ) -> Result<(Vec<T>, Option<String>), Error> {
        let query = [("limit", Some("100")), ("starting_after", after), ("expand[]", expand)];
        let query = Vec::from_iter(query.into_iter().filter_map(|(name, value)| Some((name, value?))));
        let List::<T> { mut data, has_more } = self.0.get(&["v1", resource], &query).await?;
        let last = data.last().map(place).filter(|(created, _)| has_more && *created >= since_s);
        let next = last.map(|(_, id)| id.clone());
        data.retain(|item| place(item).0 >= since_s);
        Ok((data, next))
    }

    async fn new_intents(&self, since_s: u64, after: Option<&str>) -> Result<Listed, Error> {
        let resource = ("payment_intents", Some("data.latest_charge"));
        let (intents, next) =
            self.page(resource, since_s, after, |intent: &Intent| (intent.created, &intent.id)).await?;
        let mut records = Vec::new();
        for intent in intents {
            records.push(self.seen(intent).await);
        }
        Ok(Listed { records, next: next.or(Some(format!("{}:", REVERSALS[0]))) })
    }

    async fn reversed_intents(&self, resource: &str, since_s: u64, after: Option<&str>) -> Result<Listed, Error> {
        let (events, next) =
            self.page((resource, None), since_s, after, |event: &Event| (event.created, &event.id)).await?;
        let is_reversal = |kind: &str| resource != REVERSALS[0] || kind.contains("refund") || kind.contains("dispute");
        let reversals = events.iter().filter(|event| is_reversal(&event.kind));
        let intents: BTreeSet<&str> = reversals.filter_map(Event::intent).filter(|id| is_plain_id(id)).collect();
        let mut records = Vec::new();
        for intent in intents {
            records.extend(self.fetch(intent).await.transpose());
        }
        let is_long = since_s + EVENTS_KEPT_S < SystemClock::default().now_ms() / 1_000;
        let following = REVERSALS.iter().skip_while(|name| **name != resource).nth(1).filter(|_| is_long);
        let next = next.map(|id| format!("{resource}:{id}")).or(following.map(|name| format!("{name}:")));
        Ok(Listed { records, next })
    }
}

impl Adapter for Stripe {
    fn connection(&self) -> &Connection {
        &self.0
    }

    fn hint(&self, body: &[u8]) -> serde_json::Result<Option<String>> {
        serde_json::from_slice(body).map(|event: Event| event.intent().map(String::from))
    }
}

impl Client for Stripe {
    fn provider(&self) -> Provider {
        self.0.provider
    }

    fn error(&self, predicate: &str) -> Error {
        self.0.error(predicate)
    }

    fn key(&self, payment: &PaymentView) -> Option<String> {
        payment.provider_id.clone()
    }

    fn create<'a>(&'a self, payment: &'a PaymentView) -> Answer<'a, Option<Seen>> {
        let Some(amount) = Scale::of(payment.currency).outgoing(payment.amount) else {
            return Box::pin(std::future::ready(Ok(None)));
        };
        let (id, currency) = (payment.id.to_string(), payment.currency.to_string().to_lowercase());
        let (path, fields): (&[&str], _) = match &self.1 {
            Some(return_url) => (&SESSIONS, checkout::fields(&id, amount, &currency, return_url)),
            None => {
                let names = ["amount".into(), "currency".into(), format!("metadata[{METADATA_KEY}]")];
                (
                    &["v1", "payment_intents"],
                    names.into_iter().zip([amount.to_string(), currency, id.clone()]).collect(),
                )
            }
        };
        let body = self.0.form(&Vec::from_iter(fields.iter().map(|(name, value)| (&**name, &**value))));
        let request = self.0.request(Method::POST, path, &[]).header("idempotency-key", id);
        let request = request.header(CONTENT_TYPE, "application/x-www-form-urlencoded").body(body);
        Box::pin(async move {
            let unfit = |_| self.0.error("sends a response that does not fit its API");
            match self.0.call(request).await? {
                Ok(made) if self.1.is_some() => {
                    self.seen_in(serde_json::from_value(made).map_err(unfit)?).await.map(Some)
                }
                Ok(made) => self.seen(serde_json::from_value(made).map_err(unfit)?).await.map(Some),
                // A stored error would be repeated for a day. If it left a PaymentIntent, no customer can pay that.
                Err(failure) if REJECTED.contains(&failure.status) || failure.is_replayed => {
                    let (status, Failure { code, kind, request, .. }) = (failure.status.as_u16(), failure);
                    tracing::warn!(payment = %payment.id, status, code, r#type = kind, request_id = request, "Stripe has refused a deposit");
                    Ok(None)
                }
                Err(failure) => Err(self.0.unexpected(failure)),
            }
        })
    }

    fn fetch<'a>(&'a self, key: &'a str) -> Answer<'a, Option<Seen>> {
        Box::pin(async move {
            if is_session(key) { self.session(key).await } else { self.seen_if(self.intent(key).await?).await }
        })
    }

    fn cancel<'a>(&'a self, key: &'a str) -> Answer<'a, ()> {
        let path = if is_session(key) {
            [&SESSIONS[..], &[key, "expire"]].concat()
        } else {
            vec!["v1", "payment_intents", key, "cancel"]
        };
        let request = self.0.request(Method::POST, &path, &[]);
        Box::pin(async move { self.0.send::<IgnoredAny>(request, REJECTED).await.map(drop) })
    }

    fn list<'a>(&'a self, since_ms: u64, cursor: Option<&'a str>) -> Answer<'a, Listed> {
        match cursor.and_then(|cursor| cursor.split_once(':')).filter(|(resource, _)| REVERSALS.contains(resource)) {
            Some((resource, after)) => {
                Box::pin(self.reversed_intents(resource, since_ms / 1_000, Some(after).filter(|id| !id.is_empty())))
            }
            None => Box::pin(self.new_intents(since_ms / 1_000, cursor)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_converted_where_stripe_differs_from_iso_4217() {
        let scale = |code| Scale::of(Currency::new(code).unwrap());
        for (code, theirs) in [("GBP", 500), ("JPY", 500), ("KWD", 500), ("ISK", 50_000), ("UGX", 50_000), ("MGA", 5)] {
            assert_eq!((scale(code).outgoing(Minor(500)), scale(code).incoming(theirs)), (Some(theirs), Minor(500)));
        }
        assert_eq!(scale("MGA").outgoing(Minor(550)), None);
    }

    #[test]
    fn a_dispute_withholds_what_its_balance_transactions_have_moved() {
        let cases: [(&str, &str, &[i64], _); _] = [
            ("warning_needs_response", "gbp", &[], None),
            ("lost", "gbp", &[], None),
            ("prevented", "gbp", &[-4_000], Some(4_000)),
            ("won", "gbp", &[-4_000], Some(4_000)),
            ("lost", "gbp", &[-4_000, 1_500], Some(2_500)),
            ("lost", "gbp", &[-4_000, 4_000], Some(0)),
            ("needs_response", "eur", &[-4_700], Some(4_000)),
            ("won", "eur", &[-4_700, 4_650], Some(0)),
        ];
        for (status, currency, moves, withheld) in cases {
            let moves = moves.iter().map(|&amount| BalanceTransaction { amount, currency: Some(currency.into()) });
            let balance_transactions = Some(moves.collect());
            let dispute = Dispute { id: "dp_1".into(), amount: 4_000, status: status.into(), balance_transactions };
            assert_eq!(dispute.withheld("gbp"), withheld, "{status} in {currency}");
        }
    }
}
