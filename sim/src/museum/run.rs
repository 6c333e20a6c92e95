//! Checks that a designated oracle catches a mutant within a number of seeds, and that the same run passes without it.
//!
//! The functions that enable a mutant panic outside the [overlay build](crate::overlay).

use super::exhibit::{Exhibit, Level, Need};
use crate::{
    cluster, core, disk,
    generate::{self, Kind, Profile, Promise, Rush, SCENARIOS, Scenario, Upgrade, Wish},
    oracles::Violation,
    plan::{Fault, Plan, Step, WHOLE_SNAPSHOTS, What},
    rng::Rng,
    rob,
    trace::Trace,
};

/// The plans of the corpus that show what other runs show too seldom.
const PLANS: &[&str] = &[
    include_str!("../../corpus/acknowledgement-that-is-due-is-sent.plan"),
    include_str!("../../corpus/audit-after-a-restart-is-a-new-one.plan"),
    include_str!("../../corpus/audit-that-was-overtaken-is-given-up.plan"),
    include_str!("../../corpus/bet-delay-is-not-served-in-vain.plan"),
    include_str!("../../corpus/call-that-was-stuck-past-its-deadline-is-not-done.plan"),
    include_str!("../../corpus/cancel-all-ends-an-order-that-the-last-leader-had.plan"),
    include_str!("../../corpus/cancel-everywhere-ends-an-order-that-the-last-leader-had.plan"),
    include_str!("../../corpus/cancel-finds-an-order-from-a-longer-bet-delay.plan"),
    include_str!("../../corpus/cancel-finds-an-order-that-the-last-leader-had.plan"),
    include_str!("../../corpus/cancel-finds-an-order-that-was-given-up.plan"),
    include_str!("../../corpus/cell-is-not-handed-back-to-a-disk-nearly-full.plan"),
    include_str!("../../corpus/cell-is-not-handed-back-to-a-slow-disk.plan"),
    include_str!("../../corpus/cell-is-not-handed-back-to-who-answers-late.plan"),
    include_str!("../../corpus/cell-that-ends-takes-its-node-along.plan"),
    include_str!("../../corpus/deposed-leader-reports-no-move.plan"),
    include_str!("../../corpus/directory-wiped-twice-in-a-second.plan"),
    include_str!("../../corpus/feed-in-a-minority-ends.plan"),
    include_str!("../../corpus/feed-that-gets-no-image-ends.plan"),
    include_str!("../../corpus/feed-under-a-leader-who-commits-nothing-ends.plan"),
    include_str!("../../corpus/follower-catches-up-over-a-thin-link.plan"),
    include_str!("../../corpus/follower-keeps-to-whoever-told-it.plan"),
    include_str!("../../corpus/format-waits-for-those-who-are-down.plan"),
    include_str!("../../corpus/founder-dies-when-others-have-voted-for-him.plan"),
    include_str!("../../corpus/funding-does-not-pass-one-without-room.plan"),
    include_str!("../../corpus/gateway-leaves-a-leader-whom-its-peers-have-lost.plan"),
    include_str!("../../corpus/hand-over-waits-for-the-backlog.plan"),
    include_str!("../../corpus/heartbeats-do-not-wait-behind-a-backlog.plan"),
    include_str!("../../corpus/idle-node-learns-that-its-disk-is-quick-again.plan"),
    include_str!("../../corpus/ladder-on-both-sides-is-placed-in-time.plan"),
    include_str!("../../corpus/late-answer-to-an-earlier-life-is-nobodys.plan"),
    include_str!("../../corpus/late-bet-takes-no-second-try-along.plan"),
    include_str!("../../corpus/late-word-of-a-deposed-leader-hides-no-successor.plan"),
    include_str!("../../corpus/leader-acts-on-no-move-that-has-ended.plan"),
    include_str!("../../corpus/leader-again-waits-for-no-old-tick.plan"),
    include_str!("../../corpus/leader-who-has-slept-takes-no-order-in.plan"),
    include_str!("../../corpus/leader-who-is-cut-off-lets-nobody-in-with-the-old-delay.plan"),
    include_str!("../../corpus/leader-with-slower-timers-is-not-deposed.plan"),
    include_str!("../../corpus/log-is-missed-where-there-is-no-room-for-a-new-one.plan"),
    include_str!("../../corpus/log-that-fails-ends-the-node.plan"),
    include_str!("../../corpus/log-written-to-the-wrong-place-is-missed.plan"),
    include_str!("../../corpus/money-finds-room-in-a-full-queue.plan"),
    include_str!("../../corpus/move-promotes-no-replica-of-an-earlier-stay.plan"),
    include_str!("../../corpus/move-waits-for-the-last-copies-of-volumes.plan"),
    include_str!("../../corpus/no-order-passes-one-that-found-no-room.plan"),
    include_str!("../../corpus/no-order-passes-one-that-tries-again.plan"),
    include_str!("../../corpus/node-serves-under-a-leader-with-slower-timers.plan"),
    include_str!("../../corpus/node-that-cannot-write-knows-its-successor.plan"),
    include_str!("../../corpus/node-that-leaves-hands-over-all-cells-at-once.plan"),
    include_str!("../../corpus/node-that-removed-its-last-snapshot-starts-again.plan"),
    include_str!("../../corpus/node-whose-disk-hangs-hands-over-what-it-leads.plan"),
    include_str!("../../corpus/node-with-unreadable-disk-does-not-start.plan"),
    include_str!("../../corpus/old-topology-deletes-no-replica.plan"),
    include_str!("../../corpus/order-after-a-cancel-all-outlasts-its-leader.plan"),
    include_str!("../../corpus/order-is-funded-while-its-wallet-pays.plan"),
    include_str!("../../corpus/order-that-expires-at-its-wallet-has-a-verdict.plan"),
    include_str!("../../corpus/order-within-its-means-is-not-refused.plan"),
    include_str!("../../corpus/purge-that-was-forgotten-gets-a-newer-snapshot.plan"),
    include_str!("../../corpus/rebuilt-node-sends-money-to-cells-that-wait.plan"),
    include_str!("../../corpus/reduction-that-makes-no-sense-is-refused.plan"),
    include_str!("../../corpus/removed-node-takes-no-peer-for-an-old-one.plan"),
    include_str!("../../corpus/repeat-joins-a-bet-delay-that-was-shortened-since.plan"),
    include_str!("../../corpus/replica-lost-twice-in-a-second-and-then-wiped.plan"),
    include_str!("../../corpus/restore-takes-no-acknowledgement-before-its-receiver.plan"),
    include_str!("../../corpus/snapshot-gets-through-a-thin-link.plan"),
    include_str!("../../corpus/snapshot-of-a-peer-is-missed-when-it-is-lost.plan"),
    include_str!("../../corpus/split-of-an-earlier-term-is-void.plan"),
    include_str!("../../corpus/starved-node-moves-no-cells-between-others.plan"),
    include_str!("../../corpus/stream-leaves-a-leader-whom-its-peers-have-lost.plan"),
    include_str!("../../corpus/suspension-ends-an-order-that-the-last-leader-had.plan"),
    include_str!("../../corpus/token-that-was-recorded-twice-is-not-given-out.plan"),
    include_str!("../../corpus/what-was-under-way-may-be-done.plan"),
];

