//! Computes the orders that turn the cluster's resting orders into the recorded book. Uses no clock or network.
//!
//! An increase becomes a maker order. A decrease becomes a trade, up to the growth of traded volume at that price,
//! provided that no better offer remains on the runner for a taker to hit first. The rest is cancelled, newest orders
//! first, so older ones keep their priority.
//!
//! Levels that already match are never touched. Because the planner works on differences, recovering from a crossed
//! message or a refusal needs no special case.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use stakehold_actors::domain::types::{AccountId, MarketStatus, Minor, OrderId, OrderView, RunnerId, Side};

use crate::tools::recording::book::{Difference, Impossible, Ladders, Level, RecordedMarket, liability};

/// One of our orders in the book.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Resting {
    pub order: OrderId,
    pub account: AccountId,
    pub remaining: Minor,
}

/// A full or partial cancel of one order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cut {
    pub level: Level,
    pub order: OrderId,
    pub account: AccountId,
    pub amount: Minor,
    /// Whether the whole order is cancelled.
    pub whole: bool,
}

/// An order to be placed: a maker's on this level, or a taker's against it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sized {
    pub level: Level,
    pub size: Minor,
}

/// A taker's fill-or-kill across levels of one side, best first. It empties all but the last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sweep {
    /// The last level, which gives the limit price, and the total size.
    pub order: Sized,
    /// The size taken from each level.
    pub parts: Vec<Sized>,
}

/// The first phase of a plan: cancels, then trades. Additions are planned after their responses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reductions {
    pub cuts: Vec<Cut>,
    /// At most one per side of a runner.
    pub sweeps: Vec<Sweep>,
    /// Number of levels whose traded volume grew, but which are cancelled because a taker cannot reach them.
    pub unreachable: u64,
}

/// Tracks one market's resting orders from the cluster's responses, and the recorded book that they should form.
#[derive(Debug)]
pub struct Planner {
    recorded: RecordedMarket,
    resting: BTreeMap<Level, VecDeque<Resting>>,
    /// Levels where `resting` and `recorded` differ.
    pending: BTreeSet<Level>,
    /// Traded volume that has not been accounted for yet.
    grown: BTreeMap<(RunnerId, u32), Minor>,
    /// Whether a level outside `changed` was modified during this message.
    unchanged_touched: bool,
    changed: BTreeSet<Level>,
}

/// Whether the exchange would accept an order of this size.
fn placeable(price: u32, size: Minor) -> bool {
    size.is_positive() && liability(price, size) > 0
}

impl Planner {
    pub fn new(recorded: RecordedMarket) -> Self {
        Self {
            recorded,
            resting: BTreeMap::new(),
            pending: BTreeSet::new(),
            grown: BTreeMap::new(),
            unchanged_touched: false,
            changed: BTreeSet::new(),
        }
    }

    pub fn recorded(&self) -> &RecordedMarket {
        &self.recorded
    }

