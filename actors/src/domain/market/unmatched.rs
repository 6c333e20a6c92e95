//! The orders of one account that rest in a market's books. In snapshots they look like any ordered set.
//!
//! Most accounts have one or none, which takes no memory of its own here. Some have a million, of which any is taken at
//! any time.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::domain::book::OrderNo;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Unmatched {
    /// `None` only if there is no other either.
    oldest: Option<OrderNo>,
    later: BTreeSet<OrderNo>,
}

impl Unmatched {
    /// # Panics
    /// When it is not younger than the oldest: an order rests when it is new, or never.
    pub fn push(&mut self, order: OrderNo) {
        assert!(self.oldest < Some(order), "an order comes to rest behind the others");
        if self.oldest.is_none() {
            self.oldest = Some(order);
        } else {
            self.later.insert(order);
        }
    }

    /// Whether it was there.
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
        fn it_is_an_ordered_set_and_is_written_as_one(leaving in prop::collection::vec(prop::option::of(0..8_u32), 0..24)) {
            let (mut orders, mut naive, mut next) = (Unmatched::default(), BTreeSet::new(), 0);
            for leaves in leaving {
                if let Some(order) = leaves.map(OrderNo) {
                    prop_assert_eq!(orders.remove(order), naive.remove(&order));
                } else {
                    orders.push(OrderNo(next));
                    naive.insert(OrderNo(next));
                    next += 1;
                }
                let bytes = postcard::to_stdvec(&naive).unwrap();
                prop_assert_eq!(&postcard::to_stdvec(&orders).unwrap(), &bytes);
                prop_assert_eq!(&postcard::from_bytes::<Unmatched>(&bytes).unwrap(), &orders);
            }
        }
    }
}
