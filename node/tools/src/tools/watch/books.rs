//! Rebuilds each market's book from its orders, and turns market events into the [`Fact`]s that the rules read.
//!
//! A runner's *fair* probability is the midpoint of its last book whose spread was at most 5 points. One operation
//! records its orders one by one, so a book counts only once the cell has gone on to something else.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    reads::fills::FillKind,
    trading::ladder::Tick,
    types::{MarketStatus, Side},
};

use super::{
    DAY_MS, Leaf,
    event::{self, Body, Event, Fill, Order},
    tables::{Table, Trim, push_bounded},
};
use crate::protocol::json::markets::RunnerStatus;

const SPREAD_MAX: f64 = 0.05;
/// Covers the rounding of a difference between two probabilities.
pub const EPSILON: f64 = 1e-9;
/// How long a market without any event is remembered.
pub const MARKET_LIFE_MS: u64 = 90 * DAY_MS;
/// Resting orders per market. Further ones are left out of the book.
const ORDERS_MAX: usize = 100_000;
/// The number of recent orders whose sizes give a market's median.
const SIZES: usize = 31;

#[derive(Debug)]
pub enum Fact {
    /// One side of any match.
    Bet(Bet),
    /// Both sides of a direct match, after their bets.
    Match {
        taker: Bet,
        maker: Bet,
    },
    /// An order's first record. `ticks_behind` is its distance from the best price of its side, if it rests.
    Placed {
        order: Order,
        ticks_behind: Option<usize>,
    },
    /// More of an order was cancelled.
    Cancelled {
        order: Order,
    },
    Fair(Move),
    RunnerRemoved {
        market: u64,
    },
    Settled {
        market: u64,
    },
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Bet {
    pub fill: Fill,
    pub at: u64,
    pub leaf: Leaf,
    /// The runner's fair probability just before the match.
    pub fair: Option<f64>,
    pub in_play: bool,
}

impl Bet {
    /// What the account stands to lose.
    pub fn risk(&self) -> f64 {
        match self.fill.side {
            Side::Back => self.fill.size,
            Side::Lay => self.fill.size * (f64::from(self.fill.price) / 100.0 - 1.0),
        }
    }

