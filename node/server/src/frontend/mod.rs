//! The client-facing side of a node. Front ends import the service, which imports none of them.
//!
//! - [`exchange_api`]: the Betfair-compatible API and stream. It borrows the connection and body handling of [`http`].
//! - [`http`]: JSON over HTTP, and feeds as server-sent events.
//! - [`quic`]: the native protocol.
//! - [`service`]: authentication, limits, feeds and metrics, shared by all front ends.
//! - [`wiring`]: the service's constructors, which need the HTTP route table.

pub(crate) mod exchange_api;
pub mod http;
pub mod quic;
pub mod service;
mod wiring;

#[cfg(test)]
mod client_tests;
#[cfg(any(test, feature = "test-util"))]
pub mod testing;
#[cfg(test)]
mod tests;
