//! Where money is kept, and how it enters and leaves.
//!
//! - [`wallet`]: an account's balances. [`ledger`]: the double-entry totals.
//! - [`payments`]: deposits and withdrawals through a provider.
//! - [`decimals`]: amounts in units of the currency.

pub mod decimals;
pub mod ledger;
pub mod payments;
pub mod wallet;
