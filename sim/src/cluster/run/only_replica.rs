//! Corrupts the disk of a single-node cluster. No peer can rebuild the node, so it must refuse to start and delete
//! nothing.
//!
//! Exactly the flipped bits are then restored. If the node did further damage, the other oracles find acknowledged data
//! missing.

use stakehold_raft::NodeId;

use super::Run;
use crate::oracles::Violation;

/// A byte of a file that has rotted.
#[derive(Debug)]
pub(super) struct Flip {
    pub file: String,
    pub at: usize,
    /// The bits that have changed.
    pub mask: u8,
    /// What it has become.
    pub rotten: u8,
}

impl Run {
    pub(super) fn is_one_node(&self) -> bool {
        self.setup.nodes == 1
    }

    /// Whether the only disk was wiped: its node never starts again.
    pub(super) fn has_lost_the_only_replica(&self) -> bool {
        self.is_one_node() && self.ruin.cells() > 0
    }

    /// Whether the only node tells its operator of a file that has indeed rotted.
    pub(super) fn names_what_has_rotted(&self, reason: &str) -> bool {
        self.is_one_node() && self.flips.iter().any(|flip| reason.contains(&flip.file))
    }

    /// A node has started: not as a newcomer, if there is nobody to take it in.
    pub(super) fn look_at_only_replica(&self, id: NodeId) {
        let Some(kernel) = self.nodes[&id].kernel().filter(|_| self.is_one_node()) else { return };
        if let Some(group) = kernel.host.replicas().find(|group| group.raft_id().incarnation() > 0) {
            let message = format!("{id} has thrown away what was left of {}, and nobody else has it", group.id());
            self.watch.violated(Violation::new("Raft", message));
        }
    }

    /// What has rotted is as it was, unless it has been written anew since.
    pub(super) fn restore(&mut self, id: NodeId) {
        let disk = &self.nodes[&id].disk;
        for Flip { file, at, mask, rotten } in self.flips.drain(..).rev() {
            if disk.contents(&file).is_some_and(|contents| contents.get(at) == Some(&rotten)) {
                disk.flip(&file, at, mask);
                self.watch.note("restore", Some(id), &[at as u64], || file.clone());
            }
        }
    }
}
