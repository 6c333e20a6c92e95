//! `sim shrink`: minimises a failing plan and reports the result.

use std::{
    fs,
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};

use super::{
    OK, corpus,
    pool::cores,
    replay::read,
    values::{minutes, writable},
};
use crate::{
    overlay,
    plan::Plan,
    shrink::{self, Smaller},
};

#[derive(Debug, Args)]
pub struct ShrinkArgs {
    /// The file of a failing plan.
    plan: PathBuf,
    /// The output file; defaults to the plan's path with the extension `.small.plan`.
    #[arg(short, long)]
    out: Option<PathBuf>,
    /// Time limit in minutes.
    #[arg(long, default_value_t = 2.0, value_parser = minutes, allow_negative_numbers = true)]
    minutes: f64,
    /// Number of parallel runs; defaults to the number of cores. Given enough time, it does not affect the result.
    #[arg(long)]
    jobs: Option<usize>,
    /// Also add the result to the corpus under the plan's name, as a regression test.
    #[arg(long)]
    test: bool,
}

#[expect(
    clippy::disallowed_methods,
    reason = "how long it may take: what is tried, and in what order, does not depend on it"
)]
pub fn shrink(args: &ShrinkArgs) -> Result<u8> {
    let plan = read(&args.plan)?;
    let out = args.out.clone().unwrap_or_else(|| args.plan.with_extension("small.plan"));
    writable(&out)?;
    let name = args.plan.file_stem().context("the plan has no name")?.to_string_lossy();
    if args.test {
        corpus::place(&name)?;
    }
    overlay::require_for(plan.setup.mistake.as_deref())?;
    let began = Instant::now();
    let limit = Duration::from_secs_f64(args.minutes * 60.0);
    let bar = ProgressBar::new(plan.steps.len() as u64).with_style(ProgressStyle::with_template("{bar:30} {msg}")?);
    let mut in_time = true;
    let small = shrink::shrink(&plan, args.jobs.unwrap_or_else(cores), &mut |smaller| {
        bar.set_position((plan.steps.len() - smaller.plan.steps.len()) as u64);
        bar.set_message(line(&plan, smaller, began.elapsed()));
        in_time = began.elapsed() < limit;
        in_time
    });
    bar.finish_and_clear();
    let small = small.with_context(|| format!("{} cannot be made smaller", args.plan.display()))?;
    // Whoever reads may have seen enough after a line, and that ends the program.
    fs::write(&out, small.plan.to_string()).with_context(|| format!("{} cannot be written", out.display()))?;
    let test = args.test.then(|| corpus::keep(&small.plan, &name)).transpose()?;
    println!("{}", line(&plan, &small, began.elapsed()));
    if !in_time {
        println!("there was no time for more: --minutes gives it some");
    }
    println!("at {:.6} s  {}\nagain: sim replay {}", small.at as f64 / 1e6, small.violation, out.display());
    if let Some(path) = test {
        println!("in the corpus: {}", path.display());
    }
    Ok(OK)
}

/// Steps before and after, and how fast it went.
fn line(plan: &Plan, small: &Smaller, took: Duration) -> String {
    format!(
        "{} of {} steps are left ({} of {} faults), {} runs, {:.1} a second",
        small.plan.steps.len(),
        plan.steps.len(),
        small.plan.faults().count(),
        plan.faults().count(),
        small.runs,
        small.runs as f64 / took.as_secs_f64(),
    )
}
