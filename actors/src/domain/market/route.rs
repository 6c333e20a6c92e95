//! Plans an order's way through direct and [virtual offers](crate::domain::trading::cross), without changing the market. The
//! checks and the matching use the same plan.

use super::{Market, check::Checked, orders::Order};
use crate::domain::{
    trading::{
        book::{Book, OrderNo, Resting, accepts, opposite},
        cross::{pot, rungs, stake_for, virtual_price},
        ladder::Tick,
    },
    types::{Minor, OrderRequest, Side},
};

/// Resting orders that one order sees on each other runner. This and the next limit bound the work of a plan.
pub(super) const MAKERS_MAX: usize = 256;
/// Virtual prices that one order tries.
const TRIES_MAX: usize = 64;
/// Stakes tried at a price, from the largest down, for one at which rounding costs the house nothing.
const STAKES_MAX: usize = 32;

/// The offers that an order is checked against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Offers {
    Direct,
    All,
}

/// An incoming order.
#[derive(Clone, Copy, Debug)]
pub(super) struct Taker {
    pub account: Option<u32>,
    pub runner: u16,
    pub side: Side,
    pub limit: Tick,
    pub size: Minor,
    pub offers: Offers,
}

impl From<&Order> for Taker {
    fn from(order: &Order) -> Self {
        let &Order { account, runner, side, tick, .. } = order;
        Self { account: Some(account), runner, side, limit: tick, size: order.remaining(), offers: Offers::All }
    }
}

#[derive(Debug, Default)]
pub(super) struct Route {
    pub steps: Vec<Step>,
    pub matched: Minor,
}

#[derive(Debug)]
pub(super) enum Step {
    /// Takes the offers on the order's own runner at this price.
    Direct(Tick),
    /// The house matches `stake` at `tick`, and each leg at its order's price.
    Cross { tick: Tick, stake: Minor, legs: Vec<(OrderNo, Minor)> },
}

impl Route {
    pub fn virtual_prices(&self) -> impl Iterator<Item = Tick> {
        self.steps.iter().filter_map(|step| if let Step::Cross { tick, .. } = step { Some(*tick) } else { None })
    }
}

impl Market {
    pub(super) fn taker(&self, order: &OrderRequest, Checked { runner, tick, .. }: Checked) -> Taker {
        let account = self.account_number(order.account);
        Taker { account, runner, side: order.side, limit: tick, size: order.size, offers: Offers::All }
    }

    /// Whether the order would reach a resting order on its runner, or take a virtual offer.
    pub(super) fn would_match(&self, taker: Taker) -> bool {
        self.runners[usize::from(taker.runner)].book.first_against(taker.side, taker.limit).is_some()
            || self.route(taker).is_some_and(|route| route.matched.is_positive())
    }

    /// `None` if no virtual price is within the limit, as in a market without cross-matching.
    pub(super) fn route(&self, taker: Taker) -> Option<Route> {
        let Taker { account, runner, side, limit, size, offers } = taker;
        if offers == Offers::Direct || !self.reaches_virtual_price(runner, side, limit) {
            return None;
        }
        let mut others = self.other_runners(taker);
        let mut direct = self.offered_to(account, runner, side, limit).peekable();
        let mut route = Route::default();
        while route.matched < size {
            let (wanted, best_direct) = (size - route.matched, direct.peek().map(|(tick, _)| *tick));
            // A direct offer wins a tie.
            let is_best =
                |tick| accepts(side, limit, tick) && !best_direct.is_some_and(|best| accepts(side, tick, best));
            if let Some((tick, stake)) = others.find(wanted, is_best) {
                route.steps.push(Step::Cross { tick, stake, legs: others.take(tick, stake) });
                route.matched += stake;
            } else if let Some((tick, offered)) = direct.next() {
                route.steps.push(Step::Direct(tick));
                route.matched += offered.min(wanted);
            } else {
                break;
            }
        }
        Some(route)
    }

    fn other_books(&self, runner: u16) -> impl Iterator<Item = &Book> {
        self.runners.iter().zip(0..).filter(move |(_, other)| *other != runner).map(|(other, _)| &other.book)
    }

    pub(super) fn reaches_virtual_price(&self, runner: u16, side: Side, limit: Tick) -> bool {
        let best = self.other_books(runner).map(|book| book.best(side).map(Tick::price));
        self.house.is_some() && virtual_price(side, best).is_some_and(|tick| accepts(side, limit, tick))
    }

    fn other_runners(&self, Taker { account, runner, side, .. }: Taker) -> OtherRunners {
        let house = opposite(side);
        let queues = self.other_books(runner).map(|book| {
            let seen = book.against(house, Tick::any_price(house)).take(MAKERS_MAX);
            Queue::new(seen.filter(|maker| Some(self.order_ref(maker.order).account) != account).collect())
        });
        OtherRunners { side, queues: queues.collect(), tries_left: TRIES_MAX, last_tried: None }
    }
}

