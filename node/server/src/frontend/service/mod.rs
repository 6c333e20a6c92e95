//! The transport-neutral core of the front ends.
//!
//! - [`RequestContext`]: authenticates, charges and admits a request, and calls the backend. Start here.
//! - [`Api`]: the shared state, and the individual steps.
//! - [`backend`]: what the front ends need from the node.
//! - [`auth`]: bearer tokens.
//! - [`caller`]: who has authenticated, and with what.
//! - [`login`]: passwords, second factors, sessions and keys.
//! - [`admin`]: staff, policy, approvals and acts.
//! - [`clients`]: clients' addresses behind proxies, and their connections.
//! - [`limits`]: rate and concurrency limits.
//! - [`effort`]: charges for calls whose cost is known only afterwards.
//! - [`work`]: charges for processor time.
//! - [`request_id`]: generates request ids.
//! - [`upload`]: the memory budget for request bodies.
//! - [`unread`]: the memory budget for responses that clients have not read.
//! - [`feed`]: fans a market's feed out to its subscribers.
//! - [`cached_books`]: reads books from those feeds.
//! - [`follow`]: one subscriber's feed, with definitions and missed trades.
//! - [`events`]: the event stream.
//! - [`ticket`]: stream tickets for browsers.
//! - [`settings`]: the cluster's settings.
//! - [`membership`]: lists and changes the cluster's members.
//! - [`forecast`], [`backup`], [`founding`]: access to the traffic forecast, the backup and `stakehold found`.
//! - [`ledger_log`]: access to checkpoints, tiles and receipts.
//! - [`payments`]: access to webhooks and reconciliation.
//! - [`worst_case`]: the winnings that corrections could not get back.
//! - [`dev`]: stops and starts nodes under `stakehold dev`.
//! - [`metrics`]: the counters and gauges behind `/metrics`.

pub(crate) mod admin;
mod api;
pub(crate) mod backend;
pub(crate) mod backup;
pub(crate) mod cached_books;
mod caller;
pub(super) mod cases;
mod clients;
mod context;
pub(super) mod corrections;
pub mod dev;
mod effort;
pub(crate) mod events;
pub mod feed;
pub(crate) mod follow;
pub(crate) mod forecast;
pub(crate) mod founding;
pub(crate) mod identity;
pub(crate) mod ledger_log;
pub(crate) mod limits;
pub mod login;
pub(crate) mod mail;
mod matches;
pub(crate) mod membership;
pub mod metrics;
pub(crate) mod payments;
pub(crate) mod public_markets;
pub(crate) mod request_id;
pub(super) mod results;
mod service_keys;
pub(super) mod settings;
pub(crate) mod site;
mod ticket;
pub(crate) mod unread;
pub(super) mod upload;
mod work;
mod worst_case;

pub use stakehold_common::auth;

pub use self::api::Api;
pub(crate) use self::{
    caller::Caller,
    clients::AddressSlot,
    context::{CallError, RequestContext},
};
