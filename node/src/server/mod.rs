//! One running node.
//!
//! - [`node`]: assembles the data directory, mesh, kernel and front ends. Start here.
//! - [`kernel`]: the cells and the exchange, without front ends; the simulator runs it too.
//! - [`gateway`]: adapts the exchange to the front ends' `Backend` trait.
//! - [`mesh`]: the QUIC transport between nodes.
//! - [`admission`]: joins, and contact between members that the mesh does not connect.
//! - [`forecast`]: records the load, and decides how many nodes the cluster needs.
//! - [`backup`]: serves the shipper. [`seed`] writes a restored node's data.
//! - [`ledger_log`]: builds, signs and serves the Merkle trees over the journals.
//! - [`payments`]: calls the payment providers, follows their webhooks, and reconciles.
//! - [`founder`]: serves `stakehold found`.
//! - [`logging`]: the process's log output. [`otlp`] exports it, and traces.

pub(crate) mod admission;
pub(crate) mod backup;
mod forecast;
mod founder;
pub mod gateway;
pub mod kernel;
mod ledger_log;
pub mod logging;
pub mod mesh;
pub mod node;
mod otlp;
mod payments;
pub(crate) mod seed;
