//! The slices of a cross-match in the reference exchange (`docs/operations/corrections.md`).

use stakehold_actors::domain::types::RunnerId;

use super::market::{Fill, HOUSE};

/// The stake that stands of each fill of one incoming order, when the `chosen` ones are void.
pub fn standing(fills: &[Fill], chosen: &[bool]) -> Vec<i64> {
    let pot = |at: usize| fills[at].stake * i64::from(fills[at].price);
    let on = |runner: RunnerId| (0..fills.len()).filter(move |at| fills[*at].runner == runner);
    let start = |at: usize| on(fills[at].runner).filter(|earlier| *earlier < at).map(pot).sum::<i64>();
    let covers = |at: usize, point: i64| start(at) <= point && point < start(at) + pot(at);
    let mut borders = Vec::from_iter((0..fills.len()).flat_map(|at| [start(at), start(at) + pot(at)]));
    borders.sort_unstable();
    let beside_void = |at: usize| -> i64 {
        let is_void = |point| (0..fills.len()).any(|other| chosen[other] && covers(other, point));
        borders
            .array_windows()
            .filter(|[from, _]| covers(at, *from) && is_void(*from))
            .map(|[from, to]| to - from)
            .sum()
    };
    let mut stakes =
        Vec::from_iter(fills.iter().zip(chosen).map(|(fill, is_void)| if *is_void { 0 } else { fill.stake }));
    let mut runners = Vec::from_iter(fills.iter().map(|fill| fill.runner));
    runners.sort_unstable();
    runners.dedup();
    for &runner in &runners {
        let (latest_first, mut due) = (Vec::from_iter(on(runner).rev()), 0);
        for level in latest_first.chunk_by(|a, b| fills[*a].price == fills[*b].price) {
            due += level.iter().filter(|at| !chosen[**at]).map(|at| beside_void(*at)).sum::<i64>();
            for &at in level {
                let price = i64::from(fills[at].price);
                let is_uneven_back = fills[at].lay == HOUSE && due % price > 0;
                let part = (due / price + i64::from(is_uneven_back)).clamp(0, stakes[at]);
                (stakes[at], due) = (stakes[at] - part, due - part * price);
            }
        }
    }
    if runners.iter().any(|runner| on(*runner).all(|at| stakes[at] == 0)) {
        stakes.fill(0);
    }
    stakes
}
