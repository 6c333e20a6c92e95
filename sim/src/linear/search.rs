//! Searches for a linearization of a history.
//!
//! An operation is eligible if no remaining operation returned before its invocation. The search is depth-first,
//! prefers operations that advance the object least, and memoises each pair of completed set and state. Two rules prune
//! it. An eligible operation that cannot obstruct another is taken without trying alternatives. Among identical
//! operations with the same response, or none, only the most urgent is tried.

use std::collections::{BTreeMap, BTreeSet};

use super::Call;

/// Configurations that are looked at before the search is given up. Histories with answers are
/// decided within a few for each call.
const MOST: usize = 1_000_000;

/// Why no order was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Unexplained {
    /// There is none: a sentence that says why.
    Impossible(String),
    /// The search was given up.
    Undecided,
}

/// An object, as one client at a time would see it.
pub(super) trait Model {
    type State: Clone + Ord;
    type Rank: Ord;

    fn start(&self) -> Self::State;

    /// The states the object can be in after `call`, if it then gave the call's answer; none if it
    /// could not have given it. A call whose outcome is not known has any.
    fn after(&self, state: &Self::State, call: &Call) -> Vec<Self::State>;

    /// How far the object has come with `call`. No call takes it back.
    fn rank(&self, call: &Call, after: &Self::State) -> Self::Rank;

