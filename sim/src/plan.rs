//! A plan is an editable text file that fully determines a run. The first line is the setup, and each further line is a
//! timed request, act or fault. [`crate::generate`] makes one from a seed.
//!
//! Small choices, such as a frame's latency or the sectors that survive a crash, are not listed. Each is a function of
//! [`Setup::choices`] and of its subject ([`crate::rng::of`]), not of earlier choices, so removing a step does not
//! change them for other steps.

mod act;
mod fault;
mod operation;
mod tuning;

use std::num::NonZeroU32;

use serde::{Deserialize, Serialize};
use stakehold_actors::{api::Request, domain::past::format};
use stakehold_raft::{Cells, grouping::Grouping};

pub use self::{
    act::{Act, PlannedAct, Remedy},
    fault::Fault,
    operation::Operation,
    tuning::{JournalTuning, Pipes, Tuning, USUAL_ELECTION_MS, WHOLE_SNAPSHOTS},
};
use crate::museum::catalogue;

/// Version of the text format.
pub const FORMAT: u32 = 1;

#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    pub setup: Setup,
    /// In the order of their time.
    pub steps: Vec<Step>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Setup {
    pub format: u32,
    pub scenario: String,
    /// What it was generated from, for people.
    pub seed: u64,
    /// Decides every small choice.
    pub choices: u64,
    pub nodes: u16,
    /// Makes the cluster elastic: so many nodes found it, and the others can join by an [`Operation`]. None: all nodes
    /// are founders, and the members are fixed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub founders: Option<u16>,
    /// Whether a shipper backs the cluster up, and the backup is restored at rest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub backup: bool,
    /// Whether there is a payment provider, and further accounts that use it. A restored backup then runs against its books.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub payments: bool,
    /// Of a hundred stages of a move or a split, so many bring a fault on the node that has reached them.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub aimed: u32,
    /// Whether disks and backups are encrypted. Each of a node's first starts adds a key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sealed: bool,
    pub cells: u16,
    /// The number of Raft groups. None: one per cell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups: Option<u16>,
    pub clients: u16,
    /// When faults stop and everything must come to rest, in virtual milliseconds.
    pub until_ms: u64,
    /// How long it may take to come to rest after that.
    pub rest_ms: u64,
    pub net: Net,
    pub disk: Disk,
    pub tuning: Tuning,
    /// Chance, in thousandths, that a `seldom!` point happens, until faults stop.
    pub seldom: u32,
    /// Of those who follow markets, so many in a hundred read slowly until faults stop.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub slow_followers: u32,
    /// The timers of each node run too fast or too slow, by so many thousandths at most.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub drift: u32,
    /// Of a hundred tries of calls, so many end with the client going away, unless the answer comes before that; until
    /// faults stop. Who follows a market goes away now and then, too.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub hang_ups: u32,
    /// So many accounts are given tokens, and lose some of them again. Unless it is none, one more has a token stolen.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub tokens: u32,
    /// A day that was made very long: whole replicas are compared only every so many times, and the statements that
    /// are read at its end are short.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub thinned: Option<NonZeroU32>,
    /// The newest format that the program knows which all nodes run at first: see
    /// [`format`](mod@stakehold_actors::domain::past::format). Another is installed by [`Fault::Install`].
    #[serde(default = "newest_format", skip_serializing_if = "is_newest_format")]
    pub knows: u16,
    /// The known mistake that the code makes in this run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mistake: Option<String>,
    /// In the corpus: the known mistake that the plan once showed. It passes now, and must still fail where
    /// the code makes that mistake.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guards: Option<String>,
}

/// The largest cluster. The smallest has one node; two are refused, as `stakehold init` refuses them.
pub const NODES_MAX: u16 = 63;
/// Timers are not off by more thousandths than this.
const DRIFT_MAX: u32 = 500;
/// The longest run, and the longest rest after it: a hundred virtual days.
const MS_MAX: u64 = 100 * 86_400_000;
/// The longest that anything takes on a wire or a disk: a virtual minute.
const US_MAX: u64 = 60_000_000;

impl Setup {
    /// # Panics
    /// Panics if the setup does not pass [`check`](Self::check).
    pub(crate) fn grouping(&self) -> Grouping {
        let cells = Cells::new(self.cells).expect("the plan was checked");
        Grouping::new(cells, self.groups.unwrap_or(self.cells)).expect("the plan was checked")
    }

