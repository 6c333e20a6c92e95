//! The state hashes that a status shows.
//!
//! Hashing shares the node's working thread with the bets. It therefore runs in short slices, and gives a cell up as
//! soon as it applies another entry: a hash is only shown for the latest one.

use std::collections::BTreeMap;

use stakehold_raft::{CellId, machine::Chunks, replica::Replica, seam::Clock};

use super::REPORT_TIMEOUT_MS;
use crate::{
    domain::cell::Cell,
    shell::replica::{ExchangeHost, LocalCells},
};

/// Wallets, references or tokens above which the digest is omitted. This many take about 10 ms to hash.
const ENTRIES_MAX: u64 = 20_000;
const ENTRIES_PER_MARKET: u64 = 20;
/// Minimum time between two attempts to hash a cell, so that polling the status cannot slow a busy cell down.
const INTERVAL_MS: u64 = 1_000;
/// Other tasks run after the first chunk that ends later than this.
const SLICE_NS: u64 = 250_000;
/// The cells that remain after this time are left to the next report.
const BUDGET_NS: u64 = REPORT_TIMEOUT_MS / 2 * 1_000_000;

#[derive(Default)]
pub struct Digests {
    /// Each cell's latest digest, with its log index.
    latest: BTreeMap<CellId, (u64, [u8; 32])>,
    /// The monotonic time of each cell's latest attempt.
    begun_ms: BTreeMap<CellId, u64>,
}

impl Digests {
    /// The first eight bytes of the cell's hash at entry `applied` in hexadecimal, or an empty string.
    pub fn at(&self, cell: CellId, applied: u64) -> String {
        let current = self.latest.get(&cell).filter(|(index, _)| *index == applied);
        current.iter().map(|(_, digest)| hex::encode(&digest[..8])).collect()
    }

    /// Hashes the small cells that have changed since their last hash and are now at rest.
    pub async fn refresh(&mut self, host: &ExchangeHost, replicas: &LocalCells, mut pacer: Pacer<'_>) {
        self.refresh_meta(host);
        let cells: Vec<_> = replicas.iter().map(|replica| (replica.group.status().applied, replica)).collect();
        for (applied, replica) in cells {
            let at_rest = || replica.group.status().applied == applied;
            let (wallets, markets, references) = replica.read(Cell::sizes);
            let is_small = wallets + references + ENTRIES_PER_MARKET * markets <= ENTRIES_MAX;
            if is_small && pacer.has_time() && at_rest() && self.begin(replica.id, applied, replica.monotonic_ms()) {
                let frozen = replica.group.read(Replica::freeze);
                if let Some(digest) = hash(frozen.snapshot(), &mut pacer, at_rest).await {
                    self.latest.insert(replica.id, (applied, digest));
                }
            }
        }
    }

    /// The meta cell is a single chunk, and rarely changes.
    fn refresh_meta(&mut self, host: &ExchangeHost) {
        let Some(meta) = host.cell(CellId::META) else { return };
        let applied = meta.status().applied;
        if !self.has(CellId::META, applied) && meta.read(|replica| replica.machine().meta().count()) <= ENTRIES_MAX {
            self.latest.insert(CellId::META, (applied, meta.read(Replica::digest)));
        }
    }

    fn has(&self, cell: CellId, applied: u64) -> bool {
        self.latest.get(&cell).is_some_and(|(index, _)| *index == applied)
    }

    /// Records an attempt if one is due.
    fn begin(&mut self, cell: CellId, applied: u64, now_ms: u64) -> bool {
        let is_due = !self.has(cell, applied) && self.begun_ms.get(&cell).is_none_or(|at| now_ms >= at + INTERVAL_MS);
        if is_due {
            self.begun_ms.insert(cell, now_ms);
        }
        is_due
    }
}

/// Divides the hashing for one report into slices.
pub struct Pacer<'a> {
    clock: &'a dyn Clock,
    slice_end_ns: u64,
    end_ns: u64,
}

impl<'a> Pacer<'a> {
    pub fn new(clock: &'a dyn Clock) -> Self {
        let now = clock.monotonic_ns();
        Self { clock, slice_end_ns: now + SLICE_NS, end_ns: now + BUDGET_NS }
    }

    fn has_time(&self) -> bool {
        self.clock.monotonic_ns() < self.end_ns
    }

    /// Lets other tasks run if the slice is over, and returns whether it did.
    async fn pause(&mut self) -> bool {
        let is_over = self.clock.monotonic_ns() >= self.slice_end_ns;
        if is_over {
            tokio::task::yield_now().await;
            self.slice_end_ns = self.clock.monotonic_ns() + SLICE_NS;
        }
        is_over
    }
}

/// Computes [`Replica::digest`] from a snapshot, whose first chunk is the replica's head.
async fn hash(mut snapshot: Chunks<'_>, pacer: &mut Pacer<'_>, at_rest: impl Fn() -> bool) -> Option<[u8; 32]> {
    let (head, mut machine) = (snapshot.next()?, blake3::Hasher::new());
    for chunk in snapshot {
        machine.update(&chunk);
        if pacer.pause().await && !(pacer.has_time() && at_rest()) {
            return None;
        }
    }
    Some(blake3::Hasher::new().update(&head).update(machine.finalize().as_bytes()).finalize().into())
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use stakehold_raft::Cells;

    use super::*;

    const CELL: CellId = CellId(0);

    /// Advances with each reading.
    struct Ticking {
        now_ns: AtomicU64,
        step_ns: u64,
    }

    impl Clock for Ticking {
        fn now_ms(&self) -> u64 {
            self.monotonic_ns() / 1_000_000
        }

        fn monotonic_ns(&self) -> u64 {
            self.now_ns.fetch_add(self.step_ns, Ordering::Relaxed)
        }
    }

    #[tokio::test]
    async fn hashing_yields_to_other_tasks_and_ends_with_a_change_or_its_budget() {
        let replica = Replica::new(CELL, Cell::new(CELL, Cells::new(1).unwrap()));
        for (step_ns, changes, expected) in
            [(SLICE_NS / 8, false, Some(replica.digest())), (SLICE_NS / 8, true, None), (BUDGET_NS, false, None)]
        {
            let clock = Ticking { now_ns: AtomicU64::new(0), step_ns };
            let other = tokio::spawn(async {});
            let at_rest = || !(changes && other.is_finished());
            assert_eq!(hash(replica.freeze().snapshot(), &mut Pacer::new(&clock), at_rest).await, expected);
        }
    }

    #[test]
    fn a_state_is_hashed_once_per_entry_and_at_most_once_per_interval() {
        let mut digests = Digests::default();
        assert!(digests.begin(CELL, 7, 5_000));
        digests.latest.insert(CELL, (7, [0xab; 32]));
        assert_eq!([7, 8].map(|applied| digests.at(CELL, applied)), ["abababababababab", ""]);
        assert!(!digests.begin(CELL, 8, 5_999));
        assert!(!digests.begin(CELL, 7, 6_000));
        assert!(digests.begin(CELL, 8, 6_000));
        assert!(digests.begin(CELL, 8, 7_000), "an abandoned attempt is repeated");
    }
}
