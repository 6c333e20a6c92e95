//! What clients see of a wallet.

use serde::{Deserialize, Serialize};

use crate::domain::types::{AccountId, MarketId, Minor, Reference};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountView {
    pub account: AccountId,
    pub name: String,
    pub available: Minor,
    /// Debt from corrected results and non-runners. Credits repay it first.
    pub owed: Minor,
    /// Money that left the wallet for markets or tickets and has not come back.
    pub in_markets: Minor,
    pub cap: Option<Minor>,
    /// Commission discount in basis points.
    pub discount_bp: u32,
    /// Markets the account has entered.
    pub markets: Vec<MarketId>,
    pub heartbeat_ms: u64,
}

/// One row of the account list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountSummary {
    pub account: AccountId,
    pub name: String,
    pub available: Minor,
    /// As in [`AccountView`].
    pub in_markets: Minor,
    pub owed: Minor,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WalletReceipt {
    pub account: AccountId,
    pub reference: Reference,
    pub amount: Minor,
    /// The available balance right after the call first took effect.
    pub available: Minor,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatementLine {
    pub number: u64,
    pub at: u64,
    /// One of `deposit`, `withdraw`, `fund`, `release`, `return`, `settle`, `correct` and `collect`. An account that
    /// loses its whole margin gets a `settle` line with amount zero.
    pub kind: String,
    pub amount: Minor,
    pub available: Minor,
    pub owed: Minor,
    pub market: Option<MarketId>,
    pub reference: Option<Reference>,
}
