//! `sim bench`: measures simulation speed on one core and compares it with the targets.
//!
//! Each figure must reflect the load that its name states. Only bets are counted, not all requests, and the idle
//! recovery phase at the end of a run is excluded.

use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use serde::Serialize;
use stakehold_actors::api::Request;

use super::{OK, run::What};
use crate::{
    cluster::run::{Outcome, Run},
    core::episode,
    plan::Plan,
    trace::Trace,
};

#[derive(Debug, Args)]
pub struct BenchArgs {
    /// Runs per benchmark, each with a different seed; the median is reported.
    #[arg(long, default_value_t = 3)]
    runs: u64,
    /// Print JSON instead of a table.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Serialize)]
struct Figure {
    name: &'static str,
    unit: &'static str,
    /// The median of the runs.
    value: f64,
    aim: u64,
}

/// A kind of run of a whole cluster.
struct Row {
    name: &'static str,
    what: What,
    measure: Measure,
    aim: u64,
}

#[derive(Clone, Copy, Debug)]
enum Measure {
    /// Until faults stop, while clients make at least so many bets in each.
    VirtualSeconds {
        bets: u64,
    },
    AcceptedBets,
    /// Whole runs, in each of which at least so many bets are acknowledged.
    Seeds {
        bets: u64,
    },
}

/// A run, and the real seconds that it took.
struct Timed {
    outcome: Outcome,
    until_faults_stop: f64,
    in_all: f64,
}

fn rows() -> [Row; 4] {
    let what = |scenario: &str, nodes, cells, rate, until, faults: Option<&str>| What {
        scenario: scenario.into(),
        nodes,
        cells,
        groups: None,
        sealed: false,
        clients: Some(32),
        rate,
        until,
        faults: faults.map(str::to_owned),
        bug: None,
    };
    // About seven calls in ten are bets.
    [
        Row {
            name: "5 nodes, 16 cells, 250 bets a virtual second, all faults",
            what: what("swarm", Some(5), Some(16), Some(380), Some(30), Some("all")),
            measure: Measure::VirtualSeconds { bets: 250 },
            aim: 50,
        },
        Row {
            name: "3 nodes, 1 cell, 50 bets a virtual second",
            what: what("quiet-day", Some(3), Some(1), Some(70), Some(60), Some("none")),
            measure: Measure::VirtualSeconds { bets: 50 },
            aim: 200,
        },
        Row {
            name: "bets through the whole cluster, 3 nodes, 4 cells",
            what: what("busy-day", None, None, None, None, Some("none")),
            measure: Measure::AcceptedBets,
            aim: 8_000,
        },
        Row {
            name: "bad-network, at least 60 virtual seconds and 1,000 bets each",
            what: what("bad-network", None, None, Some(75), Some(62), None),
            measure: Measure::Seeds { bets: 1_000 },
            aim: 30,
        },
    ]
}

pub fn bench(args: &BenchArgs) -> Result<u8> {
    let mut figures = rows().iter().map(|row| row.figure(args.runs)).collect::<Result<Vec<_>>>()?;
    figures.push(core(args.runs)?);
    if args.json {
        println!("{}", serde_json::to_string(&figures)?);
    } else {
        println!("{:>10} {:>10}", "measured", "aim");
        for Figure { name, unit, value, aim } in figures {
            println!("{value:>10.0} {aim:>10}  {unit:<26} {name}");
        }
    }
    Ok(OK)
}

impl Row {
    fn figure(&self, runs: u64) -> Result<Figure> {
        let value = |seed| {
            let plan = self.what.plan(seed)?;
            self.measure.of(&plan, &timed(&plan)).with_context(|| {
                format!("`sim run --seed {seed} {}` does not count for {:?}", self.what.arguments(), self.name)
            })
        };
        let values = (1..=runs).map(value).collect::<Result<_>>()?;
        Ok(Figure { name: self.name, unit: self.measure.unit(), value: median(values)?, aim: self.aim })
    }
}

impl Measure {
    fn unit(self) -> &'static str {
        match self {
            Self::VirtualSeconds { .. } => "virtual seconds a second",
            Self::AcceptedBets => "accepted bets a second",
            Self::Seeds { .. } => "seeds a minute",
        }
    }

    fn of(self, plan: &Plan, Timed { outcome, until_faults_stop, in_all }: &Timed) -> Result<f64> {
        if let Some(violation) = &outcome.violation {
            bail!("it fails ({violation})");
        }
        Ok(match self {
            Self::VirtualSeconds { bets } => {
                let made = bets_a_second(plan);
                ensure!(made >= bets, "it has only {made} bets a virtual second");
                plan.setup.until_ms as f64 / 1e3 / until_faults_stop
            }
            Self::AcceptedBets => outcome.accepted as f64 / in_all,
            Self::Seeds { bets } => {
                ensure!(outcome.counts.bets >= bets, "only {} bets are acknowledged", outcome.counts.bets);
                60.0 / in_all
            }
        })
    }
}

/// Calls that place orders, in a virtual second until faults stop.
fn bets_a_second(plan: &Plan) -> u64 {
    let bets = plan.calls().filter(|(_, call)| matches!(call.request, Request::Place { .. }));
    bets.count() as u64 * 1_000 / plan.setup.until_ms
}

#[expect(clippy::disallowed_methods, reason = "a benchmark: nothing but its figures depends on it")]
fn timed(plan: &Plan) -> Timed {
    let began = Instant::now();
    let mut run = Run::new(plan, Trace::default());
    let mut day = None;
    while !run.step() {
        if day.is_none() && run.now() >= run.until() {
            day = Some(began.elapsed());
        }
    }
    let (outcome, in_all) = (run.finish(), began.elapsed());
    Timed { outcome, until_faults_stop: day.unwrap_or(in_all).as_secs_f64(), in_all: in_all.as_secs_f64() }
}

#[expect(clippy::disallowed_methods, reason = "a benchmark: nothing but its figures depends on it")]
fn core(runs: u64) -> Result<Figure> {
    let mut values = Vec::new();
    for run in 0..runs {
        let began = Instant::now();
        let mut commands = 0;
        for seed in run * 20 + 1..=run * 20 + 20 {
            commands += episode(seed, 5_000)?.commands;
        }
        values.push(commands as f64 / began.elapsed().as_secs_f64());
    }
    let (name, unit) = ("cells alone, with all oracles", "commands a second");
    Ok(Figure { name, unit, value: median(values)?, aim: 1_000_000 })
}

fn median(mut values: Vec<f64>) -> Result<f64> {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().context("at least one run is needed")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_has_as_many_bets_as_its_row_says_and_not_many_more() {
        for row in rows() {
            let Measure::VirtualSeconds { bets } = row.measure else { continue };
            let made = (1..=3).map(|seed| bets_a_second(&row.what.plan(seed).unwrap()));
            let made = median(made.map(|made| made as f64).collect()).unwrap() as u64;
            assert!((bets..bets * 5 / 4).contains(&made), "{made} for {:?}", row.name);
        }
    }
}
