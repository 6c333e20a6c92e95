//! Reference cross-matching: an order meets orders of its own side on all other runners, and the house takes the other
//! side of every leg. Prices are found by scanning the ladder, and a dry run matches on a copy of the market.

use std::collections::VecDeque;

use stakehold_actors::domain::types::{OrderId, OrderRequest, RunnerId, Side};

use super::{
    market::{Fill, HOUSE, Market, Order},
    rules::{liability, ticks},
};

/// Resting orders that a taker sees on each runner.
const SEEN: usize = 256;
/// Combinations of levels in one virtual ladder.
const COMBINATIONS: usize = 256;
/// Virtual prices that one order tries.
const TRIES: u32 = 64;
/// Stakes that are tried at one price.
const STAKES: usize = 32;

/// Resting orders and the stakes to match. The taker's own orders have none, and are cancelled.
type Legs = Vec<(usize, Option<i64>)>;

fn pot(stake: i64, price: u32) -> i64 {
    stake + liability(stake, price)
}

/// The best price for a taker that completes the other runners' prices to a whole book.
fn virtual_price(side: Side, others: &[u32]) -> Option<u32> {
    const WHOLE: u64 = 10_000_000_000_000;
    let share = |price: &u32| match side {
        Side::Back => (100 * WHOLE).div_ceil(u64::from(*price)),
        Side::Lay => 100 * WHOLE / u64::from(*price),
    };
    let sum: u64 = others.iter().map(share).sum();
    match side {
        Side::Back => ticks().filter(|price| share(price) + sum >= WHOLE).max(),
        Side::Lay => ticks().find(|price| share(price) + sum <= WHOLE),
    }
}

impl Market {
    /// The fills that the order would get from the house.
    pub fn cross_fills(&self, order: &OrderRequest) -> Vec<Fill> {
        if !self.catalogue.flags.cross_matching {
            return vec![];
        }
        let mut copy = self.clone();
        let at = copy.enter(order, OrderId(u64::MAX), 0);
        copy.cross_match(at);
        copy.fills.retain(|fill| [(at, HOUSE), (HOUSE, at)].contains(&(fill.back, fill.lay)));
        copy.fills
    }

    /// Gives the order the better of direct and virtual offers, until neither is left within its limit.
    pub fn cross_match(&mut self, at: usize) {
        let Order { account, runner, side, price: limit, .. } = self.orders[at];
        let others = self.live.iter().filter(|other| **other != runner);
        let seen: Vec<Vec<usize>> =
            others.map(|other| self.queue(*other, side).into_iter().take(SEEN).collect()).collect();
        let beats = |price: u32, other: u32| if side == Side::Back { price > other } else { price < other };
        let mut tries = 0..TRIES;
        let mut last_tried = None;
        while self.orders[at].remaining() > 0 {
            let offers = self.met(runner, side, limit).map(|other| &self.orders[other]);
            let direct = offers.filter(|other| other.account != account).min_by_key(|other| other.priority());
            let direct = direct.map(|other| other.price);
            let is_wanted = |price| !beats(limit, price) && direct.is_none_or(|direct| beats(price, direct));
            let is_new = move |price| last_tried.is_none_or(|last| beats(last, price));
            let rungs = self.rungs(at, &seen).into_iter().filter(|(price, _)| is_new(*price));
            let step = rungs
                .take_while(|(price, _)| is_wanted(*price) && tries.next().is_some())
                .inspect(|(price, _)| last_tried = Some(*price))
                .find_map(|(price, pots)| Some((price, self.step(at, &seen, price, pots)?)));
            match (step, direct) {
                (Some((price, (stake, legs))), _) => {
                    self.trade(at, HOUSE, stake, price);
                    for (maker, stake) in legs {
                        match stake {
                            Some(stake) => self.trade(maker, HOUSE, stake, self.orders[maker].price),
                            None => drop(self.cancel(maker, i64::MAX)),
                        }
                    }
                }
                (None, Some(price)) => self.match_directly(at, price),
                (None, None) => break,
            }
        }
    }

