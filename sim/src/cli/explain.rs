//! `sim explain`: prints the events that led to a plan's violation.

use anyhow::Result;
use clap::Args;

use super::{code_of, plan_source::WhichPlan, progress, summary};
use crate::{explain, overlay};

#[derive(Debug, Args)]
pub struct ExplainArgs {
    #[command(flatten)]
    which: WhichPlan,
}

pub fn explain(args: &ExplainArgs) -> Result<u8> {
    let (plan, again) = args.which.plan()?;
    overlay::require_for(plan.setup.mistake.as_deref())?;
    let (outcome, events) = progress::kept(&plan);
    let Some(violation) = &outcome.violation else {
        println!("nothing went wrong: {}", summary(&outcome));
        return Ok(super::OK);
    };
    let story = explain::explain(&plan, &events, violation);
    println!("{violation}");
    println!("about: {}\n", story.about.join(", "));
    for line in &story.lines {
        println!("{line}");
    }
    if story.left_out > 0 {
        println!("\n{} more lines about the same were left out; a trace has all of them", story.left_out);
    }
    println!("\nagain: {again}");
    Ok(code_of(outcome.violation.as_ref()))
}
