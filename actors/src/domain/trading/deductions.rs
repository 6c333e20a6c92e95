//! Rule 4: what a non-runner deducts from the winnings of a bet at fixed odds.

use super::settlement::WHOLE_FACTOR;

/// The most that the Rule 4 deductions of one leg add up to, in percent.
pub(crate) const DEDUCTION_MAX: u8 = 90;
/// The Tattersalls scale: the deduction in percent from each price of the withdrawn runner upwards.
const SCALE: [(u32, u8); 18] = [
    (112, 85),
    (120, 80),
    (128, 75),
    (133, 70),
    (144, 65),
    (157, 60),
    (166, 55),
    (183, 50),
    (200, 45),
    (225, 40),
    (260, 35),
    (280, 30),
    (340, 25),
    (420, 20),
    (550, 15),
    (700, 10),
    (1_100, 5),
    (1_501, 0),
];

/// The Rule 4 deduction in percent for a runner that was removed with this reduction factor. The factor stands for the
/// runner's price, so that bettors cannot move it.
pub fn deduction(factor: u32) -> u8 {
    let Some(price) = (WHOLE_FACTOR * 100).checked_div(factor) else { return 0 };
    SCALE.iter().rfind(|(from, _)| price >= *from).map_or(DEDUCTION_MAX, |(_, percent)| *percent)
}

/// The Rule 4 deduction for the removals after a leg was struck. Each factor is a share of the market that the earlier
/// removals left, and is scaled back to the market in which the leg was struck.
pub(crate) fn deductions(factors: &[u32]) -> u8 {
    let mut left = u64::from(WHOLE_FACTOR);
    let each = factors.iter().map(|factor| {
        let share = left * u64::from(*factor) / u64::from(WHOLE_FACTOR);
        left -= share;
        u32::from(deduction(share as u32))
    });
    each.sum::<u32>().min(DEDUCTION_MAX.into()) as u8
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_deduction_follows_the_price_of_the_factor() {
        for (factor, percent) in
            [(0, 0), (6_662, 0), (6_663, 5), (25_000, 25), (50_000, 45), (50_001, 50), (99_999, 90)]
        {
            assert_eq!(deduction(factor), percent, "factor {factor}");
        }
    }

    #[test]
    fn a_later_withdrawal_is_priced_in_the_market_of_the_bet() {
        for (factors, percent) in [
            (&[50_000, 50_000][..], 45 + 25),
            (&[25_000, 66_667], 25 + 45),
            // The first takes nothing itself, and still makes the second a 2.10 and not a 2.00.
            (&[5_000, 50_001], 45),
            (&[80_000, 80_000], 90),
        ] {
            assert_eq!(deductions(factors), percent, "{factors:?}");
        }
    }
}