    /// Applies one message's changes to the recorded book. Returns the removed runners and their reduction factors.
    pub fn observe<'a>(
        &mut self,
        changes: impl IntoIterator<Item = &'a crate::tools::recording::message::MarketChange>,
    ) -> Vec<(RunnerId, u32)> {
        let Difference { levels, grown, removed } = self.recorded.apply(changes);
        // Levels that already differed may be touched too, to repair them.
        self.changed = std::mem::take(&mut self.pending);
        self.changed.extend(&levels);
        self.pending = self.changed.iter().filter(|level| self.differs(level)).copied().collect();
        self.grown = grown;
        self.unchanged_touched = false;
        removed
    }

    /// Levels that the last message changed, or that already differed before it.
    pub fn changed(&self) -> &BTreeSet<Level> {
        &self.changed
    }

    /// Levels on which our orders are not as recorded.
    pub fn pending(&self) -> &BTreeSet<Level> {
        &self.pending
    }

    /// Whether every order rests as recorded.
    pub fn in_line(&self) -> bool {
        self.pending.is_empty()
    }

    /// Whether a level was cancelled and placed again although the message did not change it.
    pub fn touched_unchanged(&self) -> bool {
        self.unchanged_touched
    }

    pub fn impossible(&self) -> Option<Impossible> {
        self.recorded.impossible()
    }

    /// Total size that rests on a level.
    pub fn size(&self, level: &Level) -> Minor {
        self.resting.get(level).map(|orders| orders.iter().map(|order| order.remaining).sum()).unwrap_or_default()
    }

    /// The book that our orders make.
    pub fn ladders(&self) -> Ladders {
        self.resting.keys().map(|level| (*level, self.size(level))).collect()
    }

    fn differs(&self, level: &Level) -> bool {
        self.size(level) != self.recorded.size(level)
    }

    fn refresh(&mut self, level: Level) {
        if !self.changed.contains(&level) {
            self.unchanged_touched = true;
        }
        if self.differs(&level) {
            self.pending.insert(level);
        } else {
            self.pending.remove(&level);
        }
    }

    /// Cancels and trades that come before anything is added. `can_trade` is false while the
    /// market takes no orders: then everything is cancelled.
    pub fn reductions(&mut self, can_trade: bool) -> Reductions {
        let mut plan = Reductions::default();
        let traded = if can_trade { self.trades(&mut plan) } else { BTreeMap::new() };
        for level in &self.pending {
            let keep = self.recorded.size(level) + traded.get(level).copied().unwrap_or_default();
            self.cut(*level, keep, &mut plan.cuts);
        }
        plan
    }

    /// Plans the sweeps, and returns the size that they take from each level.
    fn trades(&mut self, plan: &mut Reductions) -> BTreeMap<Level, Minor> {
        let mut taken = BTreeMap::new();
        let grown = std::mem::take(&mut self.grown);
        let mut left = grown.clone();
        let runners: BTreeSet<RunnerId> = grown.keys().map(|(runner, _)| *runner).collect();
        for runner in runners {
            for side in [Side::Lay, Side::Back] {
                let range = Level { runner, side, price: 0 }..=Level { runner, side, price: u32::MAX };
                if !self.pending.range(range.clone()).any(|level| grown.contains_key(&(runner, level.price))) {
                    continue;
                }
                let mut levels: Vec<Level> = self.resting.range(range).map(|(level, _)| *level).collect();
                if side == Side::Lay {
                    levels.reverse();
                }
                let mut reachable = true;
                let mut parts: Vec<Sized> = Vec::new();
                for level in levels {
                    let (is, wanted) = (self.size(&level), self.recorded.size(&level));
                    if let Some(grown) = left.get_mut(&(runner, level.price)).filter(|_| is > wanted) {
                        let size = (is - wanted).min(*grown);
                        if !reachable || !placeable(level.price, size) {
                            plan.unreachable += u64::from(size.is_positive());
                        } else {
                            *grown -= size;
                            taken.insert(level, size);
                            parts.push(Sized { level, size });
                        }
                    }
                    reachable &= !wanted.is_positive();
                }
                if let Some(last) = parts.last() {
                    let size = parts.iter().map(|part| part.size).sum();
                    plan.sweeps.push(Sweep { order: Sized { level: last.level, size }, parts });
                }
            }
        }
        taken
    }

    /// Cancels a level down to `keep`, newest orders first. If an order's remainder or a needed addition would be too
    /// small to place, whole orders are cancelled and the shortfall is later added as one order.
    fn cut(&self, level: Level, keep: Minor, cuts: &mut Vec<Cut>) {
        let Some(orders) = self.resting.get(&level) else { return };
        let mut total = self.size(&level);
        for order in orders.iter().rev() {
            let missing = keep - total;
            let fits = missing == Minor::ZERO || placeable(level.price, missing);
            if total <= keep && fits {
                return;
            }
            let rest = (order.remaining + missing).or_zero();
            let whole = total <= keep || !placeable(level.price, rest);
            let amount = if whole { order.remaining } else { order.remaining - rest };
            cuts.push(Cut { level, order: order.order, account: order.account, amount, whole });
            total -= amount;
        }
    }

    /// The maker orders to place once the reductions have completed.
    pub fn additions(&self) -> Vec<Sized> {
        self.pending
            .iter()
            .map(|level| Sized { level: *level, size: self.recorded.size(level) - self.size(level) })
            .filter(|added| added.size.is_positive())
            .collect()
    }

    /// Records that `amount` of an order was cancelled.
    pub fn cancelled(&mut self, level: Level, order: OrderId, amount: Minor) {
        if let Some(orders) = self.resting.get_mut(&level) {
            for resting in orders.iter_mut().filter(|resting| resting.order == order) {
                resting.remaining = (resting.remaining - amount).or_zero();
            }
        }
        self.tidy(level);
    }

    /// Records that a taker matched `amount` on a level, oldest orders first.
    pub fn traded(&mut self, level: Level, amount: Minor) {
        let mut left = amount;
        for resting in self.resting.get_mut(&level).into_iter().flatten() {
            let taken = left.min(resting.remaining);
            resting.remaining -= taken;
            left -= taken;
        }
        self.tidy(level);
    }

    /// Records a new resting order.
    pub fn placed(&mut self, account: AccountId, view: &OrderView) {
        let level = Level { runner: view.runner, side: view.side, price: view.price };
        let resting = Resting { order: view.order, account, remaining: view.remaining };
        self.resting.entry(level).or_default().push_back(resting);
        self.tidy(level);
    }

    /// Replaces the tracked orders with the cluster's list. Needed after a request that cancels orders as a side
    /// effect, or whose outcome is unknown.
    pub fn found(&mut self, mut orders: Vec<(AccountId, OrderView)>) {
        let before: BTreeMap<Level, Minor> = self.ladders();
        self.resting.clear();
        orders.sort_by_key(|(_, view)| view.order);
        for (account, view) in orders {
            if view.remaining.is_positive() {
                let level = Level { runner: view.runner, side: view.side, price: view.price };
                let resting = Resting { order: view.order, account, remaining: view.remaining };
                self.resting.entry(level).or_default().push_back(resting);
            }
        }
        let after = self.ladders();
        let levels: BTreeSet<Level> = before.keys().chain(after.keys()).copied().collect();
        for level in levels {
            if before.get(&level) != after.get(&level) {
                self.refresh(level);
            }
        }
    }

    fn tidy(&mut self, level: Level) {
        if let Some(orders) = self.resting.get_mut(&level) {
            orders.retain(|order| order.remaining.is_positive());
            if orders.is_empty() {
                self.resting.remove(&level);
            }
        }
        self.refresh(level);
    }

    /// The market status expected after the message.
    pub fn status(&self) -> MarketStatus {
        use crate::tools::recording::message::Status;
        match self.recorded.status() {
            Status::Inactive => MarketStatus::Inactive,
            Status::Open => MarketStatus::Open,
            Status::Suspended => MarketStatus::Suspended,
            Status::Closed => MarketStatus::Closed,
        }
    }
}
