//! One running node.
//!
//! - [`node`]: assembles the data directory, mesh, kernel and front ends. Start here.
//! - [`kernel`]: the cells and the exchange, without front ends; the simulator runs it too.
//! - [`gateway`]: adapts the exchange to the front ends' `Backend` trait.
//! - [`mesh`]: the QUIC transport between nodes.
//! - [`admission`]: joins, and contact between members that the mesh does not connect.
//! - [`forecast`]: records the load, and decides how many nodes the cluster needs.
//! - [`backup`]: serves the shipper. [`seed`] writes a restored node's data, and reads a stopped one's.
//! - [`ledger_log`]: builds, signs and serves the Merkle trees over the journals.
//! - [`payments`]: calls the payment providers, follows their webhooks, and reconciles.
//! - [`founder`]: serves `stakehold found`.
//! - [`logging`]: the process's log output. [`otlp`] exports it, and traces.

pub mod admission;
pub mod backup;
mod forecast;
mod founder;
pub mod gateway;
mod ledger_log;
pub mod logging;
pub mod mesh;
pub mod node;
mod otlp;
mod payments;
pub mod seed;
mod site;

#[doc(inline)]
pub use stakehold_actors::shell::kernel;
