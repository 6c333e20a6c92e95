//! Point-in-time status of a host, for operators.

use std::collections::BTreeMap;

use serde::{Serialize, Serializer};

use crate::{
    consensus::{RaftStatus, Role},
    ids::{CellId, NodeId, RaftId},
    mesh::MeshStatus,
};

#[derive(Clone, Debug, Serialize)]
pub struct HostStatus {
    pub node: NodeId,
    pub cells: BTreeMap<CellId, CellStatus>,
    /// Operator messages by cell, for example that the local replica is being rebuilt, or that too many replicas lost
    /// their data to form a quorum.
    pub notices: BTreeMap<CellId, String>,
    /// Milliseconds by which this node's clock is ahead of its peers', if too far for it to lead.
    pub clock_ahead_ms: Option<u64>,
    /// Whether this node is starved of CPU time. It then leads only the cells that no other node can take.
    pub starved: bool,
    /// Peers that this node reaches too slowly or not at all. Empty unless a better-connected node exists to take over.
    pub unreached: Vec<NodeId>,
    pub log: LogStatus,
    pub mesh: MeshStatus,
}

#[derive(Clone, Debug, Serialize)]
pub struct CellStatus {
    /// This replica, with its incarnation.
    #[serde(serialize_with = "name")]
    pub id: RaftId,
    pub role: Role,
    /// The last known leader. [`Group::is_led`](super::Group::is_led) tells whether it is still live.
    pub leader: Option<NodeId>,
    pub term: u64,
    /// Index of the last entry in the log. `committed` and `applied` are log indexes too.
    pub last_log: u64,
    pub committed: u64,
    pub applied: u64,
    /// Index of the last entry in the snapshot.
    pub snapshot: u64,
    /// Replicas whose votes count, with their incarnations: `n2.0`. While a replica is being
    /// replaced, both it and its successor.
    #[serde(serialize_with = "names")]
    pub voters: Vec<RaftId>,
    /// Replicas that follow and do not vote (yet).
    #[serde(serialize_with = "names")]
    pub learners: Vec<RaftId>,
    /// On the leader: how many entries each follower is behind.
    pub lag: BTreeMap<NodeId, u64>,
    /// Unacknowledged messages to other cells.
    pub outbox: BTreeMap<CellId, usize>,
    /// Number of items queued for a round. `in_flight` counts rounds.
    pub waiting: usize,
    pub in_flight: usize,
    pub halted: Option<Halted>,
}

fn name<S: Serializer>(id: &RaftId, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(id)
}

fn names<S: Serializer>(ids: &[RaftId], to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(ids.iter().map(RaftId::to_string))
}

impl CellStatus {
    /// The status of a replica that is not running.
    pub(super) fn stopped(id: RaftId) -> Self {
        Self {
            id,
            role: Role::Stopped,
            leader: None,
            term: 0,
            last_log: 0,
            committed: 0,
            applied: 0,
            snapshot: 0,
            voters: Vec::new(),
            learners: Vec::new(),
            lag: BTreeMap::new(),
            outbox: BTreeMap::new(),
            waiting: 0,
            in_flight: 0,
            halted: None,
        }
    }

    /// Fills in the fields that come from consensus.
    pub(super) fn with(self, raft_status: RaftStatus) -> Self {
        let lag = |(id, at): (&RaftId, &u64)| (id.node(), raft_status.last_log.saturating_sub(*at));
        Self {
            role: if self.halted.is_some() { Role::Stopped } else { raft_status.role },
            leader: raft_status.leader.map(RaftId::node),
            term: raft_status.term,
            last_log: raft_status.last_log,
            committed: raft_status.committed,
            snapshot: raft_status.snapshot,
            voters: raft_status.members.voters().into_iter().collect(),
            learners: raft_status.members.learners.into_iter().collect(),
            lag: raft_status.matched.iter().filter(|(id, _)| **id != self.id).map(lag).collect(),
            ..self
        }
    }
}

/// Where and why a replica stopped applying.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Halted {
    pub term: u64,
    pub index: u64,
    pub message: String,
}

#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct LogStatus {
    pub syncs: u64,
    pub bytes: u64,
    pub records: u64,
    /// Entries in those records. The ratio to `syncs` measures group commit.
    pub entries: u64,
    /// Segment files that hold records.
    pub segments: u64,
    /// Number of sealed segments allowed before compaction starts. It follows the snapshots' total size, within bounds.
    pub segments_kept: usize,
    /// The disk lacks space for another segment. The preallocated space is reserved for cancels and settlement.
    pub full: bool,
    /// The disk was full recently, and other nodes lead so that it does not fill again. Never set on a single node.
    pub nearly_full: bool,
    /// Every sync for several seconds has taken at least a heartbeat interval. Nodes with faster disks take over.
    pub slow: bool,
}
