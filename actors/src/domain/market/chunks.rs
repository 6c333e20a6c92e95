//! An append-only vector of copy-on-write chunks, used for a market's orders, fills and accounts so that snapshots are
//! cheap.
//!
//! A clone copies the last chunk and one pointer for each other chunk. The next write to a shared chunk copies only
//! that chunk.

use std::{ops::Index, sync::Arc};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::domain::containers::prefetch;

/// Entries per chunk. Balances the cost of copying a chunk against that of cloning a million entries.
const CHUNK: usize = 64;
/// Number of trailing chunk pointers to prefetch.
const RECENT: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Chunks<T> {
    full: Vec<Arc<[T]>>,
    /// The last chunk, empty only if the list is. Most accesses go here, so it is not shared, which saves a cache miss.
    newest: Vec<T>,
}

impl<T> Default for Chunks<T> {
    fn default() -> Self {
        Self { full: Vec::new(), newest: Vec::new() }
    }
}

impl<T> Chunks<T> {
    /// Index of the newest chunk's first entry.
    fn older(&self) -> usize {
        self.full.len() * CHUNK
    }

    pub fn len(&self) -> usize {
        self.older() + self.newest.len()
    }

    pub fn last(&self) -> Option<&T> {
        self.newest.last()
    }

    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.full.iter().flat_map(|chunk| chunk.iter()).chain(&self.newest)
    }

    /// As [`slice::partition_point`].
    pub fn partition_point(&self, before: impl Fn(&T) -> bool) -> usize {
        let chunks = self.full.partition_point(|chunk| before(&chunk[CHUNK - 1]));
        chunks * CHUNK + self.full.get(chunks).map_or(&*self.newest, Arc::as_ref).partition_point(before)
    }

    /// Binary search in a list sorted by `by`.
    pub fn find_sorted<K: Ord>(&self, key: &K, by: impl Fn(&T) -> K) -> Option<usize> {
        let at = self.partition_point(|entry| by(entry) < *key);
        (at < self.len() && by(&self[at]) == *key).then_some(at)
    }

    /// Prefetches an entry for writing.
    pub fn prefetch(&self, at: usize) {
        let chunk = self.full.get(at / CHUNK).inspect(|chunk| prefetch::counts(chunk));
        chunk.map_or(&*self.newest, Arc::as_ref).get(at % CHUNK).into_iter().for_each(prefetch::value);
    }

    /// Prefetches the last entry, the space for the next, and the pointers to recent chunks.
    pub fn prefetch_end(&self) {
        self.last().into_iter().for_each(prefetch::value);
        prefetch::end(&self.newest);
        prefetch::value(&self.full[self.full.len().saturating_sub(RECENT)..]);
    }
}

impl<T: Clone> Chunks<T> {
    pub fn push(&mut self, value: T) {
        if self.newest.len() == CHUNK {
            self.full.push(self.newest.drain(..).collect());
        }
        self.newest.push(value);
    }

    /// # Panics
    /// If the index is out of bounds.
    pub fn at_mut(&mut self, at: usize) -> &mut T {
        match at.checked_sub(self.older()) {
            Some(within) => &mut self.newest[within],
            None => &mut Arc::make_mut(&mut self.full[at / CHUNK])[at % CHUNK],
        }
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.full.iter_mut().flat_map(|chunk| Arc::make_mut(chunk).iter_mut()).chain(&mut self.newest)
    }
}

impl<T> Index<usize> for Chunks<T> {
    type Output = T;
    fn index(&self, at: usize) -> &T {
        match at.checked_sub(self.older()) {
            Some(within) => &self.newest[within],
            None => &self.full[at / CHUNK][at % CHUNK],
        }
    }
}

impl<T: Clone> FromIterator<T> for Chunks<T> {
    fn from_iter<I: IntoIterator<Item = T>>(values: I) -> Self {
        let mut chunks = Self::default();
        values.into_iter().for_each(|value| chunks.push(value));
        chunks
    }
}

/// Encodes a plain sequence, without chunk boundaries.
impl<T: Serialize> Serialize for Chunks<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeSeq;
        let mut sequence = serializer.serialize_seq(Some(self.len()))?;
        for value in self.iter() {
            sequence.serialize_element(value)?;
        }
        sequence.end()
    }
}

impl<'de, T: Deserialize<'de> + Clone> Deserialize<'de> for Chunks<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Vec::<T>::deserialize(deserializer)?.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clone_keeps_what_the_original_changes_later() {
        let mut list: Chunks<usize> = (0..200).collect();
        let before = list.clone();
        *list.at_mut(70) = 7;
        list.push(200);
        assert_eq!((list[70], before[70], list.len(), before.len()), (7, 70, 201, 200));
        assert_eq!(list.iter_mut().map(|n| *n).sum::<usize>(), (0..=200).sum::<usize>() - 63);
        assert!(Arc::ptr_eq(&Chunks::clone(&list).full[0], &list.full[0]));
    }

    #[test]
    fn entries_are_found_by_place_and_by_key() {
        for len in [0, 1, 63, 64, 65, 128, 200] {
            let list: Chunks<usize> = (0..len).map(|n| 2 * n).collect();
            assert_eq!((list.len(), list.last().copied()), (len, len.checked_sub(1).map(|n| 2 * n)));
            for key in 0..2 * len + 2 {
                let expected = (key % 2 == 0 && key / 2 < len).then_some(key / 2);
                assert_eq!(list.find_sorted(&key, |&n| n), expected, "{key} of {len}");
            }
            assert_eq!(list.iter().count(), len);
            let bytes = postcard::to_vec(&list).unwrap();
            assert_eq!(bytes, postcard::to_vec(&list.iter().collect::<Vec<_>>()).unwrap());
            assert_eq!(postcard::from_bytes::<Chunks<usize>>(&bytes).unwrap(), list);
        }
    }
}
