//! A feed's image with its context, for both transports.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::BookView,
    domain::{listing::catalogue::MarketState, reads::market_data::PublicTrade},
};

/// Trades that one image carries.
pub const MISSED_TRADES_MAX: usize = 10_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    pub book: BookView,
    /// From format 11 on.
    pub definition: Option<MarketState>,
    /// Present if the image replaces deltas that the subscriber has not received.
    pub missed: Option<MissedTrades>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissedTrades {
    /// Oldest first.
    pub trades: Vec<PublicTrade>,
    /// False if there are too many, or the market no longer has them all.
    pub complete: bool,
}
