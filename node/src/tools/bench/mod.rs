//! The load generator: measures a cluster's throughput, latency and cost per bet.
//!
//! - [`workload`]: generates the bets. [`setup`] creates their wallets and markets.
//! - [`run`]: runs the clients and verifies the acknowledged bets.
//! - [`transport`]: sends a bet natively, or with the clients in [`http`] and [`exchange_api`].
//! - [`counters`]: samples the cluster's counters. [`report`] holds the results.
//! - [`feed`]: measures the latency of a market's feed instead.
//!
//! Starting a cluster is the job of [`harness`](super::harness).

mod counters;
pub(crate) mod exchange_api;
pub mod feed;
pub mod http;
pub mod report;
pub mod run;
pub mod setup;
mod transport;
pub mod workload;