/// The file of the corpus that says which seed showed which mistake when all were last looked for, if it was not
/// the first.
pub(crate) const SEEDS: &str = "museum.seeds";
const NOTED: &str = include_str!("../../corpus/museum.seeds");

/// Disks' stories for a seed: each takes a thousandth of what a cluster takes, and some damage is rare.
const DISKS: u64 = 400;
/// Cells' episodes for a seed: they are as cheap, and extreme values are in one of four.
const EPISODES: u64 = 5;
/// Situations for a seed: few have what a robbery needs.
const SITUATIONS: u64 = 5;
/// Steps of a core episode.
const STEPS: u64 = 5_000;

/// A mistake that was found.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The seed that showed it.
    pub seed: u64,
    /// What was seen.
    pub violation: Violation,
    /// Whether the oracle is one that the museum names.
    pub named: bool,
}

/// The mistakes that [`SEEDS`] names, and their seeds.
fn noted() -> impl Iterator<Item = (&'static str, u64)> {
    NOTED.lines().map(|line| {
        let (mistake, seed) = line.split_once(' ').expect("a mistake and its seed");
        (mistake, seed.parse().expect("a seed"))
    })
}

/// Looks for a mistake with seeds from 1 to `seeds`: with the one that showed it last time before all others. That
/// somebody else sees it in one of them says nothing yet of whoever is named: then there are the next ones.
pub fn look_for(exhibit: &Exhibit, seeds: u64) -> Option<Finding> {
    let seeds = match exhibit.level {
        Level::Plan => 1,
        Level::Disk => seeds * DISKS,
        Level::Core => seeds * EPISODES,
        Level::Cluster => seeds,
        Level::Rob => seeds * SITUATIONS,
    };
    let last = noted().find(|(mistake, seed)| *mistake == exhibit.name && *seed <= seeds).map(|(_, seed)| seed);
    let mut by_others = None;
    for seed in last.into_iter().chain(1..=seeds) {
        let Some(violation) = with(exhibit, seed) else { continue };
        let finding = Finding { seed, named: exhibit.names(violation.oracle), violation };
        if finding.named {
            return Some(finding);
        }
        by_others.get_or_insert(finding);
    }
    by_others
}

