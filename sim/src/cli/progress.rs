//! Runs a plan with a progress line, which is shown only on a terminal.

use indicatif::{ProgressBar, ProgressStyle};
use tracing_subscriber::filter::LevelFilter;

use crate::{
    cluster::run::{Outcome, Run},
    plan::Plan,
    trace::{Event, Trace},
};

/// Runs a plan to its end, or to the first violation.
pub fn run(plan: &Plan, trace: Trace) -> Outcome {
    let mut run = Run::new(plan, trace);
    go(&mut run, |_| false);
    run.finish()
}

/// Runs a plan as [`run`] does; everything that happened too.
pub fn kept(plan: &Plan) -> (Outcome, Vec<Event>) {
    let mut run = Run::new(plan, Trace::kept());
    go(&mut run, |_| false);
    run.finish_kept()
}

/// Windows, at least one, until the run is where somebody wants it. True when it is over.
pub fn go(run: &mut Run, there: impl Fn(&Run) -> bool) -> bool {
    let line = line(run);
    loop {
        let before = seconds(run.now());
        let over = run.step();
        let now = seconds(run.now());
        if now != before {
            line.set_position(now);
        }
        if over || there(run) {
            line.finish_and_clear();
            return over;
        }
    }
}

fn seconds(us: u64) -> u64 {
    us / 1_000_000
}

fn line(run: &Run) -> ProgressBar {
    // What nodes log says the time itself, and would tear the line.
    if LevelFilter::current() != LevelFilter::OFF {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{bar:40} virtual second {pos}, faults stop at {len}");
    ProgressBar::new(seconds(run.until())).with_style(style.expect("a template"))
}
