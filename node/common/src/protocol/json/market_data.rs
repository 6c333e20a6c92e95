//! Depth, traded volume, positions, price history and trades as JSON. A match counts once in every volume.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::{BookView, RunnerBook},
    domain::{
        reads::market_data::{
            Candle as ApiCandle, DepthView, PositionView, PublicTrade as ApiTrade, RunnerHistory,
            RunnerPosition as ApiPosition, TradeKey, TradesPage,
        },
        trading::cross,
        types::{AccountId, MarketId, MarketStatus, Minor, RunnerId, Side},
    },
};
use utoipa::ToSchema;

use super::{all, mirror, named};

/// A Book, with further fields if the request has `depth`, `traded`, `virtual` or `cached`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct BookDepth {
    #[schema(value_type = u64)]
    pub market: MarketId,
    #[schema(value_type = named::MarketStatus)]
    pub status: MarketStatus,
    pub in_play: bool,
    /// Rises by one with every change of the market's book or state.
    pub sequence: u64,
    pub runners: Vec<RunnerDepth>,
    /// The market's version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_match_at: Option<u64>,
    /// Only in a cached book: milliseconds since its last change, or since the node last fetched it whole.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age_ms: Option<u64>,
}

mirror! {
    RunnerDepth = RunnerBook {
        #[schema(value_type = u64)]
        runner: RunnerId,
        /// Available to back, best (highest) first: pairs of price and size.
        #[schema(value_type = Vec<Vec<i64>>)]
        to_back: Vec<(u32, Minor)>,
        /// Available to lay, best (lowest) first: pairs of price and size.
        #[schema(value_type = Vec<Vec<i64>>)]
        to_lay: Vec<(u32, Minor)>,
        last_price: Option<u32>,
        #[schema(value_type = i64)]
        matched: Minor,
    }
    optional {
        /// Pairs of price and traded stake, lowest price first.
        #[schema(value_type = Option<Vec<Vec<i64>>>)]
        traded: Option<Vec<(u32, Minor)>>,
        /// With `virtual` in a market with cross-matching: the part of `to_back` that is virtual.
        #[schema(value_type = Option<Vec<Vec<i64>>>)]
        virtual_to_back: Option<Vec<(u32, Minor)>>,
        /// With `virtual` in a market with cross-matching: the part of `to_lay` that is virtual.
        #[schema(value_type = Option<Vec<Vec<i64>>>)]
        virtual_to_lay: Option<Vec<(u32, Minor)>>,
    }
}

impl From<DepthView> for BookDepth {
    fn from(DepthView { book, version, last_match_at, traded }: DepthView) -> Self {
        let BookView { market, status, in_play, sequence, runners } = book;
        let mut traded = traded.into_iter();
        let runners =
            runners.into_iter().map(|runner| RunnerDepth { traded: traded.next(), ..runner.into() }).collect();
        Self { market, status, in_play, sequence, runners, version: Some(version), last_match_at, age_ms: None }
    }
}

impl BookDepth {
    /// Adds the virtual offers to the whole book of a market with cross-matching, and keeps `depth` levels.
    pub fn with_virtual(mut view: DepthView, depth: usize) -> Self {
        let whole = view.book;
        view.book = cross::with_virtual(&whole, depth);
        let mut book = Self::from(view);
        for (index, runner) in book.runners.iter_mut().enumerate() {
            let part = |taker, shown: &[(u32, Minor)]| {
                let offers = cross::virtual_offers(&whole, index, taker);
                Some(offers.take_while(|offer| shown.iter().any(|level| level.0 == offer.0)).collect())
            };
            runner.virtual_to_back = part(Side::Back, &runner.to_back);
            runner.virtual_to_lay = part(Side::Lay, &runner.to_lay);
        }
        book
    }

    /// Keeps the best `depth` levels of each side.
    pub fn truncate(&mut self, depth: usize) {
        for levels in self.runners.iter_mut().flat_map(|runner| [&mut runner.to_back, &mut runner.to_lay]) {
            levels.truncate(depth);
        }
    }

    /// `None` for a plain book.
    pub(crate) fn into_view(self) -> Option<DepthView> {
        let Self { market, status, in_play, sequence, mut runners, version, last_match_at, age_ms: _ } = self;
        let traded = runners.iter_mut().filter_map(|runner| runner.traded.take()).collect();
        let book = BookView { market, status, in_play, sequence, runners: all(runners) };
        Some(DepthView { book, version: version?, last_match_at, traded })
    }
}