    /// One side of a runner's book, in priority.
    pub fn queue(&self, runner: RunnerId, side: Side) -> Vec<usize> {
        let mut queue = self.open.get(&runner).cloned().unwrap_or_default();
        queue.retain(|at| self.orders[*at].side == side && self.orders[*at].sp.is_none());
        queue.sort_by_key(|at| self.orders[*at].priority());
        queue
    }

    /// Each virtual price, best first, with the pot on offer at that price or better.
    fn rungs(&self, at: usize, seen: &[Vec<usize>]) -> Vec<(u32, i64)> {
        let Order { account, side, .. } = self.orders[at];
        let levels = |queue: &Vec<usize>| -> VecDeque<(u32, i64)> {
            let mut orders: Vec<&Order> = queue.iter().map(|at| &self.orders[*at]).collect();
            orders.retain(|order| order.account != account && order.remaining() > 0);
            let total = |level: &[&Order]| level.iter().map(|order| order.remaining()).sum();
            let levels = orders.chunk_by(|a, b| a.price == b.price);
            levels.map(|level| (level[0].price, pot(total(level), level[0].price))).collect()
        };
        let mut books: Vec<_> = seen.iter().map(levels).collect();
        let (mut rungs, mut sum) = (Vec::new(), 0);
        for _ in 0..COMBINATIONS {
            let best: Option<Vec<u32>> = books.iter().map(|book| Some(book.front()?.0)).collect();
            let Some(price) = best.and_then(|best| virtual_price(side, &best)) else { break };
            let least = books.iter().map(|book| book[0].1).min().expect("there are two runners or more");
            for book in &mut books {
                book[0].1 -= least;
                book.pop_front_if(|(_, pot)| *pot == 0);
            }
            sum += least;
            rungs.pop_if(|(last, _)| *last == price);
            rungs.push((price, sum));
        }
        rungs
    }

    /// The greatest stake at this price that passes the guard, and its legs.
    fn step(&self, at: usize, seen: &[Vec<usize>], price: u32, pots: i64) -> Option<(i64, Legs)> {
        let taker = &self.orders[at];
        let most = taker.remaining().min(pots.saturating_mul(100) / i64::from(price));
        (1..=most).rev().take(STAKES).find_map(|stake| {
            let pot = pot(stake, price);
            let legs = seen.iter().map(|queue| self.legs(taker, queue, pot)).collect::<Option<Vec<_>>>()?.concat();
            let stakes = stake + legs.iter().filter_map(|(_, stake)| *stake).sum::<i64>();
            let is_guarded = if taker.side == Side::Back { stakes >= pot } else { stakes <= pot };
            (is_guarded && !legs.is_empty()).then_some((stake, legs))
        })
    }

    /// On one runner: the most backs whose pots are at most `left`, or the least lays whose pots are at least that.
    fn legs(&self, taker: &Order, queue: &[usize], mut left: i64) -> Option<Legs> {
        let mut legs = Legs::new();
        for &at in queue.iter().filter(|at| self.orders[**at].remaining() > 0) {
            let maker = &self.orders[at];
            if maker.account == taker.account {
                legs.push((at, None));
                continue;
            }
            let price = i64::from(maker.price);
            let slack = if taker.side == Side::Back { 99 } else { price - 1 };
            let stake = maker.remaining().min((100 * left + slack) / price);
            if stake > 0 {
                legs.push((at, Some(stake)));
                left -= pot(stake, maker.price);
            }
            if stake < maker.remaining() {
                break;
            }
        }
        while legs.pop_if(|(_, stake)| stake.is_none()).is_some() {}
        (taker.side == Side::Back || left <= 0).then_some(legs)
    }

    /// The house's profit if the runner wins, and if it loses.
    pub fn house_position(&self, runner: RunnerId) -> (i64, i64) {
        self.fills.iter().filter(|fill| fill.runner == runner).fold((0, 0), |(win, lose), fill| {
            let sign = i64::from(fill.back == HOUSE) - i64::from(fill.lay == HOUSE);
            (win + sign * liability(fill.stake, fill.price), lose - sign * fill.stake)
        })
    }
}
