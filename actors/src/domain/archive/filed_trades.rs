//! A settled market's public trades: one [tree](crate::domain::containers::filed_tree) per runner, in execution order. A search collects
//! the trades that a query can depend on, and the query then runs on those as on a market in memory.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use stakehold_raft::history::{Gather, Place};

use crate::domain::{
    containers::filed_tree::{Child, Direction, Levels, Node, Walk, Writer},
    market::Market,
    reads::{
        market_data::{HISTORY_FILLS_MAX, HistoryQuery, PublicTrade, TradesQuery},
        tape::{Tape, start_of},
    },
    types::{Minor, RunnerId},
};

/// The runner's index, the feed sequence and the time. The last two both ascend within a tree.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Moment {
    runner: u16,
    sequence: u64,
    at: u64,
}

/// The other fields of a [`PublicTrade`].
#[derive(Debug, Serialize, Deserialize)]
pub struct Terms {
    runner: RunnerId,
    price: u32,
    size: Minor,
    position: u32,
}

/// Builds the trees.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct TradeFiler {
    /// Locates the next fill.
    runner: u16,
    position: usize,
    tree: Levels<Moment>,
    pub roots: Vec<Child<Moment>>,
}

impl TradeFiler {
    /// Files the public trades among the next `count` fills. Returns whether none is left.
    pub fn step(&mut self, market: &Market, mut count: usize, writer: &mut Writer<'_>) -> bool {
        while self.runner < market.runner_count() {
            let (runner, auctioned) = (self.runner, market.auctioned(self.runner));
            let end = market.fill_count(runner).min(self.position + count);
            let trades = (self.position..end).filter(|index| !auctioned.contains(index)).map(|index| {
                let PublicTrade { runner: id, price, size, at, position, sequence } = market.trade(runner, index);
                (Moment { runner, sequence, at }, Terms { runner: id, price, size, position })
            });
            writer.append(&mut self.tree, trades);
            count -= end - self.position;
            self.position = end;
            if end < market.fill_count(runner) {
                return false;
            }
            self.roots.extend(writer.finish(std::mem::take(&mut self.tree)));
            (self.runner, self.position) = (runner + 1, 0);
        }
        true
    }
}

/// An incremental search for the trades that one query needs.
#[derive(Debug)]
pub struct TradeSearch {
    goal: Goal,
    /// By runner index, in the walk's direction.
    found: Vec<Vec<PublicTrade>>,
    walk: Walk<Moment>,
}

#[derive(Clone, Copy, Debug)]
enum Goal {
    Page(TradesQuery),
    Candles { query: HistoryQuery, fills_max: usize },
}

impl Goal {
    /// Whether a runner with these trades needs any between the bounds. One beyond a limit shows that there are more.
    fn needs(self, found: &[PublicTrade], low: Moment, high: Option<Moment>) -> bool {
        match self {
            Self::Page(query) => {
                // A page can begin within a sequence, and counts that sequence's trades to find its place.
                let first = start_of(query);
                let from = first.sequence.saturating_add((first.position == u32::MAX).into());
                let later = found.len() - found.partition_point(|trade| trade.sequence <= first.sequence);
                later <= query.limit as usize
                    && low.sequence <= query.through
                    && high.is_none_or(|high| high.sequence >= from)
            }
            Self::Candles { query: HistoryQuery { range, .. }, fills_max } => {
                found.len() <= fills_max
                    && range.to.is_none_or(|to| low.at < to)
                    && high.is_none_or(|high| Some(high.at) >= range.from)
            }
        }
    }
}

impl TradeSearch {
    pub(crate) fn for_page(market: &Market, roots: &[Child<Moment>], query: TradesQuery) -> Self {
        Self::new(market, Goal::Page(query), Walk::new(roots.iter().copied(), Direction::Ascending))
    }

    pub(crate) fn for_candles(market: &Market, roots: &[Child<Moment>], query: HistoryQuery) -> Self {
        let runners = market.charted_runners(query).unwrap_or_default();
        let roots = roots.iter().copied().filter(|(first, _)| runners.contains(&first.runner));
        let goal = Goal::Candles { query, fills_max: HISTORY_FILLS_MAX / runners.len().max(1) };
        Self::new(market, goal, Walk::new(roots, Direction::Descending))
    }

    fn new(market: &Market, goal: Goal, walk: Walk<Moment>) -> Self {
        Self { goal, found: vec![Vec::new(); market.runner_count().into()], walk }
    }
}

impl Gather for TradeSearch {
    type Entry = Node<Moment, Terms>;

    fn wants(&mut self) -> Option<Place> {
        self.walk.next_node(|low, high| self.goal.needs(&self.found[usize::from(low.runner)], low, high))
    }

    fn take(&mut self, node: Self::Entry) {
        for (moment, Terms { runner, price, size, position }) in self.walk.visit(node) {
            let found = &mut self.found[usize::from(moment.runner)];
            if self.goal.needs(found, moment, Some(moment)) {
                found.push(PublicTrade { runner, price, size, at: moment.at, position, sequence: moment.sequence });
            }
        }
    }
}

impl Tape for TradeSearch {
    fn runner_count(&self) -> u16 {
        self.found.len() as u16
    }

    fn fill_count(&self, runner: u16) -> usize {
        self.found[usize::from(runner)].len()
    }

    fn trade(&self, runner: u16, index: usize) -> PublicTrade {
        let found = &self.found[usize::from(runner)];
        match self.goal {
            Goal::Page(_) => found[index],
            Goal::Candles { .. } => found[found.len() - 1 - index],
        }
    }

    fn auctioned(&self, _: u16) -> Range<usize> {
        0..0
    }
}
