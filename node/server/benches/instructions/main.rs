//! Counts what a bet costs: instructions, allocations and task polls, by component. See `docs/performance.md`.
//!
//! The program runs itself under Callgrind, once for each [`Load`]. That process has a whole cluster in virtual time,
//! so the counts do not depend on the machine's speed.

mod client;
mod load;
mod probes;
mod profile;
mod report;

use std::{
    collections::BTreeMap,
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context as _, Error, ensure};
use clap::{Parser, ValueEnum as _};
use tokio::runtime::{Builder, RngSeed};

use self::{
    load::{Load, Measured},
    profile::{Cost, Profile},
};

/// The file with the recorded counts of a bet on [`NODES`] nodes.
const BUDGET: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/benches/instructions/budget.json");
const NODES: u16 = 3;

#[derive(Parser)]
#[command(about = "Counts the instructions, allocations and task polls of a bet. Needs Valgrind.")]
struct Args {
    /// The loads to count. The default is all.
    loads: Vec<Load>,
    /// The size of the cluster. Clients, wallets and markets grow with it.
    #[arg(long, default_value_t = NODES, value_parser = clap::value_parser!(u16).range(3..=16))]
    nodes: u16,
    /// Fail if a count is more than 3 % above its budget.
    #[arg(long, conflicts_with = "nodes")]
    check: bool,
    /// Store the counts as the new budget.
    #[arg(long, conflicts_with_all = ["nodes", "check"])]
    record: bool,
    /// Where to keep the profiles, for `callgrind_annotate`.
    #[arg(long, default_value = concat!(env!("CARGO_TARGET_TMPDIR"), "/instructions"))]
    out: PathBuf,
    /// Run one load in this process.
    #[arg(long, hide = true)]
    run: Option<Load>,
    /// Cargo passes this.
    #[arg(long, hide = true)]
    bench: bool,
}

fn main() -> Result<(), Error> {
    let args = Args::parse();
    if let Some(load) = args.run {
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .event_interval(stakehold_common::sys::world::EVENT_INTERVAL)
            .rng_seed(RngSeed::from_bytes(&[]))
            .build()?;
        let measured = runtime.block_on(runtime.spawn(load.run(args.nodes)))??;
        println!("{}", serde_json::to_string(&measured)?);
        return Ok(());
    }

    fs::create_dir_all(&args.out)?;
    let mut budget: BTreeMap<Load, Cost> = serde_json::from_slice(&fs::read(BUDGET)?)?;
    let mut excesses = Vec::new();
    for &load in if args.loads.is_empty() { Load::value_variants() } else { &args.loads } {
        let bet = count(load, args.nodes, &args.out)?;
        println!("A bet of the load `{load}` on {} nodes:\n{}\n", args.nodes, report::table(&bet));
        excesses.extend(report::excesses(load, bet.total(), budget.insert(load, bet.total().rounded())));
    }
    if args.record {
        fs::write(BUDGET, serde_json::to_string_pretty(&budget)? + "\n")?;
    }
    ensure!(!args.check || excesses.is_empty(), "{}", excesses.join("\n"));
    Ok(())
}

/// The cost of one bet, less what the cluster would have spent idle.
fn count(load: Load, nodes: u16, out: &Path) -> Result<Profile, Error> {
    let file = out.join(load.to_string());
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--quiet", "--demangle=no"])
        .args(probes::OPTIONS)
        .arg(format!("--callgrind-out-file={}", file.display()))
        .arg(env::current_exe()?)
        .args([format!("--run={load}"), format!("--nodes={nodes}")])
        .stderr(Stdio::inherit())
        .output()
        .context("Valgrind cannot be started; install it")?;
    ensure!(output.status.success(), "The load `{load}` has failed under Valgrind.");
    let Measured { bets, idle_seconds, busy_seconds } = serde_json::from_slice(&output.stdout)?;
    let [idle, busy] = [1, 2].map(|dump| Profile::read(&file.with_extension(dump.to_string())));
    Ok(busy?.combine(&idle?, |busy, idle| (busy - idle * busy_seconds / idle_seconds) / f64::from(bets)))
}
