//! The state hashes that a status shows. Hashing blocks the node, so it is limited in size and rate.

use std::sync::Mutex;

use stakehold_raft::{host::Group, replica::Replica};

use crate::{
    domain::cell::Cell,
    shell::replica::{CellReplica, ExchangeMachine},
};

/// Wallets, references or tokens above which the digest is omitted. This many take about 10 ms to hash.
const ENTRIES_MAX: u64 = 20_000;
const ENTRIES_PER_MARKET: u64 = 20;
/// Minimum time between two hashes of a cell, so that polling the status cannot slow a busy cell down.
const INTERVAL_MS: u64 = 1_000;

/// A cell's latest digest, as (log index, monotonic milliseconds, digest).
#[derive(Default)]
pub struct DigestCache(Mutex<Option<(u64, u64, String)>>);

impl DigestCache {
    /// The cell's digest at entry `applied`, or an empty string beyond the limits.
    pub fn of_cell(&self, replica: &CellReplica, applied: u64) -> String {
        let (wallets, markets, references) = replica.read(Cell::sizes);
        if wallets + references + ENTRIES_PER_MARKET * markets > ENTRIES_MAX {
            return String::new();
        }
        self.at(applied, replica.monotonic_ms(), || hash(&replica.group))
    }

    fn at(&self, applied: u64, now_ms: u64, hash: impl FnOnce() -> String) -> String {
        let mut last = self.0.lock().expect("the digest lock is not poisoned");
        match &*last {
            Some((index, _, digest)) if *index == applied => digest.clone(),
            Some((_, at_ms, _)) if now_ms < at_ms + INTERVAL_MS => String::new(),
            _ => last.insert((applied, now_ms, hash())).2.clone(),
        }
    }
}

pub fn of_meta(meta: &Group<ExchangeMachine>) -> String {
    let records = meta.read(|replica| replica.machine().meta().count());
    if records > ENTRIES_MAX { String::new() } else { hash(meta) }
}

/// The first eight bytes of the state's hash, in hexadecimal.
fn hash(group: &Group<ExchangeMachine>) -> String {
    group.read(Replica::digest).iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_is_hashed_once_per_entry_and_at_most_once_per_interval() {
        let (cache, mut count) = (DigestCache::default(), 0);
        let mut at = |applied, now_ms| {
            cache.at(applied, now_ms, || {
                count += 1;
                format!("{count}")
            })
        };
        assert_eq!(at(7, 5_000), "1");
        assert_eq!(at(7, 5_001), "1");
        assert_eq!(at(8, 5_999), "", "too early");
        assert_eq!(at(7, 5_999), "1");
        assert_eq!(at(8, 6_000), "2");
        assert_eq!(at(8, 60_000), "2");
    }
}
