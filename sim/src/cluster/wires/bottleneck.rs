//! One direction of a bandwidth-limited link. Frames queue for it, and stay queued even if their sender times out.
//!
//! As in the real mesh, Raft has priority over requests, and bulk data has its own connection, which gets half of the
//! bandwidth under contention. The parent module adds latency and loss.

use std::{collections::VecDeque, num::NonZeroU32};

use stakehold_raft::seam::Class;

use super::Flight;

#[derive(Debug)]
pub(super) struct Bottleneck {
    /// Which is bytes in a millisecond.
    kb_per_s: NonZeroU32,
    /// By class, with how many bytes of each are not through yet.
    waiting: [VecDeque<(Flight, usize)>; Class::ALL.len()],
    /// When the next packet can leave, in virtual microseconds.
    free_at: u64,
    bulks_turn: bool,
}

impl Bottleneck {
    pub fn new(kb_per_s: NonZeroU32) -> Self {
        Self { kb_per_s, waiting: Default::default(), free_at: 0, bulks_turn: false }
    }

    pub fn push(&mut self, now: u64, flight: Flight) {
        if self.is_empty() {
            self.free_at = self.free_at.max(now);
        }
        let bytes = flight.frame.len();
        self.waiting[flight.class as usize].push_back((flight, bytes));
    }

    /// The next frame whose last packet has begun to leave by `now`, and when it has left.
    pub fn pop(&mut self, now: u64) -> Option<(u64, Flight)> {
        use Class::*;
        while self.free_at <= now {
            let order = if self.bulks_turn { [Bulk, Raft, Request] } else { [Raft, Request, Bulk] };
            let class = order.into_iter().find(|class| !self.waiting[*class as usize].is_empty())?;
            let waiting = &mut self.waiting[class as usize];
            let (_, left) = waiting.front_mut()?;
            // A millisecond's worth. Links are as much thinner here as loads are smaller: a real packet would hold up
            // heartbeats as it does on no real link.
            let bytes = (self.kb_per_s.get() as usize).min(*left);
            *left -= bytes;
            self.free_at += (bytes as u64 * 1_000).div_ceil(self.kb_per_s.get().into());
            self.bulks_turn = class != Bulk;
            if let Some((flight, _)) = waiting.pop_front_if(|(_, left)| *left == 0) {
                return Some((self.free_at, flight));
            }
        }
        None
    }

    /// Takes out what waits of a class: its connection is gone.
    pub fn drain(&mut self, class: Class) -> impl Iterator<Item = Flight> {
        self.waiting[class as usize].drain(..).map(|(flight, _)| flight)
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.iter().all(VecDeque::is_empty)
    }
}
