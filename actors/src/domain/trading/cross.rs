//! Virtual offers. Backs on all other runners together offer a back on this one, and their lays offer a lay.
//!
//! The unit is the *pot*: stake plus liability, which a bet's winner takes. Bets with equal pots on all runners leave
//! the house, which takes the other side of each, with the same result whichever runner wins.

use std::{collections::BTreeMap, iter};

use super::{
    depth::{BookView, RunnerBook},
    ladder::Tick,
};
use crate::domain::types::{Minor, Side};

/// Runners in a market with cross-matching.
pub const RUNNERS_MAX: usize = 32;
/// Combinations of levels from which one virtual ladder is built.
const COMBINATIONS_MAX: usize = 256;
/// A probability of 1 in fixed point.
const CERTAIN: u64 = 10_000_000_000_000;

/// Adds the virtual offers to the whole book of a market with cross-matching, and keeps `depth` levels of each side.
pub fn with_virtual(book: &BookView, depth: usize) -> BookView {
    let merged = |runner: usize, taker: Side, direct: &[(u32, Minor)]| {
        let mut levels: BTreeMap<u32, Minor> = direct.iter().copied().take(depth).collect();
        for (price, size) in virtual_offers(book, runner, taker).take(depth) {
            *levels.entry(price).or_default() += size;
        }
        match taker {
            Side::Back => levels.into_iter().rev().take(depth).collect(),
            Side::Lay => levels.into_iter().take(depth).collect(),
        }
    };
    let runners = book.runners.iter().enumerate().map(|(index, runner)| RunnerBook {
        to_back: merged(index, Side::Back, &runner.to_back),
        to_lay: merged(index, Side::Lay, &runner.to_lay),
        ..*runner
    });
    BookView { runners: runners.collect(), ..*book }
}

/// The prices and sizes that the other runners offer to a taker on the runner at this index, best first. Rounding can
/// leave an order for such a size partly unmatched.
pub fn virtual_offers(book: &BookView, runner: usize, taker: Side) -> impl Iterator<Item = (u32, Minor)> {
    let others = book.runners.iter().enumerate().filter(move |(index, _)| *index != runner);
    let levels = others.map(move |(_, other)| match taker {
        Side::Back => other.to_lay.iter().copied(),
        Side::Lay => other.to_back.iter().copied(),
    });
    rungs(taker, levels).map(|(tick, pot)| (tick.price(), stake_for(pot, tick))).filter(|(_, size)| size.is_positive())
}

/// Each virtual price and its pot, best first, from the other runners' levels, best first.
pub(crate) fn rungs<L: Iterator<Item = (u32, Minor)>>(
    taker: Side,
    others: impl Iterator<Item = L>,
) -> impl Iterator<Item = (Tick, i128)> {
    // For each runner: its best price, the pot that is left there, and its further levels.
    let mut heads: Vec<(u32, i128, L)> = others.map(|levels| (0, 0, levels)).collect();
    let combinations = iter::from_fn(move || {
        for (price, left, levels) in heads.iter_mut().filter(|(_, left, _)| *left == 0) {
            (*price, *left) = levels.map(|(price, size)| (price, pot(size, price))).find(|(_, pot)| *pot > 0)?;
        }
        let tick = virtual_price(taker, heads.iter().map(|(price, ..)| Some(*price)))?;
        let least = heads.iter().map(|(_, left, _)| *left).min()?;
        heads.iter_mut().for_each(|(_, left, _)| *left -= least);
        Some((tick, least))
    });
    let mut combinations = combinations.take(COMBINATIONS_MAX).peekable();
    iter::from_fn(move || {
        let (tick, mut pot) = combinations.next()?;
        while let Some((_, more)) = combinations.next_if(|(next, _)| *next == tick) {
            pot += more;
        }
        Some((tick, pot))
    })
}

/// The best tick that completes the other runners' prices to a book of 100 %, if each has a price.
pub(crate) fn virtual_price(taker: Side, others: impl Iterator<Item = Option<u32>>) -> Option<Tick> {
    let chance = |price: u32| match taker {
        Side::Back => (100 * CERTAIN).div_ceil(price.into()),
        Side::Lay => 100 * CERTAIN / u64::from(price),
    };
    let sum = others.map(|price| price.map(chance)).sum::<Option<u64>>()?;
    Tick::new(match taker {
        Side::Back => Tick::count_while(|price| chance(price) + sum >= CERTAIN).checked_sub(1)?,
        Side::Lay => Tick::count_while(|price| chance(price) + sum > CERTAIN),
    })
}

pub(crate) fn pot(stake: Minor, price: u32) -> i128 {
    i128::from(stake.0) * i128::from(price) / 100
}

/// The stake that a pot allows at a price, up to the largest order.
pub(crate) fn stake_for(pot: i128, tick: Tick) -> Minor {
    Minor((pot * 100 / i128::from(tick.price())).min(Minor::MAX_AMOUNT.0.into()) as i64)
}
