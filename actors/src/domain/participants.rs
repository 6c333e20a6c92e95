//! The set of accounts that have entered a market. Every funded bet inserts into it, and it is read when the market
//! becomes final. It is encoded as an ordered set.
//!
//! A tree insert misses the cache at each level, so inserts are buffered and flushed in batches. Replicas may flush at
//! different points, so the split between buffer and tree must never be observable.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{prefetch, types::AccountId};

/// Number of buffered inserts that triggers a flush.
const TOGETHER: usize = 64;

#[derive(Clone, Debug, Default)]
pub(super) struct Entered {
    sorted: BTreeSet<AccountId>,
    latest: Vec<AccountId>,
}

impl Entered {
    pub fn insert(&mut self, account: AccountId) {
        self.latest.push(account);
        if self.latest.len() == TOGETHER {
            self.sort();
        }
    }

    pub fn prefetch(&self) {
        prefetch::end(&self.latest);
    }

    pub fn remove(&mut self, account: AccountId) {
        self.sort();
        self.sorted.remove(&account);
    }

    pub fn into_set(mut self) -> BTreeSet<AccountId> {
        self.sort();
        self.sorted
    }

    fn sort(&mut self) {
        self.sorted.extend(self.latest.drain(..));
    }

    fn in_order(&self) -> Vec<AccountId> {
        self.sorted.union(&self.latest.iter().copied().collect()).copied().collect()
    }
}

impl PartialEq for Entered {
    fn eq(&self, other: &Self) -> bool {
        self.in_order() == other.in_order()
    }
}

impl Eq for Entered {}

impl Serialize for Entered {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.in_order().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Entered {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self { sorted: BTreeSet::deserialize(deserializer)?, latest: Vec::new() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_a_plain_set_to_whoever_looks() {
        let (mut entered, mut plain) = (Entered::default(), BTreeSet::new());
        for n in 1..500 {
            let account = AccountId(n * n % 211);
            entered.insert(account);
            plain.insert(account);
            if n % 150 == 0 {
                entered.remove(account);
                plain.remove(&account);
            }
            let bytes = postcard::to_stdvec(&entered).unwrap();
            assert_eq!(bytes, postcard::to_stdvec(&plain).unwrap());
            assert_eq!(postcard::from_bytes::<Entered>(&bytes).unwrap(), entered);
            assert_eq!(entered.clone().into_set(), plain);
            assert!(entered.latest.len() < TOGETHER);
        }
    }
}
