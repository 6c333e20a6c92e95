//! Read models of accounts and markets, and the deltas of a market's feed.
//!
//! These types are part of the wire format, so their fields must not change. Amounts are in minor units, prices are
//! odds in hundredths, and times are milliseconds since the Unix epoch.

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::domain::types::{
    EventId, MarketDefinition, MarketId, MarketResult, MarketStatus, Minor, OrderId, RunnerId, Side,
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarketSummary {
    pub market: MarketId,
    pub event: EventId,
    pub event_name: String,
    pub name: String,
    pub market_type: String,
    pub status: MarketStatus,
    pub in_play: bool,
    pub matched: Minor,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarketView {
    pub summary: MarketSummary,
    pub definition: MarketDefinition,
    pub runners: Vec<RunnerView>,
    /// Advances when the market opens, suspends, turns in-play, closes or loses a runner.
    pub epoch: u64,
    /// 0 until the market is settled, then incremented by each resettlement.
    pub settlement: u32,
    pub result: Option<MarketResult>,
    pub finalised: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunnerView {
    pub runner: RunnerId,
    pub name: String,
    /// Reduction factor in thousandths of a percent, if the runner was removed.
    pub removed: Option<u32>,
    pub last_price: Option<u32>,
    pub matched: Minor,
}

/// One change of a market in a feed. Applying deltas in order to a `BookView` reproduces the book exactly. `sequence`
/// increases by one per delta.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarketDelta {
    pub market: MarketId,
    pub sequence: u64,
    pub at: u64,
    pub status: MarketStatus,
    pub in_play: bool,
    /// New totals of the levels that changed; size 0 removes the level.
    pub levels: Few<LevelChange>,
    pub trades: Few<Trade>,
}

/// A vector that holds up to three items inline, which is enough for most bets.
pub type Few<T> = SmallVec<T, 3>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LevelChange {
    pub runner: RunnerId,
    /// The side of the resting orders: `Lay` is what backers can take.
    pub side: Side,
    pub price: u32,
    pub size: Minor,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trade {
    pub runner: RunnerId,
    pub price: u32,
    pub size: Minor,
}

/// Selects a page of an account's orders.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrdersPage {
    /// Include only orders that rest in a book or wait for the starting price.
    pub open: bool,
    /// Exclusive lower bound: the last id of the previous page.
    pub after: Option<OrderId>,
    pub limit: u32,
}

impl OrdersPage {
    pub const ALL: Self = Self { open: false, after: None, limit: u32::MAX };
}
