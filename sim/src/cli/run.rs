//! `sim run`: generates and runs the plan of one seed. Also formats run results for the other commands.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::PathBuf,
    time::Instant,
};

use anyhow::{Context, Result, bail};
use clap::Args;
use serde::{Deserialize, Serialize};

use super::{OK, code_of, museum::exhibit, progress, summary, values::TraceFile};
use crate::{
    cluster::{run::Outcome, watch},
    generate::{self, KINDS, Kind, SCENARIOS, Scenario, Wish},
    overlay,
    plan::{NODES_MAX, Plan},
};

/// Client calls in a virtual second, at most: more has no room in memory.
const RATE_MAX: u64 = 100_000;
/// The longest run, for the same reason: a virtual day, in seconds.
const UNTIL_MAX: u64 = 86_400;

/// What a plan is made from.
#[derive(Debug, Args, Clone)]
pub struct What {
    /// The scenario that generates the plan.
    #[arg(long, default_value = "swarm", value_parser = scenario_names())]
    pub scenario: String,
    /// Number of nodes: 1, or 3 to 63; by default the scenario decides.
    #[arg(long)]
    pub nodes: Option<u16>,
    /// Number of cells: a power of two up to 64.
    #[arg(long)]
    pub cells: Option<u16>,
    /// Number of Raft groups that the cells share; a seed with fewer cells gets one per cell. All nodes then run the
    /// newest program.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=64))]
    pub groups: Option<u16>,
    /// Encrypt disks and backups, and rotate the key when a node restarts.
    #[arg(long)]
    pub sealed: bool,
    /// Number of clients.
    #[arg(long)]
    pub clients: Option<u16>,
    /// Client requests per virtual second.
    #[arg(long, value_parser = clap::value_parser!(u64).range(..=RATE_MAX))]
    pub rate: Option<u64>,
    /// Time at which faults stop and recovery begins, in virtual seconds.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=UNTIL_MAX))]
    pub until: Option<u64>,
    #[arg(long, help = faults_help())]
    pub faults: Option<String>,
    /// Enable this mutant (see `museum --list`); builds the mutant overlay if needed.
    #[arg(long)]
    pub bug: Option<String>,
}

fn scenario_names() -> clap::builder::PossibleValuesParser {
    clap::builder::PossibleValuesParser::new(
        SCENARIOS.map(|scenario| clap::builder::PossibleValue::new(scenario.name).help(scenario.what)),
    )
}

#[derive(Debug, Args)]
pub struct RunArgs {
    /// The seed from which the plan is generated.
    #[arg(long)]
    seed: u64,
    #[command(flatten)]
    what: What,
    /// Write the trace to this file, one event per line.
    #[arg(long)]
    trace: Option<PathBuf>,
    /// Print the nodes' logs to standard error: a level such as `debug`, or a filter such as `stakehold_raft=info`.
    #[arg(long)]
    log: Option<String>,
    /// Print the run's statistics and any violation as one JSON object.
    #[arg(long)]
    json: bool,
    /// Write the plan to this file instead of running it.
    #[arg(long, conflicts_with_all = ["json", "trace"])]
    plan: Option<PathBuf>,
}

/// Virtual time and node, in front of every line that a node logs.
#[derive(Debug)]
struct VirtualTime;

impl tracing_subscriber::fmt::time::FormatTime for VirtualTime {
    fn format_time(&self, w: &mut tracing_subscriber::fmt::format::Writer<'_>) -> std::fmt::Result {
        let (us, node) = watch::with(|watch| (watch.now_us.get(), watch.node.get())).unwrap_or_default();
        write!(
            w,
            "{:>3}.{:06} {}",
            us / 1_000_000,
            us % 1_000_000,
            node.map(|node| node.to_string()).unwrap_or_default()
        )
    }
}

/// Prints what the nodes log, on standard error.
///
/// # Errors
/// When the filter cannot be read.
pub fn log(filter: Option<&String>) -> Result<()> {
    let Some(filter) = filter else { return Ok(()) };
    let filter = tracing_subscriber::EnvFilter::try_new(filter).context("the filter cannot be read")?;
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_timer(VirtualTime).with_ansi(false);
    log.with_writer(std::io::stderr).init();
    Ok(())
}

