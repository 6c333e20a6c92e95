//! What the server, the tools and the simulator of `stakehold` share. Other programs use the [`client`] and
//! the [`protocol`] through `stakehold`.
//!
//! Outside tests, a module imports only from the rows below its own.
//!
//! | Module | Contents |
//! |---|---|
//! | [`client`], [`fake_books`] | Clients of a cluster; the records of the fake payment provider |
//! | [`protocol`] | What clients and servers agree on: endpoints, JSON types, QUIC frames, errors |
//! | [`forecast`] | Predicts load and the nodes that it needs, as pure functions |
//! | [`identity`] | Data directory identity, founding record, certificates |
//! | [`config`] | A node's settings |
//! | [`auth`], [`sys`] | Bearer tokens; allocator, files, ports, signals, clock, runtime |
#![expect(missing_debug_implementations, reason = "many types are public only for the other packages")]

pub mod auth;
pub mod client;
pub mod config;
pub mod fake_books;
pub mod forecast;
pub mod identity;
pub mod protocol;
pub mod sys;
