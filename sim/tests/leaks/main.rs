//! Checks that no simulated run bypasses the seam to read the real clock or real randomness.
//!
//! This binary interposes libc's clock and randomness functions (`interposed`), forwards to the originals (`libc_own`)
//! and records the callers during a run (`calls`). Any caller not in [`ALLOWED`] is a leak. A caller may be allowed
//! only if it cannot affect a run at all.
//!
//! The test cannot detect:
//! - Calls that bypass libc, from assembly or a crate such as rustix.
//! - Once-per-process initialisation, except in the first run.
//! - Calls on other threads. Simulated nodes start none, which the structure test checks in the sources.
//! - The second of two hash maps created with no allocation in between. The first is reported, and is in the same
//!   function or nearby. std draws its keys once per thread; this test resets them on every allocation.
//! - Draws from thread-local generators such as `rand::rng()`; only their seeding is reported. tokio's generator is
//!   allowed for the reason given below, so a draw from it between windows, when no runtime has seeded it, would be
//!   missed.
//! - Other nondeterminism, such as addresses used as keys or for ordering, and process-wide counters.
//! - The identity of an inlined function in a dependency without line tables; its caller is reported instead.
//! - Code that these plans do not reach.

#![cfg(all(target_os = "linux", target_env = "gnu"))]

mod calls;
mod interposed;
#[path = "../../../raft/tests/support/libc_own.rs"]
mod libc_own;

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::RandomState,
    hint::black_box,
    sync::LazyLock,
    time::{Instant, SystemTime},
};

use calls::{
    Call, Frame,
    Source::{self, Clock, Randomness},
    watched,
};
use rand::{TryRng, rngs::SysRng};
use stakehold_sim::{
    cluster::run::{self, Run},
    generate::{self, KINDS, Kind, Scenario, Wish},
    plan::Plan,
    trace::Trace,
};

/// What may read, and why that cannot change a run.
struct Allowed {
    source: Source,
    /// How the function's name begins, and that of one into which the compiler takes it.
    by: &'static [&'static str],
    because: &'static str,
}

const ALLOWED: [Allowed; 7] = [
    Allowed {
        source: Clock,
        by: &["tokio::runtime::metrics::batch::", "tokio::runtime::scheduler::current_thread::CurrentThread::new"],
        because: "the runtime counts how long it was busy: nobody asks it, and on one thread it decides nothing by it",
    },
    Allowed {
        source: Clock,
        by: &["tokio::time::clock::Clock::", "tokio::runtime::driver::Driver::new"],
        because: "a paused clock begins at some instant and stands: only what has passed since then is ever used",
    },
    Allowed {
        source: Randomness,
        // The compiler makes one function of these two, and a stack shows either name.
        by: &["tokio::util::rand::FastRand::new", "tokio::util::rand::RngSeed::new"],
        because: "default seeds of a runtime and a thread: the simulator's seed replaces both before anything is polled",
    },
    Allowed {
        source: Randomness,
        by: &["tokio::runtime::blocking::pool::", "tokio::runtime::blocking::create_blocking_pool"],
        because: "the map of the threads that block: there are none",
    },
    Allowed {
        source: Randomness,
        by: &["openraft::extensions::Extensions"],
        because: "a map from types to values: it can be asked for one, and not for all",
    },
    Allowed {
        source: Randomness,
        by: &["ractor::actor::supervision::SupervisionTree"],
        because: "the map of an actor's children: no actor of ours has any",
    },
    Allowed {
        source: Randomness,
        by: &["ractor::pg::"],
        because: "the maps of groups, of the whole process: no actor of ours is in one or watches one",
    },
];

impl Allowed {
    fn allows(&self, call: &Call) -> bool {
        let culprit = call.culprit().replace(['<', '>'], "");
        self.source == call.source && self.by.iter().any(|name| culprit.starts_with(name))
    }
}

/// One call of each culprit that is not allowed.
fn leaks(calls: &[Call]) -> BTreeMap<(Source, &str), &Call> {
    let leaks = calls.iter().filter(|call| !ALLOWED.iter().any(|allowed| allowed.allows(call)));
    leaks.map(|call| ((call.source, call.culprit()), call)).collect()
}

fn plan(scenario: &str, seed: u64, until_ms: u64, faults: Option<&[Kind]>) -> Plan {
    let scenario = Scenario::named(scenario).expect("a scenario");
    let wish = Wish { until_ms: Some(until_ms), faults: faults.map(<[Kind]>::to_vec), ..Wish::default() };
    generate::plan(scenario, seed, &wish)
}

