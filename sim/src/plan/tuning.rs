//! The node settings of a plan.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use stakehold_raft::HostConfig;

/// The node's own settings: small ones make rare paths common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tuning {
    pub snapshot_every: u64,
    pub keep_log: u64,
    pub segment_bytes: u64,
    pub heartbeat_ms: u64,
    pub election_ms: (u64, u64),
    pub calls_per_cell: usize,
    pub max_queue: usize,
    /// Bytes in one chunk of a snapshot on its way to a peer.
    #[serde(default = "whole_snapshots", skip_serializing_if = "are_whole_snapshots")]
    pub snapshot_chunk: usize,
    /// None: as wide as a real node's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pipes: Option<Pipes>,
    /// Between two times that a node reads its disk back. None: as long as a real node's, and longer than most plans.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scrub_ms: Option<u64>,
    /// Of each cell, as far as there are nodes. None: three.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replicas: Option<usize>,
    /// The way back to an older program is kept open: logs [carry nothing forward](HostConfig::carry_forward).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub format_held: bool,
    /// [Limits](stakehold_raft::limit) that no setting changes are small: entries, frames, files and lists come in
    /// pieces.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub miniature: bool,
    /// None: as a real node's, whose volumes few plans fill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub journal: Option<JournalTuning>,
    /// Whether the nodes elect the cluster's settings, from files that are edited twice during the run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub votes: bool,
    /// Whether `default_firm_delay` is off, so that the leader serves the bet delays.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub soft_delay: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JournalTuning {
    pub volume_bytes: usize,
    /// None: records are kept for good.
    pub keep_ms: Option<u64>,
}

/// How much may be under way at once: see [`HostConfig`]. A real node's are full only under more load than a plan has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pipes {
    pub max_in_flight: usize,
    pub gather: usize,
    pub max_round: usize,
    pub max_run: usize,
    pub max_runs: usize,
    pub max_pending: usize,
    pub effects_kept: usize,
}

impl Pipes {
    /// No pipe is wider: what a node keeps of effects, it has room for from its start on.
    pub(super) const WIDEST: usize = 1 << 16;

    /// Whether each lets something through, and none is too wide.
    pub(super) fn are_possible(self) -> bool {
        let Self { max_in_flight, gather, max_round, max_run, max_runs, max_pending, effects_kept } = self;
        let all = [max_in_flight, gather, max_round, max_run, max_runs, max_pending, effects_kept];
        all.iter().all(|width| (1..=Self::WIDEST).contains(width))
    }
}

/// The longest election timeout of a node that is not told otherwise.
pub const USUAL_ELECTION_MS: u64 = 500;

impl Tuning {
    /// A time that is enough with the usual elections, for these. It is never less: other timers stay as they are.
    pub fn stretched(&self, time: u64) -> u64 {
        time * self.election_ms.1.div_ceil(USUAL_ELECTION_MS)
    }

    /// A node's settings, with these in the place of its own.
    pub fn applied_to(&self, config: HostConfig) -> HostConfig {
        let ms = Duration::from_millis;
        let config = HostConfig {
            snapshot_every: self.snapshot_every,
            keep_log: self.keep_log,
            segment_bytes: self.segment_bytes,
            reserve_bytes: self.segment_bytes,
            heartbeat: ms(self.heartbeat_ms),
            election: (ms(self.election_ms.0), ms(self.election_ms.1)),
            max_queue: self.max_queue,
            snapshot_chunk: self.snapshot_chunk,
            scrub_every: self.scrub_ms.map_or(config.scrub_every, ms),
            replicas: self.replicas.unwrap_or(config.replicas),
            carry_forward: !self.format_held,
            ..config
        };
        let Some(pipes) = self.pipes else { return config };
        let Pipes { max_in_flight, gather, max_round, max_run, max_runs, max_pending, effects_kept } = pipes;
        HostConfig { max_in_flight, gather, max_round, max_run, max_runs, max_pending, effects_kept, ..config }
    }

    /// Why no node of this cluster can have these timers, if none can.
    pub(super) fn allows(&self, heartbeat_ms: u64, (least, most): (u64, u64)) -> Result<(), String> {
        if heartbeat_ms > self.heartbeat_ms || most > self.election_ms.1 {
            return Err("the setup's `heartbeat_ms` and `election_ms` have to be the longest of any node".into());
        }
        let ms = Duration::from_millis;
        HostConfig::check_timers(ms(heartbeat_ms), (ms(least), ms(most)))
            .map_err(|why| format!("no node starts with this `heartbeat_ms` and `election_ms`: {why}"))
    }
}

/// As much as all snapshots of a simulation have.
pub const WHOLE_SNAPSHOTS: usize = 512 << 10;

fn whole_snapshots() -> usize {
    WHOLE_SNAPSHOTS
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde wants it so")]
fn are_whole_snapshots(chunk: &usize) -> bool {
    *chunk == WHOLE_SNAPSHOTS
}
