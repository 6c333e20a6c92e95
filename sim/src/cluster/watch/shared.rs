//! Checks the steps that a replica reports for an entry of a group of several cells.
//!
//! The shadow cells follow these steps, so the steps themselves must not be taken on trust. The entry's own batches
//! come first. All further steps carry only messages and acknowledgements within the group, until none is left.

use stakehold_actors::domain::command::Command;
use stakehold_raft::{
    CellId,
    replica::{Batch, Item},
};

use crate::{
    books::Books,
    oracles::{Violation, ensure},
};

pub(super) type Step = (CellId, Batch<Command>);

pub(super) struct SharedEntry {
    pub cells: Vec<CellId>,
    pub group: CellId,
    pub index: u64,
}

impl SharedEntry {
    pub fn check_steps(&self, proposed: &[Step], steps: &[Step]) -> Result<(), Violation> {
        let Self { group, index, .. } = self;
        ensure!(!proposed.is_empty(), "L1", "entry {index} of {group} has no batch");
        let (own, internal) = steps.split_at(proposed.len().min(steps.len()));
        let bytes = |steps: &[Step]| postcard::to_vec(steps).expect("batches are plain data");
        ensure!(bytes(own) == bytes(proposed), "I7", "entry {index} of {group} was not applied as it is in the log");
        for (cell, _) in steps {
            ensure!(self.has(*cell), "Raft", "entry {index} of {group} changes {cell}, which is in another group");
        }
        let stamp = proposed.iter().map(|(_, batch)| batch.stamp).max().unwrap_or_default();
        for (cell, batch) in internal {
            let is_internal = |item: &Item<Command>| matches!(item, Item::Deliver(delivery) if self.has(delivery.from));
            ensure!(
                batch.items.iter().all(is_internal) && batch.acks.iter().all(|ack| self.has(ack.by)),
                "I7",
                "in entry {index} of {group}, {cell} applies input from neither the log nor its group"
            );
            // With an older time, the receiver could accept an order after its deadline or its market's start.
            ensure!(
                batch.items.is_empty() || batch.stamp >= stamp,
                "I6",
                "entry {index} of {group} has time {stamp}, and delivers to {cell} at {}",
                batch.stamp
            );
        }
        Ok(())
    }

    /// Call it after `books` has applied the last step.
    pub fn check_drained(&self, books: &Books) -> Result<(), Violation> {
        let Self { group, index, .. } = self;
        for from in self.cells.iter().copied() {
            for (to, waiting, _) in books.replica(from).outbox_depths() {
                ensure!(
                    waiting == 0 || !self.has(to),
                    "I3",
                    "entry {index} of {group} leaves {waiting} messages of {from} to {to} unacknowledged"
                );
            }
        }
        Ok(())
    }

    fn has(&self, cell: CellId) -> bool {
        self.cells.contains(&cell)
    }
}

#[cfg(test)]
mod tests {
    use stakehold_raft::replica::{Delivery, Origin};

    use super::*;

    #[test]
    fn steps_are_the_entry_and_then_only_traffic_within_the_group() {
        let entry = SharedEntry { cells: vec![CellId(0), CellId(2)], group: CellId(0), index: 1 };
        let step = |cell, stamp, item| {
            (CellId(cell), Batch { stamp, origin: Origin::default(), acks: vec![], items: vec![item] })
        };
        let from = |cell| Item::Deliver(Delivery { from: CellId(cell), first: 1, hash: 0, messages: vec![] });
        let own = || step(0, 5, Item::Tick);
        for (steps, oracle) in [
            (vec![own(), step(2, 5, from(0))], None),
            (vec![], Some("I7")),
            (vec![step(2, 5, Item::Tick)], Some("I7")),
            (vec![own(), own()], Some("I7")),
            (vec![own(), step(2, 5, from(1))], Some("I7")),
            (vec![own(), step(1, 5, from(0))], Some("Raft")),
            (vec![own(), step(2, 4, from(0))], Some("I6")),
        ] {
            assert_eq!(entry.check_steps(&[own()], &steps).err().map(|found| found.oracle), oracle, "{steps:?}");
        }
    }
}
