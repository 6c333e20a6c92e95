//! The writer's interface to the [scrubber](crate::wal::scrub): segment bounds, and retiring a damaged segment.

use super::{PendingBatch, Shared};
use crate::wal::Position;

impl Shared {
    /// Segments that hold records, then the spares, oldest first.
    pub fn segments_in_use(&self) -> Vec<u64> {
        let state = self.state();
        state.ends.keys().chain(&state.spares).copied().collect()
    }

    /// Offset at which the segment's durable batches end. `None` if it is unlinked or retired.
    pub fn end_of(&self, segment: u64) -> Option<u64> {
        let state = self.state();
        let end = state.ends.get(&segment).copied().filter(|_| !state.index.is_retired(segment));
        end.or_else(|| state.spares.contains(&segment).then_some(0))
    }

    /// The position after all completed and in-flight writes.
    pub fn blank_from(&self) -> Position {
        self.state().blank_from
    }

    /// Counts a damaged segment and schedules its removal. Returns `false` and keeps it if the disk is full, because
    /// its free blocks may be the only space left for cancels and settlement.
    pub fn retire(&self, segment: u64) -> bool {
        let mut state = self.state();
        state.stats.damage_found += 1;
        if state.full || state.write_blocked {
            return false;
        }
        if let Some(spare) = state.spares.iter().position(|spare| *spare == segment) {
            state.spares.remove(spare);
            state.unneeded.push_back(segment);
            self.wake_housekeeper.notify_one();
            return true;
        }
        state.index.retire(segment);
        // Force a new segment, whose checkpoints rewrite the votes. An idle log would never start one.
        if state.refused.is_none() {
            state.queue.push_back(PendingBatch::new_segment());
            self.wake_writer.notify_one();
        }
        true
    }
}
