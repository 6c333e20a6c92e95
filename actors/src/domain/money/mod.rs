//! Where money is kept, and how it enters and leaves.
//!
//! - [`wallet`]: an account's balances. [`ledger`]: the double-entry totals.
//! - [`payments`]: deposits and withdrawals through a provider.

pub mod ledger;
pub mod payments;
pub mod wallet;
