//! What older releases have stored, and how a cell leaves it behind.
//!
//! - [`format`](mod@format): the versions, and the [rules](crate::domain::rules) of each. No other code compares formats.
//! - `snapshot`: the layout of a snapshot in each format.
//! - `backfills`: the migrations that a raise runs.

mod backfills;
pub mod format;
pub(crate) mod snapshot;

pub(crate) use self::backfills::{adopt_rules, backfill};