/// A copy of other accounts' orders of the taker's side on the other runners.
struct OtherRunners {
    side: Side,
    queues: Vec<Queue>,
    tries_left: usize,
    last_tried: Option<Tick>,
}

impl OtherRunners {
    /// The best virtual price that can be matched, and the stake. Each price is tried once.
    fn find(&mut self, wanted: Minor, is_acceptable: impl Fn(Tick) -> bool) -> Option<(Tick, Minor)> {
        let ladder = rungs(self.side, self.queues.iter().map(|queue| queue.levels.iter().rev().copied()));
        // What could not be matched at a better price is still on offer at the next.
        let mut offered = 0;
        for (tick, pot) in ladder.take_while(|(tick, _)| is_acceptable(*tick)) {
            offered += pot;
            // A remainder that is too small to be matched would hold the order at its price, a minor unit at a step.
            if self.last_tried.is_some_and(|last| accepts(self.side, last, tick)) {
                continue;
            }
            (self.tries_left, self.last_tried) = (self.tries_left.checked_sub(1)?, Some(tick));
            let mut stakes = (1..=stake_for(offered, tick).min(wanted).0).rev().take(STAKES_MAX).map(Minor);
            if let Some(stake) = stakes.find(|stake| self.is_safe(tick, *stake)) {
                return Some((tick, stake));
            }
        }
        None
    }

    /// The guard: whichever runner wins, the house receives at least what it pays.
    fn is_safe(&self, tick: Tick, stake: Minor) -> bool {
        let pot = pot(stake, tick.price());
        let legs: Option<Minor> = self.queues.iter().map(|queue| queue.stake_for(self.side, pot)).sum();
        legs.filter(|legs| legs.is_positive()).is_some_and(|legs| match self.side {
            Side::Back => i128::from((stake + legs).0) >= pot,
            Side::Lay => i128::from((stake + legs).0) <= pot,
        })
    }

    fn take(&mut self, tick: Tick, stake: Minor) -> Vec<(OrderNo, Minor)> {
        let mut legs = Vec::new();
        for queue in &mut self.queues {
            let mut left = queue.stake_for(self.side, pot(stake, tick.price())).unwrap_or_default();
            while left.is_positive()
                && let Some(maker) = queue.pop()
            {
                let taken = maker.size.min(left);
                legs.push((maker.order, taken));
                left -= taken;
                if taken < maker.size {
                    queue.push(Resting { size: maker.size - taken, ..maker });
                }
            }
        }
        legs
    }
}

/// One runner's orders as a stack with the best on top. Running sums turn a walk into a binary search.
#[derive(Default)]
struct Queue {
    entries: Vec<Entry>,
    /// Price and total size, best last.
    levels: Vec<(u32, Minor)>,
    stakes: Minor,
    pots: i128,
}

struct Entry {
    maker: Resting,
    /// The sums over this order and all behind it.
    stakes: Minor,
    pots: i128,
}

impl Queue {
    fn new(by_priority: Vec<Resting>) -> Self {
        let mut queue = Self::default();
        by_priority.into_iter().rev().for_each(|maker| queue.push(maker));
        queue
    }

    fn push(&mut self, maker: Resting) {
        let price = maker.tick.price();
        self.stakes += maker.size;
        self.pots += pot(maker.size, price);
        self.entries.push(Entry { maker, stakes: self.stakes, pots: self.pots });
        match self.levels.last_mut().filter(|(best, _)| *best == price) {
            Some((_, total)) => *total += maker.size,
            None => self.levels.push((price, maker.size)),
        }
    }

    fn pop(&mut self) -> Option<Resting> {
        let maker = self.entries.pop()?.maker;
        self.stakes -= maker.size;
        self.pots -= pot(maker.size, maker.tick.price());
        self.levels.last_mut()?.1 -= maker.size;
        self.levels.pop_if(|(_, total)| *total == Minor::ZERO);
        Some(maker)
    }

    /// Of backs, the most stake whose pots total at most `pot`. Of lays, the least whose pots total at least `pot`.
    fn stake_for(&self, side: Side, pot: i128) -> Option<Minor> {
        if pot > self.pots {
            return (side == Side::Back).then_some(self.stakes);
        }
        // The orders above this one are taken whole.
        let last = self.entries.get(self.entries.partition_point(|entry| self.pots - entry.pots >= pot))?;
        let (left, price) = (pot - (self.pots - last.pots), i128::from(last.maker.tick.price()));
        let part = match side {
            Side::Back => (100 * left + 99) / price,
            Side::Lay => (100 * left + price - 1) / price,
        };
        Some(self.stakes - last.stakes + Minor(part as i64))
    }
}
