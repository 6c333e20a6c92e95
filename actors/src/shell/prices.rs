//! Tests the prices of a match's markets for a sure profit across them.
//!
//! No stakes gain without any risk if and only if every score has a weight above zero, under which no bet gains on
//! average. A linear programme looks for such weights.

use std::collections::BTreeSet;

use microlp::{ComparisonOp, OptimizationDirection, Problem};

use crate::domain::{
    sportsbook::{PriceSheet, PriceTest},
    types::MarketId,
};

/// What each price gains, by score.
type Gains = [Vec<i32>];

/// Other tasks run between two programmes.
pub async fn test(sheet: &PriceSheet) -> PriceTest {
    let mut conflicts = Vec::new();
    for conflict in verdicts(&sheet.gains()) {
        conflicts.extend(conflict);
        tokio::task::yield_now().await;
    }
    PriceTest { state: sheet.state, conflicts }
}

/// As [`test()`], without a runtime.
pub fn test_at_once(sheet: &PriceSheet) -> PriceTest {
    PriceTest { state: sheet.state, conflicts: verdicts(&sheet.gains()).flatten().collect() }
}

/// Keeps each market, in the sheet's order, that makes no sure profit with those kept before it, and yields the others.
fn verdicts(markets: &[(MarketId, Vec<Vec<i32>>)]) -> impl Iterator<Item = Option<MarketId>> {
    let is_fine = markets.len() < 2 || has_weights(&Vec::from_iter(markets.iter().map(|(_, gains)| &gains[..])));
    markets.iter().filter(move |_| !is_fine).scan(Vec::new(), |kept, (market, gains)| {
        kept.push(&gains[..]);
        Some((!has_weights(kept)).then(|| kept.pop()).map(|_| *market))
    })
}

/// A programme that cannot be solved counts as a sure profit.
fn has_weights(markets: &[&Gains]) -> bool {
    let of_score = |score: usize| Vec::from_iter(markets.iter().flat_map(|gains| &gains[score]).copied());
    let scores = BTreeSet::from_iter((0..markets[0].len()).map(of_score));
    let mut problem = Problem::new(OptimizationDirection::Minimize);
    let weights = Vec::from_iter(scores.iter().map(|_| problem.add_var(1.0, (1.0, f64::INFINITY))));
    for price in 0..scores.first().map_or(0, Vec::len) {
        let terms = weights.iter().zip(&scores).map(|(weight, gains)| (*weight, f64::from(gains[price]) / 200.0));
        problem.add_constraint(Vec::from_iter(terms), ComparisonOp::Le, 0.0);
    }
    problem.solve().is_ok()
}
