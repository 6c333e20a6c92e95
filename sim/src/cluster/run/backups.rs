//! Restarts a node on an old copy of its disk. Operators must not do this, because the node then votes without entries
//! that it acknowledged, but some will.
//!
//! The fault is injected only when nothing depends on that node's lost state. It must then be harmless: leaders must
//! resend the missing entries, and the oracles allow no more than for a restart.

use std::collections::BTreeMap;

use stakehold_raft::{NodeId, disk::MemDisk};

use super::Run;
use crate::{cluster::checks::durability::Promises, rng};

/// The last copy of each node's disk, and what its replicas had said by then.
pub(super) type Backups = BTreeMap<NodeId, (MemDisk, Promises)>;

impl Run {
    /// Copies what a power loss would leave, if the node has started on this disk and it is whole.
    pub(super) fn back_up(&mut self, id: NodeId) {
        if self.nodes[&id].kernel().is_none() || self.decayed.contains_key(&id) {
            return;
        }
        let copy = self.nodes[&id].disk.copy();
        copy.crash(rng::of(self.setup.choices, &[0xBAC0, u64::from(id.0), self.now]));
        self.backups.insert(id, (copy, self.watch.memory().of(id)));
    }

    /// The disk of a node that is down is what it was when it was last copied.
    pub(super) fn roll_back(&mut self, id: NodeId) {
        let Some((copy, promises)) = self.backups.get(&id) else { return };
        if self.damaged || self.disk_at_rest(id).is_none() || !self.watch.memory().can_do_without(id, &self.placement) {
            return;
        }
        self.watch.memory().roll_back(id, promises);
        self.nodes.get_mut(&id).expect("a node of the plan").disk = copy.copy();
        self.founded.remove(&id);
        self.watch.note("rolled-back", Some(id), &[], String::new);
    }
}