    /// Whether nothing but faults gets in the way: nothing seldom happens, and nothing is narrow.
    pub(crate) fn is_smooth(&self) -> bool {
        self.seldom == 0 && !self.is_narrow()
    }

    /// Whether far less goes through at once than in a real cluster.
    pub(crate) fn is_narrow(&self) -> bool {
        self.tuning.pipes.is_some() || self.tuning.miniature || self.net.kb_per_s.is_some()
    }

    fn check_step(&self, what: &What) -> Result<(), String> {
        let named = match what {
            What::Act(PlannedAct { node, act: Act::RecoverGroup { survivors }, .. }) => {
                [survivors, &[*node][..]].concat()
            }
            What::Call(PlannedCall { node, .. }) | What::Act(PlannedAct { node, .. }) => vec![*node],
            What::Fault(fault) => fault.nodes(),
        };
        if let Some(node) = named.iter().find(|node| !(1..=self.nodes).contains(node)) {
            return Err(format!("it has {} nodes, and a step names another: {node}", self.nodes));
        }
        let (oldest, newest) = (format::OLDEST_SERVED, format::NEWEST);
        match *what {
            What::Fault(Fault::Install { format, .. }) if !(oldest..=newest).contains(&format) => {
                Err(format!("formats are {oldest} to {newest}, and a step installs another: {format}"))
            }
            What::Fault(Fault::Operate(_)) if self.founders.is_none() => {
                Err("a step changes the members, and the setup has no `founders`".into())
            }
            What::Fault(Fault::Retune { heartbeat_ms, election_ms, .. }) => {
                self.tuning.allows(heartbeat_ms, election_ms)
            }
            _ => Ok(()),
        }
    }

    /// # Errors
    /// A sentence, when no cluster can be set up like this.
    pub fn check(&self) -> Result<(), String> {
        let Self { nodes, cells, net, disk, tuning, .. } = self;
        let wrong = |what: &str| Err(format!("the setup is none: {what}"));
        let range = |(least, most): (u64, u64)| least <= most && most <= US_MAX;
        if !(matches!(nodes, 1 | 3..=NODES_MAX) && cells.is_power_of_two() && *cells <= 1_024) {
            return Err(format!("{nodes} nodes and {cells} cells are no cluster"));
        }
        if self.founders.is_some_and(|founders| !matches!(founders, 1 | 3..) || founders > *nodes) {
            return wrong("`founders` is 1, or from 3 to the number of nodes");
        }
        if self.groups.is_some_and(|groups| !(1..=*cells).contains(&groups)) {
            return wrong("`groups` is from 1 to the number of cells");
        }
        if tuning.replicas.is_some_and(|replicas| replicas < 3 || replicas.is_multiple_of(2)) {
            return wrong("`replicas` is an odd number, three at least");
        }
        if self.until_ms > MS_MAX || self.rest_ms > MS_MAX {
            return wrong(&format!("`until_ms` and `rest_ms` are at most {MS_MAX}"));
        }
        if net.least_us == 0 || !range((net.least_us, net.most_us)) {
            return wrong("`net` takes from `least_us`, at least 1, to `most_us`, at most a minute");
        }
        if !range(disk.read_us) || !range(disk.write_us) || !range(disk.sync_us) {
            return wrong("`disk` takes from the first to the second number of microseconds, at most a minute");
        }
        if tuning.election_ms.1 > MS_MAX {
            return wrong(&format!("`election_ms` is at most {MS_MAX}"));
        }
        if let Err(why) = tuning.allows(tuning.heartbeat_ms, tuning.election_ms) {
            return wrong(&why);
        }
        if tuning.segment_bytes < 4_096 || tuning.snapshot_every == 0 || tuning.snapshot_chunk == 0 {
            return wrong("`segment_bytes` is at least 4096, and `snapshot_every` and `snapshot_chunk` at least 1");
        }
        if tuning.scrub_ms.is_some_and(|ms| !(1..=MS_MAX).contains(&ms)) {
            return wrong(&format!("`scrub_ms` is from 1 to {MS_MAX}"));
        }
        if !tuning.pipes.is_none_or(Pipes::are_possible) {
            return wrong(&format!("each of the `pipes` is from 1 to {}", Pipes::WIDEST));
        }
        if self.drift > DRIFT_MAX {
            return wrong(&format!("`drift` is at most {DRIFT_MAX}"));
        }
        if !(format::OLDEST_SERVED..=format::NEWEST).contains(&self.knows) {
            return wrong(&format!("`knows` is a format, from {} to {}", format::OLDEST_SERVED, format::NEWEST));
        }
        for name in self.mistake.iter().chain(&self.guards) {
            if catalogue::find(name).is_none() {
                return Err(format!("there is no mistake {name:?}: `sim museum --list` names them"));
            }
        }
        Ok(())
    }
}

