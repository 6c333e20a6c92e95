//! How a host is set up. Every bound and every timeout of replication is here, with the reason for
//! its default; nothing below this module has constants of its own that an operator might want.

use std::time::Duration;

use crate::{
    ids::{CellId, Cells, NodeId},
    placement::{Member, Placement, place},
    replica::CONGESTED_AT,
};

/// The settings of one node's host. The same on every node, except [`found`](Self::found) and, while a
/// cluster is upgraded, [`format`](Self::format) and [`carry_forward`](Self::carry_forward).
#[derive(Clone, Debug)]
pub struct HostConfig {
    pub cells: Cells,
    /// Further groups beside `cells`, such as [`CellId::META`]; their replicas are on all members.
    pub extra: Vec<CellId>,
    pub members: Vec<Member>,
    /// Replicas of each cell.
    pub replicas: usize,
    /// Whether this node, when its directory is empty, may found groups that nobody has founded
    /// yet. Only where a founding permit says so: a wiped node that founds again would be a second
    /// cluster. The permit is used up when the host has started; without it an empty directory
    /// means that everything was lost, and the node asks to be taken in.
    pub found: bool,
    /// The newest format of what cells write and do that this node's program knows: told to the other
    /// nodes, so that none is used which one of them cannot read. What it means is the machine's.
    pub format: u16,
    /// Whether a founder raises new cells to [`format`](Self::format) before they serve. Otherwise they start in the
    /// first format and are raised as in an upgrade.
    pub found_in_newest_format: bool,
    /// Whether entries that a cell cannot let go may be written once more at the log's end. Older programs refuse a
    /// log with such a record; without it the log grows for as long as the cell stands still.
    pub carry_forward: bool,
    /// The cluster's id: a log of another cluster is refused.
    pub identity: [u8; 32],
    /// Directory of the log, inside the node's data directory.
    pub log_dir: String,
    /// Size of one segment file of the log, in bytes.
    pub segment_bytes: u64,
    /// Kept prepared ahead of what is written, in bytes: what cancels and settlement live on when the
    /// disk is full.
    pub reserve_bytes: u64,
    /// Between two times that the log, the snapshots and the archive are read back. For about so long damage stays
    /// unseen, and to the first two it costs the replica if the node stops.
    pub scrub_every: Duration,
    /// Between two heartbeats of a leader. An answer that takes longer comes too late: where no quorum is nearer
    /// than that, leaders refuse all writes.
    pub heartbeat: Duration,
    /// A follower that has heard nothing for a random time in this range campaigns.
    pub election: (Duration, Duration),
    /// Entries between two snapshots of a cell, at most: a log that has grown as large as the snapshots that
    /// would replace it asks for them sooner.
    pub snapshot_every: u64,
    /// Entries kept behind a snapshot for followers that lag. Compaction may purge up to the snapshot.
    ///
    /// No margin is needed against openraft #2116, a panic when the first entry of an apply is already purged. openraft
    /// clamps a requested purge to the snapshot, a local snapshot holds only applied entries, and an apply starts behind
    /// the last entry submitted for applying. Only installing a peer's snapshot purges further, whatever this value is.
    pub keep_log: u64,
    /// Rounds (log entries) of one cell that may be under way at once.
    pub max_in_flight: usize,
    /// While a round is under way, the next begins only when so many items have gathered, or when
    /// that one is through: an entry costs about as much as forty items.
    pub gather: usize,
    /// Commands and messages that may wait for a round of one cell; above it, commands are told Busy.
    pub max_queue: usize,
    /// Items in one round.
    pub max_round: usize,
    /// Messages in one delivery to another cell, and deliveries under way per pair of cells.
    pub max_run: usize,
    pub max_runs: usize,
    /// Messages that may wait for one cell before it is sent no more funding; the same on all nodes.
    pub congested_at: usize,
    /// Requests under way to one peer, of each class; above it they are refused at once.
    pub max_pending: usize,
    /// How long an acknowledgement may wait for an entry to ride on before it gets its own.
    pub idle_ack: Duration,
    /// A snapshot transfer without progress for this long is given up. A chunk that may still be queued on its link,
    /// or is being installed, has twelve times as long.
    pub snapshot_stall: Duration,
    /// Bytes in one chunk of a snapshot transfer.
    pub snapshot_chunk: usize,
    /// Effects a subscriber may be behind before it is told that it lagged.
    pub effects_kept: usize,
}

impl HostConfig {
    /// Settings for `members`, three replicas, timeouts for one data centre.
    pub fn new(cells: Cells, members: impl IntoIterator<Item = NodeId>) -> Self {
        Self {
            cells,
            extra: Vec::new(),
            members: members.into_iter().map(Member::from).collect(),
            replicas: 3,
            found: true,
            format: super::formats::FIRST,
            found_in_newest_format: false,
            carry_forward: true,
            identity: [0; 32],
            log_dir: "wal".into(),
            segment_bytes: 16 << 20,
            reserve_bytes: 16 << 20,
            scrub_every: Duration::from_secs(3_600),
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

    /// # Errors
    /// A sentence when the settings do not fit together.
    pub fn check(&self, node: NodeId) -> Result<(), String> {
        if !self.members.iter().any(|member| member.node == node) {
            return Err(format!("{node} is not among the members"));
        }
        Self::check_timers(self.heartbeat, self.election)?;
        if self.max_in_flight == 0 || self.max_round == 0 || self.max_run == 0 || self.max_runs == 0 {
            return Err("max_in_flight, max_round, max_run and max_runs must be at least 1".into());
        }
        Ok(())
    }

    /// Whether leaders are elected and stay with this [`heartbeat`](Self::heartbeat) and these
    /// [`election`](Self::election) timeouts.
    ///
    /// # Errors
    /// What is wrong with them, in a sentence.
    pub fn check_timers(heartbeat: Duration, (least, most): (Duration, Duration)) -> Result<(), &'static str> {
        if heartbeat.is_zero() {
            Err("some time must pass between two heartbeats")
        } else if least <= heartbeat * 2 {
            Err("the shortest election timeout must be more than two heartbeats")
        } else if most < least + heartbeat {
            // Two who stand before either has heard of the other split the vote. Only different timeouts end that, and
            // all that is known of the way between them is that there and back takes less than a heartbeat.
            Err("the longest election timeout must be at least a heartbeat more than the shortest")
        } else {
            Ok(())
        }
    }

    /// Where every cell lives, by these settings.
    pub fn placement(&self) -> Placement {
        let mut placement = place(self.cells.all(), &self.members, self.replicas);
        placement.extend(place(self.extra.iter().copied(), &self.members, self.members.len()));
        placement
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_leave_room_for_a_late_heartbeat_and_for_one_to_stand_first() {
        let ms = Duration::from_millis;
        let work = |(heartbeat, least, most)| HostConfig::check_timers(ms(heartbeat), (ms(least), ms(most))).is_ok();
        assert_eq!([(100, 201, 301), (100, 400, 500)].map(work), [true; 2]);
        assert_eq!([(0, 250, 500), (100, 200, 500), (100, 401, 500), (100, 600, 500)].map(work), [false; 4]);
    }
}