    /// The account's expected profit at the fair probability, or 0 if that is unknown.
    pub fn gain(&self) -> f64 {
        let backers = self.fair.map_or(0.0, |fair| self.fill.size * (fair * f64::from(self.fill.price) / 100.0 - 1.0));
        if self.fill.side == Side::Back { backers } else { -backers }
    }
}

/// A change of a runner's fair probability.
#[derive(Clone, Copy, Debug)]
pub struct Move {
    pub market: u64,
    pub runner: u64,
    pub before: Quote,
    pub after: Quote,
    /// `None` until the market's first `market` event.
    pub in_play: Option<bool>,
}

/// A fair probability, and the last record at which the book still supported it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Quote {
    pub fair: f64,
    pub at: u64,
    pub leaf: Leaf,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Books {
    markets: Table<u64, Market>,
    /// By cell: the run of order events that its last record belongs to.
    changing: BTreeMap<u16, Change>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Change {
    market: u64,
    at: u64,
    leaf: Leaf,
    runners: BTreeSet<u64>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Market {
    cell: u16,
    in_play: Option<bool>,
    removed: usize,
    runners: BTreeMap<u64, Book>,
    /// The resting orders, each with its cancelled size so far.
    orders: BTreeMap<u64, f64>,
    sizes: VecDeque<f64>,
    /// The taker's side of a match, until the maker's follows.
    taker: Option<Bet>,
}

/// Each side holds the price and id of its orders.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Book {
    backs: BTreeSet<(u32, u64)>,
    lays: BTreeSet<(u32, u64)>,
    quote: Option<Quote>,
    is_tight: bool,
}

impl Books {
    pub fn apply(&mut self, event: &Event, facts: &mut Vec<Fact>) {
        let Event { leaf, at, ref body } = *event;
        let goes_on = |change: &Change| matches!(body, Body::Order(o) if (o.market, at) == (change.market, change.at));
        if self.changing.get(&leaf.cell).is_some_and(|change| !goes_on(change))
            && let Some(change) = self.changing.remove(&leaf.cell)
            && let Some(market) = self.markets.get_mut(change.market)
        {
            market.requote(&change, facts);
        }
        match body {
            Body::Order(order) if order.sp.is_none() => {
                self.market(order.market, event).order(*order, at, facts);
                let begun = Change { market: order.market, at, leaf, runners: BTreeSet::new() };
                let change = self.changing.entry(leaf.cell).or_insert(begun);
                change.runners.insert(order.runner);
                change.leaf = leaf;
            }
            Body::Fill(fill) => self.market(fill.market, event).fill(*fill, event, facts),
            Body::Market(state) if state.status == MarketStatus::Closed => {
                self.markets.remove(state.market);
                facts.push(Fact::Settled { market: state.market });
            }
            Body::Market(state) => self.market(state.market, event).define(state, facts),
            _ => {}
        }
    }

    /// The sizes of the market's latest orders.
    pub fn sizes(&self, market: u64) -> impl Iterator<Item = f64> {
        self.markets.get(market).into_iter().flat_map(|market| market.sizes.iter().copied())
    }

    pub fn forget_cell(&mut self, cell: u16) {
        self.markets.retain(|market| market.cell != cell);
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.markets.trim(MARKET_LIFE_MS, trim);
    }

    fn market(&mut self, id: u64, event: &Event) -> &mut Market {
        let market = self.markets.touch(id, event.at);
        market.cell = event.leaf.cell;
        market
    }
}

impl Market {
    fn order(&mut self, order: Order, at: u64, facts: &mut Vec<Fact>) {
        let book = self.runners.entry(order.runner).or_default();
        let cancelled_before = self.orders.remove(&order.order);
        let rests = order.remaining > 0.0 && self.orders.len() < ORDERS_MAX;
        let side = if order.side == Side::Back { &mut book.backs } else { &mut book.lays };
        if rests {
            self.orders.insert(order.order, order.cancelled);
            side.insert((order.price, order.order));
        } else {
            side.remove(&(order.price, order.order));
        }
        match cancelled_before {
            None if order.placed == at => {
                let best = book.best(order.side).filter(|_| rests).and_then(Tick::of_price);
                let ticks = best.zip(Tick::of_price(order.price));
                let ticks_behind = ticks.map(|(best, own)| best.index().abs_diff(own.index()));
                push_bounded(&mut self.sizes, order.size, SIZES);
                facts.push(Fact::Placed { order, ticks_behind });
            }
            Some(before) if order.cancelled > before => {
                facts.push(Fact::Cancelled { order });
            }
            _ => {}
        }
    }

    fn fill(&mut self, fill: Fill, event: &Event, facts: &mut Vec<Fact>) {
        let fair = self.runners.get(&fill.runner).and_then(|book| book.quote).map(|quote| quote.fair);
        let bet = Bet { fill, at: event.at, leaf: event.leaf, fair, in_play: self.in_play == Some(true) };
        facts.push(Fact::Bet(bet));
        let first = self.taker.take().filter(|t| (t.fill.runner, t.fill.position) == (fill.runner, fill.position));
        match (fill.kind, fill.taker, first) {
            (FillKind::Direct, true, _) => self.taker = Some(bet),
            (FillKind::Direct, false, Some(taker)) => facts.push(Fact::Match { taker, maker: bet }),
            _ => {}
        }
    }

    fn define(&mut self, state: &event::Market, facts: &mut Vec<Fact>) {
        self.in_play = Some(state.in_play);
        let removed = state.runners.iter().filter(|runner| runner.status == RunnerStatus::Removed).count();
        if std::mem::replace(&mut self.removed, removed) < removed {
            // Every other runner's chance has changed.
            self.runners.values_mut().for_each(|book| book.quote = None);
            facts.push(Fact::RunnerRemoved { market: state.market });
        }
    }

    fn requote(&mut self, &Change { market, at, leaf, ref runners }: &Change, facts: &mut Vec<Fact>) {
        for &runner in runners {
            let Some(book) = self.runners.get_mut(&runner) else { continue };
            let midpoint = book.midpoint();
            if std::mem::replace(&mut book.is_tight, midpoint.is_some()) {
                book.quote = book.quote.map(|quote| Quote { at, ..quote });
            }
            if let Some(after) = midpoint.map(|fair| Quote { fair, at, leaf })
                && let Some(before) = book.quote.replace(after).filter(|before| before.fair != after.fair)
            {
                facts.push(Fact::Fair(Move { market, runner, before, after, in_play: self.in_play }));
            }
        }
    }
}

impl Book {
    /// The lowest back or the highest lay.
    fn best(&self, side: Side) -> Option<u32> {
        if side == Side::Back { self.backs.first() } else { self.lays.last() }.map(|(price, _)| *price)
    }

    fn midpoint(&self) -> Option<f64> {
        let (low, high) = (100.0 / f64::from(self.best(Side::Back)?), 100.0 / f64::from(self.best(Side::Lay)?));
        (low < high && high - low <= SPREAD_MAX + EPSILON).then(|| f64::midpoint(low, high))
    }
}
