//! Cluster oracles.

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
pub mod requests;
