//! The betting exchange.
//!
//! - [`domain`]: prices, books, exposure, settlement, wallets and the funding protocol, as a deterministic state
//!   machine. Every decision about money is made here. Start at [`domain::market::Market`] and [`domain::cell::Cell`].
//! - [`api`]: requests and responses, shared by HTTP, QUIC and forwarding between nodes.
//! - [`shell`]: the gateway, and the market and wallet actors that drive replicated cells.
//!
//! Each module depends only on those listed before it. Sockets, files, HTTP and the command line are in `node/`;
//! replication is in `raft/`.

pub mod api;
pub mod domain;
pub mod shell;

#[cfg(test)]
#[path = "../../raft/tests/golden/lines.rs"]
mod lines;
