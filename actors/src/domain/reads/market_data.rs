//! Read models for a trading screen: positions, depth, price history and trades. Prices are odds in hundredths, as
//! they were matched, and a match counts once.

use serde::{Deserialize, Serialize};

use crate::domain::{
    trading::depth::BookView,
    types::{
        AccountId, MarketId, Minor, RunnerId,
        validation::{self, InvalidField},
    },
};

/// The shortest bucket of a price history.
pub(crate) const BUCKET_MS_MIN: u64 = 1_000;
/// The longest bucket: a day.
pub(crate) const BUCKET_MS_MAX: u64 = 86_400_000;
/// Candles in one price history, shared evenly by its runners.
pub const CANDLES_MAX: usize = 10_000;
/// Fills read for one price history, shared evenly by its runners.
pub(crate) const HISTORY_FILLS_MAX: usize = 100_000;

/// An account's matched bets in a market, before commission. All zero once the market has paid the account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PositionView {
    pub account: AccountId,
    pub market: MarketId,
    /// Includes unmatched orders, and the reserve in a covered market.
    pub exposure: Minor,
    /// The runners that were not removed, in display order.
    pub runners: Vec<RunnerPosition>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunnerPosition {
    pub runner: RunnerId,
    /// Profit of the bets on this runner alone, if it wins and if it loses.
    pub if_win: Minor,
    pub if_lose: Minor,
    /// Profit of the bets on all runners if this one wins. `None` in a market with several winners.
    pub market_if_win: Option<Minor>,
}

/// The successor of [`BookView`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DepthView {
    /// Cut to the requested depth.
    pub book: BookView,
    pub version: u64,
    pub last_match_at: Option<u64>,
    /// For each runner of `book`, the stake traded at each price, lowest first. Empty unless requested.
    pub traded: Vec<Vec<(u32, Minor)>>,
}

/// Selects a price history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryQuery {
    /// `None` for all runners.
    pub runner: Option<RunnerId>,
    pub range: TimeRange,
    pub bucket_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunnerHistory {
    pub runner: RunnerId,
    /// Oldest first. A bucket without trades has no candle.
    pub candles: Vec<Candle>,
    /// Older trades were left out: ask again up to the first candle. If that is the only one, it may be partial.
    pub truncated: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candle {
    /// The bucket's start, a multiple of its length.
    pub at: u64,
    pub open: u32,
    pub high: u32,
    pub low: u32,
    pub close: u32,
    pub volume: Minor,
}

/// Selects the trades with a feed sequence above `after`, up to and including `through`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TradesQuery {
    pub after: u64,
    pub through: u64,
    /// The previous page's `next`. A page can end within a sequence.
    pub resume: Option<TradeKey>,
    pub limit: u32,
}

/// Orders a market's trades.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TradeKey {
    pub sequence: u64,
    /// The trade's index in its delta.
    pub position: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicTrade {
    pub runner: RunnerId,
    pub price: u32,
    pub size: Minor,
    pub at: u64,
    /// With market and runner, the [id of the match](super::fills::Fill::position).
    pub position: u32,
    /// That of the delta which carried the trade.
    pub sequence: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TradesPage {
    /// In the feed's order, including those on runners that were removed since.
    pub trades: Vec<PublicTrade>,
    /// `None` on the last page.
    pub next: Option<TradeKey>,
    /// Whether the pages together hold every trade of the range. False for a final market, and if the range may have
    /// trades from before format 11.
    pub complete: bool,
}

/// Includes `from` and excludes `to`. An unknown time lies only in the range without bounds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeRange {
    pub from: Option<u64>,
    pub to: Option<u64>,
}

impl TimeRange {
    pub(crate) fn contains(self, at: Option<u64>) -> bool {
        self.from <= at && self.to.is_none_or(|to| at.is_some_and(|at| at < to))
    }

    pub(crate) fn validate(self) -> Result<(), InvalidField> {
        validation::require(self.to.is_none() || self.from <= self.to, "from", "must not be later than `to`")
    }
}
