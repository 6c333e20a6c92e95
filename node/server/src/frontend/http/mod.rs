//! The HTTP front end: `/v1`, feeds as server-sent events, health, metrics, the OpenAPI document.
//! Exchange rules, placement and storage do not belong here.
//!
//! - [`answer`]: the path from a request to its response. Start here.
//! - [`reply`]: what a handler returns.
//! - [`server`]: HTTP/1.1 and HTTP/2 over TCP.
//! - [`http3`]: HTTP/3 over QUIC.
//! - [`lifetime`]: when the server ends a connection.
//! - [`cors`]: cross-origin requests from web pages.
//! - [`routes`]: finds a request's [endpoint](crate::protocol::endpoints).
//! - [`call`]: calls the service, and maps its responses and errors.
//! - [`special`]: the few routes that are not a single call.
//! - [`reads`]: those among them that combine or filter reads.
//! - [`cluster`]: those for the status and for stopping nodes.
//! - [`sign_in`], [`logins`]: those for logging in, and for passwords, factors, keys and sessions.
//! - [`admin`]: those for staff, the policy, approvals and acts.
//! - [`rights`]: who may enter each route.
//! - [`members`]: those that list and change the nodes.
//! - [`forecast`]: those for the traffic forecast.
//! - [`ledger_log`]: those for checkpoints, tiles and receipts.
//! - [`console`]: the web console's files.
//! - [`openapi`]: the document generated from the endpoints.
//! - [`idempotency`]: the `Idempotency-Key` header.
//! - [`request_id`]: the `X-Request-Id` header, and the id in the log.
//! - [`upload`]: reads request bodies within their limits.
//! - [`accept`]: content negotiation.
//! - [`streams`]: the handlers of feeds and event streams, which [`sse`] writes.
//! - [`body`]: response bodies.
//! - [`unread`]: tracks a large response until the client has read it.

pub(super) mod accept;
mod activity;
mod admin;
pub(crate) mod answer;
mod backup;
pub mod body;
mod call;
mod cases;
mod cluster;
pub(super) mod console;
mod corrections;
mod cors;
mod forecast;
mod founding;
mod house;
pub(crate) mod http3;
mod idempotency;
mod ledger_log;
mod lifetime;
mod logins;
mod members;
pub(crate) mod metrics;
pub(crate) mod openapi;
mod payments;
mod people;
mod reads;
pub(super) mod reply;
pub(crate) mod request_id;
mod results;
mod rights;
mod routes;
pub mod server;
mod sign_in;
mod site;
mod special;
pub mod sse;
mod streams;
mod unread;
pub(super) mod upload;

#[cfg(test)]
pub(super) mod tests;
