//! Tests whether the prices of a line market let a customer gain without any risk, on one line or across several.
//!
//! No stakes do that if and only if every lead of the first selection has a probability above zero, under which no bet
//! gains on average. A line is decided at one lead `k`, so its two prices bound only `x`, the chance of at least `k`, and
//! `y`, that of more. The test takes the leads in order, and carries the range of `y` over as the next range of `x`.

use std::collections::BTreeMap;

use crate::domain::{trading::lines::LineResult, types::MarketDefinition};

/// A probability of 1. Rounding favours the prices.
const ONE: i128 = 1_000_000_000_000_000_000;
/// The least probability of a lead.
const LEAST: i128 = ONE / 1_000_000_000_000;

/// `a × x + b × y ≤ c`.
type Bound = [i128; 3];

/// `prices` has an entry for every runner, with `None` for one that cannot be backed.
pub(super) fn has_sure_profit(definition: &MarketDefinition, prices: &[Option<u32>]) -> bool {
    let mut bounds = BTreeMap::<i32, Vec<Bound>>::new();
    for (runners, prices) in definition.runners.chunks(2).zip(prices.chunks(2)) {
        let quarters = runners[0].id.handicap().quarters();
        let lead = (2 - quarters).div_euclid(4);
        let priced = prices.iter().zip([1, -1]).filter_map(|(price, sign)| Some(((*price)?, sign)));
        bounds.entry(lead).or_default().extend(priced.map(|(price, sign)| {
            let [below, at, above] = [-2, 4 * lead + quarters, 2].map(|ahead| gain(price, sign * ahead));
            [at - below, above - at, -below * ONE]
        }));
    }
    let (mut low, mut high, mut next) = (LEAST, ONE - LEAST, None);
    for (lead, mut bounds) in bounds {
        // Leads without a line can take any part of the probability.
        let least = if next == Some(lead) { low } else { LEAST };
        bounds.extend([[1, 0, high], [-1, 0, -least], [-1, 1, -LEAST]]);
        let Some(range) = range_of_y(&bounds) else { return true };
        ((low, high), next) = (range, Some(lead + 1));
    }
    false
}

/// What a back of 200 gains if its runner is so many quarters ahead.
fn gain(price: u32, ahead: i32) -> i128 {
    let (won, lost) = LineResult::by_lead(ahead).halves();
    i128::from(won) * i128::from(price - 100) - 100 * i128::from(lost)
}

/// Eliminates `x` by Fourier and Motzkin's method. `None` if the bounds contradict each other.
fn range_of_y(bounds: &[Bound]) -> Option<(i128, i128)> {
    let with_sign = |sign| bounds.iter().filter(move |[a, ..]| a.signum() == sign);
    let combined =
        with_sign(1).flat_map(|[a, b, c]| with_sign(-1).map(move |[p, q, r]| (a * q - p * b, a * r - p * c)));
    let (mut low, mut high) = (LEAST, ONE);
    for (b, c) in combined.chain(with_sign(0).map(|[_, b, c]| (*b, *c))) {
        match b {
            1.. => high = high.min(c.div_euclid(b) + 1),
            ..0 => low = low.max((-c).div_euclid(-b)),
            0 if c < 0 => return None,
            0 => {}
        }
    }
    (low <= high).then_some((low, high))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::domain::{
        trading::lines::{Handicap, LineKind},
        types::{EventId, RunnerDefinition, RunnerId},
    };

    /// Each line has the home team's handicap in quarters, and two prices, of which 0 is none.
    fn is_sure(lines: &[(i64, u32, u32)]) -> bool {
        let teams = [1, 2].map(|id| RunnerDefinition { id: RunnerId(id), name: "Team".into() });
        let handicaps = lines.iter().map(|line| Handicap::from_quarters(line.0).unwrap());
        let runners = LineKind::Handicap.runners(&teams, handicaps).unwrap();
        let prices = lines.iter().flat_map(|line| [line.1, line.2]).map(|price| (price > 0).then_some(price));
        has_sure_profit(
            &MarketDefinition { runners, ..MarketDefinition::win(EventId(1), "", []) },
            &Vec::from_iter(prices),
        )
    }

    #[test]
    fn stakes_that_cannot_lose_are_found_on_one_line_and_across_lines() {
        for (lines, expected) in [
            (&[(-2, 200, 200)][..], false),
            (&[(-2, 201, 200)], true),
            // The draw returns both stakes, and any other result pays.
            (&[(0, 201, 200)], true),
            (&[(-1, 210, 200)], true),
            (&[(-1, 100_000, 0)], false),
            // Home -0.5 and away +1.5 both win by one goal, and otherwise cancel out.
            (&[(-2, 200, 0), (-6, 0, 200)], true),
            (&[(-2, 200, 0), (-6, 0, 199)], false),
            (&[(-2, 0, 300), (-6, 300, 0)], false),
            (&[(10, 210, 0), (-10, 0, 210)], true),
            // No two of these suffice: half of home 0 and half of home -0.5 make home -0.25 at better than 2.00.
            (&[(0, 190, 0), (-1, 0, 199), (-2, 260, 0)], true),
        ] {
            assert_eq!(is_sure(lines), expected, "{lines:?}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2_000, failure_persistence: None, ..ProptestConfig::default() })]

        /// The weights are those of the leads from -3 to 3.
        #[test]
        fn fair_prices_pass_until_both_of_a_line_are_raised(
            weights in prop::collection::vec(10..100u32, 7),
            raised in 0..17usize,
        ) {
            let fair = |quarters: i32, sign: i32| {
                let halves = weights.iter().zip(-3..).map(|(weight, lead)| (weight, LineResult::by_lead(sign * (4 * lead + quarters)).halves()));
                let (won, lost) = halves.fold((0, 0), |sum, (weight, (won, lost))| (sum.0 + weight * won, sum.1 + weight * lost));
                100 + 100 * lost / won
            };
            let mut lines: Vec<_> = (-8..=8).map(|quarters| (i64::from(quarters), fair(quarters, 1), fair(quarters, -1))).collect();
            prop_assert!(!is_sure(&lines));
            lines[raised].1 += 1;
            lines[raised].2 += 1;
            prop_assert!(is_sure(&lines));
        }
    }
}
