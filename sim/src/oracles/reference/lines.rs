//! Reference handicaps and goal lines (`docs/football.md`). A bet is two halves, which differ only on a quarter line.

use num_bigint::BigInt;
use stakehold_actors::domain::types::{MarketDefinition, MarketResult, RunnerId, Score, WinFraction};

/// The workload's lines lie within so many goals.
const GOALS_MAX: u16 = 8;

fn quarters(runner: RunnerId) -> i32 {
    runner.handicap().quarters()
}

pub fn is_valid(definition: &MarketDefinition) -> bool {
    let ids: Vec<RunnerId> = definition.runners.iter().map(|runner| runner.id).collect();
    let selections = |pair: &[RunnerId]| pair.iter().map(|id| id.selection()).collect::<Vec<_>>();
    let all = |rule: fn(i32, i32) -> bool| ids.chunks(2).all(|pair| rule(quarters(pair[0]), quarters(pair[1])));
    (2..=200).contains(&ids.len())
        && definition.complete
        && ids.len().is_multiple_of(2)
        && ids.chunks(2).all(|pair| selections(pair) == selections(&ids[..2]))
        && ids[0].selection() != ids[1].selection()
        && ids.iter().all(|id| id.selection().0 < 1 << 31)
        && (all(|home, away| home == -away) || all(|under, over| under == over && under >= 2))
}

/// For each half of a back on the runner at this index: 1 if it wins, 0 if it pushes, -1 if it loses.
fn halves(definition: &MarketDefinition, at: usize, score: Score) -> [i32; 2] {
    let (home, away) = (4 * i32::from(score.home), 4 * i32::from(score.away));
    let (line, other) = (quarters(definition.runners[at].id), quarters(definition.runners[at ^ 1].id));
    let neighbours = if line % 2 == 0 { [line, line] } else { [line - 1, line + 1] };
    neighbours.map(|neighbour| match (line == -other, at % 2) {
        (true, 0) => (home + neighbour - away).signum(),
        (true, _) => (away + neighbour - home).signum(),
        (false, 0) => (neighbour - home - away).signum(),
        (false, _) => (home + away - neighbour).signum(),
    })
}

fn scores() -> impl Iterator<Item = Score> + Clone {
    (0..=GOALS_MAX).flat_map(|home| (0..=GOALS_MAX).map(move |away| Score { home, away }))
}

fn fractions(definition: &MarketDefinition, score: Score) -> Vec<(RunnerId, WinFraction)> {
    let listed = definition.runners.iter().enumerate().filter_map(|(at, runner)| {
        let sum: i32 = halves(definition, at, score).iter().sum();
        let denominator = 2_u32.checked_div(sum.unsigned_abs())?;
        Some((runner.id, WinFraction { numerator: u32::from(sum > 0), denominator }))
    });
    listed.collect()
}

/// The score of a result that is not void, or one that gives the same fractions, and the result as it is stored. With
/// `may_omit`, a line that has no entry is void.
pub fn take(definition: &MarketDefinition, result: &MarketResult, may_omit: bool) -> Option<(Score, MarketResult)> {
    let (score, stored) = match result {
        MarketResult::Score(score) => (*score, fractions(definition, *score)),
        MarketResult::Fractions(given) => scores().find_map(|score| {
            let mut right = fractions(definition, score);
            right.retain(|(id, _)| !may_omit || !is_omitted(definition, given, *id));
            (right.len() == given.len() && right.iter().all(|entry| given.contains(entry))).then_some((score, right))
        })?,
        MarketResult::Void | MarketResult::FinishingOrder(_) => return None,
    };
    Some((score, MarketResult::Fractions(stored)))
}

/// Whether neither runner of this one's line has an entry.
pub fn is_omitted(definition: &MarketDefinition, given: &[(RunnerId, WinFraction)], runner: RunnerId) -> bool {
    let mut own = definition.runners.chunks(2).filter(|line| line.iter().any(|listed| listed.id == runner)).flatten();
    own.all(|listed| given.iter().all(|(id, _)| *id != listed.id))
}

/// Twice the profit on the runner at this index. `worth` is its profit if it wins, and if it loses.
fn doubled(definition: &MarketDefinition, at: usize, score: Score, worth: &[(i64, i64)]) -> i64 {
    halves(definition, at, score).iter().map(|half| [worth[at].1, 0, worth[at].0][(half + 1) as usize]).sum()
}

pub fn net(definition: &MarketDefinition, score: Score, worth: &[(i64, i64)]) -> i64 {
    (0..worth.len()).map(|at| doubled(definition, at, score, worth)).sum::<i64>().div_euclid(2)
}

/// Each line's least profit over all scores, doubled.
fn least_of_lines(definition: &MarketDefinition, worth: &[(i64, i64)]) -> impl Iterator<Item = i64> {
    (0..worth.len()).step_by(2).filter_map(move |at| {
        scores().map(|score| doubled(definition, at, score, worth) + doubled(definition, at + 1, score, worth)).min()
    })
}

pub fn exposure(definition: &MarketDefinition, worth: &[(i64, i64)]) -> i64 {
    least_of_lines(definition, worth).map(|least| (-least).max(0)).sum::<i64>() / 2
}

pub fn least_profit(definition: &MarketDefinition, worth: &[(i64, i64)]) -> i64 {
    least_of_lines(definition, worth).sum::<i64>().div_euclid(2)
}

/// Whether no weights above zero for the scores leave every price without a gain. A price of 0 is none.
pub fn has_sure_profit(definition: &MarketDefinition, prices: &[i64]) -> bool {
    let gains = |score| {
        let gain = |(at, &price): (usize, &i64)| {
            let halves = halves(definition, at, score).map(|half| [-100, 0, price - 100][(half + 1) as usize]);
            if price == 0 { 0 } else { halves[0] + halves[1] }
        };
        prices.iter().enumerate().map(gain).collect::<Vec<i64>>()
    };
    let mut columns: Vec<Vec<i64>> = scores().map(gains).collect();
    columns.sort();
    columns.dedup();
    // Each row times the weights must be at most 0, and below it if the row is strict. The weights are eliminated in turn.
    let of_prices = (0..prices.len()).map(|at| (columns.iter().map(|column| column[at].into()).collect(), false));
    let of_weights =
        (0..columns.len()).map(|at| ((0..columns.len()).map(|n| (-i64::from(n == at)).into()).collect(), true));
    let mut rows: Vec<(Vec<BigInt>, bool)> = of_prices.chain(of_weights).collect();
    for at in 0..columns.len() {
        let (mut kept, rest): (Vec<_>, Vec<_>) = rows.into_iter().partition(|(row, _)| row[at] == BigInt::ZERO);
        let (upper, lower): (Vec<_>, Vec<_>) = rest.iter().partition(|(row, _)| row[at] > BigInt::ZERO);
        for ((high, is_strict), (low, is_also_strict)) in upper.iter().flat_map(|a| lower.iter().map(move |b| (a, b))) {
            let row = high.iter().zip(low).map(|(a, b)| b * &high[at] - a * &low[at]);
            kept.push((row.collect(), *is_strict || *is_also_strict));
        }
        rows = kept;
    }
    rows.iter().any(|(_, is_strict)| *is_strict)
}