/// A market's traded volume by price.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Traded {
    #[schema(value_type = u64)]
    pub market: MarketId,
    /// The feed sequence of the last change that is included.
    pub sequence: u64,
    pub runners: Vec<RunnerTraded>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RunnerTraded {
    #[schema(value_type = u64)]
    pub runner: RunnerId,
    pub last_price: Option<u32>,
    #[schema(value_type = i64)]
    pub matched: Minor,
    /// Pairs of price and traded stake, lowest price first.
    #[schema(value_type = Vec<Vec<i64>>)]
    pub traded: Vec<(u32, Minor)>,
}

impl From<DepthView> for Traded {
    fn from(DepthView { book, traded, .. }: DepthView) -> Self {
        let row = |(RunnerBook { runner, last_price, matched, .. }, traded)| RunnerTraded {
            runner,
            last_price,
            matched,
            traded,
        };
        let runners = book.runners.into_iter().zip(traded).map(row).collect();
        Self { market: book.market, sequence: book.sequence, runners }
    }
}

mirror! {
    /// An account's matched bets in a market, before commission. All zero once the market has paid the account.
    Position = PositionView {
        #[schema(value_type = u64)]
        account: AccountId,
        #[schema(value_type = u64)]
        market: MarketId,
        /// Includes unmatched orders, and the reserve in a covered market.
        #[schema(value_type = i64)]
        exposure: Minor,
        /// The runners that were not removed.
        runners: Vec<RunnerPosition> => all,
    }
}

mirror! {
    RunnerPosition = ApiPosition {
        #[schema(value_type = u64)]
        runner: RunnerId,
        /// Profit of the bets on this runner alone, if it wins.
        #[schema(value_type = i64)]
        if_win: Minor,
        /// Profit of the bets on this runner alone, if it loses.
        #[schema(value_type = i64)]
        if_lose: Minor,
        /// Profit of the bets on all runners if this one wins; `null` in a market with several winners.
        #[schema(value_type = Option<i64>)]
        market_if_win: Option<Minor>,
    }
}

/// A market's price history.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Prices {
    pub runners: Vec<RunnerPrices>,
}

mirror! {
    RunnerPrices = RunnerHistory {
        #[schema(value_type = u64)]
        runner: RunnerId,
        /// Oldest first. A bucket without trades has no candle.
        candles: Vec<Candle> => all,
        /// Older trades were left out: ask again with the first candle's time as `to`.
        truncated: bool,
    }
}

mirror! {
    Candle = ApiCandle {
        /// The bucket's start, a multiple of its length.
        at: u64,
        open: u32,
        high: u32,
        low: u32,
        close: u32,
        #[schema(value_type = i64)]
        volume: Minor,
    }
}

mirror! {
    /// A match, without its accounts and orders.
    PublicTrade = ApiTrade {
        #[schema(value_type = u64)]
        runner: RunnerId,
        price: u32,
        #[schema(value_type = i64)]
        size: Minor,
        at: u64,
        /// With market and runner, the id of the match.
        position: u32,
        /// That of the feed's delta which carried the trade.
        sequence: u64,
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Trades {
    /// In execution order.
    pub trades: Vec<PublicTrade>,
    /// The `cursor` of the next page. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// Whether the pages hold every trade of the range. False for a final market and for trades before format 11.
    pub complete: bool,
}

impl From<TradesPage> for Trades {
    fn from(TradesPage { trades, next, complete }: TradesPage) -> Self {
        Self { trades: all(trades), next: next.map(trade_cursor), complete }
    }
}

pub fn trade_cursor(key: TradeKey) -> String {
    format!("{}-{}", key.sequence, key.position)
}

/// The inverse of [`trade_cursor`].
pub fn trade_key(cursor: &str) -> Result<TradeKey, &'static str> {
    match cursor.trim().split_once('-').map(|(sequence, position)| (sequence.parse(), position.parse())) {
        Some((Ok(sequence), Ok(position))) => Ok(TradeKey { sequence, position }),
        _ => Err("expected the `next` of an earlier page"),
    }
}
