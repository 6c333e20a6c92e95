//! The `stakehold` program, and the Rust client of a cluster.
//!
//! | Module | Contents |
//! |---|---|
//! | [`client`] | Clients over HTTP and QUIC. Their requests and responses are in [`stakehold_actors::api`] |
//! | [`protocol`] | What clients and nodes agree on: endpoints, JSON types, QUIC frames, events and errors |
//! | [`cli`] | The subcommands and their output |
//!
//! The node is in `stakehold-server`, and the programs behind the other subcommands are in `stakehold-tools`.

pub mod cli;

pub use stakehold_common::{client, protocol};
use stakehold_common::{config, forecast, identity, sys};
use stakehold_server::{frontend, server};
use stakehold_tools::tools;
