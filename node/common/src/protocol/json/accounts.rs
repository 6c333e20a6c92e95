//! Accounts, their wallets and their tokens as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::{AccountSummary as ApiSummary, AccountView, StatementLine as ApiLine, WalletReceipt},
    domain::types::{AccountId, MarketId, Minor, Reference},
};
use utoipa::ToSchema;

use super::mirror;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateAccount {
    /// 1 to 2^53 - 1; the server chooses one if it is left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>, minimum = 1, maximum = 9_007_199_254_740_991_u64)]
    pub account: Option<AccountId>,
    /// At most 100 characters and no control characters.
    #[schema(example = "Ada", max_length = 100)]
    pub name: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CreatedAccount {
    #[schema(value_type = u64)]
    pub account: AccountId,
    pub name: String,
    /// The account's bearer token. Returned only once; the server stores only its hash.
    pub token: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct IssuedToken {
    #[schema(value_type = u64)]
    pub account: AccountId,
    /// An additional bearer token for the account. Returned only once; the server stores only its hash.
    pub token: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OperatorToken {
    /// An additional bearer token for the operator. Returned only once; the server stores only its hash.
    pub token: String,
}

mirror! {
    /// An account and its wallet.
    Account = AccountView {
        #[schema(value_type = u64)]
        account: AccountId,
        name: String,
        /// Balance available to bet or withdraw, in minor units.
        #[schema(value_type = i64)]
        available: Minor,
        /// Debt from non-runners or corrected results, in minor units. Credits repay it first.
        #[schema(value_type = i64)]
        owed: Minor,
        /// Money transferred to markets or tickets and not yet returned, in minor units.
        #[schema(value_type = i64)]
        in_markets: Minor,
        /// Maximum exposure over all markets, in minor units, if capped.
        #[schema(value_type = Option<i64>)]
        cap: Option<Minor>,
        /// Discount in basis points of the commission.
        discount_bp: u32,
        /// The markets the account has entered.
        #[schema(value_type = Vec<u64>)]
        markets: Vec<MarketId>,
        /// Heartbeat timeout in milliseconds; 0 if disarmed.
        heartbeat_ms: u64,
    }
}

mirror! {
    /// An entry in the list of accounts. Get the account for its other fields.
    AccountSummary = ApiSummary {
        #[schema(value_type = u64)]
        account: AccountId,
        name: String,
        /// Balance available to bet or withdraw, in minor units.
        #[schema(value_type = i64)]
        available: Minor,
        /// Money transferred to markets and not yet returned, in minor units.
        #[schema(value_type = i64)]
        in_markets: Minor,
        /// Debt from non-runners or corrected results, in minor units. Credits repay it first.
        #[schema(value_type = i64)]
        owed: Minor,
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Accounts {
    /// Sorted by account number. Pass the last number as `after` for the next page.
    pub accounts: Vec<AccountSummary>,
}

mirror! {
    /// The result of a deposit or withdrawal.
    Receipt = WalletReceipt {
        #[schema(value_type = u64)]
        account: AccountId,
        #[schema(value_type = String)]
        reference: Reference,
        #[schema(value_type = i64)]
        amount: Minor,
        /// Available balance right after the call took effect, in minor units. A retry returns the same value.
        #[schema(value_type = i64)]
        available: Minor,
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct HeartbeatReport {
    /// When the heartbeat last expired, unless a call with another `nonce` has reported that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expired_at: Option<u64>,
}

/// An account, read after the money that its markets have released or are paying out has arrived.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Funds {
    #[serde(flatten)]
    pub account: Account,
    /// False if a market's cell has not answered within two seconds.
    pub complete: bool,
}

mirror! {
    StatementLine = ApiLine {
        /// Consecutive line number within the account.
        number: u64,
        at: u64,
        /// `deposit`, `withdraw`, `fund`, `release`, `settle`, `collect`, …
        kind: String,
        #[schema(value_type = i64)]
        amount: Minor,
        #[schema(value_type = i64)]
        available: Minor,
        #[schema(value_type = i64)]
        owed: Minor,
        #[schema(value_type = Option<u64>)]
        market: Option<MarketId>,
        #[schema(value_type = Option<String>)]
        reference: Option<Reference>,
    }
    optional {
        /// On a `settle` line: the account's result in the market, before commission and any correction.
        #[schema(value_type = Option<i64>)]
        net: Option<Minor>,
        #[schema(value_type = Option<i64>)]
        commission: Option<Minor>,
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Statement {
    /// Newest first. Pass the last line's number as `before` for the next page.
    pub lines: Vec<StatementLine>,
}