impl What {
    /// The mistake that the code is to make.
    ///
    /// # Errors
    /// When there is none of that name.
    pub fn bug(&self) -> Result<Option<&'static str>> {
        self.bug.as_deref().map(|bug| exhibit(bug).map(|exhibit| exhibit.name)).transpose()
    }

    /// # Errors
    /// A sentence when something in it cannot be meant.
    pub fn plan(&self, seed: u64) -> Result<Plan> {
        let scenario = Scenario::named(&self.scenario).context("there is no such scenario")?;
        if let Some(nodes) = self.nodes
            && !matches!(nodes, 1 | 3..=NODES_MAX)
        {
            bail!("{nodes} nodes: choose 1, or from 3 to {NODES_MAX}");
        }
        if let Some(cells) = self.cells
            && !(cells.is_power_of_two() && cells <= 64)
        {
            bail!("{cells} cells: choose a power of two from 1 to 64");
        }
        if let Some((groups, cells)) = self.groups.zip(self.cells).filter(|(groups, cells)| groups > cells) {
            bail!("{groups} groups: choose at most the number of cells, {cells}");
        }
        if self.clients == Some(0) {
            bail!("without clients nothing happens: choose at least one");
        }
        let wish = Wish {
            nodes: self.nodes,
            cells: self.cells,
            clients: self.clients,
            until_ms: self.until.map(|seconds| seconds * 1_000),
            rate: self.rate,
            faults: self.faults.as_deref().map(kinds).transpose()?,
        };
        self.bug()?;
        let mut plan =
            generate::plan_of(scenario, seed, &wish, |profile, _| profile.groups = self.groups.or(profile.groups));
        let mut named = wish.faults.iter().filter(|kinds| **kinds != KINDS).flatten();
        if plan.setup.nodes == 1
            && let Some(kind) = named.find(|kind| kind.needs_peers())
        {
            bail!("`{}` is not done to a node without peers: leave it out, or choose 3 nodes or more", kind.name());
        }
        plan.setup.sealed = self.sealed;
        plan.setup.mistake.clone_from(&self.bug);
        Ok(plan)
    }

    /// The arguments that say anything but the mistake, if there are any.
    pub fn more(&self) -> Option<String> {
        let plain = format!("--scenario {}", SCENARIOS[0].name);
        let text = Self { bug: None, ..self.clone() }.arguments();
        let more = text.strip_prefix(&plain).unwrap_or(&text).trim();
        (!more.is_empty()).then(|| more.to_owned())
    }

    /// The arguments that make the same plan, to be printed.
    pub fn arguments(&self) -> String {
        let mut text = format!("--scenario {}", self.scenario);
        let mut add = |name: &str, value: Option<String>| {
            if let Some(value) = value {
                text += &format!(" --{name} {value}");
            }
        };
        add("nodes", self.nodes.map(|n| n.to_string()));
        add("cells", self.cells.map(|n| n.to_string()));
        add("groups", self.groups.map(|n| n.to_string()));
        add("clients", self.clients.map(|n| n.to_string()));
        add("rate", self.rate.map(|n| n.to_string()));
        add("until", self.until.map(|n| n.to_string()));
        // What is printed is one word.
        add("faults", self.faults.as_deref().map(|names| names.split_whitespace().collect()));
        add("bug", self.bug.clone());
        text + if self.sealed { " --sealed" } else { "" }
    }
}

fn kind_names() -> String {
    KINDS.into_iter().chain([Kind::WipeMost]).map(Kind::name).collect::<Vec<_>>().join(", ")
}

fn faults_help() -> String {
    format!("Faults to inject: `all` (except `wipe-most`), `none`, or a comma-separated list of: {}", kind_names())
}

fn kinds(text: &str) -> Result<Vec<Kind>> {
    match text.trim() {
        "all" => Ok(KINDS.to_vec()),
        "none" => Ok(Vec::new()),
        names => names
            .split(',')
            .map(str::trim)
            .map(|name| {
                Kind::named(name).with_context(|| format!("there is no fault {name:?}; there are {}", kind_names()))
            })
            .collect(),
    }
}

pub fn run(args: &RunArgs) -> Result<u8> {
    log(args.log.as_ref())?;
    let plan = args.what.plan(args.seed)?;
    if let Some(path) = &args.plan {
        fs::write(path, plan.to_string()).with_context(|| format!("{} cannot be written", path.display()))?;
        println!("{} steps in {}", plan.steps.len(), path.display());
        return Ok(OK);
    }
    overlay::require_for(plan.setup.mistake.as_deref())?;
    let again = format!("sim run --seed {} {}", args.seed, args.what.arguments());
    if args.json {
        let (file, trace) = TraceFile::open(args.trace.as_ref())?;
        let outcome = progress::run(&plan, trace);
        println!("{}", serde_json::to_string(&Told::of(&outcome, &again))?);
        file.is_whole()?;
        return Ok(code_of(outcome.violation.as_ref()));
    }
    go(&plan, args.trace.as_ref(), &again)
}

