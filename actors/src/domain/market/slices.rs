//! Voids a part of a cross-match, and leaves the rest balanced.
//!
//! Each runner's matches, laid end to end by their [pots](crate::domain::trading::cross), cover the same length. The house
//! matched what lies side by side. So a void match takes the same stretch from every other runner, at the prices that it
//! met. A slice at other prices would cost the house the difference.

use std::ops::Range;

use super::{correct::Change, matched::Matched};
use crate::domain::types::{Minor, Side};

/// `set` has the standing matches of one incoming order, by runner and then oldest first. At least one is chosen.
pub(super) fn void(set: &[Matched], is_chosen: impl Fn(&Matched) -> bool) -> Vec<Change> {
    let runners = || set.chunk_by(|a, b| a.runner == b.runner);
    let chosen = runners().flat_map(stretches).filter(|(matched, _)| is_chosen(matched));
    let void = union(chosen.map(|(_, stretch)| stretch).collect());
    let sliced = Vec::from_iter(runners().map(|matches| slice(matches, &void, &is_chosen)));
    // What the others then have left is rounding.
    let is_spent = sliced.iter().any(|runner| runner.iter().all(|change| change.stake == Minor::ZERO));
    let changes = sliced.into_iter().flatten().map(|change| if is_spent { Change::void(change.old) } else { change });
    changes.filter(|change| change.stake != change.old.stake).collect()
}

/// In hundredths of a minor unit.
fn stretches(matches: &[Matched]) -> impl Iterator<Item = (Matched, Range<i128>)> {
    matches.iter().scan(0, |end, matched| {
        let start = *end;
        *end += i128::from(matched.stake.times(matched.price));
        Some((*matched, start..*end))
    })
}

fn union(mut stretches: Vec<Range<i128>>) -> Vec<Range<i128>> {
    stretches.sort_by_key(|stretch| stretch.start);
    stretches.dedup_by(|next, kept| {
        let overlaps = next.start <= kept.end;
        kept.end = if overlaps { kept.end.max(next.end) } else { kept.end };
        overlaps
    });
    stretches
}

/// What stands of each match on one runner. Among those at one price, the latest go first. The stake is rounded so that
/// the house loses less than a minor unit by it.
fn slice(matches: &[Matched], void: &[Range<i128>], is_chosen: impl Fn(&Matched) -> bool) -> Vec<Change> {
    let overlap = |own: &Range<i128>| -> i128 {
        let near = void[void.partition_point(|other| other.end <= own.start)..].iter();
        near.take_while(|other| other.start < own.end)
            .map(|other| own.end.min(other.end) - own.start.max(other.start))
            .sum()
    };
    let is_back = matches[0].sides().any(|(side, party)| side == Side::Back && party.is_some());
    let (all, mut due, mut changes) = (Vec::from_iter(stretches(matches)), 0, Vec::new());
    for level in all.chunk_by(|(a, _), (b, _)| a.price == b.price).rev() {
        due += level.iter().filter(|(matched, _)| !is_chosen(matched)).map(|(_, own)| overlap(own)).sum::<i128>();
        for &(old, _) in level.iter().rev() {
            if is_chosen(&old) {
                changes.push(Change::void(old));
                continue;
            }
            let price = i128::from(old.price);
            let part = ((due + if is_back { price - 1 } else { 0 }) / price).clamp(0, old.stake.0.into());
            due -= part * price;
            changes.push(Change { old, stake: old.stake - Minor(part as i64), price: old.price });
        }
    }
    changes.reverse();
    changes
}
