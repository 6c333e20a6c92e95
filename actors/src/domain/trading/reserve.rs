//! The reserve: the margin of a [`Covered`](crate::domain::listing::options::NonRunners::Covered) market, which no non-runner can raise.
//!
//! A removal voids one runner's bets and shortens the prices of the others. So winnings on one runner cover nothing on
//! another. What an account can lose if a runner wins has two bounds, and the lesser one counts:
//!
//! - [By price](Levels::loss_by_price): a back covers a lay only up to its own price. That suffices because a reduction
//!   keeps prices in order and never widens the gap between two of them.
//! - [By scale](Levels::loss_by_scale), with one winner: reductions multiply all prices by one factor, but for rounding.
//!
//! `docs/exchange-rules.md` gives the formulas with examples.

use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use smallvec::SmallVec;

use super::position::Position;
use crate::domain::types::{Minor, Side};

/// Odds of 1.00 in hundredths. Winnings are exact for stakes that are multiples of it.
const PAR: u32 = 100;

/// The number of removals that can still reduce a runner's prices, or `None` if the bound by scale does not apply.
pub(crate) type Removals = Option<u16>;

/// One account's stakes on one runner at one price.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Level {
    price: u32,
    /// The number of matched backs of at least [`PAR`], and their stakes. A smaller one covers nothing.
    back_fills: u32,
    backs: Minor,
    /// The same, with each rounded down to a multiple of [`PAR`].
    whole_backs: Minor,
    /// Matched and unmatched.
    lays: Minor,
}

/// One account's stakes on one runner.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Levels {
    /// Lowest price first. None is empty.
    levels: SmallVec<Level, 1>,
    /// Liabilities, in hundredths, of lays whose price is not known yet, so that no back covers them.
    unpriced: i128,
    removals: Removals,
    liability: Cached,
}

/// An amount that is calculated when it is first needed, since an order changes the stakes several times.
#[derive(Debug)]
struct Cached(AtomicI64);

impl Cached {
    const UNKNOWN: i64 = -1;

    fn get_or(&self, calculate: impl FnOnce() -> Minor) -> Minor {
        if self.0.load(Relaxed) == Self::UNKNOWN {
            self.0.store(calculate().0, Relaxed);
        }
        Minor(self.0.load(Relaxed))
    }
}

impl Default for Cached {
    fn default() -> Self {
        Self(Self::UNKNOWN.into())
    }
}

impl Clone for Cached {
    fn clone(&self) -> Self {
        Self(self.0.load(Relaxed).into())
    }
}

/// The amount follows from other fields.
impl PartialEq for Cached {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Cached {}

impl Levels {
    fn change(&mut self, price: u32, change: impl FnOnce(&mut Level)) {
        let empty = Level { price, ..Level::default() };
        let at = self.levels.binary_search_by_key(&price, |level| level.price).unwrap_or_else(|at| {
            self.levels.insert(at, empty);
            at
        });
        change(&mut self.levels[at]);
        if self.levels[at] == empty {
            self.levels.remove(at);
        }
    }

    /// The most that the account loses if the runner wins, after any reductions.
    fn liability(&self) -> Minor {
        self.liability.get_or(|| {
            let mut loss = self.loss_by_price();
            // An unpriced lay can match any stake, and the allowance for rounding grows with the stake.
            if let Some(removals) = self.removals.filter(|_| loss > 0 && self.unpriced == 0)
                && self.levels.iter().any(|level| level.back_fills > 0)
            {
                loss = self.loss_by_scale(removals, loss);
            }
            Minor(i64::try_from(loss).expect("a liability is bounded by the market's volume"))
        })
    }

    /// Over each gap between two prices, the account pays on the lay stake above it that no back above it covers.
    fn loss_by_price(&self) -> u128 {
        let (mut above, mut hundredths) = (Minor::ZERO, self.unpriced.unsigned_abs());
        for (at, level) in self.levels.iter().enumerate().rev() {
            let lower = at.checked_sub(1).map_or(PAR, |below| self.levels[below].price);
            above += level.whole_backs - level.lays;
            hundredths += u128::from(above.0.min(0).unsigned_abs()) * u128::from(level.price - lower);
        }
        hundredths.div_ceil(PAR.into())
    }

