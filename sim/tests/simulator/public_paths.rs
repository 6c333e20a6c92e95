//! The public paths of `stakehold_sim`. Each module has a block, so that equal names do not collide.
#![expect(unused_imports, reason = "resolving the imports is the test")]

#[rustfmt::skip]
const _: () = {
    { use stakehold_sim::{books, cli, cluster, core, corpus, disk, explain, extremes, generate, linear, marks, museum,
        oracles, plan, rng, shrink, timeline, trace, words}; }
    { use stakehold_sim::books::{Books, CONGESTED_AT, Entry, final_tickets, journal_page}; }
    { use stakehold_sim::cli::{CRASH, DIFFERENT, LIVENESS, NONDETERMINISM, OK, SAFETY, UNREACHED, USAGE, main}; }
    { use stakehold_sim::cluster::{EPOCH_MS, EVEN_PACE, Plug, SimClock, SimEntropy, SimFate, clients, coverage, history,
        node, run, watch, wires}; }
    { use stakehold_sim::cluster::clients::{Ask, Clients, Counts, SYMBOLS}; }
    { use stakehold_sim::cluster::coverage::{Coverage, steps}; }
    { use stakehold_sim::cluster::history::{Asked, History}; }
    { use stakehold_sim::cluster::node::{Answer, End, FILING, Life, Reads, SimNode, empty_cell}; }
    { use stakehold_sim::cluster::run::{Outcome, Run, entity, kept, run}; }
    { use stakehold_sim::cluster::run::entity::Entity; }
    { use stakehold_sim::cluster::watch::{Seen, Watch, has_polled, last_panic, poll, violation_of, window, with}; }
    { use stakehold_sim::cluster::wires::{Change, Flight, RESENT_WITHIN_US, Wires}; }
    { use stakehold_sim::core::{Episode, Failure, Watch, episode, mistaken}; }
    { use stakehold_sim::corpus::{DIR, Reach, dispensable, plans}; }
    { use stakehold_sim::disk::{Episode, Failure, episode, mistaken, sealed}; }
    { use stakehold_sim::explain::{LINES, Line, Story, Teller, explain}; }
    { use stakehold_sim::extremes::{twisted, twisted_command}; }
    { use stakehold_sim::generate::{KINDS, Kind, Profile, Promise, Rush, SCENARIOS, SHORT_STATEMENT, Scenario, Upgrade,
        Wish, plan, plan_of, scenarios}; }
    { use stakehold_sim::generate::scenarios::{SCENARIOS, Scenario}; }
    { use stakehold_sim::linear::{Answer, Call, Line, Object, Op, check}; }
    { use stakehold_sim::marks::{ELASTIC_MARKS, MARKS, Mark, SELDOM}; }
    { use stakehold_sim::museum::{catalogue, exhibit, run}; }
    { use stakehold_sim::museum::catalogue::{EXHIBITS, find}; }
    { use stakehold_sim::museum::exhibit::{Exhibit, Level, Need}; }
    { use stakehold_sim::museum::run::{Finding, SEEDS, control, look_for, plan, with, without}; }
    { use stakehold_sim::oracles::{Counts, ORACLES, Oracles, Violation}; }
    { use stakehold_sim::plan::{Disk, FORMAT, Fault, JournalTuning, NODES_MAX, Net, Operation, Pipes, Plan, PlanError,
        PlannedCall, Setup, Step, Tuning, USUAL_ELECTION_MS, WHOLE_SNAPSHOTS, What, calls, last_call}; }
    { use stakehold_sim::rng::{Rng, of}; }
    { use stakehold_sim::shrink::{Futile, Smaller, same, shrink}; }
    { use stakehold_sim::timeline::page; }
    { use stakehold_sim::trace::{Event, Trace}; }
    { use stakehold_sim::words::{Tree, fault, money, names, parse, parse_all, plain}; }
    { use stakehold_sim::words::names::{Name, names}; }
};
