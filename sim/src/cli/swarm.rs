//! `sim swarm`: runs many seeds on all cores, one process per run, and saves every failing plan.
//!
//! Each seed runs at the disk, core and cluster levels, unless the arguments ask for a specific kind of cluster.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::RangeInclusive,
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};

use super::{
    OK, UNREACHED,
    pool::{Done, Pool},
    run::{Told, What},
    values::{FAILURES, keep, minutes},
};
use crate::{
    cluster::{coverage, meetings},
    marks::{ELASTIC_MARKS, MARKS, Mark, RECOVERY_MARKS, ROOM_MARKS, SETTINGS_MARKS},
    overlay,
};

/// How often whoever has no terminal hears how far it is.
const TELL_EVERY: Duration = Duration::from_secs(30);

#[derive(Debug, Args)]
pub struct SwarmArgs {
    /// Run fresh seeds for this many minutes.
    #[arg(long, conflicts_with = "seeds", value_parser = minutes)]
    minutes: Option<f64>,
    /// Run this range of seeds, such as `1..100`.
    #[arg(long)]
    seeds: Option<String>,
    /// Number of parallel processes; defaults to the number of cores.
    #[arg(long)]
    jobs: Option<usize>,
    /// The directory in which failing plans are saved.
    #[arg(long, default_value = FAILURES)]
    keep: PathBuf,
    /// Fail unless every coverage mark is reached by some run, and in the default swarm all pairs of features meet.
    #[arg(long)]
    all_marks: bool,
    /// Stop at the first failure.
    #[arg(long)]
    first: bool,
    #[command(flatten)]
    what: What,
}

/// What is run of a seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Level {
    Disk,
    Core,
    Cluster,
}

/// Disks' stories of a seed: each takes some milliseconds.
const DISKS: u64 = 40;

impl Level {
    /// The arguments that run it.
    fn arguments(self, seed: u64, what: &What) -> Vec<String> {
        let bug = what.bug.as_ref().map(|bug| format!("--bug {bug}")).unwrap_or_default();
        let text = match self {
            Self::Disk => {
                // Seeds that follow each other have no story in common.
                let first = seed % (u64::MAX / DISKS - 1) * DISKS;
                format!("disk --seed {first} --episodes {DISKS} {bug}")
            }
            Self::Core => format!("core --seed {seed} --steps {} {bug}", super::core::EPISODE),
            Self::Cluster => format!("run --json --seed {seed} {}", what.arguments()),
        };
        text.split_whitespace().map(str::to_owned).collect()
    }
}

#[derive(Default)]
struct Totals {
    /// The marks that the scenario is meant to reach.
    wanted: &'static [Mark],
    seeds: u64,
    failed: u64,
    virtual_s: f64,
    bets: u64,
    faults: u64,
    funded: u64,
    marks: BTreeMap<String, u64>,
    kills: BTreeMap<String, u64>,
    interleavings: BTreeSet<u64>,
    pairs: BTreeSet<String>,
    /// Seeds with a history that the linearizability checker gave up on.
    undecided: BTreeSet<u64>,
}

#[expect(clippy::disallowed_methods, reason = "how long it may take, for people: no run depends on it")]
pub fn swarm(args: &SwarmArgs) -> Result<u8> {
    let began = Instant::now();
    let mut seeds = range(args)?;
    // What cannot be meant is said once.
    args.what.plan(*seeds.start())?;
    overlay::require_for(args.what.bug()?)?;
    let deadline = args.minutes.map(|minutes| began + Duration::from_secs_f64(minutes * 60.0));
    let line = ProgressBar::new_spinner().with_style(ProgressStyle::with_template("{spinner} {msg}")?);
    let wanted = match args.what.scenario.as_str() {
        "elastic" => ELASTIC_MARKS,
        "settings" => SETTINGS_MARKS,
        "recovery" => RECOVERY_MARKS,
        "little-room" => ROOM_MARKS,
        _ => MARKS,
    };
    let mut totals = Totals { wanted, ..Totals::default() };
    let mut pool = Pool::new(args.jobs);
    let (mut worst, mut told_at) = (OK, began);
    let mut waiting = VecDeque::new();
    loop {
        let over = deadline.is_some_and(|deadline| Instant::now() >= deadline) || (args.first && worst != OK);
        while pool.has_room() && !over {
            if waiting.is_empty() {
                let Some(seed) = seeds.next() else { break };
                waiting.extend(args.levels().iter().map(|level| (seed, *level)));
            }
            let Some((seed, level)) = waiting.pop_front() else { break };
            pool.start((seed, level), level.arguments(seed, &args.what))?;
        }
        let Some(done) = pool.next()? else { break };
        let (seed, level) = done.key;
        let told = serde_json::from_str::<Told>(&done.out).ok();
        if level == Level::Cluster {
            totals.add(seed, told.as_ref());
        }
        if done.code != OK {
            totals.failed += 1;
            worst = worst.max(done.code);
            let text = failure(&done, told.as_ref());
            let kept = match level {
                Level::Cluster => {
                    let name = format!("{}-{seed}", args.what.scenario);
                    format!(", plan in {}", keep(&args.keep, &name, &args.what.plan(seed)?)?.display())
                }
                Level::Disk | Level::Core => String::new(),
            };
            line.suspend(|| println!("seed {seed} failed ({}){kept}:\n{}\n", done.code, text.trim()));
        }
        let so_far = totals.line(began.elapsed().as_secs_f64(), args.what.scenario.as_str());
        // Where nothing can be drawn over, now and then a line is enough.
        if line.is_hidden() && told_at.elapsed() >= TELL_EVERY {
            eprintln!("{so_far}");
            told_at = Instant::now();
        }
        line.set_message(so_far);
        line.tick();
    }
    line.finish_and_clear();
    println!("{}", totals.line(began.elapsed().as_secs_f64(), &args.what.scenario));
    let unreached = totals.unreached();
    println!(
        "{} of {} marks reached{}",
        wanted.len() - unreached.len(),
        wanted.len(),
        match &unreached[..] {
            [] => String::new(),
            names => format!("; not {}", names.join(", ")),
        }
    );
    totals.print_coverage();
    let lacks_pairs = args.what.scenario == "swarm" && !totals.strangers().is_empty();
    if args.all_marks && worst == OK && (!unreached.is_empty() || lacks_pairs) {
        return Ok(UNREACHED);
    }
    Ok(worst)
}

