//! The result of `bench`: its text, its JSON, its plot and its exit status.

use std::{fmt, path::Path};

use serde::Serialize;

use crate::tools::bench::{
    feed,
    modes::{failover, memory, mix, neighbour, settle, surge, throughput::Measurement},
    plot::Plot,
};

#[derive(Serialize)]
pub(super) struct Output {
    #[serde(flatten)]
    pub outcome: Outcome,
    #[serde(flatten)]
    pub conditions: Conditions,
}

#[derive(Serialize)]
#[serde(untagged)]
pub(super) enum Outcome {
    Bets(Box<Measurement>),
    Rates { runs: Vec<Measurement> },
    Feed(feed::Report),
    Surge(Box<surge::Report>),
    Settle(Box<settle::Report>),
    Failover(Box<failover::Report>),
    Memory(memory::Report),
    Mix(Box<mix::Report>),
    Neighbour(Box<neighbour::Report>),
}

/// What the defaults came to.
#[derive(Serialize)]
pub(super) struct Conditions {
    pub protocol: &'static str,
    pub tokens: &'static str,
    pub to_leader: bool,
    pub groups: Option<u16>,
}

impl Output {
    pub fn verdict(&self) -> Result<(), String> {
        match &self.outcome {
            Outcome::Bets(run) => run.report.checks().verdict(),
            Outcome::Rates { runs } => runs.iter().try_for_each(|run| run.report.checks().verdict()),
            Outcome::Feed(report) => check_feed(report),
            Outcome::Surge(report) => report.checks.verdict(),
            Outcome::Settle(report) => report.checks.verdict(),
            Outcome::Failover(report) => report.verdict(),
            Outcome::Memory(report) => report.checks.verdict(),
            Outcome::Mix(report) => report.checks.verdict(),
            Outcome::Neighbour(report) => report.checks.verdict(),
        }
    }

    pub fn plot(&self, file: Option<&Path>) -> Result<(), String> {
        let (Some(file), Outcome::Rates { runs }) = (file, &self.outcome) else { return Ok(()) };
        let svg = Plot::new(runs.iter().map(|run| &run.report).collect()).to_string();
        std::fs::write(file, svg).map_err(|error| format!("{} cannot be written: {error}.", file.display()))
    }
}

impl fmt::Display for Output {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.outcome {
            Outcome::Bets(run) => writeln!(f, "{run}"),
            Outcome::Rates { runs } => runs.iter().try_for_each(|run| writeln!(f, "{run}\n")),
            Outcome::Feed(report) => writeln!(f, "{report}"),
            Outcome::Surge(report) => writeln!(f, "{report}"),
            Outcome::Settle(report) => writeln!(f, "{report}"),
            Outcome::Failover(report) => writeln!(f, "{report}"),
            Outcome::Memory(report) => writeln!(f, "{report}"),
            Outcome::Mix(report) => writeln!(f, "{report}"),
            Outcome::Neighbour(report) => writeln!(f, "{report}"),
        }?;
        let Conditions { protocol, tokens, to_leader, groups } = self.conditions;
        let route = if to_leader { "the market's leader" } else { "any node" };
        write!(f, "sent over {protocol} to {route}; tokens: {tokens}")?;
        groups.map_or(Ok(()), |groups| write!(f, "; Raft groups: {groups}"))
    }
}

fn check_feed(report: &feed::Report) -> Result<(), String> {
    match (report.changes, report.missed) {
        (0, _) => Err("The market did not change, so nothing was measured.".into()),
        (_, 1..) => Err("Followers missed deltas, which the latencies leave out; lower --rate or --followers.".into()),
        (_, 0) => Ok(()),
    }
}
