//! Merges attempts that share a reference into one operation. The first to take effect decides, and the others return
//! its result.
//!
//! The merge is exact if all attempts have the same content. The effect may occur at any time from the first invocation
//! to the first return, since an unanswered attempt may be arbitrarily late.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::{
    ordering::instruction::OrderKey,
    types::{MarketId, Reference, Refusal},
};

use super::{Answer, Call, Op};

/// Names what is remembered with its answer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Name {
    Order(OrderKey),
    Reference(Reference),
}

pub(super) fn name(op: &Op) -> Option<Name> {
    match op {
        Op::Place(key) => Some(Name::Order(key.clone())),
        Op::Move { reference, .. } | Op::Remove { reference, .. } | Op::Close { reference, .. } => {
            Some(Name::Reference(reference.clone()))
        }
        _ => None,
    }
}

pub(super) struct Joined {
    /// The calls of one object, with those that are attempts of one made one.
    pub calls: Vec<Call>,
    /// The references that still have several: somebody used them for something else.
    pub several: Vec<Reference>,
}

/// An operator's reference, with the cell whose markets share it, and the market that it was used for.
fn operator_reference(op: &Op) -> Option<((Option<u16>, &Reference), MarketId)> {
    match op {
        Op::Remove { market, reference } | Op::Close { market, reference, .. } => {
            Some(((market.cell(), reference), *market))
        }
        _ => None,
    }
}

/// The calls without those that were refused because their reference may be another market's: that says nothing of
/// the one they were for.
pub(super) fn without_other_markets_refusals(calls: &[Call]) -> impl Iterator<Item = &Call> {
    let mut markets: BTreeMap<_, BTreeSet<MarketId>> = BTreeMap::new();
    for (reference, market) in calls.iter().filter_map(|call| operator_reference(&call.op)) {
        markets.entry(reference).or_default().insert(market);
    }
    let shared = move |op| operator_reference(op).is_some_and(|(reference, _)| markets[&reference].len() > 1);
    calls.iter().filter(move |call| !reused(call) || !shared(&call.op))
}

/// Attempts have one answer at most: a model looks at that first.
pub(super) fn joined(calls: &[&Call]) -> Joined {
    let mut attempts: BTreeMap<Name, Vec<&Call>> = BTreeMap::new();
    let mut joined = Joined { calls: Vec::new(), several: Vec::new() };
    for call in calls {
        match name(&call.op) {
            Some(name) => attempts.entry(name).or_default().push(call),
            None => joined.calls.push((*call).clone()),
        }
    }
    for (name, calls) in attempts {
        match name {
            Name::Reference(reference) if calls.iter().any(|call| call.op != calls[0].op || reused(call)) => {
                joined.several.push(reference);
                joined.calls.extend(calls.into_iter().cloned());
            }
            Name::Order(_) | Name::Reference(_) => joined.calls.push(one(&calls)),
        }
    }
    joined
}

/// The reference was used for something else.
fn reused(call: &Call) -> bool {
    call.answer == Some(Answer::Refused(Refusal::ReferenceReused))
}

fn one(attempts: &[&Call]) -> Call {
    let first = attempts.iter().min_by_key(|call| call.invoked).expect("a reference comes with a call");
    let answered = attempts.iter().filter(|call| call.answer.is_some());
    let heard = answered.min_by_key(|call| call.returned.unwrap_or(u64::MAX));
    Call {
        returned: heard.and_then(|call| call.returned),
        answer: heard.and_then(|call| call.answer.clone()),
        ..(*first).clone()
    }
}
