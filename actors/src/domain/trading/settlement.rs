//! Exact integer arithmetic for results: win fractions, nets, commission and reductions.
//!
//! With win fraction `f`, a position is worth `f·win + (1−f)·lose`. An account's net is the floor of the sum over
//! runners. Rounding once, instead of per runner or fill, ensures that no account loses more than its exposure.

use serde::{Deserialize, Serialize};

use super::position::{Position, Positions};
use crate::domain::types::{Minor, Refusal, RunnerId, WinFraction};

/// The largest common denominator of a result. Dead heats of up to forty runners fit; with it, and
/// with positions bounded by the market's volume, every sum fits in 128 bits.
const DENOMINATOR_MAX: u128 = 10_000_000_000_000_000;

pub const BASIS_POINTS: i128 = 10_000;

/// Reduction factors are in thousandths of a percent.
pub const WHOLE_FACTOR: u32 = 100_000;

/// In a market with one winner, a factor below this leaves prices unchanged.
pub const SMALL_FACTOR: u32 = 2_500;

/// The lowest price a reduction can lead to, in hundredths.
const LOWEST_PRICE: u32 = 101;

/// A validated result: each runner's win fraction over a common denominator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shares {
    /// By runner index. 0 for a removed runner, which has no positions.
    numerators: Vec<i64>,
    denominator: i64,
}

impl Shares {
    /// Validates a result. `runners` lists the market's runners in order, with whether each is live.
    ///
    /// # Errors
    /// [`Refusal::InvalidResult`] unless the result names exactly the live runners, once each, with fractions from 0 to
    /// 1 that sum to the number of winning places. In an incomplete market the sum may be lower.
    pub fn check(
        result: &[(RunnerId, WinFraction)],
        runners: &[(RunnerId, bool)],
        winners: usize,
        complete: bool,
    ) -> Result<Self, Refusal> {
        let live = runners.iter().filter(|(_, live)| *live).count();
        let mut named = vec![None; runners.len()];
        let mut denominator: u128 = 1;
        for &(id, fraction) in result {
            let number = runners.iter().position(|&(r, live)| live && r == id).ok_or(Refusal::InvalidResult)?;
            let twice = named[number].replace(fraction).is_some();
            let too_much = fraction.numerator > fraction.denominator;
            if twice || fraction.denominator == 0 || too_much {
                return Err(Refusal::InvalidResult);
            }
            let lowest = fraction.denominator / gcd(fraction.numerator.into(), fraction.denominator.into()) as u32;
            denominator *= u128::from(lowest) / gcd(denominator, lowest.into());
            if denominator > DENOMINATOR_MAX {
                return Err(Refusal::InvalidResult);
            }
        }
        if result.len() != live {
            return Err(Refusal::InvalidResult);
        }
        let share = |f: WinFraction| u128::from(f.numerator) * denominator / u128::from(f.denominator);
        let numerators: Vec<u128> = named.into_iter().map(|f| f.map_or(0, share)).collect();
        let (sum, places) = (numerators.iter().sum::<u128>(), winners.min(live) as u128 * denominator);
        if sum > places || (complete && sum < places) {
            return Err(Refusal::InvalidResult);
        }
        Ok(Self { numerators: numerators.into_iter().map(|n| n as i64).collect(), denominator: denominator as i64 })
    }

    /// The profit or loss of the positions, rounded down.
    pub fn net(&self, positions: &Positions) -> Minor {
        let denominator = i128::from(self.denominator);
        let value: i128 = positions
            .iter()
            .map(|(runner, Position { win, lose, .. })| {
                let share = i128::from(self.numerators[usize::from(runner)]);
                share * i128::from(win.0) + (denominator - share) * i128::from(lose.0)
            })
            .sum();
        Minor(i64::try_from(value.div_euclid(denominator)).expect("a net is bounded by the market's volume"))
    }
}

/// A runner's share of the first `places` of a finishing order: `j/k` if it is one of `k` that tie for `j` of them.
pub(crate) fn share_of_places(order: &[Vec<RunnerId>], places: usize, runner: RunnerId) -> WinFraction {
    let mut left = places;
    for tied in order {
        if tied.contains(&runner) && left > 0 {
            let (numerator, denominator) = if tied.len() <= left { (1, 1) } else { (left as u32, tied.len() as u32) };
            return WinFraction { numerator, denominator };
        }
        left = left.saturating_sub(tied.len());
    }
    WinFraction { numerator: 0, denominator: 1 }
}

fn gcd(a: u128, b: u128) -> u128 {
    if b == 0 { a } else { gcd(b, a % b) }
}

/// The house's share of a positive net; rate and discount in basis points.
pub fn commission(net: Minor, rate: u32, discount: u32) -> Minor {
    let kept = BASIS_POINTS - i128::from(discount);
    assert!(i128::from(rate) <= BASIS_POINTS && kept >= 0, "a rate and a discount are at most the whole");
    let share = i128::from(net.or_zero().0) * i128::from(rate) * kept / (BASIS_POINTS * BASIS_POINTS);
    Minor(i64::try_from(share).expect("a part of a net"))
}

