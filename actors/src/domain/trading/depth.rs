//! The offers in a market's books.

use serde::{Deserialize, Serialize};

use crate::domain::types::{MarketId, MarketStatus, Minor, RunnerId};

/// A market's offers at one point of its cell's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BookView {
    pub market: MarketId,
    pub status: MarketStatus,
    pub in_play: bool,
    /// The `MarketDelta::sequence` of the last change that this view includes.
    pub sequence: u64,
    pub runners: Vec<RunnerBook>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunnerBook {
    pub runner: RunnerId,
    /// What backers can take: unmatched lays, best (highest) first, (price in hundredths, size).
    pub to_back: Vec<(u32, Minor)>,
    /// What layers can take: unmatched backs, best (lowest) first.
    pub to_lay: Vec<(u32, Minor)>,
    pub last_price: Option<u32>,
    pub matched: Minor,
}
