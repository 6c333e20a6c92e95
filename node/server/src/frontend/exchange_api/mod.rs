//! The Betfair-compatible front end: API-NG over JSON-RPC and REST, its identity endpoints, and the Exchange Stream
//! API. It translates between the published types and the service's requests, and holds no rule of the exchange.
//!
//! - [`listener`], [`tls`]: the two ports.
//! - [`endpoints`]: the path from an HTTP request to its response. Start here.
//! - [`gzip`]: compressed bodies.
//! - [`identity`]: login, keep-alive and logout.
//! - [`rpc`]: the JSON-RPC envelope.
//! - [`operations`]: the table of operations, and their parameters and results.
//! - [`call`]: an operation's access to the service.
//! - [`fault`]: the published errors.
//! - [`stream`]: market and order subscriptions.
//! - [`answers`]: keeps an order's update behind the response to its request.
//! - [`state`], [`wire`]: what requests and the stream share.

mod answers;
mod call;
mod endpoints;
mod fault;
mod gzip;
mod identity;
mod listener;
mod operations;
mod rpc;
mod state;
mod stream;
mod tls;
mod wire;

pub(crate) use self::{
    listener::{Listeners, serve},
    tls::tls_config,
};

/// The values of the `route` label in the request metrics.
pub(super) fn route_names() -> impl Iterator<Item = &'static str> {
    let identity = identity::Action::ALL.iter().map(|action| action.route());
    operations::OPERATIONS.iter().map(|operation| operation.route).chain(identity)
}