/// A fill's price (hundredths) after a runner with this factor is gone: rounded half up to a
/// hundredth, never below 1.01.
pub fn reduced_price(price: u32, factor: u32) -> u32 {
    less_factor(price, factor).max(LOWEST_PRICE)
}

/// As [`reduced_price`], in a market with several winners: the factor comes off the winnings only.
pub(crate) fn reduced_place_price(price: u32, factor: u32) -> u32 {
    (100 + less_factor(price.saturating_sub(100), factor)).max(LOWEST_PRICE)
}

fn less_factor(price: u32, factor: u32) -> u32 {
    assert!(factor < WHOLE_FACTOR, "a factor is below 100 %");
    let (price, kept, whole) = (u64::from(price), u64::from(WHOLE_FACTOR - factor), u64::from(WHOLE_FACTOR));
    ((price * kept + whole / 2) / whole) as u32
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::domain::trading::position::Outcomes;

    #[test]
    fn commission_has_one_floor_and_takes_from_winners_only() {
        for (net, rate, discount, expected) in [
            (2000, 500, 0, 100),
            (1000, 500, 0, 50),
            (-1000, 500, 0, 0),
            (0, 500, 0, 0),
            (19, 500, 0, 0),
            (39, 500, 0, 1),
            (1999, 500, 0, 99),
            (1000, 500, 2000, 40),
            (999, 333, 1500, 28),
            (1000, 500, 10_000, 0),
            (1000, 10_000, 0, 1000),
            (9_000_000_000_000_000_000, 10_000, 0, 9_000_000_000_000_000_000),
        ] {
            assert_eq!(commission(Minor(net), rate, discount), Minor(expected), "{net} at {rate} less {discount}");
        }
    }

    #[test]
    fn a_reduced_price_is_rounded_half_up_and_never_below_the_lowest() {
        for (price, factor, expected) in [
            (1100, 20_000, 880),
            (860, 16_200, 721),
            (1200, 21_080, 947),
            (137, 16_200, 115),
            (115, 10_000, 104),
            (101, 1, 101),
            (300, 99_999, 101),
            (100_000, 50_000, 50_000),
            (350, 0, 350),
        ] {
            assert_eq!(reduced_price(price, factor), expected, "{price} by {factor}");
        }
    }

    #[test]
    fn dead_heats_of_up_to_forty_have_a_common_denominator() {
        let runners: Vec<_> = (1..=40).map(|n| (RunnerId(n), true)).collect();
        let share = |n: u64| (RunnerId(n), WinFraction { numerator: 1, denominator: n as u32 });
        let result: Vec<_> = (1..=40).map(share).collect();
        let shares = Shares::check(&result, &runners, 40, false).unwrap();
        let mut positions = Positions::default();
        positions.get_mut(39).win = Minor(400);
        positions.get_mut(6).lose = Minor(7);
        assert_eq!(shares.net(&positions), Minor(400 / 40 + 7 - 1));
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 10_000, failure_persistence: None, ..ProptestConfig::default() })]

        /// Includes dead heats, which are the reason for rounding once per account.
        #[test]
        fn no_account_loses_more_than_its_exposure(
            amounts in prop::collection::vec((-1000i64..1000, -1000i64..1000), 1..7),
            (winners, tied, turn) in (1..4usize, 1..7usize, 0..7usize),
        ) {
            let live = amounts.len();
            let places = winners.min(live);
            let tied = tied.clamp(1, live - places + 1);
            let runners: Vec<_> = (0..live as u64).map(|n| (RunnerId(n), true)).collect();
            let share = |n: usize| match (n + turn) % live {
                n if n + 1 < places => (1, 1),
                n if n + 1 < places + tied => (1, tied as u32),
                _ => (0, 1),
            };
            let result: Vec<_> = runners.iter().zip((0..live).map(share))
                .map(|(&(id, _), (numerator, denominator))| (id, WinFraction { numerator, denominator }))
                .collect();
            let shares = Shares::check(&result, &runners, winners, true).unwrap();
            let (mut positions, mut opposite) = (Positions::default(), Positions::default());
            for (n, (win, lose)) in (0..).zip(amounts) {
                *positions.get_mut(n) = Position { win: Minor(win), lose: Minor(lose), ..Position::default() };
                *opposite.get_mut(n) = Position { win: Minor(-win), lose: Minor(-lose), ..Position::default() };
            }
            let net = shares.net(&positions);
            let exposure = Outcomes { live, winners, complete: true }.exposure(positions.iter().map(|p| p.1));
            prop_assert!(net >= -exposure, "{net} with {exposure} at stake");
            // Opposite positions leave the house zero or one unit.
            let left = -(net + shares.net(&opposite));
            prop_assert!((0..=1).contains(&left.0));
        }
    }
}
