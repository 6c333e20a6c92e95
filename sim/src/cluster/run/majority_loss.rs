//! Tracks cells in which a majority of replicas lost their disks at once. Acknowledged writes may be gone, so such a
//! cell must refuse all requests while the nodes keep serving the other cells. The loss of a single disk, which every
//! cell must survive, is checked elsewhere.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_raft::{CellId, NodeId, RaftId, host::Role};

use super::Run;
use crate::oracles::Violation;

/// What a survivor has heard to be committed it may still apply, for so long.
const APPLIES_US: u64 = 1_000_000;
/// How long the rest of the cluster is looked at after the last fault, in milliseconds.
pub const LOOK_MS: u64 = 10_000;

/// A cell that has lost most of its replicas.
#[derive(Debug)]
struct Lost {
    at: u64,
    /// How much was committed when survivors had applied what they knew of.
    committed: Option<u64>,
}

#[derive(Debug, Default)]
pub struct Ruin {
    /// Nodes that have lost their disks some time.
    emptied: BTreeSet<NodeId>,
    cells: BTreeMap<CellId, Lost>,
}

impl Ruin {
    pub fn cells(&self) -> usize {
        self.cells.len()
    }
}

impl Run {
    /// A node has lost its disk.
    pub(super) fn emptied(&mut self, id: NodeId) {
        // An elastic cluster loses only disks that it can spare.
        if self.is_elastic() {
            return;
        }
        self.ruin.emptied.insert(id);
        for (cell, replicas) in self.config.placement() {
            let lost = replicas.iter().filter(|replica| **replica == id || self.is_rebuilding(**replica, cell));
            if lost.count() > replicas.len() / 2 {
                self.ruin.cells.entry(cell).or_insert(Lost { at: self.now, committed: None });
            }
        }
    }

    /// Whether the node has lost its disk, and does not vote in the cell again.
    fn is_rebuilding(&self, id: NodeId, cell: CellId) -> bool {
        let group = self.nodes[&id].kernel().and_then(|kernel| kernel.host.replica(cell));
        self.ruin.emptied.contains(&id) && group.is_none_or(|group| group.status().role == Role::Learner)
    }

    /// Whether nothing is lost for good with this node's disk: all who have lost theirs before vote again, and have the
    /// whole history.
    pub(super) fn can_spare(&self, id: NodeId) -> bool {
        let whole = |(cell, replicas): (&CellId, &Vec<NodeId>)| {
            let group = |replica: &NodeId| {
                let host = &self.nodes[replica].kernel()?.host;
                host.replica(*cell).filter(|_| host.missing_volume(*cell).is_none())
            };
            let Some(groups) = replicas.iter().map(group).collect::<Option<Vec<_>>>() else { return false };
            let members: BTreeSet<RaftId> = groups.iter().map(|group| group.raft_id()).collect();
            // So each of them knows who votes, and no change of that is under way.
            groups.iter().map(|group| group.status()).all(|status| {
                status.halted.is_none() && status.voters.iter().eq(&members) && status.learners.is_empty()
            })
        };
        self.ruin.emptied.iter().all(|emptied| *emptied == id) || self.placement.iter().all(whole)
    }

    /// Nothing is committed any more where most is lost.
    pub(super) fn look_at_ruins(&mut self) {
        for (cell, lost) in &mut self.ruin.cells {
            let committed = self.watch.committed(*cell);
            if self.now >= lost.at + APPLIES_US && *lost.committed.get_or_insert(committed) != committed {
                let message =
                    format!("{cell} has committed entry {} after most of its replicas were lost", committed - 1);
                self.watch.violated(Violation::new("I8", message));
            }
        }
    }

    /// The other cells go on, on all nodes: what is not so, in a sentence.
    pub(super) fn beside_the_ruins(&self) -> Option<String> {
        if self.has_lost_the_only_replica() {
            return None;
        }
        for (id, node) in &self.nodes {
            let Some(kernel) = node.kernel() else { return Some(format!("{id} does not run")) };
            if let Some(group) = kernel.host.replicas().find(|group| group.status().halted.is_some()) {
                return Some(format!("{id} has halted {}", group.id()));
            }
        }
        let placement = self.config.placement();
        let mut whole = placement.keys().filter(|cell| !self.ruin.cells.contains_key(*cell));
        let led = |cell: &CellId| {
            let groups = self.nodes.values().filter_map(|node| node.kernel()?.host.replica(*cell));
            groups.into_iter().any(|group| group.status().role == Role::Leader)
        };
        whole.find(|cell| !led(cell)).map(|cell| format!("{cell} has no leader"))
    }
}