/// What the runs called. They come before any other: what a process makes once is made in them.
static CALLS: LazyLock<Vec<Call>> = LazyLock::new(|| {
    let plans = [
        plan("settlement-night", 1, 8_000, None),
        plan("bad-disks", 1, 7_000, None),
        plan("quiet-day", 1, 4_500, Some(&KINDS)),
    ];
    let mut calls = Vec::new();
    let (mut faults, mut restarts, mut marks) = (0, 0, BTreeSet::new());
    for plan in &plans {
        let (outcome, made) = watched(|| run::run(plan, Trace::default()));
        assert!(outcome.violation.is_none(), "{} {}: {outcome:?}", plan.setup.scenario, plan.setup.seed);
        faults += outcome.faults;
        restarts += outcome.lives - u64::from(plan.setup.nodes);
        marks.extend(outcome.seen.marks.into_keys());
        calls.extend(made);
    }
    // What never happened was not watched.
    assert!(faults >= 5 && restarts >= 3, "{faults} faults, {restarts} restarts");
    assert!(marks.contains("snapshot.built") && marks.contains("snapshot.received"), "{marks:?}");
    calls
});

#[test]
fn a_run_reads_no_clock_and_draws_nothing_past_the_seam() {
    let calls = &*CALLS;
    let leaks: Vec<String> = leaks(calls).into_values().map(ToString::to_string).collect();
    assert!(leaks.is_empty(), "past the seam:\n{}", leaks.join("\n"));
    // What is allowed and never called would only hide what comes under its name; and if nothing was called,
    // nobody was listening.
    for allowed in &ALLOWED {
        let times: u64 = calls.iter().filter(|call| allowed.allows(call)).map(|call| call.times).sum();
        println!("{:?} {times} times, {}: {}", allowed.source, allowed.by[0], allowed.because);
        assert!(times > 0, "{} is allowed, and did not happen", allowed.by.join(", "));
    }
}

#[inline(never)]
#[expect(clippy::disallowed_methods, reason = "this is what must be found")]
fn looks_at_a_clock() {
    black_box(Instant::now());
}

#[inline(never)]
#[expect(clippy::disallowed_methods, reason = "this is what must be found")]
fn looks_at_the_date() {
    black_box(SystemTime::now());
}

#[inline(never)]
fn makes_a_hash_map() {
    black_box(RandomState::new());
}

#[inline(never)]
fn makes_another() {
    black_box(RandomState::new());
}

#[inline(never)]
fn draws() {
    black_box(SysRng.try_next_u64().expect("the system has randomness"));
}

#[inline(never)]
fn draws_from_the_threads_generator() {
    black_box(rand::random::<u64>());
}

/// Outside of every runtime, tokio's clock is the real one.
#[inline(never)]
fn looks_at_tokios_clock_where_it_does_not_stand() {
    black_box(tokio::time::Instant::now());
}

#[test]
fn who_reads_past_the_seam_is_found_by_name_and_line() {
    LazyLock::force(&CALLS);
    let plan = plan("quiet-day", 2, 4_000, None);
    let ((), calls) = watched(|| {
        let mut run = Run::new(&plan, Trace::default());
        // The thread's keys were drawn long before.
        while run.now() < 500_000 {
            run.step();
        }
        looks_at_a_clock();
        looks_at_the_date();
        looks_at_tokios_clock_where_it_does_not_stand();
        makes_a_hash_map();
        // An allocation comes between.
        black_box(Box::new(0));
        makes_another();
        draws();
        draws_from_the_threads_generator();
        run.finish();
    });
    // tokio's own frames, where the compiler left any, come before ours.
    let ours = |call: &Call| call.frames.iter().find(|frame| frame.function.starts_with("leaks::")).cloned();
    let found: Vec<(Source, Option<Frame>)> =
        leaks(&calls).into_values().map(|leak| (leak.source, ours(leak))).collect();
    let names = found.iter().map(|(source, by)| (*source, by.as_ref().map_or("nobody here", |by| &by.function)));
    let expected = [
        (Clock, "leaks::looks_at_a_clock"),
        (Clock, "leaks::looks_at_the_date"),
        (Clock, "leaks::looks_at_tokios_clock_where_it_does_not_stand"),
        (Randomness, "leaks::makes_a_hash_map"),
        (Randomness, "leaks::makes_another"),
        (Randomness, "leaks::draws"),
        (Randomness, "leaks::draws_from_the_threads_generator"),
    ];
    assert_eq!(names.collect::<BTreeSet<_>>(), BTreeSet::from(expected));
    assert!(found.iter().flat_map(|(_, by)| by).all(|by| by.at.contains("leaks/main.rs:")), "no lines: {found:?}");
}
