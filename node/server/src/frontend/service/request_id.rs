//! Generates ids for requests that arrive without one.

use std::sync::atomic::{AtomicU64, Ordering};

/// Generates ids as a bijection of a counter with a random start. They are unique on this node and almost certainly
/// across nodes, without drawing randomness per request.
#[derive(Debug)]
pub struct Ids {
    start: u64,
    count: AtomicU64,
}

impl Ids {
    pub fn new(start: u64) -> Self {
        Self { start, count: AtomicU64::new(0) }
    }

    pub fn next(&self) -> u64 {
        let n = self.start.wrapping_add(self.count.fetch_add(1, Ordering::Relaxed));
        // The finaliser of splitmix64, which is a bijection.
        let n = (n ^ (n >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let n = (n ^ (n >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        n ^ (n >> 31)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_unique() {
        let ids = Ids::new(7);
        let given: std::collections::BTreeSet<u64> = (0..1_000).map(|_| ids.next()).collect();
        assert_eq!(given.len(), 1_000);
    }
}
