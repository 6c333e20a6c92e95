//! Stakes and returns in exact fractions, rounded down once.
//!
//! The sum over all lines of k legs is the k-th elementary symmetric polynomial of the legs' values. It is computed by
//! the recurrence `e[k] += e[k-1] × leg`, since 20 legs have a million lines.

use num_bigint::BigUint;

use super::{Leg, LegResult, Ticket};
use crate::domain::{
    trading::lines::Parts,
    types::{Minor, WinFraction},
};

const WON: LegResult = LegResult::Ran(WinFraction { numerator: 1, denominator: 1 });
const LOST: LegResult = LegResult::Ran(WinFraction { numerator: 0, denominator: 1 });

/// The number of lines, with the place lines of an each-way ticket.
pub fn line_count(legs: usize, sizes: &[u8], each_way: bool) -> u64 {
    let choose = |size: &u8| (0..u64::from(*size)).fold(1, |n, k| n * (legs as u64).saturating_sub(k) / (k + 1));
    sizes.iter().map(choose).sum::<u64>() << u8::from(each_way)
}

/// The win lines or the place lines of a ticket.
#[derive(Clone, Copy)]
enum Part {
    Win,
    Place,
}

impl Part {
    fn result(self, leg: &Leg) -> Option<LegResult> {
        match self {
            Self::Win => leg.win,
            Self::Place => leg.place,
        }
    }

    /// What a stake of 1 on the leg returns, as numerator and denominator.
    fn value(self, leg: &Leg, result: LegResult) -> (u128, u128) {
        let LegResult::Ran(share) = result else { return (1, 1) };
        let divisor = match (self, leg.each_way) {
            (Self::Place, Some(terms)) => terms.divisor,
            _ => 1,
        };
        // Hundredths of the price times percent of the deduction.
        let one = 100 * 100 * u128::from(divisor);
        let winnings = u128::from(leg.price - 100) * u128::from(100 - leg.deduction);
        let Parts { won, lost, of } = Parts::of(leg.runner, share);
        (u128::from(of - lost) * one + u128::from(won) * winnings, u128::from(of) * one)
    }
}

impl Ticket {
    /// The return by the legs' results, or `None` while a leg is unknown and some line can still pay.
    pub fn due(&self) -> Option<Minor> {
        if !self.parts().any(|part| self.can_pay(part)) {
            return Some(Minor::ZERO);
        }
        self.total(&self.legs, &self.sizes, Part::result)
    }

    /// The return if every leg wins, or `None` if no amount is that large.
    pub(crate) fn greatest_return(&self) -> Option<Minor> {
        self.total(&self.legs, &self.sizes, |_, _| Some(WON))
    }

    /// The return if all undecided legs lose, and if they all win.
    pub(crate) fn possible_returns(&self) -> (Minor, Minor) {
        let with = |rest| self.total(&self.legs, &self.sizes, |part, leg| part.result(leg).or(Some(rest)));
        (with(LOST).unwrap_or_default(), with(WON).unwrap_or_default())
    }

    /// The most that the house can lose on some of the lines. The greatest return must be an amount.
    pub(super) fn risk_of(&self, legs: &[Leg], sizes: &[u8]) -> Minor {
        let stake = Minor(self.unit.0 * line_count(legs.len(), sizes, self.each_way) as i64);
        self.total(legs, sizes, |_, _| Some(WON)).expect("a part of the greatest return") - stake
    }

    fn parts(&self) -> impl Iterator<Item = Part> {
        std::iter::once(Part::Win).chain(self.each_way.then_some(Part::Place))
    }

    fn can_pay(&self, part: Part) -> bool {
        let is_alive = |leg: &&Leg| part.result(leg).is_none_or(|result| part.value(leg, result).0 > 0);
        let alive = self.legs.iter().filter(is_alive).count();
        self.sizes.iter().any(|size| usize::from(*size) <= alive)
    }

    fn total(&self, legs: &[Leg], sizes: &[u8], result: impl Fn(Part, &Leg) -> Option<LegResult>) -> Option<Minor> {
        let (mut sum, mut denominator) = (BigUint::ZERO, BigUint::from(1_u8));
        for part in self.parts() {
            let values = legs.iter().map(|leg| Some(part.value(leg, result(part, leg)?)));
            let (lines, of) = sum_of_lines(&values.collect::<Option<Vec<_>>>()?, sizes);
            sum = sum * &of + lines * &denominator;
            denominator *= of;
        }
        i64::try_from(sum * self.unit.0.unsigned_abs() / denominator).ok().map(Minor)
    }
}

/// The sum of all lines of the given sizes, as numerator and denominator.
fn sum_of_lines(values: &[(u128, u128)], sizes: &[u8]) -> (BigUint, BigUint) {
    // `sums[0]` stands for 1, so it is the common denominator.
    let mut sums = vec![BigUint::ZERO; values.len() + 1];
    sums[0] = BigUint::from(1_u8);
    for &(numerator, denominator) in values {
        for size in (1..sums.len()).rev() {
            sums[size] = &sums[size] * denominator + &sums[size - 1] * numerator;
        }
        sums[0] *= denominator;
    }
    (sizes.iter().filter_map(|size| sums.get(usize::from(*size))).sum(), sums.swap_remove(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn systems_have_their_known_numbers_of_lines() {
        let all: Vec<u8> = (1..=20).collect();
        for (legs, sizes, lines) in
            [(3, &all[1..3], 4), (4, &all[1..4], 11), (8, &all[1..8], 247), (20, &all, 1_048_575)]
        {
            assert_eq!((line_count(legs, sizes, false), line_count(legs, sizes, true)), (lines, 2 * lines));
        }
    }

    #[test]
    fn the_recurrence_equals_the_listed_lines() {
        let values = [(3, 1), (7, 2), (0, 1), (1, 1), (11, 5), (13, 4)];
        let common: u128 = values.iter().map(|(_, denominator)| denominator).product();
        for sizes in [&[1][..], &[6], &[2, 3], &[1, 4, 5]] {
            let line = |legs: u32| {
                values.iter().zip(0..).map(|(&(n, d), leg)| if legs >> leg & 1 == 1 { n } else { d }).product::<u128>()
            };
            let listed: u128 = (0..64_u32).filter(|legs| sizes.contains(&(legs.count_ones() as u8))).map(line).sum();
            assert_eq!(sum_of_lines(&values, sizes), (listed.into(), common.into()));
        }
    }
}
