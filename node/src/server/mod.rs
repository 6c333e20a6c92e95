//! One running node.
//!
//! - [`node`]: assembles the data directory, mesh, kernel and front ends. Start here.
//! - [`kernel`]: the cells and the exchange, without front ends; the simulator runs it too.
//! - [`gateway`]: adapts the exchange to the front ends' `Backend` trait.
//! - [`mesh`]: the QUIC transport between nodes.
//! - [`forecast`]: records the load, and decides how many nodes the cluster needs.
//! - [`logging`]: the process's log output.

mod forecast;
pub mod gateway;
pub mod kernel;
pub mod logging;
pub mod mesh;
pub mod node;
