//! Lists the keys of a store in order, in bounded steps: a merge sort that first sorts runs and then merges them.

use std::{cmp::Reverse, collections::BinaryHeap};

use serde::{Deserialize, Serialize};

use super::references::{Key, References};
use crate::domain::types::AccountId;

/// A run has this many times the keys that a step returns. Sorting a key costs much less than filing its verdict.
const RUN_STEPS: usize = 8;

/// A [`Key`], ordered as the refusals' index is: by account, then by the hash's little-endian bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SortKey(pub(super) AccountId, pub(super) [u8; 16]);

impl From<Key> for SortKey {
    fn from(key: Key) -> Self {
        Self(key.account, key.hash.to_le_bytes())
    }
}

impl From<SortKey> for Key {
    fn from(SortKey(account, hash): SortKey) -> Self {
        Self { account, hash: u128::from_le_bytes(hash) }
    }
}

/// The progress of the sort. The store must not change while it runs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Sorter {
    /// Number of the list's entries that have been put into runs.
    sorted: usize,
    /// Positions in the list that are still to be returned, by descending key.
    runs: Vec<Vec<u32>>,
    last: Option<SortKey>,
}

impl Sorter {
    /// The next `count` keys, or fewer at the end. `None` while runs are being sorted.
    pub fn step(&mut self, store: &References, count: usize) -> Option<Vec<SortKey>> {
        let key_at = |position: &u32| SortKey::from(store.list.key(*position));
        let end = store.list.len().min(self.sorted + RUN_STEPS * count);
        if self.sorted < end {
            let mut run: Vec<u32> = (self.sorted as u32..end as u32).collect();
            run.sort_by_cached_key(|position| Reverse(key_at(position)));
            self.runs.push(run);
            self.sorted = end;
        }
        if end < store.list.len() {
            return None;
        }
        // The refusals are sorted already, and count as one more run.
        let refusals = store.refusals.keys_after(self.last).take(count).map(|key| Reverse((key, None)));
        let head = |number: usize, run: &[u32]| Some(Reverse((key_at(run.last()?), Some(number))));
        let heads = self.runs.iter().enumerate().filter_map(|(number, run)| head(number, run));
        let mut heads: BinaryHeap<_> = heads.chain(refusals).collect();
        let mut keys = Vec::new();
        while keys.len() < count
            && let Some(Reverse((key, run))) = heads.pop()
        {
            keys.push(key);
            self.last = Some(key);
            if let Some(number) = run {
                self.runs[number].pop();
                heads.extend(head(number, &self.runs[number]));
            }
        }
        Some(keys)
    }
}
