//! The load generator: measures a cluster's throughput, latency and cost per bet.
//!
//! - [`run`]: the entry point for other crates. `modes` has one module for each measurement that `bench` offers.
//! - [`workload`]: generates the bets. [`setup`] creates their wallets and markets, and `tokens` their tokens.
//! - `load`: sends the bets in a closed or an open loop, and keeps a `sample` of each call. `fill` fills one market.
//! - `transport`: sends one call natively, or with the clients in [`http`] and `exchange_api`.
//! - `verify`: finds the acknowledged bets again and audits the books.
//! - `counters`: samples the cluster's counters, and `cost` the kernel's.
//! - [`report`] holds the results, and `plot` draws them.
//! - [`feed`]: measures the latency of a market's feed instead.
//!
//! Starting a cluster is the job of [`harness`](super::harness).

mod cost;
mod counters;
pub mod exchange_api;
pub mod feed;
mod fill;
pub mod http;
pub mod load;
pub mod modes;
pub mod plot;
pub mod report;
pub mod run;
mod sample;
pub mod setup;
pub mod tokens;
pub mod transport;
pub(crate) mod verify;
pub mod workload;

#[cfg(test)]
mod tests;
