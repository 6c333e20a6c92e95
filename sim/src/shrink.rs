//! Minimises a failing plan while it keeps failing in the same way.
//!
//! The shrinker removes steps in chunks of halving size, then simplifies values, and repeats until nothing changes. A
//! run's cost grows with its plan, so all large chunks are tried before any small ones. The result depends only on the
//! plan, not on the number of jobs. The caller may stop early and take the best plan so far.

mod values;

use std::{
    collections::{BTreeMap, BTreeSet},
    panic::resume_unwind,
    thread,
};

use xxhash_rust::xxh3::xxh3_64;

use crate::{
    cluster::run::Run,
    oracles::Violation,
    plan::{Plan, Step, What},
    trace::Trace,
};

/// So long after the violation a candidate may still show it, in milliseconds.
const SLACK_MS: u64 = 1_000;
/// As much as a run has on the main thread.
const STACK_BYTES: usize = 8 << 20;
/// The cluster itself is made simpler after chunks of this part of the steps: that takes about as many runs.
const SETUP_AFTER_PARTS: usize = 4;

/// There is nothing that a smaller plan could show.
#[derive(Debug, thiserror::Error)]
pub enum Futile {
    #[error("the plan does not fail: nothing to look for in a smaller one")]
    Passes,
    #[error("the plan fails in the same way without {0}: take that \"mistake\" out of its first line")]
    NotTheMistake(String),
}

/// What stands so far.
#[derive(Clone, Debug)]
pub struct Smaller {
    pub plan: Plan,
    /// What is seen when it runs, and when, in virtual microseconds.
    pub violation: Violation,
    pub at: u64,
    /// Runs so far.
    pub runs: u64,
}

/// Whether two violations are the same mistake: the same oracle saw them, and of panics, which have no
/// oracle of their own, the words are the same up to numbers.
pub fn same(a: &Violation, b: &Violation) -> bool {
    a.oracle == b.oracle && (a.oracle != "Crash" || words(&a.message).eq(words(&b.message)))
}

fn words(text: &str) -> impl Iterator<Item = char> {
    text.chars().filter(|c| !c.is_ascii_digit())
}

/// Makes the plan smaller, with so many runs at once. `go_on` hears of every run, and ends it with false.
///
/// # Errors
/// When the plan does not fail, or not because of the mistake that it names.
pub fn shrink(plan: &Plan, jobs: usize, go_on: &mut dyn FnMut(&Smaller) -> bool) -> Result<Smaller, Futile> {
    shrink_by(plan, jobs, &fails, go_on)
}

/// The violation that a plan ends in, and when. Both times are virtual and in microseconds; after the
/// one that is given nobody waits for a violation.
type Judge = dyn Fn(&Plan, u64) -> Found + Sync;
type Found = Option<(Violation, u64)>;

fn shrink_by(
    plan: &Plan,
    jobs: usize,
    judge: &Judge,
    go_on: &mut dyn FnMut(&Smaller) -> bool,
) -> Result<Smaller, Futile> {
    let (violation, at) = judge(plan, u64::MAX).ok_or(Futile::Passes)?;
    let mut right = plan.clone();
    if let Some(mistake) = right.setup.mistake.take()
        && judge(&right, at + SLACK_MS * 1_000).is_some_and(|(found, _)| same(&found, &violation))
    {
        return Err(Futile::NotTheMistake(mistake));
    }
    let best = Smaller { plan: plan.clone(), violation, at, runs: 1 };
    let mut search =
        Search { best, earlier: Vec::new(), tried: BTreeSet::new(), jobs: jobs.max(1), judge, go_on, over: false };
    if search.best.violation.oracle == "L1" {
        // A run that never comes to rest takes all the time it is given for that: it is given less. What
        // is left in the end must fail with the whole of it as well, or it only was too slow.
        search.while_simpler(&[values::less_rest]);
    }
    search.all();
    let rest_ms = plan.setup.rest_ms;
    if search.best.plan.setup.rest_ms < rest_ms && search.with_rest(search.best.plan.clone(), rest_ms).is_none() {
        search.go_back(rest_ms);
        search.all();
    }
    Ok(search.best)
}

/// Runs the plan.
fn fails(plan: &Plan, limit: u64) -> Found {
    let mut run = Run::new(plan, Trace::default());
    while run.now() < limit && !run.step() {}
    let outcome = run.finish();
    outcome.violation.map(|violation| (violation, outcome.at))
}