/// Latencies between nodes, and between clients and nodes, in microseconds, one way.
///
/// A frame leaves when its window ends and is delivered when one begins, so it takes up to two windows more. A window is
/// `least_us` in whole milliseconds, one to ten.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Net {
    pub least_us: u64,
    pub most_us: u64,
    /// Frames in a thousand that come late because a packet was lost and sent again, until faults stop.
    pub lost: u32,
    /// Frames in a thousand that come a second time, until faults stop.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub duplicated: u32,
    /// Frames in a thousand that are passed by later ones of their class, until faults stop.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub reordered: u32,
    /// So many kilobytes a second go from each node to each other, also when faults have stopped. Any amount, where a
    /// plan does not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kb_per_s: Option<NonZeroU32>,
}

impl Net {
    /// Wires with these latencies that carry any amount, and do no harm to it.
    pub const fn clean(least_us: u64, most_us: u64) -> Self {
        Self { least_us, most_us, lost: 0, duplicated: 0, reordered: 0, kb_per_s: None }
    }

    /// Whether some frames, or copies of them, take longer than `most_us`.
    pub(crate) fn has_late_frames(&self) -> bool {
        self.lost > 0 || self.duplicated > 0 || self.reordered > 0
    }
}

/// How long a disk takes, in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Disk {
    /// No time, where a plan does not say.
    #[serde(default)]
    pub read_us: (u64, u64),
    pub write_us: (u64, u64),
    pub sync_us: (u64, u64),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// Virtual microseconds since the start.
    pub at: u64,
    #[serde(flatten)]
    pub what: What,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum What {
    Call(PlannedCall),
    Act(PlannedAct),
    Fault(Fault),
}

/// A client's call. Markets are named by the number of the step's `market` that created them, orders
/// by the call that placed them: see [`crate::cluster::clients`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedCall {
    /// Unique in the plan; references are derived from it.
    pub id: u64,
    pub client: u16,
    /// The node that is asked first; retries go to the next.
    pub node: u16,
    /// On the operator's token, or else on the account's own.
    #[serde(default, skip_serializing_if = "is_false")]
    pub operator: bool,
    /// How long an attempt may take, in milliseconds, before the client asks another node.
    pub patience_ms: u64,
    pub request: Request,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde wants it so")]
fn is_false(value: &bool) -> bool {
    !*value
}