/// What is printed of a failure. One that was ended by what it did has told nothing.
fn failure<K>(done: &Done<K>, told: Option<&Told>) -> String {
    match told {
        Some(Told { violation: Some(violation), virtual_s, again, .. }) => {
            format!("at {virtual_s:.6} s  {violation}\nagain: {again}")
        }
        _ => format!("{}{}", done.out, done.err),
    }
}

impl SwarmArgs {
    /// Whoever wishes for a certain kind of cluster has no use for anything else.
    fn levels(&self) -> &'static [Level] {
        match self.what.more() {
            None => &[Level::Disk, Level::Core, Level::Cluster],
            Some(_) => &[Level::Cluster],
        }
    }
}

fn range(args: &SwarmArgs) -> Result<RangeInclusive<u64>> {
    let Some(text) = &args.seeds else {
        if args.minutes.is_none() {
            bail!("say for how long (--minutes 1) or which seeds (--seeds 1..100)");
        }
        // Fresh seeds: no two swarms look at the same.
        let now = std::time::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_secs());
        return Ok(now * 1_000..=u64::MAX);
    };
    let (a, b) = text.split_once("..").context("seeds are a range: 1..100")?;
    let first: u64 = a.parse().context("the first seed is a number")?;
    let last = b.parse().context("the last seed is a number")?;
    if first > last {
        bail!("there is no seed from {first} to {last}: the smaller one comes first, as in 1..100");
    }
    Ok(first..=last)
}

impl Totals {
    /// Adds what a run told of itself.
    fn add(&mut self, seed: u64, told: Option<&Told>) {
        self.seeds += 1;
        let Some(told) = told else { return };
        self.virtual_s += told.virtual_s;
        self.bets += told.bets;
        self.faults += told.faults;
        self.funded += u64::from(told.funded_across > 0);
        for (sums, counts) in [(&mut self.marks, &told.marks), (&mut self.kills, &told.kills)] {
            for (name, count) in counts {
                *sums.entry(name.clone()).or_default() += count;
            }
        }
        self.interleavings.extend(&told.interleavings);
        self.pairs.extend(told.pairs.iter().cloned());
        self.undecided.extend((told.undecided > 0).then_some(seed));
    }

    /// Marks that no run has reached.
    fn unreached(&self) -> Vec<&'static str> {
        self.wanted.iter().map(|mark| mark.name).filter(|name| !self.marks.contains_key(*name)).collect()
    }

    fn strangers(&self) -> Vec<String> {
        meetings::all().filter(|pair| !self.pairs.contains(pair)).collect()
    }

    fn print_coverage(&self) {
        let (met, strangers) = (self.pairs.len(), self.strangers());
        let never = if strangers.is_empty() { String::new() } else { format!("; never {}", strangers.join(", ")) };
        // Orders meet non-runners in scenarios that mix nothing.
        if met > 1 {
            println!("{met} of {} pairs of features met in a market or an account{never}", met + strangers.len());
        }
        if !self.undecided.is_empty() {
            println!(
                "with the seeds {:?} it cannot be decided whether an order explains what clients saw",
                self.undecided
            );
        }
        println!(
            "{} interleavings of an instruction's steps; leaders died in these steps of the money protocol:",
            self.interleavings.len()
        );
        for step in coverage::steps() {
            println!("{:>8}  {step}", self.kills.get(&step).copied().unwrap_or_default());
        }
    }

    fn line(&self, seconds: f64, scenario: &str) -> String {
        format!(
            "{scenario}: {} seeds in {seconds:.0} s ({:.1} a second), {:.2} virtual hours, {} bets, {} faults, {:.1} % \
             with a bet funded across cells, {} of {} marks, {} failures",
            self.seeds,
            self.seeds as f64 / seconds,
            self.virtual_s / 3_600.0,
            self.bets,
            self.faults,
            self.funded as f64 * 100.0 / self.seeds.max(1) as f64,
            self.wanted.len() - self.unreached().len(),
            self.wanted.len(),
            self.failed,
        )
    }
}
