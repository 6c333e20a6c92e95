//! Cash-out: one instruction that cancels an account's unmatched orders in a market and hedges its matched bets at the
//! prices on offer. `docs/betting-products.md` gives the rules with examples.

use serde::{Deserialize, Serialize};

use crate::domain::types::{
    AccountId, MarketId, Minor, OrderId, OrderView, Reference, RunnerId, Side,
    validation::{InvalidField, within},
};

/// The share that hedges the whole position.
pub const WHOLE_BP: u32 = 10_000;
/// The `min_value` that accepts any price.
pub const ANY_VALUE: Minor = Minor(-Minor::MAX_AMOUNT.0);
/// Without a `min_value`, a cash-out may be one in this many of its stake below its value at the last traded prices.
pub const SLIPPAGE_ONE_IN: i64 = 10;
/// Unmatched orders that one cash-out cancels. This and the next two limits bound the work of a quote or a refusal.
pub const CANCELS_MAX: usize = 1_000;
/// Runners that one cash-out hedges.
pub const HEDGES_MAX: usize = 200;
/// A cash-out takes no further offer once it has this many fills.
pub const FILLS_MAX: usize = 2_000;

/// The instruction. It takes effect whole or not at all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CashOut {
    pub account: AccountId,
    pub market: MarketId,
    pub reference: Reference,
    /// The part of the position to hedge, in basis points.
    pub share_bp: u32,
    /// A lower [value](Quote::value) gives `VALUE_TOO_LOW`. For `None` see [`SLIPPAGE_ONE_IN`], and also [`ANY_VALUE`].
    pub min_value: Option<Minor>,
    /// Any other version at execution gives `MARKET_CHANGED`.
    pub market_version: Option<u64>,
}

/// # Errors
/// Unless the share is from 1 to [`WHOLE_BP`].
pub(crate) fn check_share(share_bp: u32) -> Result<(), InvalidField> {
    within("share_bp", share_bp, 1..=WHOLE_BP)
}

/// What a cash-out would do now. It is not an offer: the book can change before the instruction executes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quote {
    /// The account's profit before commission in the worst result afterwards. It is negative for a loss.
    pub value: Minor,
    /// The account's margin afterwards.
    pub exposure: Minor,
    /// What the wallet must add to the margin. Only a covered market can need any.
    pub funds_needed: Minor,
    /// The number of unmatched orders to cancel.
    pub cancelled: u32,
    pub hedges: Vec<Hedge>,
}

/// The bet that a cash-out would place on one runner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hedge {
    pub runner: RunnerId,
    pub side: Side,
    /// The worst price that it takes.
    pub price: u32,
    /// The stake that matches.
    pub size: Minor,
}

/// The answer to an accepted cash-out, which a retry also gets. The amounts are those of a [`Quote`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CashedOut {
    pub value: Minor,
    pub exposure: Minor,
    pub cancelled: u32,
    /// The hedges, at least one. They have the instruction's reference, and indexes from 0.
    pub orders: Vec<OrderView>,
}

/// An accepted cash-out in the journal. The records of its fills and orders precede it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CashOutRecord {
    pub account: AccountId,
    pub market: MarketId,
    pub reference: Reference,
    pub share_bp: u32,
    pub value: Minor,
    pub orders: Vec<OrderId>,
}
