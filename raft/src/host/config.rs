//! Host settings: every replication limit and timeout that an operator might want to change, and its default.

use std::time::Duration;

use crate::{
    grouping::Grouping,
    ids::{CellId, Cells, NodeId},
    placement::{Member, Placement, Spread, even::even_out, place},
    replica::CONGESTED_AT,
    seal::Keyring,
    topology::Topology,
};

/// The settings of one node's host. The same on every node, except [`found`](Self::found) and, while a
/// cluster is upgraded, [`format`](Self::format) and [`carry_forward`](Self::carry_forward).
#[derive(Clone, Debug)]
pub struct HostConfig {
    pub cells: Cells,
    /// Number of Raft groups that the cells share at founding. `None` gives each cell its own.
    pub groups: Option<u16>,
    /// Groups in addition to `cells`, such as [`CellId::META`]. They have a replica on every member.
    pub extra: Vec<CellId>,
    /// The founders.
    pub members: Vec<Member>,
    /// Number of replicas per cell at founding.
    pub replicas: usize,
    /// Whether the cluster is founded with [balanced placement](Topology::is_balanced), which ignores the members'
    /// weights.
    pub balanced: bool,
    /// Whether this node may found groups if its data directory is empty. Set it only with a founding permit, which is
    /// consumed once the host has started: a wiped node that founded again would create a second cluster. Without it,
    /// an empty directory means data loss, and the node rejoins.
    pub found: bool,
    /// The newest cell format that this build supports. It is reported to peers, so that no cell uses a format that
    /// some node cannot read. The machine defines what each format means.
    pub format: u16,
    /// The oldest format in which a cell serves. A peer that does not know it is refused.
    pub oldest_format: u16,
    /// Whether entries that a cell cannot purge may be rewritten at the end of the log. Older versions refuse a log
    /// with such records. If disabled, the log grows for as long as any cell is stalled.
    pub carry_forward: bool,
    /// The cluster's id: a log of another cluster is refused.
    pub identity: [u8; 32],
    /// The keys that encrypt the log, the snapshots and the archive. Files under an older key, or in the clear, are
    /// rewritten under the current one.
    pub keys: Keyring,
    /// Directory of the log, inside the node's data directory.
    pub log_dir: String,
    /// Size of one segment file of the log, in bytes.
    pub segment_bytes: u64,
    /// Bytes preallocated ahead of the log's end. Cancels and settlement use them when the disk is full.
    pub reserve_bytes: u64,
    /// Interval between scrubs of the log, snapshots and archive. Corruption can go undetected for about this long. In
    /// the log or a snapshot, it costs the replica its data if the node stops in that time.
    pub scrub_every: Duration,
    /// Interval at which all groups take a snapshot and purge their logs, however few entries they have.
    pub renew_log_every: Option<Duration>,
    /// Heartbeat interval, and the timeout for a heartbeat's reply. A leader whose round trip to a quorum takes longer
    /// refuses all writes.
    pub heartbeat: Duration,
    /// Range of the randomised election timeout.
    pub election: (Duration, Duration),
    /// Maximum number of entries between two snapshots of a cell. Compaction takes one sooner if the log has grown as
    /// large as the snapshots.
    pub snapshot_every: u64,
    /// Entries kept behind a snapshot for followers that lag. Compaction may purge up to the snapshot.
    ///
    /// No margin is needed against openraft's panic (upstream #2116) when the first entry of an apply is already
    /// purged. openraft clamps a requested purge to the snapshot, a local snapshot holds only applied entries, and an
    /// apply starts behind the last entry submitted for applying. Only installing a peer's snapshot purges further,
    /// whatever this value is.
    pub keep_log: u64,
    /// Maximum number of rounds (log entries) in flight per group.
    pub max_in_flight: usize,
    /// Number of queued items needed to start a round while another is in flight. An entry's fixed cost is about that
    /// of forty items.
    pub gather: usize,
    /// Number of queued commands and deliveries per cell at which further commands fail with `Busy`. The cells of a
    /// group pool their capacity.
    pub max_queue: usize,
    /// Maximum number of items per round.
    pub max_round: usize,
    /// Maximum number of messages per delivery to another cell. `max_runs` limits the deliveries in flight per stream.
    pub max_run: usize,
    pub max_runs: usize,
    /// Outbox depth at which a stream is congested and takes no more fundings. Must be the same on all nodes.
    pub congested_at: usize,
    /// Maximum number of requests in flight per peer and traffic class. Further ones fail at once.
    pub max_pending: usize,
    /// How long an acknowledgement waits to piggyback on an entry before it gets its own.
    pub idle_ack: Duration,
    /// A snapshot transfer is aborted after this long without progress. A chunk that may still be queued on its link,
    /// or is being installed, gets twelve times as long.
    pub snapshot_stall: Duration,
    /// Bytes in one chunk of a snapshot transfer.
    pub snapshot_chunk: usize,
    /// Number of entries whose effects are buffered for subscribers. One that falls further behind gets `Lagged`.
    pub effects_kept: usize,
}

