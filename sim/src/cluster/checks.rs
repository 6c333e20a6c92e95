//! Oracles that apply only to whole clusters.
//!
//! - Committed commands: [`requests`], [`bet_delays`], [`overdue`], [`cancels`], [`i6_calls`], [`sportsbook`].
//! - Responses and feeds: [`answers`], [`i8_verdicts`], [`i8_reads`], [`history`], [`feeds`].
//! - Service: [`availability`], [`capacity`], [`backlog`], [`outages`].
//! - Raft's persistent state: [`durability`].
//!
//! The invariants shared with the core level are in [`crate::oracles`]. Checks that probe or control live nodes are
//! part of the [driver](super::run).

pub mod answers;
pub mod availability;
pub mod backlog;
pub mod bet_delays;
pub mod cancels;
pub mod capacity;
pub mod durability;
pub mod feeds;
pub mod history;
pub mod i6_calls;
pub mod i8_reads;
pub mod i8_verdicts;
pub mod outages;
pub mod overdue;
pub mod promises;
pub mod replicas;
pub mod requests;
mod sealed;
pub mod sportsbook;
