//! Chooses stakes by solving the game in which the league mixes bets and its opponent picks the future.

/// Smaller numbers count as zero.
const TOLERANCE: f64 = 1e-9;
/// Stands for a profit of zero, so that a future in which every bet is void does not decide the game.
const VOID: f64 = 1e-3;
const PIVOTS_MAX: usize = 5_000;

/// Each bet's share of the outlay that makes the least profit greatest, if that is positive. `profits` has a row for each
/// future, with every bet's profit per unit staked.
pub fn best_shares(profits: &[Vec<f64>]) -> Option<Vec<f64>> {
    // Adding 2 makes every payoff positive. The simplex method then maximises the sum of the futures' weights while no
    // bet's weighted payoff exceeds 1. The game's value is the sum's reciprocal, and the duals are the shares.
    let (futures, bets) = (profits.len(), profits[0].len());
    let payoff = |profit: f64| 2.0 + if profit == 0.0 { VOID } else { profit };
    let row = |bet: usize| {
        let slacks = (0..bets).map(|slack| f64::from(slack == bet));
        profits.iter().map(|future| payoff(future[bet])).chain(slacks).chain([1.0]).collect()
    };
    let mut rows: Vec<Vec<f64>> = (0..bets).map(row).collect();
    let mut costs = [vec![-1.0; futures], vec![0.0; bets + 1]].concat();
    let last = futures + bets;
    for _ in 0..PIVOTS_MAX {
        let Some(column) = costs[..last].iter().position(|cost| *cost < -TOLERANCE) else {
            let value = 1.0 / costs[last];
            return (value > 2.0 + TOLERANCE).then(|| costs[futures..last].iter().map(|dual| dual * value).collect());
        };
        let ratio = |at: &usize| rows[*at][last] / rows[*at][column];
        let at = (0..bets).filter(|at| rows[*at][column] > TOLERANCE).min_by(|a, b| ratio(a).total_cmp(&ratio(b)))?;
        let pivot: Vec<f64> = rows[at].iter().map(|entry| entry / rows[at][column]).collect();
        for row in rows.iter_mut().chain([&mut costs]) {
            let times = row[column];
            row.iter_mut().zip(&pivot).for_each(|(entry, pivot)| *entry -= times * pivot);
        }
        rows[at] = pivot;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_level_a_short_book_and_a_full_one_has_none() {
        let shares = best_shares(&[vec![0.5, -1.0, -1.0], vec![-1.0, 5.0, 1.0], vec![0.0; 3]]).unwrap();
        let (first, second) = (0.5 * shares[0] - shares[1] - shares[2], 5.0 * shares[1] + shares[2] - shares[0]);
        assert!(first > 0.0 && second > 0.0, "{shares:?}");

        let shares = best_shares(&[vec![0.5, -1.0], vec![-1.0, 5.0]]).unwrap();
        assert!((shares[0] - 0.8).abs() < 1e-6 && (shares[1] - 0.2).abs() < 1e-6, "{shares:?}");
        assert_eq!(best_shares(&[vec![0.5, -1.0], vec![-1.0, 1.9]]), None);
    }
}
