//! The JSON bodies of the HTTP API. Amounts are in minor units, prices in hundredths, and times in milliseconds since
//! the Unix epoch. Server and client share these types, and their doc comments become OpenAPI descriptions. A body
//! that only carries a request's arguments may stand beside its [endpoint](super::endpoints) instead.
//!
//! - [`accounts`]: wallets, statements and tokens.
//! - [`payments`]: deposits and withdrawals through a provider.
//! - [`logins`]: passwords, keys, sessions and profiles.
//! - [`sign_in`], [`factors`]: logging in, and second factors.
//! - [`site`], [`people`]: public pages and registration; identities, personal data and the statement in words.
//! - [`staff`], [`acts`]: staff and the policy; acts and approvals.
//! - [`protection`], [`cases`]: limits and exclusion; suspected fraud.
//! - [`markets`], [`new_market`]: definitions and results.
//! - [`catalogue`]: sporting events, and updates of markets.
//! - [`market_list`], [`browse`]: lists of markets.
//! - [`market_data`]: depth, positions, price history and trades.
//! - [`cleared`]: results in settled markets.
//! - [`books`]: books and feed events.
//! - [`orders`], [`changes`]: placing, cancelling and changing orders.
//! - [`batches`]: several orders under one reference.
//! - [`starting_prices`]: projected and actual starting prices.
//! - [`cash_out`]: cash-out and its quote.
//! - [`tickets`], [`sportsbook`]: fixed-odds bets; odds, offers and the house's terms.
//! - [`order_state`]: an order's state and fills.
//! - [`cluster`]: status and audit.
//! - [`members`]: nodes, Raft groups, moves and join tokens.
//! - [`dev`]: the nodes of `stakehold dev`.
//! - [`stats`]: recent activity.
//! - [`backup`], [`founding`]: the backup's state and resuming, and `stakehold found`.
//! - [`log`]: the ledger log and receipts.
//! - [`forecast`]: the traffic forecast and its calendar.
//! - [`events`], [`streams`]: journal records, and the other items of streams.
//! - [`named`]: schemas of bounded scalars and enumerations.
//! - [`lenient`], [`time`]: other spellings that requests may use.

use serde::{Deserialize, Serialize};
use stakehold_actors::api::{Details, Response};
use utoipa::ToSchema;

use super::problem::Problem;

pub mod accounts;
pub mod acts;
pub mod backup;
pub mod batches;
pub mod books;
pub mod browse;
pub mod cases;
pub mod cash_out;
pub mod catalogue;
pub mod changes;
pub mod cleared;
pub mod cluster;
pub mod corrections;
pub mod dev;
pub mod encryption;
pub mod events;
pub mod factors;
pub mod forecast;
pub mod founding;
pub mod lenient;
pub mod lines;
pub mod log;
pub mod logins;
pub mod market_data;
mod market_list;
pub mod markets;
pub mod matches;
pub mod members;
pub mod named;
pub mod new_market;
mod order_state;
pub mod orders;
pub mod payments;
pub mod people;
pub mod protection;
pub mod results;
pub mod settings;
pub mod sign_in;
pub mod site;
pub mod sportsbook;
pub mod staff;
pub mod starting_prices;
pub mod stats;
pub mod streams;
pub mod tickets;
pub mod time;

