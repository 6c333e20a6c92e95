//! A copy-on-write hash index from keys to positions in an append-only list.
//!
//! A clone copies one pointer per page, and the next write to a page copies only that page. The index grows by linear
//! hashing, one page split at a time, so no insert pays for a full rehash. Pages use linear probing.
//!
//! The index is never serialised, but rebuilt from the list on restore. Its internal order must not be observable.

use std::{collections::BTreeMap, iter, sync::Arc};

use stakehold_raft::reached;

use super::prefetch;

/// Average number of keys per page above which a page is split.
const KEYS_PER_PAGE: usize = 32;
/// Maximum keys per page, which bounds the probe length. Only adversarial keys reach it.
const KEYS_PER_PAGE_MAX: usize = 4 * KEYS_PER_PAGE;
/// Minimum number of slots per page.
const SLOTS_MIN: usize = 8;
/// Hash bits from this one up select the first slot to probe. Lower bits select the page.
const SLOT_SHIFT: u32 = 20;

/// A key of an index.
pub(crate) trait Hashed: Ord + Copy {
    /// An unkeyed hash: a client can compute it and choose colliding keys.
    fn hash(&self) -> u64;
}

#[derive(Clone, Debug)]
pub(crate) struct Index<K> {
    pages: Vec<Page>,
    count: usize,
    /// Keys whose page was full. A tree is slower, but immune to collisions.
    overflow: Option<Arc<BTreeMap<K, u32>>>,
}

impl<K> Default for Index<K> {
    fn default() -> Self {
        Self { pages: Vec::new(), count: 0, overflow: None }
    }
}

#[derive(Clone, Debug)]
struct Page {
    /// 0 if empty, otherwise `hash << 32 | (position + 1)`. At least one slot is always empty.
    slots: Arc<[u64]>,
    filled: usize,
}

impl Page {
    fn of(slots: usize) -> Self {
        Self { slots: iter::repeat_n(0, slots).collect(), filled: 0 }
    }

    /// A page for `keys` keys with spare capacity, since growing rehashes the page.
    fn with_capacity(keys: usize) -> Self {
        Self::of((keys * 2).next_power_of_two().max(SLOTS_MIN))
    }

    fn put(&mut self, slot: u64) {
        if (self.filled + 1) * 4 > self.slots.len() * 3 {
            let mut larger = Page::of(self.slots.len() * 2);
            self.slots.iter().filter(|slot| **slot != 0).for_each(|slot| larger.put(*slot));
            *self = larger;
        }
        let mut at = self.first(hash_of(slot));
        let slots = Arc::make_mut(&mut self.slots);
        let mask = slots.len() - 1;
        while slots[at] != 0 {
            at = (at + 1) & mask;
        }
        slots[at] = slot;
        self.filled += 1;
    }

    /// The first slot to probe.
    fn first(&self, hash: u32) -> usize {
        hash as usize >> SLOT_SHIFT & (self.slots.len() - 1)
    }

    fn find(&self, hash: u32, is: impl Fn(u32) -> bool) -> Option<u32> {
        let (slots, mut at) = (&*self.slots, self.first(hash));
        while slots[at] != 0 {
            let number = slots[at] as u32 - 1;
            if hash_of(slots[at]) == hash && is(number) {
                return Some(number);
            }
            at = (at + 1) & (slots.len() - 1);
        }
        None
    }
}

fn hash_of(slot: u64) -> u32 {
    (slot >> 32) as u32
}

