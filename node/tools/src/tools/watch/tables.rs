//! Containers with bounded memory. They are ordered, so the same events always leave the same state.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::RangeInclusive,
};

use serde::{Deserialize, Serialize};

/// A map that knows when each entry last changed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Table<K: Ord, V>(BTreeMap<K, (u64, V)>);

/// What [`Table::trim`] keeps.
#[derive(Debug)]
pub struct Trim {
    pub now: u64,
    pub entries_max: usize,
    /// Whether to look for expired entries, which takes a pass over each table.
    pub expires: bool,
    /// Counts the entries that were dropped before their time.
    pub evicted: u64,
}

impl<K: Ord, V> Default for Table<K, V> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord + Copy, V> Table<K, V> {
    /// The entry, created if it is missing, and marked as changed.
    pub fn touch(&mut self, key: K, at: u64) -> &mut V
    where
        V: Default,
    {
        let (changed, value) = self.0.entry(key).or_default();
        *changed = at.max(*changed);
        value
    }

    /// Whether the key is new.
    pub fn insert(&mut self, key: K, at: u64, value: V) -> bool {
        self.0.insert(key, (at, value)).is_none()
    }

    pub fn get(&self, key: K) -> Option<&V> {
        self.0.get(&key).map(|(_, value)| value)
    }

    pub fn get_mut(&mut self, key: K) -> Option<&mut V> {
        self.0.get_mut(&key).map(|(_, value)| value)
    }

    pub fn remove(&mut self, key: K) -> Option<V> {
        self.0.remove(&key).map(|(_, value)| value)
    }

    pub fn range(&self, keys: RangeInclusive<K>) -> impl Iterator<Item = (K, &V)> {
        self.0.range(keys).map(|(key, (_, value))| (*key, value))
    }

    pub fn range_mut(&mut self, keys: RangeInclusive<K>) -> impl Iterator<Item = &mut V> {
        self.0.range_mut(keys).map(|(_, (_, value))| value)
    }

    pub fn remove_range(&mut self, keys: RangeInclusive<K>) {
        self.0.extract_if(keys, |_, _| true).for_each(drop);
    }

    pub fn map<L: Ord, W>(self, change: impl Fn(K, V) -> (L, W)) -> Table<L, W> {
        let entries = self.0.into_iter().map(|(key, (changed, value))| (changed, change(key, value)));
        Table(entries.map(|(changed, (key, value))| (key, (changed, value))).collect())
    }

    pub fn retain(&mut self, keep: impl Fn(&V) -> bool) {
        self.0.retain(|_, (_, value)| keep(value));
    }

    /// Drops the entries that have not changed for `life_ms`. A table over its limit also loses its oldest eighth.
    pub fn trim(&mut self, life_ms: u64, trim: &mut Trim) {
        if trim.expires {
            let oldest = trim.now.saturating_sub(life_ms);
            self.0.retain(|_, (changed, _)| *changed >= oldest);
        }
        if self.0.len() > trim.entries_max {
            let excess = self.0.len() - trim.entries_max + trim.entries_max / 8;
            let mut ages: Vec<(u64, K)> = self.0.iter().map(|(key, (changed, _))| (*changed, *key)).collect();
            ages.select_nth_unstable(excess - 1);
            for (_, key) in &ages[..excess] {
                self.0.remove(key);
            }
            trim.evicted += excess as u64;
        }
    }
}

/// A sum over the last `SPAN_MS`, in buckets of `STEP_MS`. The oldest bucket counts whole. Amounts may come late.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Rolling<const SPAN_MS: u64, const STEP_MS: u64>(Vec<(u64, f64)>);

impl<const SPAN_MS: u64, const STEP_MS: u64> Rolling<SPAN_MS, STEP_MS> {
    pub fn add(&mut self, at: u64, amount: f64) {
        match self.0.binary_search_by_key(&(at / STEP_MS), |(bucket, _)| *bucket) {
            Ok(index) => self.0[index].1 += amount,
            Err(index) => {
                self.0.insert(index, (at / STEP_MS, amount));
                let newest = self.0[self.0.len() - 1].0;
                self.0.retain(|(bucket, _)| bucket + SPAN_MS / STEP_MS >= newest);
            }
        }
    }

    /// Takes out amounts that were added to both.
    pub fn subtract(&mut self, part: &Self) {
        for (bucket, amount) in &mut self.0 {
            *amount -= part.0.iter().find(|(other, _)| other == bucket).map_or(0.0, |(_, part)| part.min(*amount));
        }
    }

    pub fn sum(&self, now: u64) -> f64 {
        let recent = self.0.iter().filter(|(bucket, _)| bucket + SPAN_MS / STEP_MS >= now / STEP_MS);
        recent.fold(0.0, |sum, (_, amount)| sum + amount)
    }
}

/// Appends to a queue that keeps the last `length` values.
pub fn push_bounded<T>(queue: &mut VecDeque<T>, value: T, length: usize) {
    queue.push_back(value);
    while queue.len() > length {
        queue.pop_front();
    }
}

/// The value below which `share` of the values lie, or 0 if there are none.
pub fn quantile(values: impl IntoIterator<Item = f64>, share: f64) -> f64 {
    let mut values: Vec<f64> = values.into_iter().collect();
    let Some(last) = values.len().checked_sub(1) else { return 0.0 };
    let index = last.min((values.len() as f64 * share) as usize);
    *values.select_nth_unstable_by(index, f64::total_cmp).1
}

/// The median, and the median absolute deviation from it.
pub fn median_and_deviation(values: impl Iterator<Item = f64> + Clone) -> (f64, f64) {
    let median = quantile(values.clone(), 0.5);
    (median, quantile(values.map(|value| (value - median).abs()), 0.5))
}
