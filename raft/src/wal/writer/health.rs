//! What the writer tells the [scrubber](crate::wal::scrub) of its segments, and how it gets rid of a damaged one.

use super::{Gathering, Shared};
use crate::{mistake, wal::Position};

impl Shared {
    /// Those that hold records and the spare ones, the oldest first.
    pub fn segments_in_use(&self) -> Vec<u64> {
        let state = self.state();
        state.ends.keys().chain(&state.spares).copied().collect()
    }

    /// Where the segment's durable batches end. None if it is unlinked or given up.
    pub fn end_of(&self, segment: u64) -> Option<u64> {
        let state = self.state();
        let end = state.ends.get(&segment).copied().filter(|_| !state.book.is_given_up(segment));
        end.or_else(|| state.spares.contains(&segment).then_some(0))
    }

    /// From here on nothing was written, and nothing is being written.
    pub fn blank_from(&self) -> Position {
        self.state().blank_from
    }

    /// Counts a damaged segment, and has it go as soon as it can. False if it stays, because the disk is full: what is
    /// left of it is then all the room that there is for cancels and settlement.
    pub fn give_up(&self, segment: u64) -> bool {
        let mut state = self.state();
        state.stats.damage_found += 1;
        if state.full || state.cramped {
            return false;
        }
        if let Some(spare) = state.spares.iter().position(|spare| *spare == segment) {
            state.spares.remove(spare);
            state.unneeded.push_back(segment);
            self.keep.notify_one();
            return true;
        }
        state.book.give_up(segment);
        // The votes are in the checkpoints that a segment begins with, and a log that is idle would begin none.
        if state.refused.is_none() && !mistake!("scrub.segment_stays_until_it_is_full") {
            let mut batch = Gathering { begins_segment: true, ..Gathering::new(0) };
            batch.dones.push(Box::new(|_| {}));
            state.queue.push_back(batch);
            self.wake.notify_one();
        }
        true
    }
}
