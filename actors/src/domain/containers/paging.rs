//! Keyset pagination with bounded work.

use std::ops::Bound;

use serde::{Deserialize, Serialize};

/// The largest `limit` of a list that all cells contribute to: events, markets and cleared markets.
pub const ROWS_MAX: u32 = 200;
/// The largest `limit` of a market's orders or trades.
pub const PAGE_MAX: u32 = 1_000;
/// Candidates that one cell examines for a page.
pub(crate) const SCAN_MAX: usize = 10_000;

/// Part of a list. A page can be short, or even empty, before the list ends: only `next` tells the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Paged<T, K> {
    pub items: Vec<T>,
    /// The cursor for the next request, or `None` at the end.
    pub next: Option<K>,
}

impl<T, K: Copy> Paged<T, K> {
    /// Collects what `select` returns for the keys, until it has `limit` items or has tried [`SCAN_MAX`] keys.
    pub(crate) fn scan(mut keys: impl Iterator<Item = K>, limit: u32, select: impl Fn(K) -> Option<T>) -> Self {
        let (mut items, mut last) = (Vec::new(), None);
        for key in keys.by_ref().take(SCAN_MAX) {
            items.extend(select(key));
            last = Some(key);
            if items.len() >= limit as usize {
                break;
            }
        }
        Self { items, next: keys.next().and(last) }
    }

    /// Merges pages that start at the same cursor, by ascending `rank`. The result ends where the first of them does.
    pub(crate) fn merge<R: Ord>(pages: Vec<Self>, limit: u32, key: impl Fn(&T) -> K, rank: impl Fn(K) -> R) -> Self {
        let next = pages.iter().filter_map(|page| page.next).min_by_key(|next| rank(*next));
        let mut items: Vec<T> = pages.into_iter().flat_map(|page| page.items).collect();
        items.retain(|item| next.is_none_or(|next| rank(key(item)) <= rank(next)));
        items.sort_by_key(|item| rank(key(item)));
        Self { items, next }.truncated(limit as usize, key)
    }

    pub(crate) fn truncated(mut self, limit: usize, key: impl Fn(&T) -> K) -> Self {
        if self.items.len() > limit {
            self.items.truncate(limit);
            self.next = self.items.last().map(key);
        }
        self
    }
}

/// The range of keys that follow a cursor.
pub(crate) fn above<K>(after: Option<K>) -> (Bound<K>, Bound<K>) {
    (after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_merged_page_skips_nothing_that_a_scan_has_not_reached() {
        let sparse = Paged::scan(1.., 5, |key| (key == 7).then_some(key));
        let whole = Paged::scan([3, SCAN_MAX + 9].into_iter(), 2, Some);
        assert_eq!((sparse.next, whole.next), (Some(SCAN_MAX), None));
        let merged = |limit| Paged::merge(vec![sparse.clone(), whole.clone()], limit, |item| *item, |key| key);
        assert_eq!(merged(5), Paged { items: vec![3, 7], next: Some(SCAN_MAX) });
        assert_eq!(merged(1), Paged { items: vec![3], next: Some(3) });
    }
}