/// Defines a JSON object with the fields of an API type, and conversions both ways. `=> all` converts the items of a
/// list. A `derived` field is computed from the others. `optional` fields come from elsewhere, and are left out while
/// they have their default.
macro_rules! mirror {
    (
        $(#[$meta:meta])* $name:ident = $api:ident { $($(#[$field_meta:meta])* $field:ident : $type:ty $(=> $convert:ident)?),* $(,)? }
        $(derived { $(#[$derived_meta:meta])* $derived:ident : $derived_type:ty = $value:expr })?
        $(optional { $($(#[$optional_meta:meta])* $optional:ident : $optional_type:ty),* $(,)? })?
    ) => {
        #[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize, utoipa::ToSchema)]
        $(#[$meta])*
        pub struct $name {
            $($(#[$field_meta])* pub $field: $type,)*
            $($(#[$derived_meta])* pub $derived: $derived_type,)?
            $($(
                $(#[$optional_meta])*
                #[serde(default, skip_serializing_if = "super::is_default")]
                pub $optional: $optional_type,
            )*)?
        }

        impl From<$api> for $name {
            fn from($api { $($field),* }: $api) -> Self {
                Self { $($derived: $value,)? $($($optional: Default::default(),)*)? $($field: $($convert)?($field)),* }
            }
        }
        impl From<$name> for $api {
            fn from($name { $($field,)* .. }: $name) -> Self { Self { $($field: $($convert)?($field)),* } }
        }
    };
}
pub(crate) use mirror;

/// An empty request or response body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Empty {}

/// The body of every error response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ErrorBody {
    pub error: ErrorDetail,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ErrorDetail {
    /// Machine-readable code, such as `INSUFFICIENT_FUNDS`.
    #[schema(example = "INSUFFICIENT_FUNDS")]
    pub code: String,
    /// Human-readable explanation, with the next step.
    pub message: String,
    /// The value of the `x-request-id` header. Quote it when reporting a problem.
    pub request_id: String,
    /// The call's reference, even if the server generated it. A retry with this reference cannot take effect twice.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reference: Option<String>,
    /// Milliseconds to wait before retrying.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_after_ms: Option<u64>,
    /// The position of the order for which an all-or-nothing batch was refused, or of a ticket's leg, from 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u16>,
    /// With `APPROVAL_REQUIRED`: the proposal that a second person must approve.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval: Option<u64>,
}

/// The body of a `CURSOR_TRIMMED` response.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct TrimmedBody {
    pub error: TrimmedDetail,
}

#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct TrimmedDetail {
    #[serde(flatten)]
    pub detail: ErrorDetail,
    /// The oldest cursor from which the stream can resume.
    pub cursor: String,
}

/// A value as JSON text.
pub fn bytes<T: Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(512);
    // Plain structs with string keys: serialising them to memory cannot fail.
    serde_json::to_writer(&mut bytes, value).expect("plain data");
    bytes
}

/// An enumeration's value as the API spells it.
pub fn word(value: impl Serialize) -> String {
    String::from_utf8_lossy(&bytes(&value)).trim_matches('"').to_owned()
}

/// A response of the API as JSON text.
pub fn encode(response: Response) -> Vec<u8> {
    encode_detailed(response, Details::default())
}

/// As [`encode`], with the details in their fields.
pub fn encode_detailed(response: Response, mut details: Details) -> Vec<u8> {
    use Response as R;
    let mut cancelled_by = |order| details.self_cancelled.remove(&order).unwrap_or_default();
    let mut facts_of = |order| details.orders.remove(&order).unwrap_or_default();
    match response {
        R::Account(view) => bytes(&accounts::Account::from(view)),
        R::Wallet(receipt) => bytes(&accounts::Receipt::from(receipt)),
        R::Statement { lines } => {
            let mut lines: Vec<accounts::StatementLine> = all(lines);
            for line in &mut lines {
                (line.net, line.commission) =
                    details.settlements.get(&line.number).map(|paid| (paid.net, paid.commission)).unzip();
            }
            bytes(&accounts::Statement { lines })
        }
        R::Market(view) => match details.market {
            // The state can be newer than the view, and a version must describe the fields beside it.
            Some(state) => bytes(&markets::Market::from(*state)),
            None => bytes(&markets::Market { non_runners: details.non_runners, ..(*view).into() }),
        },
        R::Markets(list) => bytes(&markets::Markets { markets: all(list), next: None }),
        R::Book(view) => bytes(&books::Book::from(view)),
        R::Placed { market, reference, reports } => {
            let mut orders: Vec<orders::PlacedOrder> = all(reports);
            for placed in &mut orders {
                placed.self_cancelled = placed.order.map(&mut cancelled_by).unwrap_or_default();
                let refs = placed.order.map(&mut facts_of).unwrap_or_default().refs;
                (placed.order_ref, placed.strategy_ref) = (refs.order_ref, refs.strategy_ref);
            }
            bytes(&orders::Placed { market, reference, orders })
        }
        R::Cancelled { reports, funds_pending } => bytes(&changes::Cancelled { orders: all(reports), funds_pending }),
        R::Order(view) => bytes(&orders::Order {
            self_cancelled: cancelled_by(view.order),
            ..orders::Order::new(facts_of(view.order), view)
        }),
        R::Orders(list) | R::Batch(Ok(list)) => {
            let orders = list.into_iter().map(|view| orders::Order::new(facts_of(view.order), view)).collect();
            bytes(&orders::Orders { orders, next: None })
        }
        R::Payment(view) => bytes(&payments::Payment::from(*view)),
        R::Payments(page) => bytes(&payments::Payments::from(page)),
        R::Done => bytes(&Empty {}),
        R::Status(view) => bytes(&cluster::Status::from(*view)),
        R::Audit(view) => bytes(&cluster::Audit {
            cross: Some(details.cross),
            sportsbook: Some(details.sportsbook.into()),
            ..(*view).into()
        }),
        R::Accounts(list) => bytes(&accounts::Accounts { accounts: all(list) }),
        R::Event(event) => bytes(&catalogue::CatalogueEvent::from(*event)),
        R::Events(page) => bytes(&catalogue::CatalogueEvents { events: all(page.items), next: page.next }),
        R::MarketState(state) => bytes(&markets::Market::from(*state)),
        R::MarketRows(page) => bytes(&markets::Markets { markets: all(page.items), next: page.next }),
        R::OrderDetail(detail) => bytes(&orders::Order::from(*detail)),
        R::OrderDetails(page) => bytes(&orders::Orders { orders: all(page.items), next: page.next }),
        R::ClearedMarkets(page) => {
            bytes(&cleared::ClearedMarkets { markets: all(page.items), next: page.next.map(|key| key.to_string()) })
        }
        R::Cleared(result) => bytes(&cleared::Cleared { cleared: result.map(|result| (*result).into()) }),
        R::Position(view) => bytes(&market_data::Position::from(view)),
        R::Depth(view) => bytes(&market_data::BookDepth::from(*view)),
        R::PriceHistory(runners) => bytes(&market_data::Prices { runners: all(runners) }),
        R::Trades(page) => bytes(&market_data::Trades::from(page)),
        R::Batch(Err(refused)) => bytes(&Problem::from(refused).body_at(refused.index, "")),
        R::Heartbeat { expired_at } => bytes(&accounts::HeartbeatReport { expired_at }),
        R::Funds { account, complete } => bytes(&accounts::Funds { account: account.into(), complete }),
        R::Browsed(found) => bytes(&browse::FoundMarkets::from(*found)),
        R::Match(view) => bytes(&matches::Match::from(*view)),
        R::DelayRules(rules) => bytes(&markets::MarketDelayRules::from(rules)),
        R::StartingPrices(prices) => bytes(&starting_prices::StartingPrices::from(prices)),
        R::Protection(view) => bytes(&protection::Protection::from(view)),
        R::CashedOut(done) => bytes(&cash_out::CashedOut::from(done)),
        R::CashOutQuote(quote) => bytes(&cash_out::CashOutQuote::from(quote)),
        R::Sportsbook(response) => sportsbook::encode(*response),
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

pub fn all<A, B: From<A>>(list: Vec<A>) -> Vec<B> {
    list.into_iter().map(Into::into).collect()
}
