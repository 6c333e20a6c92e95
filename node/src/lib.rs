//! The `stakehold` program: its command line, and the public paths of three inner packages.
//!
//! | Modules | Package | Contents |
//! |---|---|---|
//! | [`cli`] | this one | Subcommands and their output |
//! | [`tools`] | `stakehold-tools` | Benchmark, replay, fraud watcher, demo bots, process harness |
//! | [`server`], [`frontend`] | `stakehold-server` | Assembly of one node; its HTTP and QUIC front ends |
//! | [`client`], [`protocol`] | `stakehold-common` | Clients of a cluster; JSON types, QUIC frames and errors |
//! | [`identity`], [`config`], [`sys`] | `stakehold-common` | Certificates, settings and the operating system |
//!
//! Start at [`server::node`] for start-up, or at [`frontend::http::answer`] for the path of a request.

pub mod cli;
#[doc(hidden)]
mod compat;

use stakehold_common::forecast;
pub use stakehold_common::{client, config, identity, protocol, sys};
pub use stakehold_server::{frontend, server};
pub use stakehold_tools::tools;

#[doc(hidden)]
pub use self::compat::*;
