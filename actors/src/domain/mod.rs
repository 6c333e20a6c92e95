//! The exchange's rules as a pure state machine. Start with [`types`], then read [`market`] and [`cell`].
//!
//! - Interface: [`types`], [`command`], [`views`], [`records`], [`options`], and [`format`](mod@format) for versioning.
//! - Catalogue and reports: [`events`], [`catalogue`], [`order_details`], [`cleared`], [`market_data`], with
//!   `bet_result`, `tape`, [`filters`], [`paging`] and [`validation`].
//! - Entities: a [`cell`] holds each [`wallet`], [`login`] and [`market`], and a [`ledger`].
//! - Trading: [`ladder`], [`book`], [`position`], `reserve`, [`settlement`], [`batch`], [`cross`],
//!   [`starting_price`] with its `auction`, [`cash_out`].
//! - Fixed-odds tickets: [`sportsbook`].
//! - Staff, approvals and the record of acts: [`admin`].
//! - Suspected fraud and holds: [`cases`]. Limits and exclusion: [`protection`].
//! - Deposits and withdrawals through a provider: [`payments`].
//! - What a cell stores for the signed Merkle tree over its records: [`ledger_log`].
//! - Orders in flight: [`funding`], [`deadlines`], `interruptions`.
//! - Deduplication: [`references`], [`content`].
//! - Archive: [`statement`], [`filed_orders`], [`filed_details`], [`filed_answers`], [`filed_trades`], [`filed_tree`],
//!   [`filed_results`], [`order_locator`]. To *file* is to archive, and a *sheet* is one archived node.
//! - Data structures: [`buckets`], [`packed`], `index`, `participants`, `prefetch`.
//!
//! Everything here is deterministic: no clock (time comes with the command), I/O, randomness, floating point or
//! iteration over a randomly seeded map. The domain imports nothing from the rest of this crate. Invariants I1 to I9
//! are listed in `docs/architecture.md`, section 3.

pub mod admin;
mod auction;
pub mod batch;
mod bet_result;
pub mod book;
pub mod buckets;
pub mod cases;
pub mod cash_out;
pub mod catalogue;
pub mod cell;
pub mod cleared;
pub mod command;
pub mod content;
pub mod cross;
pub mod deadlines;
pub mod events;
pub mod filed_answers;
pub mod filed_details;
pub mod filed_orders;
pub mod filed_results;
pub mod filed_trades;
pub mod filed_tree;
pub mod filters;
pub mod format;
pub mod funding;
mod index;
mod interruptions;
pub mod ladder;
pub mod ledger;
pub mod ledger_log;
pub mod login;
pub mod market;
pub mod market_data;
pub mod options;
pub mod order_details;
pub mod order_locator;
pub mod packed;
pub mod paging;
mod participants;
pub mod payments;
pub mod position;
mod prefetch;
pub mod protection;
pub mod records;
pub mod references;
mod reserve;
pub mod settlement;
pub mod sportsbook;
pub mod starting_price;
pub mod statement;
mod tape;
pub mod types;
pub mod validation;
pub mod views;
pub mod wallet;
