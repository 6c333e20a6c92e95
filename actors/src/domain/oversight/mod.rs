//! Who may act, and the checks on what they do.
//!
//! - [`login`]: credentials and sessions. [`admin`]: staff, approvals and the record of acts.
//! - [`cases`]: suspected fraud and holds. [`protection`]: limits and exclusion.
//! - [`corrections`]: void bets, corrected prices and the debts that they leave.
//! - [`ledger_log`]: what a cell stores for the signed Merkle tree over its records.

pub mod admin;
pub mod cases;
pub mod corrections;
pub mod ledger_log;
pub mod links;
pub mod login;
pub mod notices;
pub mod person;
pub mod protection;
pub mod results;
