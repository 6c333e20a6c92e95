//! `sim replay`: runs a plan file to its end or to a breakpoint.

use std::{
    fs,
    io::{self, IsTerminal},
    path::PathBuf,
};

use anyhow::{Context, Result};
use clap::Args;

use super::{
    breakpoint::Point,
    code_of,
    museum::exhibit,
    progress::go,
    run::{self, report},
    step::Stepped,
    summary,
    values::TraceFile,
};
use crate::{cluster::run::Run, overlay, plan::Plan, trace::Trace};

#[derive(Debug, Args)]
pub struct ReplayArgs {
    /// The plan file.
    plan: PathBuf,
    /// Write the trace to this file, one event per line.
    #[arg(long)]
    trace: Option<PathBuf>,
    /// Enable this mutant (see `museum --list`); builds the mutant overlay if needed.
    #[arg(long)]
    bug: Option<String>,
    /// Override the plan's `choices`, the seed for latencies and other small random decisions.
    #[arg(long, value_name = "NUMBER")]
    choices: Option<u64>,
    /// Print the nodes' logs to standard error: a level such as `debug`, or a filter such as `stakehold_raft=info`.
    #[arg(long)]
    log: Option<String>,
    /// Stop after the window that contains this event (a line number of the trace) and print the state.
    #[arg(long, value_name = "EVENT-NUMBER", conflicts_with = "break_at")]
    until: Option<u64>,
    /// Stop at an oracle's violation (`I1`) or a committed entry (`cell=7 index=991`) and print the state.
    #[arg(long = "break", value_name = "POINT")]
    break_at: Option<Point>,
    /// Step interactively from the breakpoint or the start; type `help` for the commands.
    #[arg(long, conflicts_with = "trace")]
    step: bool,
}

/// A plan from its file.
///
/// # Errors
/// A sentence when there is none, or it cannot be read.
pub fn read(path: &PathBuf) -> Result<Plan> {
    let text = fs::read_to_string(path).with_context(|| format!("{} cannot be read", path.display()))?;
    Plan::parse(&text).with_context(|| format!("{} is no plan", path.display()))
}

pub fn replay(args: &ReplayArgs) -> Result<u8> {
    run::log(args.log.as_ref())?;
    let mut plan = read(&args.plan)?;
    let mut again = format!("sim replay {}", args.plan.display());
    if let Some(bug) = &args.bug {
        plan = plan.with_mistake(exhibit(bug)?.name);
        again += &format!(" --bug {bug}");
    }
    overlay::require_for(plan.setup.mistake.as_deref())?;
    if let Some(choices) = args.choices {
        plan.setup.choices = choices;
        again += &format!(" --choices {choices}");
    }
    match args.until.map(Point::Event).or_else(|| args.break_at.clone()) {
        None if args.step => stop(&plan, args, None, &again),
        None => run::go(&plan, args.trace.as_ref(), &again),
        point => stop(&plan, args, point.as_ref(), &again),
    }
}

/// Runs as far as the point, and prints what is there, or goes on as somebody says.
fn stop(plan: &Plan, args: &ReplayArgs, point: Option<&Point>, again: &str) -> Result<u8> {
    point.map_or(Ok(()), |point| point.check(plan)).map_err(anyhow::Error::msg)?;
    let (file, trace) = TraceFile::open(args.trace.as_ref())?;
    let trace = if args.step { Trace::kept() } else { trace };
    let mut run = Run::new(plan, trace);
    let over = point.is_some_and(|point| go(&mut run, |run| point.reached(run)));
    let missed = over && !point.is_some_and(|point| point.reached(&run));
    if point.is_some() {
        print!("{}", run.state());
    }
    if args.step {
        if missed {
            println!("\nthe run ended before that");
        }
        let at = Stepped { plan, again, over };
        let outcome = at.step(run, io::stdin().lock(), &mut io::stdout().lock(), io::stdin().is_terminal())?;
        return Ok(code_of(outcome.violation.as_ref()));
    }
    let outcome = run.finish();
    if missed {
        println!("\nthe run ended before that: {}", summary(&outcome));
    }
    report(&outcome, again);
    file.is_whole()?;
    Ok(code_of(outcome.violation.as_ref()))
}
