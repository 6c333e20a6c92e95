//! A copy-on-write map, split into buckets.
//!
//! A clone copies one pointer per bucket, and the next write to a bucket copies only that bucket. A snapshot is
//! therefore cheap to take and can be serialised while the cell keeps applying entries. Each bucket is encoded as an
//! ordered map.

use std::{collections::BTreeMap, mem, sync::Arc};

use serde::{Serialize, Serializer, de::DeserializeOwned, ser::SerializeMap};
use smallvec::SmallVec;
use stakehold_raft::{
    limit,
    plain::{self, ReadError},
};

use super::prefetch;
use crate::domain::types::{AccountId, EventId, MarketId, TicketId};

/// With 64,000 entries a bucket holds about 64, which keeps searches and copies short.
const BUCKETS: usize = 1_024;
/// A run is split at this length. That bounds the entries moved or copied per write, even for adversarial keys.
const RUN_MAX: usize = 256;
/// Buckets in one chunk of a snapshot.
const BUCKETS_PER_CHUNK: usize = 64;
/// The encoding of an empty bucket: its length.
const EMPTY: u8 = 0;

/// A key that selects its bucket. The result is taken modulo the number of buckets.
pub trait Keyed: Ord + Copy {
    fn bucket(&self) -> usize;
}

impl Keyed for MarketId {
    fn bucket(&self) -> usize {
        // The markets of one cell are 1,024 apart.
        (self.0 ^ (self.0 >> 10)) as usize
    }
}

impl Keyed for EventId {
    fn bucket(&self) -> usize {
        self.0 as usize
    }
}

impl Keyed for AccountId {
    fn bucket(&self) -> usize {
        self.0 as usize
    }
}

impl Keyed for TicketId {
    fn bucket(&self) -> usize {
        self.0 as usize
    }
}

#[derive(Clone, Debug)]
pub struct Buckets<K, V> {
    /// Ends at the last bucket that was ever used, so that a small map is cheap to clone, encode and iterate.
    buckets: Vec<Bucket<K, V>>,
    len: u64,
}

/// Non-empty runs in key order.
#[derive(Clone, Debug)]
struct Bucket<K, V>(SmallVec<Arc<Run<K, V>>, 1>);

/// Parallel arrays keep the searched keys contiguous, so that they can be [prefetched](prefetch) at once.
#[derive(Clone, Debug)]
struct Run<K, V> {
    /// Sorted.
    keys: Vec<K>,
    values: Vec<V>,
}

impl<K: Ord + Clone, V: Clone> Bucket<K, V> {
    /// Index of the run that holds or would hold `key`.
    fn run_of(&self, key: &K) -> usize {
        self.0.get(1..).map_or(0, |later| later.partition_point(|run| run.keys[0] <= *key))
    }

    fn get(&self, key: &K) -> Option<&V> {
        let run = self.0.get(self.run_of(key))?;
        run.values.get(run.keys.binary_search(key).ok()?)
    }

    fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let place = self.run_of(key);
        let run = self.0.get_mut(place)?;
        let at = run.keys.binary_search(key).ok()?;
        Arc::make_mut(run).values.get_mut(at)
    }

    fn insert(&mut self, key: K, value: V) -> Option<V> {
        let place = self.run_of(&key);
        let Some(run) = self.0.get_mut(place) else {
            self.0.push(Arc::new(Run { keys: vec![key], values: vec![value] }));
            return None;
        };
        let Run { keys, values } = Arc::make_mut(run);
        let at = match keys.binary_search(&key) {
            Ok(at) => return Some(mem::replace(&mut values[at], value)),
            Err(at) => at,
        };
        keys.insert(at, key);
        values.insert(at, value);
        if keys.len() == limit!(RUN_MAX, miniature = 2) {
            let half = keys.len() / 2;
            let upper = Run { keys: keys.split_off(half), values: values.split_off(half) };
            // With ascending keys the lower half never grows again.
            values.shrink_to_fit();
            self.0.insert(place + 1, Arc::new(upper));
        }
        None
    }

    fn remove(&mut self, key: &K) -> Option<V> {
        let place = self.run_of(key);
        let run = self.0.get_mut(place)?;
        let at = run.keys.binary_search(key).ok()?;
        let Run { keys, values } = Arc::make_mut(run);
        keys.remove(at);
        let value = values.remove(at);
        if keys.is_empty() {
            self.0.remove(place);
        }
        Some(value)
    }

    /// The entries with a greater key, or all for `None`.
    fn after(&self, key: Option<K>) -> impl Iterator<Item = (&K, &V)> {
        let first = key.as_ref().map_or(0, |key| self.run_of(key));
        self.0[first..].iter().flat_map(move |run| {
            let before = key.as_ref().map_or(0, |key| run.keys.partition_point(|other| other <= key));
            run.keys[before..].iter().zip(&run.values[before..])
        })
    }
}

