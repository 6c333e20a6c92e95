//! The transport-neutral core of the front ends.
//!
//! - [`backend`]: what the front ends need from the node.
//! - [`auth`]: bearer tokens.
//! - [`limits`]: rate and concurrency limits.
//! - [`effort`]: charges for calls whose cost is known only afterwards.
//! - [`unread`]: the memory budget for responses that clients have not read.
//! - [`feed`]: fans a market's feed out to its subscribers.
//! - [`metrics`]: the counters and gauges behind `/metrics`.

pub mod auth;
pub mod backend;
pub(super) mod effort;
pub mod feed;
pub mod limits;
pub mod metrics;
pub mod unread;
