//! A node that is started on an old copy of its disk while the others have gone on. Operators are told never to do that,
//! for it votes without what it has acknowledged since, and some will all the same.
//!
//! Here it is done only when nothing rests on that node's memory any more. Then nothing may come of it: its leaders,
//! who believe that it has entries, must send them again, and the oracles excuse no more than a restart.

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
