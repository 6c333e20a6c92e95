//! Bounds how long a node trusts the tokens in its replica of the meta cell.
//!
//! A replica that is partitioned, halted or unable to write still holds tokens that have since been revoked, while its
//! node may reach the cells that hold money. Hearing from a leader proves nothing, as both may be in a minority. So the
//! node periodically requests the meta cell's commit index, confirmed by a quorum, and gains a lease once its replica
//! has applied that index. The lease counts from the request and outlasts an election.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use stakehold_raft::seam::Clock;

const DURATION_MIN: Duration = Duration::from_secs(5);
const ELECTIONS_MIN: u32 = 10;
/// Renewals per lease duration.
pub const RENEWALS: u32 = 5;

pub fn duration(election_timeout_max: Duration) -> Duration {
    DURATION_MIN.max(election_timeout_max * ELECTIONS_MIN)
}

/// Expires by either clock: the monotonic clock stops while the machine is suspended, and the wall clock can be set
/// back.
pub struct TokenLease {
    clock: Arc<dyn Clock>,
    monotonic_ns: AtomicU64,
    wall_ms: AtomicU64,
}

#[derive(Clone, Copy)]
pub struct Expiry {
    monotonic_ns: u64,
    pub wall_ms: u64,
}

impl TokenLease {
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, monotonic_ns: AtomicU64::new(0), wall_ms: AtomicU64::new(0) }
    }

    pub fn is_valid(&self) -> bool {
        self.clock.monotonic_ns() < self.monotonic_ns.load(Ordering::Acquire)
            && self.clock.now_ms() < self.wall_ms.load(Ordering::Acquire)
    }

    pub fn expiry_after(&self, duration: Duration) -> Expiry {
        Expiry {
            monotonic_ns: self.clock.monotonic_ns() + duration.as_nanos() as u64,
            wall_ms: self.clock.now_ms() + duration.as_millis() as u64,
        }
    }

    pub fn extend(&self, expiry: Expiry) {
        self.monotonic_ns.store(expiry.monotonic_ns, Ordering::Release);
        self.wall_ms.store(expiry.wall_ms, Ordering::Release);
    }
}