/// What is seen of a seed when the code makes the mistake.
pub fn with(exhibit: &Exhibit, seed: u64) -> Option<Violation> {
    match exhibit.level {
        Level::Disk => disk::mistaken(seed, exhibit.name).err().map(|failure| failure.violation),
        Level::Core => {
            core::mistaken(seed, STEPS, exhibit.watch(), exhibit.name).err().map(|failure| failure.violation)
        }
        Level::Cluster | Level::Plan => {
            cluster::run::run(&plan(exhibit, seed).with_mistake(exhibit.name), Trace::default()).violation
        }
        Level::Rob => robbery(seed, Some(exhibit.name)),
    }
}

fn robbery(seed: u64, mistake: Option<&'static str>) -> Option<Violation> {
    rob::search(seed, mistake)
        .map(|robbery| Violation::new("Rob", format!("the league gains up to {}", robbery.gain())))
}

/// The plan of the corpus that guards against the mistake.
fn guard(exhibit: &Exhibit) -> Plan {
    let mut plans = PLANS.iter().map(|text| Plan::parse(text).expect("the corpus has plans"));
    let guard = plans.find(|plan| plan.setup.guards.as_deref() == Some(exhibit.name));
    guard.unwrap_or_else(|| panic!("{} is to be shown by a plan, and none guards against it", exhibit.name))
}

/// What is seen of the same seed when it does not.
pub fn without(exhibit: &Exhibit, seed: u64) -> Option<Violation> {
    match exhibit.level {
        Level::Disk => disk::episode(seed).err().map(|failure| failure.violation),
        Level::Core => core::episode(seed, STEPS).err().map(|failure| failure.violation),
        Level::Cluster | Level::Plan => cluster::run::run(&plan(exhibit, seed), Trace::default()).violation,
        Level::Rob => robbery(seed, None),
    }
}

/// All that [`without`] depends on. Many exhibits have it in common.
pub fn control(exhibit: &Exhibit, seed: u64) -> String {
    match exhibit.level {
        Level::Disk | Level::Core | Level::Rob => format!("{:?} {seed}", exhibit.level),
        Level::Cluster | Level::Plan => plan(exhibit, seed).to_string(),
    }
}

/// A plan with what the mistake needs to show.
pub fn plan(exhibit: &Exhibit, seed: u64) -> Plan {
    if exhibit.level == Level::Plan {
        return guard(exhibit);
    }
    let own_scenarios = [
        (Need::Elastic, "elastic"),
        (Need::Backup, "backup"),
        (Need::Recovery, "recovery"),
        (Need::Features, "features"),
    ];
    if let Some((_, name)) = own_scenarios.iter().find(|(need, _)| exhibit.needs.contains(need)) {
        return generate::plan(Scenario::named(name).expect("it is a scenario"), seed, &Wish::default());
    }
    let swarm = Scenario { name: "museum", what: "what an exhibit needs", make: SCENARIOS[0].make };
    let mut plan =
        generate::plan_of(&swarm, seed, &Wish::default(), |profile, rng| furnish(profile, exhibit.needs, rng));
    if exhibit.needs.contains(&Need::WipedAgain) {
        wipe_again(&mut plan);
    }
    // So that a straggler still waits when everybody has to serve again.
    for step in &mut plan.steps {
        if let What::Fault(Fault::SlowReads { read_ms, .. }) = &mut step.what {
            *read_ms = 3_000;
        }
    }
    plan
}

