//! Reads of a market's public trades, one by one or as candles. A runner's fills are sorted by both time and feed
//! sequence, so each read starts with a binary search.

use std::{collections::BTreeSet, ops::Range};

use super::Market;
use crate::domain::{
    market_data::{
        CANDLES_MAX, Candle, HISTORY_FILLS_MAX, HistoryQuery, PublicTrade, RunnerHistory, TradeKey, TradesPage,
        TradesQuery,
    },
    types::Refusal,
};

impl Market {
    /// A page of trades, by a k-way merge of the runners' fills.
    pub fn trades(&self, query: TradesQuery) -> TradesPage {
        let start = TradeKey { sequence: query.after, position: u32::MAX };
        let start = query.resume.map_or(start, |resume| resume.max(start));
        let head = |runner, position: usize| {
            let (fills, auctioned) = (self.fills_on(runner), self.auctioned(runner));
            let position = if auctioned.contains(&position) { auctioned.end } else { position };
            let sequence = (position < fills.len()).then(|| fills[position].sequence)?;
            (sequence <= query.through).then_some((sequence, runner, position))
        };
        let mut heads: BTreeSet<_> =
            self.first_fills_after(start).filter_map(|(runner, position)| head(runner, position)).collect();
        let (mut trades, mut last) = (Vec::new(), start);
        while trades.len() < query.limit as usize
            && let Some((sequence, runner, position)) = heads.pop_first()
        {
            trades.push(self.trade(runner, position));
            heads.extend(head(runner, position + 1));
            last = TradeKey { sequence, position: if sequence == last.sequence { last.position + 1 } else { 0 } };
        }
        let complete = self.is_extended() && !self.finalised() && query.after >= self.extension.sequenced_after;
        TradesPage { trades, next: (!heads.is_empty()).then_some(last), complete }
    }

    /// The newest candles in the query's range.
    ///
    /// # Errors
    /// If the market is final or has no such runner.
    pub fn price_history(&self, query: HistoryQuery) -> Result<Vec<RunnerHistory>, Refusal> {
        if self.finalised() {
            return Err(Refusal::MarketFinal);
        }
        let runners = match query.runner {
            Some(id) => self.runner_number(id).map(|number| number..number + 1).ok_or(Refusal::InvalidRunner)?,
            None => 0..self.runners.len() as u16,
        };
        let count = runners.len();
        Ok(runners.map(|runner| self.candles(runner, query, CANDLES_MAX / count, HISTORY_FILLS_MAX / count)).collect())
    }

    fn candles(&self, runner: u16, query: HistoryQuery, candles_max: usize, fills_max: usize) -> RunnerHistory {
        let fills = self.fills_on(runner);
        let first_at = |at| fills.partition_point(|fill| self.time_of(fill) < at);
        let positions = query.range.from.map_or(0, first_at)..query.range.to.map_or(fills.len(), first_at);
        let auctioned = self.auctioned(runner);
        let positions = (positions.start..positions.end.min(auctioned.start))
            .chain(positions.start.max(auctioned.end)..positions.end);
        let mut truncated = positions.clone().nth(fills_max).is_some();
        let mut candles: Vec<Candle> = Vec::new();
        for position in positions.rev().take(fills_max) {
            let PublicTrade { price, size, at, .. } = self.trade(runner, position);
            let at = at - at % query.bucket_ms.max(1);
            match candles.last_mut().filter(|candle| candle.at == at) {
                Some(candle) => {
                    (candle.open, candle.high, candle.low) = (price, candle.high.max(price), candle.low.min(price));
                    candle.volume += size;
                }
                None => candles.push(Candle { at, open: price, high: price, low: price, close: price, volume: size }),
            }
            if candles.len() > candles_max {
                truncated = true;
                break;
            }
        }
        if truncated && candles.len() > 1 {
            // The oldest may be partial.
            candles.pop();
        }
        candles.reverse();
        RunnerHistory { runner: self.runners[usize::from(runner)].id, candles, truncated }
    }

    /// Each runner, and the position of its first fill after `key`.
    fn first_fills_after(&self, key: TradeKey) -> impl Iterator<Item = (u16, usize)> {
        let mut to_skip = (key.position as usize).saturating_add(1);
        (0..self.runners.len() as u16).map(move |runner| {
            let fills = self.fills_on(runner);
            let first = fills.partition_point(|fill| fill.sequence < key.sequence);
            let skipped = to_skip.min(fills.partition_point(|fill| fill.sequence <= key.sequence) - first);
            to_skip -= skipped;
            (runner, first + skipped)
        })
    }

    /// The positions of the runner's fills at the starting price, which are not public trades.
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
