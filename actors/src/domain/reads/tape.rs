//! Pages and candles of public trades, whether those are in memory or were read from the archive.

use std::{collections::BTreeSet, ops::Range};

use super::market_data::{Candle, HistoryQuery, PublicTrade, TradeKey, TradesQuery};

/// Each runner's fills, by runner index. They are sorted by both time and feed sequence, so each read starts with a
/// binary search.
pub trait Tape {
    fn runner_count(&self) -> u16;

    fn fill_count(&self, runner: u16) -> usize;

    fn trade(&self, runner: u16, index: usize) -> PublicTrade;

    /// The indexes of the runner's fills at the starting price, which are not public trades.
    fn auctioned(&self, runner: u16) -> Range<usize>;

    /// A page of trades and the key to resume from, by a k-way merge of the runners' fills.
    fn page(&self, query: TradesQuery) -> (Vec<PublicTrade>, Option<TradeKey>) {
        let start = start_of(query);
        let head = |runner, position: usize| {
            let auctioned = self.auctioned(runner);
            let position = if auctioned.contains(&position) { auctioned.end } else { position };
            let sequence = (position < self.fill_count(runner)).then(|| self.trade(runner, position).sequence)?;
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
        (trades, (!heads.is_empty()).then_some(last))
    }

    /// The newest candles in the query's range, and whether older trades were left out.
    fn candles(&self, runner: u16, query: HistoryQuery, candles_max: usize, fills_max: usize) -> (Vec<Candle>, bool) {
        let first_at = |at| self.partition_point(runner, |trade| trade.at < at);
        let positions = query.range.from.map_or(0, first_at)..query.range.to.map_or(self.fill_count(runner), first_at);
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
        (candles, truncated)
    }

    /// Each runner, and the index of its first fill after `key`.
    fn first_fills_after(&self, key: TradeKey) -> impl Iterator<Item = (u16, usize)> {
        let mut to_skip = (key.position as usize).saturating_add(1);
        (0..self.runner_count()).map(move |runner| {
            let first = self.partition_point(runner, |trade| trade.sequence < key.sequence);
            let skipped = to_skip.min(self.partition_point(runner, |trade| trade.sequence <= key.sequence) - first);
            to_skip -= skipped;
            (runner, first + skipped)
        })
    }

    /// As [`slice::partition_point`].
    fn partition_point(&self, runner: u16, is_before: impl Fn(PublicTrade) -> bool) -> usize {
        let (mut low, mut high) = (0_usize, self.fill_count(runner));
        while low < high {
            let middle = low.midpoint(high);
            (low, high) = if is_before(self.trade(runner, middle)) { (middle + 1, high) } else { (low, middle) };
        }
        low
    }
}

/// The key after which the query's page begins.
pub(crate) fn start_of(query: TradesQuery) -> TradeKey {
    let start = TradeKey { sequence: query.after, position: u32::MAX };
    query.resume.map_or(start, |resume| resume.max(start))
}
