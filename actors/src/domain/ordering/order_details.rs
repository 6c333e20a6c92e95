//! What is known of an order beyond its [`OrderView`]. Facts that an older format did not record have their defaults.

use serde::{Deserialize, Serialize};

use super::starting_price::SpTerms;
use crate::domain::types::{
    AccountId, Minor, OrderView, Reference,
    validation::{self, InvalidField},
};

/// Characters in an order reference.
pub const ORDER_REF_MAX: usize = 32;
/// Characters in a strategy reference.
pub const STRATEGY_REF_MAX: usize = 15;
/// An order shows its latest fills, up to this many. The journal has all of them.
pub const ORDER_FILLS_MAX: usize = 200;
/// A page of orders ends early rather than show more fills than this.
pub(crate) const PAGE_FILLS_MAX: usize = 20_000;

/// The client's labels for an order. They need not be unique, and a replacement inherits them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderRefs {
    pub order_ref: Option<Reference>,
    pub strategy_ref: Option<Reference>,
}

impl OrderRefs {
    pub fn is_empty(&self) -> bool {
        self.order_ref.is_none() && self.strategy_ref.is_none()
    }

    /// # Errors
    /// The first reference that is too long.
    pub fn validate(&self) -> Result<(), InvalidField> {
        validation::length("order_ref", self.order_ref.as_ref().map_or("", Reference::as_str), ORDER_REF_MAX)?;
        validation::length("strategy_ref", self.strategy_ref.as_ref().map_or("", Reference::as_str), STRATEGY_REF_MAX)
    }
}

/// Why an order's unmatched part lapsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum LapseReason {
    TurnedInPlay,
    RunnerRemoved,
    MarketClosed,
    /// The auction for the starting price did not match it.
    Reconciled,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderFacts {
    pub refs: OrderRefs,
    /// The time of the latest fill.
    pub matched_at: Option<u64>,
    /// The time of the latest cancel or reduction.
    pub cancelled_at: Option<u64>,
    pub lapsed_at: Option<u64>,
    pub lapse_reason: Option<LapseReason>,
    /// Whether a non-runner reduced the price of a fill.
    pub price_reduced: bool,
    /// Present if the order has fills and the market's present result is paid out.
    pub cleared: Option<ClearedBet>,
    /// Present if the order was placed at the starting price.
    pub sp: Option<SpTerms>,
}

/// The result of an order's matched part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClearedBet {
    pub outcome: BetOutcome,
    /// Before commission. Rounded down for each bet, so in a dead heat the sum can be below the net that is paid.
    pub profit: Minor,
    pub settled_at: u64,
}

/// From the bettor's side: a lay on a loser has won. On a line, half a win is a win, and a push is void.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum BetOutcome {
    Won,
    Lost,
    DeadHeat,
    Void,
}

/// An order with all that is known of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderDetail {
    pub account: AccountId,
    pub order: OrderView,
    pub facts: OrderFacts,
    /// Oldest first, including void ones.
    pub fills: Vec<OrderFill>,
    /// Whether earlier fills were left out; see [`ORDER_FILLS_MAX`].
    pub more_fills: bool,
    /// The stake of the fills beyond that limit, by reduced price, lowest first.
    pub earlier_fills: Vec<(u32, Minor)>,
}

impl OrderDetail {
    /// An order of which only the view is known.
    pub fn bare(account: AccountId, order: OrderView) -> Self {
        Self {
            account,
            order,
            facts: OrderFacts::default(),
            fills: Vec::new(),
            more_fills: false,
            earlier_fills: Vec::new(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderFill {
    /// With market and runner, the [id of the match](crate::domain::reads::fills::Fill::position).
    pub position: u32,
    pub at: u64,
    /// Odds in hundredths, after any reduction.
    pub price: u32,
    pub original_price: u32,
    pub size: Minor,
    /// Whether this order was the incoming one.
    pub taker: bool,
}