    /// The greatest loss when all prices are scaled by one factor from 0 to 1, and each of the `removals` rounds every
    /// price against the account by half a hundredth. A lay's price stays at least 1.01. A back counts while its price
    /// is that high, less one minor unit for the floor on its winnings.
    ///
    /// The loss is convex except where a back stops counting, so only those factors and 1 are tried. Prices are in
    /// halves of a hundredth here, and a factor is `times / over`. The result is at most `most`.
    fn loss_by_scale(&self, removals: u16, most: u128) -> u128 {
        let (par, lowest, removals) = (2 * i64::from(PAR), 2 * i64::from(PAR + 1), i64::from(removals));
        let price = |level: &Level| 2 * i64::from(level.price);
        let product = |a: i64, b: i64| i128::from(a) * i128::from(b);
        // The loss is `(times × scaled + over × fixed) / (over × par)`. At first every lay is at 1.01 and no back counts.
        let all_lays = self.levels.iter().map(|level| level.lays.0).sum();
        let (mut scaled, mut fixed) = (0, product(lowest - par + removals, all_lays));
        // By rising factor, both the lays above 1.01 and the backs that count grow from the highest price down.
        let (mut lays, mut backs) = (&self.levels[..], &self.levels[..]);
        let (limit, mut greatest) = (lowest + removals, 0);
        let mut ends = self.levels.iter().rev().filter(|level| level.back_fills > 0 && price(level) >= limit);
        loop {
            let end = ends.next();
            let (times, over) = end.map_or((1, 1), |level| (limit, price(level)));
            while let [lower @ .., level] = lays
                && times * price(level) > lowest * over
            {
                scaled += product(level.lays.0, price(level));
                fixed -= product(level.lays.0, lowest);
                lays = lower;
            }
            while let [lower @ .., level] = backs
                && times * price(level) > limit * over
            {
                scaled -= product(level.backs.0, price(level));
                fixed += product(level.backs.0, par + removals) + product(level.back_fills.into(), par);
                backs = lower;
            }
            if let Ok(loss @ 1..) = u128::try_from(i128::from(times) * scaled + i128::from(over) * fixed) {
                greatest = greatest.max(loss.div_ceil((par * over).unsigned_abs().into()));
            }
            if end.is_none() || greatest >= most {
                return greatest.min(most);
            }
        }
    }
}

/// One account's stakes by runner and price. Derived from fills and orders, and never stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Stakes(Vec<(u16, Levels)>);

impl Stakes {
    pub fn prefetch(&self) {
        crate::domain::containers::prefetch::value(&*self.0);
    }

    /// Counts the account's side of a fill.
    pub fn add_fill(&mut self, runner: u16, side: Side, price: u32, stake: Minor, removals: Removals) {
        let add = |level: &mut Level| {
            level.back_fills += 1;
            level.backs += stake;
            // Rounded down, so that the floor on a fill's winnings never takes away cover.
            level.whole_backs += stake - Minor(stake.0 % i64::from(PAR));
        };
        match side {
            Side::Back if stake.0 < PAR.into() => {}
            Side::Back => self.change(runner, removals, |levels| levels.change(price, add)),
            Side::Lay => self.add_unmatched(runner, side, price, stake, removals),
        }
    }

    /// Counts a change of an order's unmatched size. An unmatched back covers nothing.
    pub fn add_unmatched(&mut self, runner: u16, side: Side, price: u32, change: Minor, removals: Removals) {
        if side == Side::Lay && change != Minor::ZERO {
            self.change(runner, removals, |levels| levels.change(price, |level| level.lays += change));
        }
    }

    /// As [`add_unmatched`](Self::add_unmatched), for a lay that may be matched at the starting price.
    pub fn add_unpriced_lay(&mut self, runner: u16, price: u32, change: Minor, removals: Removals) {
        self.change(runner, removals, |levels| levels.unpriced += i128::from(change.0) * i128::from(price - PAR));
    }

    /// The position without any profit that a removal could take away.
    pub fn worst_case(&self, runner: u16, position: Position) -> Position {
        let win = self.find(runner).map_or(Minor::ZERO, |at| -self.0[at].1.liability());
        Position { win, lose: (position.lose - position.open_backs).min(Minor::ZERO), ..Position::default() }
    }

    /// A copy of the stakes on one runner, on which to try an order.
    pub fn on_runner(&self, runner: u16) -> Self {
        Self(self.find(runner).map(|at| self.0[at].clone()).into_iter().collect())
    }

    fn change(&mut self, runner: u16, removals: Removals, change: impl FnOnce(&mut Levels)) {
        let at = self.find(runner).unwrap_or_else(|at| {
            // Most accounts bet on one or two runners.
            self.0.reserve_exact(1);
            self.0.insert(at, (runner, Levels::default()));
            at
        });
        let levels = &mut self.0[at].1;
        change(levels);
        (levels.removals, levels.liability) = (removals, Cached::default());
        if levels.levels.is_empty() && levels.unpriced == 0 {
            self.0.remove(at);
        }
    }

    fn find(&self, runner: u16) -> Result<usize, usize> {
        self.0.binary_search_by_key(&runner, |&(runner, _)| runner)
    }
}
