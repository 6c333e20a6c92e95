//! The cluster's members, and the intended replicas of each Raft group.
//!
//! The meta cell stores one [`Topology`], which its leader replaces by compare-and-set. It holds intent: a group's Raft
//! membership is the truth, and enters the topology through a report of that group's leader.
//!
//! Everything here is pure. [`Cluster`](crate::host::Cluster) carries the decisions out.
//!
//! - [`Change`]: what operators, joining nodes and group leaders ask for, and when it is refused.
//! - `target`: where the replicas should be.
//! - `plan`: the next moves and splits towards that target.
//! - `shares`: balanced placement, and the splits that it needs.
//! - `balance`: preferred leaders by load.
//! - [`Observed`]: what the nodes report.

mod balance;
mod change;
mod join;
mod observed;
mod plan;
mod shares;
mod target;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub use self::{
    change::{Change, Refusal, RefusalKind, SettingsChange, TaskReport, check_zone},
    join::{Applicant, JoinToken, NODES_MAX, TOKEN_USES_MAX},
    observed::{NodeReport, Observed, ReplicaReport},
};
use crate::{
    ids::{CellId, NodeId},
    plain,
};

/// A hash of a join token's secret, or of a node's public key.
pub type Hash = [u8; 32];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Topology {
    /// Rises with every change. 0 is the topology at founding, which the meta cell does not store.
    pub version: u64,
    /// The members, and the nodes that were removed most recently.
    pub nodes: BTreeMap<NodeId, Node>,
    /// The highest id ever given to a node.
    pub last_id: NodeId,
    /// By the group's lowest cell. Includes the meta cell.
    pub groups: BTreeMap<CellId, GroupPlan>,
    pub settings: Settings,
    pub tokens: BTreeMap<Hash, JoinToken>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    pub name: String,
    pub role: NodeRole,
    /// `host:port` for peers and QUIC clients.
    pub quic: String,
    /// The URL of its HTTP API.
    pub http: String,
    /// `zone`, `region/zone`, or empty if unknown.
    pub zone: String,
    pub state: NodeState,
    /// When the state last changed, in milliseconds since the Unix epoch. 0 for a founder's first state.
    pub since_ms: u64,
    /// Whether it has been silent for [`Settings::absent_after_ms`].
    pub is_absent: bool,
    /// The key with which it joined. `None` for a founder.
    pub key: Option<Hash>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NodeRole {
    Storage,
    /// Learns the meta cell, and holds no other.
    Edge,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NodeState {
    Active,
    /// Keeps its replicas, and declines leadership.
    Drained,
    /// Its replicas are moving away.
    Leaving,
    Removed,
}

/// The cells and replicas of one Raft group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupPlan {
    pub cells: BTreeSet<CellId>,
    /// The cells at the start of its log, before any split.
    pub first_cells: BTreeSet<CellId>,
    /// The voters as last reported, the preferred leader first.
    pub voters: Vec<NodeId>,
    /// Each node's last reported incarnation, which a new replica there must exceed.
    pub incarnations: BTreeMap<NodeId, u32>,
    pub task: Option<Task>,
    /// A preferred leader that was chosen by load.
    pub leader_by_load: Option<NodeId>,
    /// Load does not change the preferred leader again before this time.
    pub rests_until_ms: u64,
}

/// Work for a group's leader. It ends only by that leader's [report](TaskReport).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    /// The version of the topology that began it.
    pub id: u64,
    pub began_ms: u64,
    pub kind: TaskKind,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskKind {
    /// Changes the voters to `to`. A cancelled move stops at the next uniform membership.
    Move { to: BTreeSet<NodeId>, reason: MoveReason, is_cancelled: bool },
    /// Gives these cells a group of their own, on the same replicas.
    Split { cells: BTreeSet<CellId> },
}

/// In descending order of urgency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MoveReason {
    /// The group has too few replicas, an absent one, or a majority in one failure domain.
    Repair,
    Leaving,
    Balance,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// Replicas per group, as far as there are storage nodes for them.
    pub replicas: u16,
    pub survive: Survive,
    /// The region that holds the preferred leaders.
    pub primary_region: Option<String>,
    /// Whether no further move or split begins.
    pub is_paused: bool,
    /// The silence after which a node's replicas are rebuilt elsewhere.
    pub absent_after_ms: u64,
    /// Groups split only once there are more storage nodes than this, so that a founder's choice of few groups holds.
    pub founders: u16,
}

/// The failure domain that must not hold a majority of any group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Survive {
    Zone,
    Region,
}

/// The stored form. A change of any type above needs a new variant.
#[derive(Serialize, Deserialize)]
enum Stored<T> {
    First(T),
}

