//! The `stakehold` program: the server around the replicated cells and actors, its clients and its tools.
//!
//! Outside tests, a module imports only from the rows below its own.
//!
//! | Module | Contents |
//! |---|---|
//! | [`cli`] | Subcommands and their output |
//! | [`tools`] | Benchmark, replay, demo bots, process harness |
//! | [`client`], [`server`] | Clients of a cluster; assembly of one node. Neither imports the other |
//! | [`frontend`] | The HTTP and QUIC front ends, and the service that they share |
//! | [`protocol`] | What clients and servers agree on: JSON types, QUIC frames, errors |
//! | [`forecast`] | Predicts load and the nodes that it needs, as pure functions |
//! | [`identity`] | Data directory identity, founding record, certificates |
//! | [`config`] | A node's settings |
//! | [`sys`] | Allocator, files, signals, clock, runtime |
//!
//! Start at [`server::node`] for start-up, or at [`frontend::http::answer`] for the path of a request.

pub mod cli;
pub mod client;
#[doc(hidden)]
mod compat;
pub mod config;
pub(crate) mod forecast;
pub mod frontend;
pub mod identity;
pub mod protocol;
pub mod server;
pub mod sys;
pub mod tools;

#[doc(hidden)]
pub use self::compat::*;
