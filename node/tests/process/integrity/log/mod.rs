//! The ledger log: its formats and rules, then clusters of real processes.

mod cell;
mod crash;
mod formats;
mod keys;
mod resting;
mod restore;
pub mod support;
mod witness;