impl Topology {
    /// The topology at founding. `placement` has the replicas of every cell, and `group_of` names a cell's group.
    pub(crate) fn founding(
        founders: impl Iterator<Item = NodeId>,
        replicas: usize,
        placement: &crate::placement::Placement,
        group_of: impl Fn(CellId) -> CellId,
    ) -> Self {
        let nodes: BTreeMap<NodeId, Node> = founders.map(|id| (id, Node::founder(id))).collect();
        let mut groups: BTreeMap<CellId, GroupPlan> = BTreeMap::new();
        for (cell, voters) in placement {
            let incarnations = || voters.iter().map(|node| (*node, 0)).collect();
            let new = || GroupPlan::new(BTreeSet::new(), voters.clone(), incarnations());
            let group = groups.entry(group_of(*cell)).or_insert_with(new);
            group.cells.insert(*cell);
            group.first_cells.insert(*cell);
        }
        let settings = Settings {
            // A cluster that was too small for three replicas gets them when it has grown.
            replicas: if nodes.len() < 3 { 3 } else { replicas as u16 },
            survive: Survive::Zone,
            primary_region: None,
            is_paused: false,
            absent_after_ms: 600_000,
            founders: nodes.len() as u16,
        };
        let last_id = nodes.keys().next_back().copied().unwrap_or(NodeId(0));
        Self { version: 0, nodes, last_id, groups, settings, tokens: BTreeMap::new() }
    }

    pub fn encode(&self) -> Vec<u8> {
        plain::write(&Stored::First(self), Vec::new())
    }

    /// # Errors
    /// Fails unless the bytes are the result of [`encode`](Self::encode).
    pub fn decode(bytes: &[u8]) -> Result<Self, String> {
        plain::read(bytes).map(|Stored::First(topology)| topology)
    }

    /// The nodes that have not been removed.
    pub fn members(&self) -> impl Iterator<Item = (NodeId, &Node)> {
        self.nodes.iter().filter(|(_, node)| node.state != NodeState::Removed).map(|(id, node)| (*id, node))
    }

    /// `None` for a node that joined after this version.
    pub fn state_of(&self, id: NodeId) -> Option<NodeState> {
        self.nodes.get(&id).map(|node| node.state).or((id <= self.last_id).then_some(NodeState::Removed))
    }

    /// The members with this role that are not leaving.
    pub fn staying(&self, role: NodeRole) -> impl Iterator<Item = (NodeId, &Node)> {
        self.members().filter(move |(_, node)| node.role == role && node.state != NodeState::Leaving)
    }

    /// The groups in which the node votes or is about to.
    pub fn groups_on(&self, id: NodeId) -> impl Iterator<Item = CellId> {
        self.groups.iter().filter(move |(_, group)| group.has_replica_on(id)).map(|(group, _)| *group)
    }
}

impl Node {
    fn founder(id: NodeId) -> Self {
        Self {
            name: id.to_string(),
            role: NodeRole::Storage,
            quic: String::new(),
            http: String::new(),
            zone: String::new(),
            state: NodeState::Active,
            since_ms: 0,
            is_absent: false,
            key: None,
        }
    }

    /// The part of the zone before its slash, or an empty string.
    pub fn region(&self) -> &str {
        self.zone.split_once('/').map_or("", |(region, _)| region)
    }

    fn enter(&mut self, state: NodeState, now_ms: u64) {
        if self.state != state {
            (self.state, self.since_ms) = (state, now_ms);
        }
    }
}

impl GroupPlan {
    fn new(cells: BTreeSet<CellId>, voters: Vec<NodeId>, incarnations: BTreeMap<NodeId, u32>) -> Self {
        let first_cells = cells.clone();
        Self { cells, first_cells, voters, incarnations, task: None, leader_by_load: None, rests_until_ms: 0 }
    }

    /// The voters after the move that is under way.
    pub(crate) fn moving_to(&self) -> Option<&BTreeSet<NodeId>> {
        match &self.task.as_ref()?.kind {
            TaskKind::Move { to, .. } => Some(to),
            TaskKind::Split { .. } => None,
        }
    }

    pub fn incoming(&self) -> impl Iterator<Item = NodeId> {
        self.moving_to().into_iter().flatten().copied().filter(|node| !self.voters.contains(node))
    }

    pub fn outgoing(&self) -> impl Iterator<Item = NodeId> {
        self.voters.iter().copied().filter(|node| self.moving_to().is_some_and(|to| !to.contains(node)))
    }

    pub(crate) fn has_replica_on(&self, node: NodeId) -> bool {
        self.voters.contains(&node) || self.moving_to().is_some_and(|to| to.contains(&node))
    }

    /// Every node that may lead, in order of preference: voters that stay, then incoming and outgoing replicas.
    pub fn leaders(&self) -> Vec<NodeId> {
        let outgoing: Vec<NodeId> = self.outgoing().collect();
        let staying = self.voters.iter().copied().filter(|node| !outgoing.contains(node));
        staying.chain(self.incoming()).chain(outgoing.iter().copied()).collect()
    }
}
