//! The load generator: measures a cluster's throughput, latency and cost per bet.
//!
//! - [`workload`]: generates the bets. [`setup`] creates their wallets and markets.
//! - [`run`]: runs the clients and verifies the acknowledged bets. [`http`] is its HTTP/1.1 client.
//! - [`counters`]: samples the cluster's counters. [`report`] holds the results.
//! - [`feed`]: measures the latency of a market's feed instead.
//!
//! Starting a cluster is the job of [`harness`](super::harness).

mod counters;
pub mod feed;
pub mod http;
pub mod report;
pub mod run;
pub mod setup;
pub mod workload;
