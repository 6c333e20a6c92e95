//! What nodes report about themselves, and the meta leader's summary of it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ids::{CellId, NodeId, RaftId};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReport {
    /// The version of its topology.
    pub version: u64,
    /// Whether it has the CA's key, and can therefore admit nodes.
    pub can_sign: bool,
    /// The share of recent time in which its working thread ran.
    pub busy_percent: u8,
    /// By group.
    pub replicas: BTreeMap<CellId, ReplicaReport>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaReport {
    pub id: RaftId,
    pub leads: bool,
    /// Whether it knows itself as a voter, and keeps up with a leader.
    pub is_healthy: bool,
    pub applied: u64,
    /// Whether it has every archive volume of its applied state.
    pub has_volumes: bool,
    /// Commands and deliveries that it recently applied, per second.
    pub items_per_s: u32,
    /// Whether a [change of leader would hurt](crate::Machine::avoids_hand_over). Only a busy leader evaluates this.
    pub avoids_hand_over: bool,
    /// From the leader: the progress of the group's task, in words.
    pub stage: Option<String>,
}

/// The input of the planner besides the topology.
#[derive(Clone, Debug, Default)]
pub struct Observed {
    /// Milliseconds since the Unix epoch.
    pub now_ms: u64,
    /// From the nodes that answered the latest poll.
    pub reports: BTreeMap<NodeId, NodeReport>,
    /// For how long each other member has not answered this observer.
    pub silent_ms: BTreeMap<NodeId, u64>,
    /// For how long each [overloaded](Self::overloaded) node has been so.
    pub overloaded_ms: BTreeMap<NodeId, u64>,
}

impl Observed {
    pub fn answers(&self, node: NodeId) -> bool {
        self.reports.contains_key(&node)
    }

    pub fn replica(&self, node: NodeId, group: CellId) -> Option<&ReplicaReport> {
        self.reports.get(&node)?.replicas.get(&group)
    }

    pub fn is_healthy(&self, node: NodeId, group: CellId) -> bool {
        self.replica(node, group).is_some_and(|replica| replica.is_healthy)
    }
}
