//! What older releases have stored, and how a cell leaves it behind. No other code compares formats.
//!
//! - [`format`](mod@format): the versions, and the [rules](super::rules) of each.
//! - `snapshot`: the layout of a snapshot in each format.
//! - `raise`, `backfills`: the way to a newer format, and its migrations.

mod backfills;
pub mod format;
mod raise;
pub(crate) mod snapshot;

pub(crate) use self::{
    format::{FIRST, NEWEST},
    raise::{Host, follow_debts, follow_sender, raise},
};