fn newest_format() -> u16 {
    format::NEWEST
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde wants it so")]
fn is_newest_format(format: &u16) -> bool {
    *format == format::NEWEST
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde wants it so")]
fn is_zero(value: &u32) -> bool {
    *value == 0
}

/// A plan's text cannot be read: which line, and why.
#[derive(Debug, thiserror::Error)]
#[error("line {line} of the plan cannot be read ({error}); each line is one JSON object, the setup first")]
pub struct PlanError {
    pub line: usize,
    pub error: String,
}

/// The calls among these steps, and when they are made.
pub fn calls(steps: &[Step]) -> impl Iterator<Item = (u64, &PlannedCall)> + Clone {
    steps.iter().filter_map(|step| match &step.what {
        What::Call(call) => Some((step.at, call)),
        What::Act(_) | What::Fault(_) => None,
    })
}

/// The highest number of a call among these steps.
pub(crate) fn last_call(steps: &[Step]) -> u64 {
    calls(steps).map(|(_, call)| call.id).max().unwrap_or_default()
}

impl Plan {
    /// The same, and the code makes a known mistake.
    #[must_use]
    pub fn with_mistake(mut self, mistake: &str) -> Self {
        self.setup.mistake = Some(mistake.to_owned());
        self
    }

    /// # Errors
    /// The first line that is not what it should be.
    pub fn parse(text: &str) -> Result<Self, PlanError> {
        let mut lines = text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty());
        let failed = |line: usize, error: String| PlanError { line: line + 1, error };
        let (number, first) = lines.next().ok_or_else(|| failed(0, "it is empty".into()))?;
        let setup: Setup = serde_json::from_str(first).map_err(|error| failed(number, error.to_string()))?;
        if setup.format != FORMAT {
            return Err(failed(number, format!("it has format {}, this program knows {FORMAT}", setup.format)));
        }
        setup.check().map_err(|error| failed(number, error))?;
        let step = |line| {
            let step: Step = serde_json::from_str(line).map_err(|error| error.to_string())?;
            setup.check_step(&step.what).map(|()| step)
        };
        let steps = lines.map(|(number, line)| step(line).map_err(|error| failed(number, error)));
        let mut steps: Vec<Step> = steps.collect::<Result<_, _>>()?;
        steps.sort_by_key(|step| step.at);
        Ok(Self { setup, steps })
    }

    /// When the first fault begins; at once if [anything else](Setup::is_smooth) gets in the way.
    pub(crate) fn calm_until(&self) -> u64 {
        let fault = self.faults().find(|(_, fault)| fault.is_an_excuse());
        if self.setup.is_smooth() { fault.map_or(u64::MAX, |(at, _)| at) } else { 0 }
    }

    /// The longest election timeout of the node that has the shortest, at any time, in milliseconds.
    pub(crate) fn quickest_election_ms(&self) -> u64 {
        let retuned = self.faults().filter_map(|(_, fault)| match fault {
            Fault::Retune { election_ms: (_, most), .. } => Some(*most),
            _ => None,
        });
        retuned.fold(self.setup.tuning.election_ms.1, u64::min)
    }

    pub fn calls(&self) -> impl Iterator<Item = (u64, &PlannedCall)> {
        calls(&self.steps)
    }

    pub fn faults(&self) -> impl Iterator<Item = (u64, &Fault)> {
        self.steps.iter().filter_map(|step| match &step.what {
            What::Fault(fault) => Some((step.at, fault)),
            What::Call(_) | What::Act(_) => None,
        })
    }
}

impl std::fmt::Display for Plan {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        writeln!(f, "{}", serde_json::to_string(&self.setup).map_err(|_| std::fmt::Error)?)?;
        for step in &self.steps {
            writeln!(f, "{}", serde_json::to_string(step).map_err(|_| std::fmt::Error)?)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::generate::{self, SCENARIOS, Wish};

    #[test]
    fn a_plan_is_its_text() {
        let plan = generate::plan(&SCENARIOS[0], 7, &Wish::default());
        assert_eq!(Plan::parse(&plan.to_string()).unwrap(), plan);
    }

    #[test]
    fn what_cannot_be_meant_is_named_with_its_line() {
        let plan = generate::plan(&SCENARIOS[1], 7, &Wish { until_ms: Some(3_000), ..Wish::default() });
        let text = plan.to_string();
        let stranger = format!("{text}{{\"at\":5,\"fault\":{{\"kill\":{{\"node\":9}}}}}}\n");
        let typo = text.replacen("\"nodes\":3", "\"nodez\":3", 1);
        let retuned = |heartbeat_ms, election_ms| {
            let what = What::Fault(Fault::Retune { node: 1, heartbeat_ms, election_ms });
            Plan { setup: plan.setup.clone(), steps: vec![Step { at: 0, what }] }.to_string()
        };
        let grouped = |groups, knows| {
            Plan { setup: Setup { groups: Some(groups), knows, ..plan.setup.clone() }, steps: vec![] }.to_string()
        };
        let elastic = |founders| {
            let what = What::Fault(Fault::Operate(Operation::Drain { node: 1 }));
            Plan { setup: Setup { founders, ..plan.setup.clone() }, steps: vec![Step { at: 0, what }] }.to_string()
        };
        let survivor = r#"{"at":0,"act":{"node":1,"by":"Operator","act":{"recover_group":{"survivors":[1,99]}}}}"#;
        for (text, part) in [
            ("", "it is empty"),
            ("{}", "line 1"),
            (typo.as_str(), "nodez"),
            (stranger.as_str(), "a step names another"),
            (&format!("{}\n\n{survivor}", grouped(2, format::NEWEST).trim()), "line 3"),
            (&retuned(100, (250, 501)), "the longest of any node"),
            (&retuned(100, (200, 500)), "no node starts"),
            (&grouped(0, format::NEWEST), "`groups` is from 1"),
            (&grouped(5, format::NEWEST), "`groups` is from 1"),
            (&grouped(2, format::OLDEST_SERVED - 1), "`knows` is a format"),
            (&elastic(None), "has no `founders`"),
            (&elastic(Some(2)), "`founders` is 1"),
            (&elastic(Some(4)), "`founders` is 1"),
            (&text.replacen("\"format\":1", "\"format\":2", 1), "format 2"),
        ] {
            let error = Plan::parse(text).unwrap_err().to_string();
            assert!(error.contains(part), "{error}");
        }
    }
}