impl<K: Serialize, V: Serialize> Serialize for Bucket<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.0.iter().map(|run| run.keys.len()).sum()))?;
        for (key, value) in self.0.iter().flat_map(|run| run.keys.iter().zip(&run.values)) {
            map.serialize_entry(key, value)?;
        }
        map.end()
    }
}

impl<K, V> Default for Buckets<K, V> {
    fn default() -> Self {
        Self { buckets: Vec::new(), len: 0 }
    }
}

impl<K: Keyed, V: Clone> Buckets<K, V> {
    pub fn get(&self, key: &K) -> Option<&V> {
        self.buckets.get(key.bucket() % BUCKETS)?.get(key)
    }

    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.buckets.get_mut(key.bucket() % BUCKETS)?.get_mut(key)
    }

    /// Returns the previous value, if any.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let place = key.bucket() % BUCKETS;
        if self.buckets.len() <= place {
            self.buckets.resize_with(place + 1, || Bucket(SmallVec::new()));
        }
        let before = self.buckets[place].insert(key, value);
        self.len += u64::from(before.is_none());
        before
    }

    pub(crate) fn get_or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        if self.get(&key).is_none() {
            self.insert(key, V::default());
        }
        self.get_mut(&key).expect("inserted above")
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let value = self.buckets.get_mut(key.bucket() % BUCKETS)?.remove(key)?;
        self.len -= 1;
        Some(value)
    }

    /// Prefetches, by depth, the key's bucket, its run, the run's keys and the value.
    pub(crate) fn prefetch(&self, key: &K, depth: u8) {
        let Some(bucket) = self.buckets.get(key.bucket() % BUCKETS) else { return };
        let run = || bucket.0.get(bucket.run_of(key)).into_iter();
        match depth {
            0 => prefetch::value(bucket),
            1 => run().for_each(prefetch::shared),
            2 => run().for_each(|run| prefetch::value(&*run.keys)),
            _ => bucket.get(key).into_iter().for_each(prefetch::value),
        }
    }

    pub fn count(&self) -> u64 {
        self.len
    }

    /// Iterates in an order that is unsorted but the same on every replica.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.buckets.iter().flat_map(|bucket| bucket.after(None))
    }

    /// The entries with a greater key, or all for `None`, in key order. This k-way merge visits each bucket once, and
    /// once more per entry taken from it.
    pub fn after(&self, key: Option<K>) -> impl Iterator<Item = (&K, &V)> {
        let first = self.buckets.iter().filter_map(|bucket| {
            let mut rest = bucket.after(key);
            rest.next().map(|(key, value)| (key, (value, rest)))
        });
        // Each bucket's next entry, and an iterator over the rest.
        let mut next: BTreeMap<&K, _> = first.collect();
        std::iter::from_fn(move || {
            let (key, (value, mut rest)) = next.pop_first()?;
            next.extend(rest.next().map(|(key, value)| (key, (value, rest))));
            Some((key, value))
        })
    }
}

impl<K: Serialize + DeserializeOwned + Keyed, V: Serialize + DeserializeOwned + Clone> Buckets<K, V> {
    /// Encodes the map, several buckets per chunk.
    pub fn chunks(&self) -> impl Iterator<Item = Vec<u8>> + Send
    where
        K: Send + Sync,
        V: Send + Sync,
    {
        let mut kept = self.buckets.chunks(BUCKETS_PER_CHUNK);
        (0..BUCKETS / BUCKETS_PER_CHUNK).map(move |_| {
            let buckets = kept.next().unwrap_or_default();
            let mut bytes =
                buckets.iter().fold(Vec::with_capacity(BUCKETS_PER_CHUNK), |bytes, bucket| plain::write(bucket, bytes));
            bytes.resize(bytes.len() + BUCKETS_PER_CHUNK - buckets.len(), EMPTY);
            bytes
        })
    }

