//! Tests whether a set of prices lets a customer profit in every result.
//!
//! By Farkas's lemma no stakes do that if and only if there are probabilities under which no bet gains on average. Each
//! test looks for such probabilities. `prices` has an entry for every runner that can win, with `None` for one that
//! cannot be backed.

/// A probability of 1. Rounding favours the prices, by less than any amount can show.
const ONE: u128 = 1_000_000_000_000_000;

/// Whether the book is below 100 % for each winner.
pub(super) fn in_singles(prices: &[Option<u32>], winners: usize) -> bool {
    in_place_parts(prices, winners, 1)
}

/// Whether the place parts alone are a sure profit. An accumulator compounds that until it outweighs the win parts.
pub(super) fn in_place_parts(prices: &[Option<u32>], places: usize, divisor: u8) -> bool {
    let par = 100 * u128::from(divisor);
    let implied = |price: &Option<u32>| price.map_or(ONE, |price| (ONE * par).div_ceil(par + u128::from(price) - 100));
    prices.iter().map(implied).sum::<u128>() < places.min(prices.len()) as u128 * ONE
}

/// Whether some mix of win, each-way and place singles is a sure profit, where the win book is not short.
/// `place_prices` are those of the same runners in markets that pay at least these places. It may be shorter.
///
/// A runner's chances `w` of a win and `q` of a place must keep `w × price` within 1, and `w × price + q × place part's
/// price` within 2. Its place price caps `q`. The `w` must add up to 1, and the `q` reach the number of places. So the `w` go
/// first where `q` is capped anyway, and then to the shortest prices, where they cost the least `q`.
pub(super) fn in_each_way_singles(
    prices: &[Option<u32>],
    place_prices: &[Option<u32>],
    places: usize,
    divisor: u8,
) -> bool {
    let implied = |price: u128| (100 * ONE).div_ceil(price);
    let (mut priced, mut unpriced) = (Vec::new(), 0);
    for (at, price) in prices.iter().enumerate() {
        let cap = place_prices.get(at).copied().flatten().map_or(ONE, |price| implied(price.into()));
        match price {
            Some(price) => priced.push((u128::from(*price), cap)),
            None => unpriced += cap,
        }
    }
    priced.sort_unstable();
    let par = 100 * u128::from(divisor);
    let free = |&(price, cap): &(u128, u128)| {
        ((2 * par * ONE).saturating_sub(cap * (par + price - 100)) * 100 / (par * price)).min(implied(price))
    };
    let mut left = ONE.saturating_sub(unpriced + priced.iter().map(free).sum::<u128>());
    let placed = priced.iter().map(|runner @ &(price, cap)| {
        let more = left.min(implied(price) - free(runner));
        left -= more;
        ((2 * ONE - (free(runner) + more) * price / 100) * par).div_ceil(par + price - 100).min(cap)
    });
    unpriced + placed.sum::<u128>() < places.min(prices.len()) as u128 * ONE
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn all(prices: &[u32]) -> Vec<Option<u32>> {
        prices.iter().copied().map(Some).collect()
    }

    #[test]
    fn a_book_is_short_only_if_every_outcome_can_be_backed() {
        for (prices, winners, is_short) in [
            (all(&[380, 380]), 1, true),
            (all(&[300, 300, 300]), 1, false),
            (all(&[300, 300, 301]), 1, true),
            (vec![Some(380), Some(380), None], 1, false),
            (all(&[150, 150, 150]), 2, false),
            // One of the first two must be placed.
            (vec![Some(210), Some(210), None], 2, true),
            (all(&[101]), 1, true),
        ] {
            assert_eq!(in_singles(&prices, winners), is_short, "{prices:?}");
        }
    }

    #[test]
    fn a_short_favourite_makes_each_way_a_sure_profit() {
        for (favourite, others, singles, multiples) in
            [(120, 2_800, true, true), (150, 1_300, false, true), (740, 740, false, false)]
        {
            let prices = all(&[favourite, others, others, others, others, others, others, others]);
            assert_eq!((in_each_way_singles(&prices, &[], 3, 5), in_place_parts(&prices, 3, 5)), (singles, multiples));
        }
    }

    /// The profit, in 400ths, of the worst first and second at 1/4. Each runner has a win and an each-way stake.
    fn worst_profit(prices: &[u32], stakes: &[(i64, i64)]) -> i64 {
        let staked: i64 = stakes.iter().map(|(win, each_way)| 400 * (win + 2 * each_way)).sum();
        let won = |at: usize| (stakes[at].0 + stakes[at].1) * 4 * i64::from(prices[at]);
        let placed = |at: usize| stakes[at].1 * (300 + i64::from(prices[at]));
        let pairs = (0..prices.len()).flat_map(|first| (0..prices.len()).map(move |second| (first, second)));
        pairs.filter(|(a, b)| a != b).map(|(a, b)| won(a) + placed(a) + placed(b) - staked).min().unwrap()
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 300, failure_persistence: None, ..ProptestConfig::default() })]

        /// Tries, for each set of runners, the each-way stakes with equal place returns and the win stakes that level
        /// the rest. The best stakes have that form.
        #[test]
        fn each_way_is_withheld_just_where_stakes_with_a_sure_profit_exist(
            book in 1.0..1.15_f64,
            others in prop::collection::vec(500..4_000u32, 4),
        ) {
            let favourite = (100.0 / (book - others.iter().map(|price| 100.0 / f64::from(*price)).sum::<f64>())) as u32;
            let prices: Vec<u32> = [favourite].into_iter().chain(others).collect();
            prop_assume!(favourite > 100);
            const POT: i64 = 1_000_000_000;
            let gains = (1..32_u32).any(|chosen| {
                let each_way: Vec<i64> =
                    (0..5).map(|at| i64::from(chosen >> at & 1) * POT / (300 + i64::from(prices[at]))).collect();
                let gap = |level: i64, at: usize| level / (4 * i64::from(prices[at])) - each_way[at];
                (0..5).map(|at| each_way[at] * 4 * i64::from(prices[at])).any(|level| {
                    // A runner that is short of the level is topped up to win, or each-way.
                    [false, true].into_iter().any(|is_each_way| {
                        let top = |at: usize| gap(level, at).max(0);
                        let stakes = (0..5).map(|at| {
                            if is_each_way && at == 0 { (0, each_way[at] + top(at)) } else { (top(at), each_way[at]) }
                        });
                        worst_profit(&prices, &stakes.collect::<Vec<_>>()) > 0
                    })
                })
            });
            prop_assert_eq!(in_each_way_singles(&all(&prices), &[], 2, 4), gains);
        }
    }
}
