//! The matches that a correction selects, and what it would do to their accounts.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use crate::domain::types::{AccountId, MarketId, Minor, OrderId};

pub const MATCHES_MAX: usize = 20_000;

/// The matches that meet all given conditions, each with its slice of a cross-match. From format 13 on, a span without
/// orders also has the legs of tickets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bets {
    /// Empty for any order.
    pub orders: Vec<OrderId>,
    pub account: Option<AccountId>,
    /// The first and the last millisecond.
    pub span: Option<(Stamp, Stamp)>,
}

/// What a correction would do now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Preview {
    /// The matches that become void or get another price, and their backers' stakes.
    pub matches: u64,
    pub stake: Minor,
    pub accounts: Vec<Impact>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Impact {
    pub account: AccountId,
    /// The account's gain in the worst and in the best result. They are equal once the result is known.
    pub least: Minor,
    pub most: Minor,
    /// What its wallet must pay now.
    pub collected: Minor,
}

impl Impact {
    /// Adds up each account's.
    pub fn by_account(impacts: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut sums = BTreeMap::new();
        for more @ Self { account, least, most, collected } in impacts {
            let add = |sum: &mut Self| {
                (sum.least, sum.most, sum.collected) = (sum.least + least, sum.most + most, sum.collected + collected)
            };
            sums.entry(account).and_modify(add).or_insert(more);
        }
        sums.into_values().collect()
    }
}

/// A debtor's order whose matches would stand. Those who took the other side gain what the debtor does not pay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hedge {
    pub account: AccountId,
    pub market: MarketId,
    pub order: OrderId,
    pub stake: Minor,
    pub counterparties: BTreeSet<AccountId>,
}
/// The entries in a list of corrections or debts.
pub const LISTED_MAX: usize = 200;
/// The accounts, the tickets and the hedges that a preview lists.
pub const PREVIEWED_MAX: usize = 1_000;