    /// Decodes the output of [`chunks`](Self::chunks) and advances `bytes` past it.
    pub fn read(bytes: &mut &[u8]) -> Result<Self, ReadError> {
        let mut read = Self::default();
        for _ in 0..BUCKETS {
            let (entries, rest) = postcard::take_from_bytes::<Vec<(K, V)>>(bytes)?;
            *bytes = rest;
            for (key, value) in entries {
                read.insert(key, value);
            }
        }
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Keyed for u64 {
        fn bucket(&self) -> usize {
            *self as usize
        }
    }

    #[test]
    fn entries_after_a_key_are_sorted() {
        let keys: Vec<u64> = (1..=60).map(|n| n * n * 37).collect();
        let mut map = Buckets::default();
        for key in keys.iter().rev() {
            map.insert(*key, ());
        }
        let after = |key| map.after(key).map(|(key, ())| *key).collect::<Vec<u64>>();
        assert_eq!(after(None), keys);
        for (at, key) in keys.iter().enumerate() {
            assert_eq!((after(Some(key - 1)), after(Some(*key))), (keys[at..].to_vec(), keys[at + 1..].to_vec()));
        }
    }

    #[test]
    fn keys_that_all_belong_in_one_bucket_are_kept_in_short_runs() {
        let (mut map, mut plain) = (Buckets::default(), BTreeMap::new());
        for n in 0..3_000_u64 {
            let key = n * 733 % 2_003 * BUCKETS as u64;
            assert_eq!(map.insert(key, n), plain.insert(key, n));
        }
        assert!(map.buckets[0].0.iter().all(|run| (1..RUN_MAX).contains(&run.keys.len())));
        assert_eq!(map.count(), plain.len() as u64);
        for (key, value) in &plain {
            assert_eq!((map.get(key), map.get(&(key + 1))), (Some(value), None));
            assert_eq!(map.get_mut(key).copied(), Some(*value));
            assert!(map.after(Some(*key)).take(3).eq(plain.range(key + 1..).take(3)));
        }
        let bytes: Vec<u8> = map.chunks().flatten().collect();
        assert!(bytes.starts_with(&postcard::to_vec(&plain).unwrap()));
        assert!(Buckets::<u64, u64>::read(&mut &bytes[..]).unwrap().iter().eq(&plain));
    }

    #[test]
    fn all_buckets_are_written_however_few_are_kept() {
        for keys in [&[][..], &[0], &[63], &[64, 3], &[1_023], &[1_024, 700]] {
            let (mut map, mut plain) = (Buckets::default(), vec![BTreeMap::new(); BUCKETS]);
            for key in keys {
                assert_eq!((map.get(key).copied(), map.get_mut(key)), (None, None));
                map.insert(*key, 7_u8);
                plain[u64::bucket(key) % BUCKETS].insert(*key, 7_u8);
            }
            let written: Vec<Vec<u8>> = plain.iter().map(|bucket| postcard::to_vec(bucket).unwrap()).collect();
            assert!(map.chunks().eq(written.chunks(BUCKETS_PER_CHUNK).map(<[_]>::concat)), "{keys:?}");
        }
    }

    #[test]
    fn a_copy_does_not_see_later_changes_and_survives_writing() {
        let mut map = Buckets::default();
        for n in 0..1000_u64 {
            map.insert(n, n);
        }
        let copy = map.clone();
        map.insert(5, 0);
        assert_eq!((copy.get(&5), map.get(&5), copy.count()), (Some(&5), Some(&0), 1000));
        let mut bytes = Vec::new();
        bytes.extend(copy.chunks().flatten());
        let mut rest = &bytes[..];
        let read = Buckets::<u64, u64>::read(&mut rest).unwrap();
        assert!(rest.is_empty());
        assert_eq!(read.iter().collect::<Vec<_>>(), copy.iter().collect::<Vec<_>>());
        assert_eq!(read.count(), 1000);
    }
}
