//! One account's resting orders in a market, encoded as an ordered set.
//!
//! Most accounts have at most one, which is stored inline. Some have a million, any of which can be removed, so the
//! rest are in a tree.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::domain::trading::book::OrderNo;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Unmatched {
    /// `None` only if the set is empty.
    oldest: Option<OrderNo>,
    later: BTreeSet<OrderNo>,
}

impl Unmatched {
    /// # Panics
    /// If the order is already in the set.
    pub fn insert(&mut self, order: OrderNo) {
        if let Some(oldest) = self.oldest.replace(order) {
            self.oldest = Some(oldest.min(order));
            let is_new = order != oldest && self.later.insert(oldest.max(order));
            assert!(is_new, "an order rests once");
        }
    }

    pub fn len(&self) -> usize {
        usize::from(self.oldest.is_some()) + self.later.len()
    }

    /// Returns whether the order was in the set.
    pub fn remove(&mut self, order: OrderNo) -> bool {
        if self.oldest != Some(order) {
            return self.later.remove(&order);
        }
        self.oldest = self.later.pop_first();
        true
    }

    /// Oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = OrderNo> {
        self.oldest.iter().chain(&self.later).copied()
    }

    /// The orders from `first` on, oldest first.
    pub fn since(&self, first: OrderNo) -> impl Iterator<Item = OrderNo> {
        self.oldest.filter(|oldest| *oldest >= first).into_iter().chain(self.later.range(first..).copied())
    }
}

impl Serialize for Unmatched {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}

impl<'de> Deserialize<'de> for Unmatched {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut all = BTreeSet::deserialize(deserializer)?.into_iter();
        Ok(Self { oldest: all.next(), later: all.collect() })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_is_an_ordered_set_and_is_written_as_one(steps in prop::collection::vec((any::<bool>(), 0..8_u32), 0..24)) {
            let (mut orders, mut naive) = (Unmatched::default(), BTreeSet::new());
            for (leaves, order) in steps {
                let order = OrderNo(order);
                if leaves {
                    prop_assert_eq!(orders.remove(order), naive.remove(&order));
                } else if naive.insert(order) {
                    orders.insert(order);
                }
                prop_assert_eq!(orders.len(), naive.len());
                prop_assert!(orders.since(order).eq(naive.range(order..).copied()));
                let bytes = postcard::to_vec(&naive).unwrap();
                prop_assert_eq!(&postcard::to_vec(&orders).unwrap(), &bytes);
                prop_assert_eq!(&postcard::from_bytes::<Unmatched>(&bytes).unwrap(), &orders);
            }
        }
    }
}
