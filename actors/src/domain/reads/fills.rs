//! A match as the journal has it.

use serde::{Deserialize, Serialize};

use crate::domain::types::{AccountId, MarketId, Minor, OrderId, RunnerId, Side};

/// One side of a match. It does not name the other side.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fill {
    pub account: AccountId,
    pub market: MarketId,
    pub runner: RunnerId,
    /// The match's index among its runner's, from 0. With market and runner it identifies the match.
    pub position: u32,
    pub order: OrderId,
    pub side: Side,
    /// Odds in hundredths, before any reduction.
    pub price: u32,
    pub size: Minor,
    /// Whether this side's order was the incoming one.
    pub taker: bool,
    pub kind: FillKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum FillKind {
    /// A back and a lay met in the book.
    Direct,
    /// One leg of a cross-match.
    Cross,
    /// From the runner's auction, where the later order counts as the taker. It is not a public trade.
    StartingPrice,
}
