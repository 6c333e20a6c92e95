//! The JSON bodies of the HTTP API. Amounts are in minor units, prices in hundredths, and times in milliseconds since
//! the Unix epoch. Server and client share these types, and their doc comments become OpenAPI descriptions.
//!
//! - [`accounts`]: wallets, statements and tokens.
//! - [`markets`]: definitions and results.
//! - [`books`]: books and feed events.
//! - [`orders`], [`changes`]: placing, cancelling and changing orders.
//! - [`cluster`]: status and audit.
//! - [`named`]: schemas of bounded scalars and enumerations.
//! - [`lenient`], [`time`]: other spellings that requests may use.

use serde::{Deserialize, Serialize};
use stakehold_actors::api::{Details, Response};
use utoipa::ToSchema;

pub mod accounts;
pub mod books;
pub mod changes;
pub mod cluster;
pub(crate) mod lenient;
pub mod markets;
pub mod named;
pub mod orders;
pub(crate) mod time;

/// Defines a JSON object with the fields of an API type, and conversions both ways. A `derived` field is computed from
/// the others.
macro_rules! mirror {
    (
        $(#[$meta:meta])* $name:ident = $api:ident { $($(#[$field_meta:meta])* $field:ident : $type:ty),* $(,)? }
        $(derived { $(#[$derived_meta:meta])* $derived:ident : $derived_type:ty = $value:expr })?
    ) => {
        #[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize, utoipa::ToSchema)]
        $(#[$meta])*
        pub struct $name {
            $($(#[$field_meta])* pub $field: $type,)*
            $($(#[$derived_meta])* pub $derived: $derived_type)?
        }

        impl From<$api> for $name {
            fn from($api { $($field),* }: $api) -> Self { Self { $($derived: $value,)? $($field),* } }
        }
        impl From<$name> for $api {
            fn from($name { $($field,)* .. }: $name) -> Self { Self { $($field),* } }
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
}

/// A value as JSON text.
pub fn bytes<T: Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(512);
    // Plain structs with string keys: serialising them to memory cannot fail.
    serde_json::to_writer(&mut bytes, value).expect("plain data");
    bytes
}

/// A response of the API as JSON text.
pub fn encode(response: Response) -> Vec<u8> {
    encode_detailed(response, Details::default())
}

/// As [`encode`], with the details in their fields.
pub fn encode_detailed(response: Response, mut details: Details) -> Vec<u8> {
    use Response as R;
    let mut cancelled_by = |order| details.self_cancelled.remove(&order).unwrap_or_default();
    match response {
        R::Account(view) => bytes(&accounts::Account::from(view)),
        R::Wallet(receipt) => bytes(&accounts::Receipt::from(receipt)),
        R::Statement { lines } => bytes(&accounts::Statement { lines: all(lines) }),
        R::Market(view) => bytes(&markets::Market { non_runners: details.non_runners, ..(*view).into() }),
        R::Markets(list) => bytes(&markets::Markets { markets: all(list) }),
        R::Book(view) => bytes(&books::Book::from(view)),
        R::Placed { market, reference, reports } => {
            let mut orders: Vec<orders::PlacedOrder> = all(reports);
            for placed in &mut orders {
                placed.self_cancelled = placed.order.map(&mut cancelled_by).unwrap_or_default();
            }
            bytes(&orders::Placed { market, reference, orders })
        }
        R::Cancelled { reports, funds_pending } => bytes(&changes::Cancelled { orders: all(reports), funds_pending }),
        R::Order(view) => bytes(&orders::Order { self_cancelled: cancelled_by(view.order), ..view.into() }),
        R::Orders(list) => bytes(&orders::Orders { orders: all(list) }),
        R::Done => bytes(&Empty {}),
        R::Status(view) => bytes(&cluster::Status::from(*view)),
        R::Audit(view) => bytes(&cluster::Audit::from(*view)),
        R::Accounts(list) => bytes(&accounts::Accounts { accounts: all(list) }),
    }
}

fn all<A, B: From<A>>(list: Vec<A>) -> Vec<B> {
    list.into_iter().map(Into::into).collect()
}
