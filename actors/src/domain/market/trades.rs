//! Reads of a market's public trades, one by one or as candles.

use std::ops::Range;

use super::Market;
use crate::domain::{
    reads::{
        market_data::{
            CANDLES_MAX, HISTORY_FILLS_MAX, HistoryQuery, PublicTrade, RunnerHistory, TradesPage, TradesQuery,
        },
        tape::Tape,
    },
    types::Refusal,
};

impl Market {
    /// A page of the trades in memory.
    pub fn trades(&self, query: TradesQuery) -> TradesPage {
        self.trades_on(self, !self.finalised() && !self.is_filed(), query)
    }

    /// A page of a filed market's trades, from a completed search for the same query.
    pub fn filed_trades(&self, search: &impl Tape, query: TradesQuery) -> TradesPage {
        self.trades_on(search, true, query)
    }

    /// The newest candles in the query's range, from the trades in memory.
    ///
    /// # Errors
    /// If the market is final or has no such runner.
    pub fn price_history(&self, query: HistoryQuery) -> Result<Vec<RunnerHistory>, Refusal> {
        self.price_history_on(self, query)
    }

    /// A filed market's candles, from a completed search for the same query.
    ///
    /// # Errors
    /// As for [`Market::price_history`].
    pub fn filed_price_history(&self, search: &impl Tape, query: HistoryQuery) -> Result<Vec<RunnerHistory>, Refusal> {
        self.price_history_on(search, query)
    }

    /// The indexes of the runners that the query selects. `None` for an unknown runner.
    pub(crate) fn charted_runners(&self, query: HistoryQuery) -> Option<Range<u16>> {
        match query.runner {
            Some(id) => self.runner_number(id).map(|number| number..number + 1),
            None => Some(0..self.runner_count()),
        }
    }

    fn trades_on(&self, tape: &impl Tape, is_whole: bool, query: TradesQuery) -> TradesPage {
        let (trades, next) = tape.page(query);
        let complete = is_whole && self.has_details() && query.after >= self.sequenced_after;
        TradesPage { trades, next, complete }
    }

    fn price_history_on(&self, tape: &impl Tape, query: HistoryQuery) -> Result<Vec<RunnerHistory>, Refusal> {
        if self.finalised() {
            return Err(Refusal::MarketFinal);
        }
        let runners = self.charted_runners(query).ok_or(Refusal::InvalidRunner)?;
        let count = runners.len();
        let history = |runner| {
            let (candles, truncated) = tape.candles(runner, query, CANDLES_MAX / count, HISTORY_FILLS_MAX / count);
            RunnerHistory { runner: self.runners[usize::from(runner)].id, candles, truncated }
        };
        Ok(runners.map(history).collect())
    }
}

impl Tape for Market {
    fn runner_count(&self) -> u16 {
        self.runners.len() as u16
    }

    fn fill_count(&self, runner: u16) -> usize {
        self.fills_on(runner).len()
    }

    fn auctioned(&self, runner: u16) -> Range<usize> {
        let (fills, Some(auction)) = (self.fills_on(runner), self.auction_on(runner)) else { return 0..0 };
        let first_from = |sequence| fills.partition_point(|fill| fill.sequence < sequence);
        first_from(auction.sequence)..first_from(auction.sequence + 1)
    }

    fn trade(&self, runner: u16, position: usize) -> PublicTrade {
        let fill = &self.fills_on(runner)[position];
        PublicTrade {
            runner: self.runners[usize::from(runner)].id,
            price: self.original_price(fill),
            size: fill.stake,
            at: self.time_of(fill),
            position: position as u32,
            sequence: fill.sequence,
        }
    }
}