/// Fibonacci hashing: spreads the low bits, in which sequential ids differ, over the whole result.
fn mixed(key: &impl Hashed) -> u32 {
    (key.hash().wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as u32
}

impl<K: Hashed> Index<K> {
    /// Returns the key's position. Pages store no keys, so `is` must check whether a candidate position holds this key.
    pub fn find(&self, key: &K, is: impl Fn(u32) -> bool) -> Option<u32> {
        let hash = mixed(key);
        self.page_of(hash)?.find(hash, is).or_else(|| self.overflow.as_ref()?.get(key).copied())
    }

    /// Adds a key that is not in the index yet.
    pub fn insert(&mut self, key: K, number: u32) {
        let hash = mixed(&key);
        if self.page_of(hash).is_some_and(|page| page.filled >= KEYS_PER_PAGE_MAX) {
            Arc::make_mut(self.overflow.get_or_insert_default()).insert(key, number);
            return;
        }
        self.count += 1;
        if self.count > self.pages.len() * KEYS_PER_PAGE {
            self.split();
        }
        let pages = self.pages.len();
        let page = page(hash, pages).expect("there is a page");
        self.pages[page].put(u64::from(hash) << 32 | u64::from(number + 1));
    }

    pub fn prefetch(&self, key: &K, depth: u8) {
        let hash = mixed(key);
        match (depth, self.page_of(hash)) {
            (0, Some(page)) => prefetch::value(page),
            (1, Some(page)) => {
                prefetch::counts(&page.slots);
                prefetch::value(&page.slots[page.first(hash)]);
            }
            _ => {}
        }
    }

    /// Number of keys that did not fit in their page.
    #[cfg(test)]
    pub fn overflow_len(&self) -> usize {
        self.overflow.as_ref().map_or(0, |overflow| overflow.len())
    }

    fn page_of(&self, hash: u32) -> Option<&Page> {
        self.pages.get(page(hash, self.pages.len())?)
    }

    /// Adds a page and moves about half of an older page's keys to it.
    fn split(&mut self) {
        let new = self.pages.len();
        if new == 0 {
            return self.pages.push(Page::of(SLOTS_MIN));
        }
        reached!("references.index_split");
        let older = new - (new + 1).next_power_of_two() / 2;
        let half = self.pages[older].filled / 2;
        self.pages.push(Page::with_capacity(half));
        let slots = std::mem::replace(&mut self.pages[older], Page::with_capacity(half)).slots;
        for slot in slots.iter().filter(|slot| **slot != 0) {
            let page = page(hash_of(*slot), new + 1).expect("there is a page");
            self.pages[page].put(*slot);
        }
    }
}

/// The page for `hash` in a table of `pages` pages.
fn page(hash: u32, pages: usize) -> Option<usize> {
    let all = pages.next_power_of_two();
    match hash as usize & (all - 1) {
        _ if pages == 0 => None,
        page if page < pages => Some(page),
        // That page has not been split off yet.
        page => Some(page - all / 2),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Hashed for u32 {
        fn hash(&self) -> u64 {
            u64::from(*self)
        }
    }

    #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    struct Colliding(u32);

    impl Hashed for Colliding {
        fn hash(&self) -> u64 {
            7
        }
    }

    #[test]
    fn every_number_is_found_under_its_hash_and_a_clone_keeps_what_it_had() {
        let mut index = Index::default();
        assert_eq!(index.find(&7, |_| true), None);
        let mut clones = vec![];
        for number in 0..20_000 {
            index.insert(number, number);
            if number % 3_000 == 0 {
                clones.push((number, index.clone()));
            }
        }
        for number in 0..20_000 {
            assert_eq!(index.find(&number, |found| found == number), Some(number));
            assert_eq!(index.find(&(number + 20_000), |_| false), None);
        }
        for (last, clone) in clones {
            assert_eq!(clone.find(&last, |found| found == last), Some(last));
            assert_eq!(clone.find(&(last + 1), |found| found == last + 1), None);
        }
        let sizes = index.pages.iter().map(|page| page.slots.len());
        let (largest, all) = (sizes.clone().max().unwrap(), sizes.sum::<usize>());
        assert!(largest <= 8 * KEYS_PER_PAGE && all < 4 * 20_000, "{largest} slots in a page, {all} in all");
        assert_eq!(index.overflow_len(), 0);
    }

    #[test]
    fn colliding_keys_overflow_and_are_still_found() {
        let mut index = Index::default();
        (0..1_000).for_each(|number| index.insert(Colliding(number), number));
        assert_eq!(index.overflow_len(), 1_000 - 128);
        for number in 0..1_000 {
            assert_eq!(index.find(&Colliding(number), |found| found == number), Some(number));
        }
        assert_eq!(index.find(&Colliding(1_000), |_| false), None);
    }
}