/// Whoever has lost everything asks to be taken in from the next second on: about then he loses it again.
fn wipe_again(plan: &mut Plan) {
    const SECOND_US: u64 = 1_000_000;
    let until = plan.setup.until_ms * 1_000;
    let again = |(at, fault): (u64, &Fault)| match *fault {
        Fault::Wipe { node } if at + 2 * SECOND_US < until => {
            let at = (at / SECOND_US + 1) * SECOND_US + at % 400_000;
            Some(Step { at, what: What::Fault(Fault::Wipe { node }) })
        }
        _ => None,
    };
    let again: Vec<Step> = plan.faults().filter_map(again).collect();
    plan.steps.extend(again);
    plan.steps.sort_by_key(|step| step.at);
}

/// Small and quick, with a lot of what is needed.
fn furnish(profile: &mut Profile, needs: &[Need], rng: &mut Rng) {
    (profile.nodes, profile.cells, profile.clients) = (3, *rng.pick(&[1, 2, 4]), 16);
    (profile.accounts, profile.markets, profile.rate, profile.surge) = (12, 4, 80, 1);
    (profile.until_ms, profile.market_ms, profile.patience_ms) = (14_000, 5_000, 3_000);
    (profile.repeats, profile.fault_rate, profile.seldom, profile.in_play) = (10, 100, 2, 40);
    profile.no_surprises();
    profile.tuning.snapshot_chunk = WHOLE_SNAPSHOTS;
    profile.tuning.calls_per_cell = 512;
    profile.tuning.max_queue = 1_024;
    profile.tuning.soft_delay = needs.contains(&Need::InPlay) || needs.contains(&Need::Rush);
    // Every exhibit is about something else.
    (profile.extremes, profile.tokens, profile.upgrade) = (0, 0, Some(Upgrade::Over));
    profile.faults.clear();
    for need in needs {
        let faults: &[Kind] = match need {
            Need::Restarts => &[Kind::Kill, Kind::PowerLoss],
            Need::PowerLoss => &[Kind::PowerLossOfAll, Kind::PowerLoss],
            Need::Wipe => &[Kind::Wipe],
            Need::FullDisks => &[Kind::FullDisk],
            Need::Pauses => &[Kind::Pause],
            Need::Starvation => &[Kind::Throttle],
            // Most of the faults: a bit that nobody reads again shows nothing.
            Need::LogRot => &[Kind::Rot; 4],
            Need::SnapshotRot => &[Kind::RotSnapshot],
            Need::Decay => &[Kind::Decay],
            Need::Unmounted => &[Kind::Unmount],
            Need::Partitions => &[Kind::Cut, Kind::CutOneWay, Kind::Clog],
            Need::Loss => &[Kind::Reset, Kind::Flap],
            Need::HandOvers | Need::Leaving | Need::Upgrades => &[Kind::Drain],
            Need::ClockJumps => &[Kind::Clock],
            Need::HangUps => &[Kind::HangUp],
            _ => &[],
        };
        profile.faults.extend(faults);
        match need {
            // What is lost is what was under way: a slow disk has more of it.
            Need::PowerLoss => {
                profile.disk.sync_us = (2_000, 30_000);
                (profile.rate, profile.fault_rate) = (200, 150);
            }
            // What rots matters when it is read again: no snapshot makes up for it, and there is little else.
            Need::LogRot => {
                (profile.tuning.snapshot_every, profile.tuning.keep_log) = (100_000, 100_000);
                (profile.rate, profile.fault_rate) = (160, 200);
            }
            Need::ShortHanded => profile.short_handed = 100,
            Need::BrokenLink => (profile.short_handed, profile.broken_links, profile.until_ms) = (100, 100, 24_000),
            Need::CellsDown => {
                (profile.short_handed, profile.outages, profile.nodes, profile.cells) = (100, 100, 5, 8);
                (profile.until_ms, profile.market_ms, profile.patience_ms) = (24_000, 20_000, 5_000);
                (profile.rate, profile.net.lost) = (40, 0);
            }
            Need::OldCopies => profile.promise = Some(Promise::OldCopies),
            Need::Straggler => {
                (profile.promise, profile.reads_stall) = (Some(Promise::Straggler), 100);
                (profile.until_ms, profile.market_ms, profile.tokens) = (24_000, 20_000, 2);
            }
            Need::Miniature => profile.tuning.miniature = true,
            Need::Thief => profile.tokens = 1,
            Need::OneNode => profile.nodes = 1,
            Need::FewCells => (profile.nodes, profile.cells) = (5, 1),
            Need::ManyCells => profile.cells = 16,
            Need::SharedGroups => (profile.cells, profile.groups) = (4, Some(1)),
            Need::Upgrades => profile.upgrade = Some(Upgrade::Somewhen),
            Need::Snapshots => (profile.tuning.snapshot_every, profile.tuning.keep_log) = (20, 20),
            Need::SmallPieces => (profile.tuning.snapshot_chunk, profile.seldom) = (1 << 10, 20),
            Need::LongStatements => {
                (profile.accounts, profile.rate) = (4, 160);
                (profile.tuning.snapshot_every, profile.tuning.keep_log) = (20, 20);
            }
            Need::SmallSegments => {
                profile.tuning.segment_bytes = 256 << 10;
                (profile.tuning.snapshot_every, profile.tuning.keep_log) = (20, 20);
            }
            Need::RareSnapshots => {
                profile.tuning.segment_bytes = 256 << 10;
                (profile.tuning.snapshot_every, profile.tuning.keep_log) = (400, 400);
                profile.rate = 160;
            }
            Need::SmallQueues => (profile.tuning.calls_per_cell, profile.tuning.max_queue) = (16, 16),
            Need::Rush => {
                (profile.rush, profile.rate, profile.net.lost) = (Some(Rush::Flood), 20, 0);
                profile.nothing_else_is_wrong();
                profile.make_room_for(32);
            }
            Need::Congestion => (profile.rate, profile.cells) = (400, 2),
            Need::Retries => profile.repeats = 40,
            Need::Herds => profile.herding = 100,
            // Of two in one call, one is to find no room, or no answer.
            Need::Reductions | Need::Mishaps => profile.seldom = 20,
            Need::LateOrders => profile.patience_ms = 100,
            Need::InPlay => profile.in_play = 100,
            Need::Settlements | Need::Resettlements => profile.market_ms = 3_000,
            Need::Wipe => profile.until_ms = 24_000,
            Need::ClockJumps => (profile.until_ms, profile.fault_rate) = (24_000, 15),
            Need::Starvation => (profile.until_ms, profile.fault_rate, profile.seldom) = (24_000, 5, 0),
            Need::Leaving => (profile.fault_rate, profile.seldom) = (20, 0),
            // Nothing else may wake a cell that is handed over.
            Need::HandOvers | Need::Calm => profile.seldom = 0,
            Need::ManySteps => profile.accounts = 400,
            // Who tells the changes is to forget them now and then.
            Need::Relays => (profile.nodes, profile.seldom) = (5, 20),
            // One bet on the heels of another.
            Need::Pending => (profile.accounts, profile.hot_wallet, profile.rate) = (4, 50, 160),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::museum::catalogue::EXHIBITS;

    #[test]
    fn seeds_are_noted_for_mistakes_that_there_are() {
        for (mistake, seed) in noted() {
            assert!(EXHIBITS.iter().any(|exhibit| exhibit.name == mistake), "there is no mistake {mistake}");
            assert!(seed > 1, "{mistake} is looked for with seed 1 anyway");
        }
    }

    #[test]
    fn what_a_plan_is_to_show_has_one() {
        let by_plan: Vec<_> = EXHIBITS.iter().filter(|exhibit| exhibit.level == Level::Plan).collect();
        for exhibit in &by_plan {
            assert_eq!(guard(exhibit).setup.guards.as_deref(), Some(exhibit.name));
        }
        assert_eq!(by_plan.len(), PLANS.len());
    }
}
