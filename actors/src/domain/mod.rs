//! The pure exchange. Start with [`types`]; then a market, then the cell that holds many of them
//! and the wallets.
//!
//! - [`command`]: what a cell is told, answers, sends and tells.
//! - [`cell`]: carries it out. [`wallet`] and [`market`] are the entities, [`statement`] what a wallet has seen,
//!   [`filed_orders`] what stays of a market, [`funding`] a market's side of the money protocol, [`references`] what
//!   was answered, [`content`] whether a call is the same as before, [`deadlines`] what comes due, `interruptions`
//!   what has lately ended orders on their way, [`ledger`] the books.
//! - [`options`]: how a market treats non-runners; `reserve`: the margin that covers them.
//! - [`format`](mod@format): how what is written and done may change while a cluster is upgraded.
//! - [`buckets`]: the copy-on-write map under wallets; `index`: how answers and a market's accounts are found;
//!   [`packed`]: what is seldom read, as bytes; `entered`: a set that is often added to, and read once; `prefetch`:
//!   how a cell waits less for its memory.
//!
//! Everything here is deterministic: no clock (time comes with the command), no I/O, no
//! randomness, no floating point, no iteration over a randomly seeded map.

pub mod book;
pub mod buckets;
pub mod cell;
pub mod command;
pub mod content;
pub mod deadlines;
mod entered;
pub mod filed_orders;
pub mod format;
pub mod funding;
mod index;
mod interruptions;
pub mod ladder;
pub mod ledger;
pub mod market;
pub mod options;
pub mod packed;
pub mod position;
mod prefetch;
pub mod references;
mod reserve;
pub mod settlement;
pub mod statement;
pub mod types;
pub mod wallet;
