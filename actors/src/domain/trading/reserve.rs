//! The reserve: the margin of a [`Covered`](crate::domain::listing::options::NonRunners::Covered) market, which no non-runner can raise.
//!
//! A removal voids one runner's bets and shortens the prices of the others. So winnings on one runner cover nothing on
//! another, and a back covers a lay only up to its own price. That suffices because a reduction keeps prices in order
//! and never widens the gap between two of them. `docs/exchange-rules.md` gives the formula with examples.

use smallvec::SmallVec;

use super::position::Position;
use crate::domain::types::{Minor, Side};

/// Odds of 1.00 in hundredths. Winnings are exact for stakes that are multiples of it.
const PAR: u32 = 100;

/// One account's net stake on one runner by price: matched backs minus matched and unmatched lays.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Levels {
    /// Lowest price first. No stake is zero.
    net: SmallVec<[(u32, Minor); 1]>,
    /// Liabilities, in hundredths, of lays whose price is not known yet, so that no back covers them.
    unpriced: i128,
    /// The most that the account loses if the runner wins, after any reductions. Cached from the other fields.
    liability: Minor,
}

impl Levels {
    fn add(&mut self, price: u32, stake: Minor) {
        match self.net.binary_search_by_key(&price, |&(price, _)| price) {
            Ok(at) if self.net[at].1 + stake == Minor::ZERO => _ = self.net.remove(at),
            Ok(at) => self.net[at].1 += stake,
            Err(at) => self.net.insert(at, (price, stake)),
        }
    }

    fn update_liability(&mut self) {
        // Over each gap between two prices, the account pays on the lay stake above it that no back above it covers.
        let (mut above, mut hundredths) = (Minor::ZERO, self.unpriced.unsigned_abs());
        for (at, &(price, stake)) in self.net.iter().enumerate().rev() {
            let lower = at.checked_sub(1).map_or(PAR, |below| self.net[below].0);
            above += stake;
            hundredths += u128::from(above.0.min(0).unsigned_abs()) * u128::from(price - lower);
        }
        let rounded_up = i64::try_from(hundredths.div_ceil(PAR.into()));
        self.liability = Minor(rounded_up.expect("a liability is bounded by the market's volume"));
    }
}

/// One account's stakes by runner and price. Derived from fills and orders, and never stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Stakes(Vec<(u16, Levels)>);

impl Stakes {
    /// Counts the account's side of a fill.
    pub fn add_fill(&mut self, runner: u16, side: Side, price: u32, stake: Minor) {
        match side {
            // Rounded down, so that the floor on a fill's winnings never takes away cover.
            Side::Back => self.add(runner, price, stake - Minor(stake.0 % i64::from(PAR))),
            Side::Lay => self.add(runner, price, -stake),
        }
    }

    /// Counts a change of an order's unmatched size. An unmatched back covers nothing.
    pub fn add_unmatched(&mut self, runner: u16, side: Side, price: u32, change: Minor) {
        if side == Side::Lay {
            self.add(runner, price, -change);
        }
    }

    /// As [`add_unmatched`](Self::add_unmatched), for a lay that may be matched at the starting price.
    pub fn add_unpriced_lay(&mut self, runner: u16, price: u32, change: Minor) {
        self.change(runner, |levels| levels.unpriced += i128::from(change.0) * i128::from(price - PAR));
    }

    /// The position without any profit that a removal could take away.
    pub fn worst_case(&self, runner: u16, position: Position) -> Position {
        let win = self.find(runner).map_or(Minor::ZERO, |at| -self.0[at].1.liability);
        Position { win, lose: (position.lose - position.open_backs).min(Minor::ZERO), ..Position::default() }
    }

    /// A copy of the stakes on one runner, on which to try an order.
    pub fn on_runner(&self, runner: u16) -> Self {
        Self(self.find(runner).map(|at| self.0[at].clone()).into_iter().collect())
    }

    fn add(&mut self, runner: u16, price: u32, stake: Minor) {
        if stake != Minor::ZERO {
            self.change(runner, |levels| levels.add(price, stake));
        }
    }

    fn change(&mut self, runner: u16, change: impl FnOnce(&mut Levels)) {
        let at = self.find(runner).unwrap_or_else(|at| {
            // Most accounts bet on one or two runners.
            self.0.reserve_exact(1);
            self.0.insert(at, (runner, Levels::default()));
            at
        });
        let levels = &mut self.0[at].1;
        change(levels);
        levels.update_liability();
        if levels.net.is_empty() && levels.unpriced == 0 {
            self.0.remove(at);
        }
    }

    fn find(&self, runner: u16) -> Result<usize, usize> {
        self.0.binary_search_by_key(&runner, |&(runner, _)| runner)
    }
}