impl HostConfig {
    /// Settings for `members`, three replicas, timeouts for one data centre.
    pub fn new(cells: Cells, members: impl IntoIterator<Item = NodeId>) -> Self {
        Self {
            cells,
            groups: None,
            extra: Vec::new(),
            members: members.into_iter().map(Member::from).collect(),
            replicas: 3,
            balanced: false,
            found: true,
            format: super::formats::FIRST,
            oldest_format: super::formats::FIRST,
            carry_forward: true,
            identity: [0; 32],
            keys: Keyring::default(),
            log_dir: "wal".into(),
            segment_bytes: 16 << 20,
            reserve_bytes: 16 << 20,
            scrub_every: Duration::from_secs(3_600),
            renew_log_every: None,
            heartbeat: Duration::from_millis(100),
            election: (Duration::from_millis(250), Duration::from_millis(500)),
            snapshot_every: 50_000,
            keep_log: 10_000,
            max_in_flight: 4,
            gather: 32,
            max_queue: 8_192,
            max_round: 1_024,
            max_run: 512,
            max_runs: 4,
            congested_at: CONGESTED_AT,
            max_pending: 16_384,
            idle_ack: Duration::from_secs(1),
            snapshot_stall: Duration::from_secs(5),
            snapshot_chunk: 512 << 10,
            effects_kept: 4_096,
        }
    }

    /// Validates the settings for `node`.
    ///
    /// # Errors
    /// Describes the first inconsistency.
    pub fn check(&self, node: NodeId) -> Result<(), String> {
        if !self.members.iter().any(|member| member.node == node) {
            return Err(format!("{node} is not among the members"));
        }
        self.check_values()
    }

    pub(super) fn check_values(&self) -> Result<(), String> {
        self.groups.map(|groups| Grouping::new(self.cells, groups)).transpose()?;
        Self::check_timers(self.heartbeat, self.election)?;
        if self.max_in_flight == 0 || self.max_round == 0 || self.max_run == 0 || self.max_runs == 0 {
            return Err("max_in_flight, max_round, max_run and max_runs must be at least 1".into());
        }
        Ok(())
    }

    /// Checks that this [`heartbeat`](Self::heartbeat) and these [`election`](Self::election) timeouts allow stable
    /// leadership.
    ///
    /// # Errors
    /// Describes the violated constraint.
    pub fn check_timers(heartbeat: Duration, (least, most): (Duration, Duration)) -> Result<(), &'static str> {
        if heartbeat.is_zero() {
            Err("some time must pass between two heartbeats")
        } else if least <= heartbeat * 2 {
            Err("the shortest election timeout must be more than two heartbeats")
        } else if most < least + heartbeat {
            // Two replicas that campaign before hearing from each other split the vote. Their timeouts must be able to
            // differ by a round trip, whose only known bound is the heartbeat interval.
            Err("the longest election timeout must be at least a heartbeat more than the shortest")
        } else {
            Ok(())
        }
    }

    /// # Panics
    /// Panics if [`groups`](Self::groups) does not pass [`check`](Self::check).
    pub fn grouping(&self) -> Grouping {
        Grouping::new(self.cells, self.groups.unwrap_or(self.cells.count())).expect("the settings were checked")
    }

    /// The placement of all cells under these settings. The cells of a group have the same replicas.
    pub fn placement(&self) -> Placement {
        let grouping = self.grouping();
        let mut groups = place(grouping.all(), &self.members, self.replicas);
        if self.balanced {
            let sizes = grouping.all().map(|group| (group, grouping.cells_of(group).count())).collect();
            let nodes: Vec<NodeId> = self.members.iter().map(|member| member.node).collect();
            even_out(&mut groups, &sizes, &nodes, &Spread::default());
        }
        let mut placement: Placement =
            self.cells.all().map(|cell| (cell, groups[&grouping.group_of(cell)].clone())).collect();
        placement.extend(place(self.extra.iter().copied(), &self.members, self.members.len()));
        placement
    }

    /// The topology at founding, without addresses and zones.
    pub fn topology(&self) -> Topology {
        let (founders, grouping) = (self.members.iter().map(|member| member.node), self.grouping());
        let mut topology =
            Topology::founding(founders, self.replicas, &self.placement(), |cell| grouping.group_of(cell));
        if self.balanced {
            topology.balance();
        }
        topology
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_must_tolerate_a_late_heartbeat_and_resolve_split_votes() {
        let ms = Duration::from_millis;
        let work = |(heartbeat, least, most)| HostConfig::check_timers(ms(heartbeat), (ms(least), ms(most))).is_ok();
        assert_eq!([(100, 201, 301), (100, 400, 500)].map(work), [true; 2]);
        assert_eq!([(0, 250, 500), (100, 200, 500), (100, 401, 500), (100, 600, 500)].map(work), [false; 4]);
    }
}
