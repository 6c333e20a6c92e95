//! Health signals that decide which nodes should lead. [`lead`](super::lead) acts on them.
//!
//! Raft replaces a leader that stops, but not one that is merely a bad choice. These modules detect such nodes:
//!
//! - [`clocks`]: wall-clock skew. Its periodic time request also fetches each peer's [`report`].
//! - [`cpu_lag`]: CPU starvation.
//! - [`reach`]: partial network partitions.
//! - [`round_trips`]: links that are too slow for the heartbeat interval.

pub(super) mod clocks;
pub(super) mod cpu_lag;
pub(super) mod reach;
mod report;
pub(super) mod round_trips;
