//! Reads a Callgrind profile, and divides its cost among the components by the type of each task.

use std::{collections::BTreeMap, fs, path::Path};

use anyhow::{Context as _, Error};
use serde::{Deserialize, Serialize};

/// The function through which tokio polls a task. The task's type follows.
const POLL: &str = "tokio::runtime::task::raw::poll::<";

/// Each component, and the parts of type names that mark its tasks. The first match counts.
const COMPONENTS: &[(&str, &[&str])] = &[
    (LEFT_OUT, &["instructions::", "hyper::client::", "mesh::in_memory::"]),
    ("HTTP and gateway", &["frontend::"]),
    ("market actors", &["MarketActor"]),
    ("wallet actors", &["WalletActor"]),
    ("calls from peers", &["Exchange>::start::"]),
    ("effects and feeds", &["::publish_effects::", "shell::feed::"]),
    ("apply", &["openraft::core::sm::"]),
    ("openraft's core", &["openraft::core::raft_core::"]),
    ("openraft's other tasks", &["openraft::", "host::poll_answers::", "host::lead::"]),
    ("write-ahead log", &["stakehold_raft::wal::"]),
    ("rounds", &["host::rounds::"]),
    ("mesh", &["server::mesh::"]),
    ("QUIC", &["dyn core::future::future::Future"]),
];

const OTHER_TASKS: &str = "other tasks";
const SCHEDULER: &str = "scheduler and timers";
/// The clients, and the network's deliveries.
const LEFT_OUT: &str = "";

/// Functions that stand in for the kernel and the disk's thread, and the component that calls them.
const STAND_INS: [(&str, &str); 2] = [
    ("<stakehold_server::server::mesh::in_memory::Socket as ", "QUIC"),
    ("<stakehold_raft::disk::mem::MemDisk as stakehold_raft::seam::Disk>::write", "write-ahead log"),
];

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub struct Cost {
    pub instructions: f64,
    pub allocations: f64,
    pub polls: f64,
}

impl Cost {
    fn combine(self, other: Self, with: impl Fn(f64, f64) -> f64) -> Self {
        Self {
            instructions: with(self.instructions, other.instructions),
            allocations: with(self.allocations, other.allocations),
            polls: with(self.polls, other.polls),
        }
    }

    pub fn rounded(self) -> Self {
        let hundredths = |count: f64| (count * 100.0).round() / 100.0;
        Self {
            instructions: self.instructions.round(),
            allocations: hundredths(self.allocations),
            polls: hundredths(self.polls),
        }
    }

    /// Reads the events `Ir` and `sysCount`. Callgrind omits zeros at the end.
    fn parse<'a>(mut events: impl Iterator<Item = &'a str>) -> Result<Self, Error> {
        let mut next = || events.next().unwrap_or("0").parse();
        Ok(Self { instructions: next()?, allocations: next()?, polls: 0.0 })
    }
}

/// The cost of each component.
#[derive(Default)]
pub struct Profile(pub BTreeMap<&'static str, Cost>);

impl Profile {
    pub fn read(file: &Path) -> Result<Self, Error> {
        let text = fs::read_to_string(file).with_context(|| format!("{} cannot be read", file.display()))?;
        let (mut profile, mut names, mut callee) = (Self::default(), BTreeMap::new(), "");
        let mut lines = text.lines();
        while let Some(line) = lines.next() {
            if let Some(("fn" | "cfn", function)) = line.split_once('=') {
                // Only the first mention of a function has its name. A mark may follow it, for recursion.
                let (id, symbol) = function.split_once(' ').unwrap_or((function, ""));
                let symbol = symbol.split('\'').next().unwrap_or(symbol);
                names.entry(id).or_insert_with(|| format!("{:#}", rustc_demangle::demangle(symbol)));
                callee = id;
            } else if let Some(call) = line.strip_prefix("calls=") {
                let calls = call.split(' ').next().unwrap_or(call).parse()?;
                let cost = Cost::parse(lines.next().context("a call has a cost")?.split(' ').skip(1))?;
                profile.add_calls(&names[callee], calls, cost);
            } else if let Some(totals) = line.strip_prefix("totals: ") {
                profile.add(SCHEDULER, Cost::parse(totals.split(' '))?, 1.0);
            }
        }
        profile.0.remove(LEFT_OUT);
        // Its system calls read the clock, for tokio's metrics.
        profile.0.entry(SCHEDULER).or_default().allocations = 0.0;
        Ok(profile)
    }

    fn add_calls(&mut self, function: &str, calls: f64, cost: Cost) {
        if let Some(task) = function.strip_prefix(POLL) {
            let found = COMPONENTS.iter().find(|(_, marks)| marks.iter().any(|mark| task.contains(mark)));
            self.add(found.map_or(OTHER_TASKS, |(component, _)| component), Cost { polls: calls, ..cost }, 1.0);
            self.add(SCHEDULER, cost, -1.0);
        } else if let Some((_, component)) = STAND_INS.iter().find(|(name, _)| function.starts_with(name)) {
            self.add(component, cost, -1.0);
        }
    }

    fn add(&mut self, component: &'static str, cost: Cost, factor: f64) {
        let sum = self.0.entry(component).or_default();
        *sum = sum.combine(cost, |sum, count| sum + factor * count);
    }

    pub fn combine(mut self, other: &Self, with: impl Fn(f64, f64) -> f64) -> Self {
        for (component, cost) in &mut self.0 {
            *cost = cost.combine(other.0.get(component).copied().unwrap_or_default(), &with);
        }
        self
    }

    pub fn total(&self) -> Cost {
        self.0.values().fold(Cost::default(), |sum, cost| sum.combine(*cost, |a, b| a + b))
    }
}
