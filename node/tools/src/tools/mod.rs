//! Tools that drive a cluster from outside, through [`crate::client`].
//!
//! - [`mod@bench`]: the load generator.
//! - [`autoscale`]: starts and decommissions local nodes as the forecast asks.
//! - [`backtest`]: replays the forecast over recorded load, without a cluster.
//! - [`backup`]: copies a cluster to a directory or to S3.
//! - [`recording`]: reads and generates recorded market streams.
//! - [`replay`]: plays recordings against a cluster and checks the books.
//! - [`fixtures`]: creates and settles matches from a fixture list.
//! - [`report`]: writes the reports for a regulator.
//! - [`kafka`]: copies the event stream to a Kafka topic.
//! - [`watch`]: detects fraud in the event stream.
//! - [`log`]: exports, verifies and witnesses the ledger log.
//! - [`logins`]: sets up passwords and keys.
//! - [`bots`]: the demo's traders.
//! - [`demo`]: the events and markets of `dev`.
//! - [`fake_provider`]: the payment provider of `dev`.
//! - [`harness`]: a local cluster of real processes, for tools and integration tests.

pub mod autoscale;
pub mod backtest;
pub mod backup;
pub mod bench;
pub(crate) mod bots;
pub mod demo;
pub mod fake_provider;
pub mod fixtures;
pub mod harness;
pub mod kafka;
pub mod log;
pub mod logins;
pub mod recording;
pub mod replay;
pub mod report;
pub mod watch;

#[cfg(test)]
pub(crate) mod model;
