//! One node of `stakehold`. This package has no stable interface.
//!
//! - [`server`]: assembles a node. Start at [`server::node`].
//! - [`frontend`]: the HTTP and QUIC front ends, and the service that they share. Start at [`frontend::http::answer`]
//!   for the path of a request. It imports nothing from [`server`].
#![expect(missing_debug_implementations, reason = "many types are public only for the other packages")]

pub mod frontend;
pub mod server;

#[cfg(test)]
use stakehold_common::client;
use stakehold_common::{config, forecast, identity, protocol, sys};