/// Runs a candidate, and says what it shows if that is what the `best` plan does.
fn fails_alike(judge: &Judge, plan: &Plan, best: &Smaller) -> Found {
    // What was seen before the cluster came to rest is looked for there only: a run that is right
    // would take its time to rest.
    let limit = if best.at < best.plan.setup.until_ms * 1_000 { plan.setup.until_ms * 1_000 } else { u64::MAX };
    let found = judge(plan, limit).filter(|(violation, _)| same(violation, &best.violation))?;
    // A plan that fails with and without its mistake shows something else.
    let mut right = plan.clone();
    (right.setup.mistake.take().is_none() || judge(&right, limit).is_none()).then_some(found)
}

struct Search<'a> {
    best: Smaller,
    /// What was best before, from the whole plan on.
    earlier: Vec<Smaller>,
    /// Digests of the candidates that have been run.
    tried: BTreeSet<u64>,
    jobs: usize,
    judge: &'a Judge,
    go_on: &'a mut dyn FnMut(&Smaller) -> bool,
    over: bool,
}

impl Search<'_> {
    /// Until nothing can go any more.
    fn all(&mut self) {
        self.cut();
        loop {
            let before = self.best.plan.clone();
            let mut parts = 1;
            while parts < 2 * self.best.plan.steps.len() && !self.over {
                self.steps(parts);
                if parts == SETUP_AFTER_PARTS {
                    self.while_simpler(&values::OF_ALL);
                }
                parts *= 2;
            }
            self.while_simpler(&values::OF_ALL);
            self.values();
            self.cut();
            if self.over || self.best.plan == before {
                break;
            }
        }
    }

    /// The plan with so much time to rest, if it fails in the same way then.
    fn with_rest(&mut self, mut plan: Plan, rest_ms: u64) -> Option<Smaller> {
        plan.setup.rest_ms = rest_ms;
        self.best.runs += 1;
        let (violation, at) = (self.judge)(&plan, u64::MAX).filter(|(found, _)| same(found, &self.best.violation))?;
        Some(Smaller { plan, violation, at, runs: self.best.runs })
    }

    /// Goes back to where the search took a plan that only had too little time to rest. That takes a few runs, also
    /// when time is over: or all that was gained before would be lost.
    fn go_back(&mut self, rest_ms: u64) {
        let earlier = std::mem::take(&mut self.earlier);
        self.tried.clear();
        let mut last = earlier[0].clone();
        let (mut fails, mut passes) = (0, earlier.len());
        while fails + 1 < passes {
            let between = fails.midpoint(passes);
            match self.with_rest(earlier[between].plan.clone(), rest_ms) {
                Some(smaller) => (fails, last) = (between, smaller),
                None => passes = between,
            }
        }
        self.best = Smaller { runs: self.best.runs, ..last };
    }

    /// Runs a candidate; if it fails in the same way, it is the best so far.
    fn attempt(&mut self, plan: Plan) -> bool {
        self.sweep(&[plan], |plan, candidate| plan.clone_from(candidate))
    }

    /// Makes one change after the other, and keeps those with which the plan still fails; whether there was any. Most
    /// are not kept, so the next ones are run side by side. Those behind one that is kept are run again.
    fn sweep<C>(&mut self, changes: &[C], make: impl Fn(&mut Plan, &C)) -> bool {
        let (mut next, mut any) = (0, false);
        while next < changes.len() && !self.over {
            let candidates = (next..changes.len()).filter_map(|nth| {
                let mut plan = self.best.plan.clone();
                make(&mut plan, &changes[nth]);
                let digest = (plan != self.best.plan).then(|| xxh3_64(plan.to_string().as_bytes()))?;
                (!self.tried.contains(&digest)).then_some(((nth, digest), plan))
            });
            let (names, plans): (Vec<_>, Vec<_>) = candidates.take(self.jobs).unzip();
            let verdicts = self.side_by_side(&plans);
            next = names.last().map_or(changes.len(), |(nth, _)| nth + 1);
            for (((nth, digest), plan), found) in names.into_iter().zip(plans).zip(verdicts) {
                // Two changes may come to the same.
                if self.tried.insert(digest) && !self.over && self.take(plan, found) {
                    (next, any) = (nth + 1, true);
                    break;
                }
            }
        }
        any
    }

    /// What each of these shows of the violation that is looked for.
    fn side_by_side(&self, plans: &[Plan]) -> Vec<Found> {
        let (judge, best) = (self.judge, &self.best);
        thread::scope(|scope| {
            let start = |plan| {
                let thread = thread::Builder::new().stack_size(STACK_BYTES);
                thread.spawn_scoped(scope, move || fails_alike(judge, plan, best)).expect("a thread for each job")
            };
            let runs: Vec<_> = plans.iter().map(start).collect();
            runs.into_iter().map(|run| run.join().unwrap_or_else(|panic| resume_unwind(panic))).collect()
        })
    }

    /// A candidate has been run. Whether it is the best so far.
    fn take(&mut self, plan: Plan, found: Found) -> bool {
        self.best.runs += 1;
        let is_one = found.is_some();
        if let Some((violation, at)) = found {
            let better = Smaller { plan, violation, at, runs: self.best.runs };
            self.earlier.push(std::mem::replace(&mut self.best, better));
        }
        self.over = !(self.go_on)(&self.best);
        is_one
    }

    /// Nothing is planned for when it is too late.
    fn cut(&mut self) {
        let mut plan = self.best.plan.clone();
        if self.best.at < plan.setup.until_ms * 1_000 {
            plan.steps.retain(|step| step.at <= self.best.at);
            let mut shorter = plan.clone();
            shorter.setup.until_ms = plan.setup.until_ms.min(self.best.at / 1_000 + SLACK_MS);
            // Some things are spread over the day, such as tokens: a shorter day is another from its beginning.
            if !self.attempt(shorter) {
                self.attempt(plan);
            }
            return;
        }
        // It shows when everything should have come to rest: that may begin sooner.
        let last = plan.steps.last().map_or(0, |step| step.at / 1_000);
        let sooner = [last + 1, last + SLACK_MS, plan.setup.until_ms / 2, plan.setup.until_ms * 3 / 4];
        for until_ms in sooner {
            let mut plan = plan.clone();
            if until_ms > 0 && until_ms < plan.setup.until_ms {
                plan.setup.until_ms = until_ms;
                plan.steps.retain(|step| step.at <= until_ms * 1_000);
                if self.attempt(plan) {
                    break;
                }
            }
        }
    }

    /// Takes out what is at least one of so many `parts` of the faults, or of the calls.
    fn steps(&mut self, parts: usize) {
        let is_fault = |step: &Step| matches!(step.what, What::Fault(_));
        self.without_groups(parts, values::node);
        self.in_chunks(parts, is_fault);
        self.cut();
        self.without_groups(parts, values::kind);
        self.in_chunks(parts, |step| !is_fault(step) && !values::is_groundwork(step));
        self.in_chunks(parts, values::is_groundwork);
        self.cut();
    }

    /// Takes out all steps of a group at once, the largest first.
    fn without_groups<K: Ord>(&mut self, parts: usize, group: impl Fn(&Step) -> Option<K>) {
        let mut sizes: BTreeMap<K, usize> = BTreeMap::new();
        for key in self.best.plan.steps.iter().filter_map(&group) {
            *sizes.entry(key).or_default() += 1;
        }
        let least = sizes.values().sum::<usize>() / parts;
        let mut groups: Vec<(usize, K)> = sizes.into_iter().map(|(key, size)| (size, key)).collect();
        groups.retain(|(size, _)| *size >= least);
        groups.sort_by(|a, b| b.cmp(a));
        self.sweep(&groups, |plan, (_, key)| plan.steps.retain(|step| group(step).as_ref() != Some(key)));
    }

    /// Takes out each of so many chunks of those that may go: the latest first, on which nothing else rests.
    fn in_chunks(&mut self, parts: usize, may_go: impl Fn(&Step) -> bool) {
        let steps = self.best.plan.steps.iter().enumerate();
        let places: Vec<usize> = steps.filter(|(_, step)| may_go(step)).map(|(at, _)| at).collect();
        let chunks: Vec<&[usize]> = places.rchunks(places.len().div_ceil(parts).max(1)).collect();
        self.sweep(&chunks, |plan, gone| {
            let mut places = 0..;
            plan.steps.retain(|_| places.next().is_some_and(|at| gone.binary_search(&at).is_err()));
        });
    }

    /// Makes these changes to the whole plan, as long as any of them is kept.
    fn while_simpler(&mut self, changes: &[values::Change]) {
        while self.sweep(changes, |plan, change| _ = change(plan)) {}
    }

    /// Makes the values of steps simpler, one after the other.
    fn values(&mut self) {
        let mut at = 0;
        while at < self.best.plan.steps.len() && !self.over {
            let mut nth = 0;
            while let Some(step) = values::simpler(&self.best.plan.steps[at], nth) {
                let mut plan = self.best.plan.clone();
                plan.steps[at] = step;
                // A change that is taken leaves others in its place.
                if !self.attempt(plan) {
                    nth += 1;
                }
                if self.over {
                    return;
                }
            }
            at += 1;
        }
    }
}

#[cfg(test)]
mod tests;
