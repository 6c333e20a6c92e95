//! Replays recorded markets against a cluster and checks that its books match the recording.
//!
//! - [`run`] replays all files, [`mod@file`] one recording, and [`driver`] one market.
//! - [`planner`]: computes the orders that turn one recorded book into the next.
//! - [`trader`]: executes them through [`desk`] (batching) and [`caller`] (retries and accounts).
//! - [`outcome`]: converts market definitions and results.
//! - [`checker`]: compares the recording with the [`mirror`] of the cluster's feed. [`report`] holds the results.
//! - [`selection`]: decides which files and markets are skipped.
//! - [`play_money`]: withdraws what a run deposited.
//!
//! Parsing is in [`recording`](super::recording), and networking in [`crate::client`].

pub(crate) mod caller;
pub(crate) mod checker;
pub(crate) mod desk;
pub mod driver;
pub mod file;
pub(crate) mod mirror;
pub(crate) mod outcome;
pub(crate) mod planner;
pub mod play_money;
pub mod report;
pub mod run;
mod selection;
#[cfg(test)]
mod tests;
pub(crate) mod trader;
