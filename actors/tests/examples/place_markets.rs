//! Exposure with several winners in a large field, since a small field can give the right result by chance.

use stakehold_actors::domain::{
    trading::position::{Outcomes, Position},
    types::Minor,
};

const RUNNERS: i64 = 40;

#[test]
fn exposure_finds_the_worst_winners_in_a_large_field() {
    // A permutation of -20..=19.
    let worth: Vec<i64> = (0..RUNNERS).map(|runner| runner * 37 % RUNNERS - 20).collect();
    let mut sorted = worth.clone();
    sorted.sort_unstable();
    for winners in 1..=20 {
        let positions = worth.iter().map(|win| Position { win: Minor(*win), ..Position::default() });
        let outcomes = Outcomes { live: worth.len(), winners, complete: true };
        let worst: i64 = sorted[..winners].iter().sum();
        assert_eq!(outcomes.exposure(positions), Minor(-worst), "{winners} winners");
    }
}