    /// Whether `call`, which takes the object from one state to another, leaves every other call at least
    /// what it would have if this one came later. `least`: no call that can be next has a lesser rank.
    fn is_free(&self, before: &Self::State, call: &Call, after: &Self::State, least: bool) -> bool;
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Config<S> {
    /// All answered calls before this one (in the order of invocation) are done, and it is not.
    first: usize,
    /// Those done beyond it, in order.
    beyond: Vec<usize>,
    /// Calls of unknown outcome that have taken effect, in order.
    effects: Vec<usize>,
    state: S,
}

/// Searches for an order of `calls`; those without an answer may be left out.
///
/// # Errors
/// When there is none, with how far the search came at best and which calls had to be next there; or when
/// it would take too long to tell.
pub(super) fn search<M: Model>(model: &M, calls: &[Call]) -> Result<(), Unexplained> {
    let by_invocation = |answered: bool| {
        let mut which: Vec<usize> = (0..calls.len()).filter(|n| calls[*n].answer.is_some() == answered).collect();
        which.sort_by_key(|n| calls[*n].invoked);
        which
    };
    let (must, may) = (by_invocation(true), by_invocation(false));
    // What each call of unknown outcome asks for, as a number; and the look at which that was last tried.
    let mut numbers = BTreeMap::new();
    let asks: Vec<usize> = may
        .iter()
        .map(|n| {
            let next = numbers.len();
            *numbers.entry(&calls[*n].op).or_insert(next)
        })
        .collect();
    let (mut tried, mut look) = (vec![0; numbers.len()], 0);
    let start = Config { first: 0, beyond: Vec::new(), effects: Vec::new(), state: model.start() };
    let mut seen = BTreeSet::from([start.clone()]);
    let mut stack = vec![start];
    let mut best: Option<Config<M::State>> = None;
    while let Some(config) = stack.pop() {
        if config.first == must.len() {
            return Ok(());
        }
        if seen.len() > MOST {
            return Err(Unexplained::Undecided);
        }
        let (next, deadline) = next_calls(calls, &must, &config);
        look += 1;
        let mut unknown: Vec<usize> = Vec::new();
        for (n, asks) in may.iter().zip(&asks).take_while(|(n, _)| calls[**n].invoked <= deadline) {
            if tried[*asks] != look && config.effects.binary_search(n).is_err() {
                tried[*asks] = look;
                unknown.push(*n);
            }
        }
        let candidates = next.iter().map(|at| (must[*at], Some(*at))).chain(unknown.into_iter().map(|n| (n, None)));
        let steps = candidates
            .flat_map(|(call, at)| {
                model.after(&config.state, &calls[call]).into_iter().map(move |state| (call, at, state))
            })
            .collect();
        // The last that is pushed is tried first.
        for successor in worth_trying(model, calls, &config, steps).into_iter().rev() {
            if seen.insert(successor.clone()) {
                stack.push(successor);
            }
        }
        if best.as_ref().is_none_or(|best| best.done() < config.done()) {
            best = Some(config);
        }
    }
    let best = best.expect("the search has begun");
    let (next, _) = next_calls(calls, &must, &best);
    let next: Vec<String> = next.iter().take(4).map(|at| format!("{:?}", calls[must[*at]])).collect();
    Err(Unexplained::Impossible(format!(
        "no order of its calls explains their answers: with {} of {} done, none of these can be next: {}",
        best.done(),
        must.len(),
        next.join("; ")
    )))
}

/// A call that can come next, its place among the answered ones if it is one, and the state that it leaves.
type Step<S> = (usize, Option<usize>, S);

/// Where these steps lead from `config`, the likeliest first, but for those that need not be tried.
fn worth_trying<M: Model>(
    model: &M,
    calls: &[Call],
    config: &Config<M::State>,
    mut steps: Vec<Step<M::State>>,
) -> Vec<Config<M::State>> {
    let is_free = |(call, _, state): &Step<_>, least| model.is_free(&config.state, &calls[*call], state, least);
    // Each of these is as free after the others. In a hot market they are hundreds.
    let idle = steps.iter().filter(|step| is_free(step, false) && step.2 == config.state);
    let idle: Vec<usize> = idle.filter_map(|(_, at, _)| *at).collect();
    if !idle.is_empty() {
        return vec![config.with(&idle, None, config.state.clone())];
    }
    // Of equals, the answered call that returned earliest.
    steps.sort_by_cached_key(|(call, _, state)| model.rank(&calls[*call], state));
    if let Some(free) = (0..steps.len()).find(|nth| is_free(&steps[*nth], *nth == 0)) {
        steps = vec![steps.swap_remove(free)];
    }
    let taken = |(call, at, state): Step<_>| config.with(at.as_slice(), at.is_none().then_some(call), state);
    without_twins(calls, steps).into_iter().map(taken).collect()
}

/// Keeps the first of steps that differ only in their times, which has to be the one that returned earliest. In any
/// order that begins with another, the two can change places. Else each subset of a herd would be tried.
fn without_twins<S: Eq>(calls: &[Call], steps: Vec<Step<S>>) -> Vec<Step<S>> {
    let said = |call: usize| (&calls[call].op, &calls[call].answer);
    let mut kept: Vec<Step<S>> = Vec::new();
    for (call, at, state) in steps {
        if !kept.iter().any(|(twin, _, after)| said(*twin) == said(call) && *after == state) {
            kept.push((call, at, state));
        }
    }
    kept
}

/// The places in `must` of those that may come next, the earliest return first, and that return.
fn next_calls<S>(calls: &[Call], must: &[usize], config: &Config<S>) -> (Vec<usize>, u64) {
    let returned = |at: usize| calls[must[at]].returned.unwrap_or(u64::MAX);
    let mut deadline = u64::MAX;
    let mut next = Vec::new();
    let mut done = config.beyond.iter().copied().peekable();
    for at in config.first..must.len() {
        if calls[must[at]].invoked > deadline {
            break;
        }
        if done.next_if_eq(&at).is_none() {
            deadline = deadline.min(returned(at));
            next.push(at);
        }
    }
    next.retain(|at| calls[must[*at]].invoked <= deadline);
    next.sort_by_key(|at| returned(*at));
    (next, deadline)
}

impl<S> Config<S> {
    fn done(&self) -> usize {
        self.first + self.beyond.len()
    }

    /// The same with more calls done: answered ones by their places, and perhaps one of unknown outcome.
    fn with(&self, answered: &[usize], unknown: Option<usize>, state: S) -> Self {
        let joined = |done: &[usize], more: &[usize]| {
            let mut all = [done, more].concat();
            all.sort();
            all.dedup();
            all
        };
        let mut beyond = joined(&self.beyond, answered);
        let run = beyond.iter().zip(self.first..).take_while(|(done, next)| **done == *next).count();
        beyond.drain(..run);
        Config { first: self.first + run, beyond, effects: joined(&self.effects, unknown.as_slice()), state }
    }
}
