//! Who may act, and the checks on what they do.
//!
//! - [`login`]: credentials and sessions. [`admin`]: staff, approvals and the record of acts.
//! - [`cases`]: suspected fraud and holds. [`protection`]: limits and exclusion.
//! - [`ledger_log`]: what a cell stores for the signed Merkle tree over its records.

pub mod admin;
pub mod cases;
pub mod ledger_log;
pub mod login;
pub mod person;
pub mod protection;