/// What a run did, as one process tells another.
#[derive(Debug, Serialize, Deserialize)]
pub struct Told {
    pub virtual_s: f64,
    pub events: u64,
    pub entries: u64,
    pub calls: u64,
    pub bets: u64,
    pub funded_across: u64,
    pub faults: u64,
    pub lives: u64,
    /// How often each mark was reached.
    pub marks: BTreeMap<String, u64>,
    /// How often a leader died in each step of the money protocol.
    pub kills: BTreeMap<String, u64>,
    /// The different interleavings of the steps of instructions, as hashes.
    pub interleavings: BTreeSet<u64>,
    /// The pairs of features that touched one market or account.
    pub pairs: BTreeSet<String>,
    /// Wallets and markets of which it cannot be decided whether an order explains what clients saw.
    pub undecided: usize,
    pub trace: String,
    pub violation: Option<String>,
    pub again: String,
}

impl Told {
    fn of(outcome: &Outcome, again: &str) -> Self {
        Self {
            virtual_s: outcome.at as f64 / 1e6,
            events: outcome.events,
            entries: outcome.seen.entries,
            calls: outcome.counts.answered,
            bets: outcome.accepted,
            funded_across: outcome.seen.funded_across,
            faults: outcome.faults,
            lives: outcome.lives,
            marks: outcome.seen.marks.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect(),
            kills: outcome.seen.kills.clone(),
            interleavings: outcome.seen.interleavings.clone(),
            pairs: outcome.seen.pairs.clone(),
            undecided: outcome.undecided,
            trace: format!("{:016x}", outcome.digest),
            violation: outcome.violation.as_ref().map(ToString::to_string),
            again: again.to_owned(),
        }
    }
}

/// Runs a plan, and prints what became of it.
///
/// # Errors
/// When the trace cannot be written.
pub fn go(plan: &Plan, trace: Option<&PathBuf>, again: &str) -> Result<u8> {
    let (file, trace) = TraceFile::open(trace)?;
    #[expect(clippy::disallowed_methods, reason = "how long it took, for people: nothing depends on it")]
    let began = Instant::now();
    let outcome = progress::run(plan, trace);
    let seconds = began.elapsed().as_secs_f64();
    println!("{}", summary(&outcome));
    println!("{seconds:.2} s: {:.0} virtual seconds a second", outcome.at as f64 / 1e6 / seconds);
    let code = report(&outcome, again);
    file.is_whole()?;
    Ok(code)
}

/// Prints what went wrong, if anything did, and how to see it again.
pub fn report(outcome: &Outcome, again: &str) -> u8 {
    print!("{}", reported(outcome, again));
    code_of(outcome.violation.as_ref())
}

/// What [`report`] prints.
pub fn reported(outcome: &Outcome, again: &str) -> String {
    let mut text = String::new();
    if outcome.undecided > 0 {
        text += &format!(
            "of {} wallets and markets it cannot be decided whether an order explains what clients saw\n",
            outcome.undecided
        );
    }
    if let Some(violation) = &outcome.violation {
        text += &format!("\nat {:.6} s  {violation}\nagain: {again}\n", outcome.at as f64 / 1e6);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, clap::Parser)]
    struct Only {
        #[command(flatten)]
        what: What,
    }

    #[test]
    fn what_a_plan_from_a_file_has_itself_is_named() {
        let more = |args: &[&str]| <Only as clap::Parser>::parse_from([&["sim"], args].concat()).what.more();
        assert_eq!(more(&["--bug", "a.b"]), None);
        assert_eq!(more(&["--nodes", "5", "--bug", "a.b"]), Some("--nodes 5".into()));
        assert_eq!(more(&["--scenario", "quiet-day"]), Some("--scenario quiet-day".into()));
    }

    #[test]
    fn groups_override_the_scenario_and_never_outnumber_the_cells() {
        let what = |args: &str| <Only as clap::Parser>::parse_from(format!("sim --until 1 {args}").split(' ')).what;
        for (args, groups) in [
            ("--cells 4", None),
            ("--scenario rolling-upgrade --groups 9", Some(4)),
            ("--scenario shared-groups --cells 64 --groups 20", Some(20)),
            ("--scenario shared-groups --cells 1", Some(1)),
        ] {
            let setup = what(args).plan(1).unwrap().setup;
            assert_eq!((setup.groups, setup.check()), (groups, Ok(())), "{args}");
        }
        assert!(what("--cells 2 --groups 3").plan(1).is_err());
        assert_eq!(what("--groups 3").more().unwrap(), "--groups 3 --until 1");
    }

    #[test]
    fn faults_are_names_and_blanks_between_them_do_not_matter() {
        assert_eq!(kinds(" kill , cut").unwrap(), [Kind::Kill, Kind::Cut]);
        assert_eq!(kinds("wipe-most").unwrap(), [Kind::WipeMost]);
        assert_eq!((kinds("none").unwrap().len(), kinds("all").unwrap().len()), (0, KINDS.len()));
        for wrong in ["", "kill,", "kill cut", "all,kill"] {
            let why = kinds(wrong).unwrap_err().to_string();
            assert!(why.contains("there are slow, cut") && why.ends_with("wipe-most"), "{why}");
        }
    }
}
