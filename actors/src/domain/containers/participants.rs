//! The set of accounts that have entered a market. Every funded bet inserts into it, and it is read when the market
//! becomes final. It is encoded as an ordered set.
//!
//! A tree insert misses the cache at each level, so inserts are buffered and flushed in batches. Replicas may flush at
//! different points, so the split between buffer and tree must never be observable.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::prefetch;
use crate::domain::types::AccountId;

/// Number of buffered inserts that triggers a flush.
const BUFFER_MAX: usize = 64;

#[derive(Clone, Debug, Default)]
pub(crate) struct Participants {
    sorted: BTreeSet<AccountId>,
    buffer: Vec<AccountId>,
}

impl Participants {
    pub fn insert(&mut self, account: AccountId) {
        self.buffer.push(account);
        if self.buffer.len() == BUFFER_MAX {
            self.flush();
        }
    }

    pub fn prefetch(&self) {
        prefetch::end(&self.buffer);
    }

    pub fn remove(&mut self, account: AccountId) {
        self.flush();
        self.sorted.remove(&account);
    }

    pub fn into_set(mut self) -> BTreeSet<AccountId> {
        self.flush();
        self.sorted
    }

    fn flush(&mut self) {
        self.sorted.extend(self.buffer.drain(..));
    }

    fn in_order(&self) -> Vec<AccountId> {
        self.sorted.union(&self.buffer.iter().copied().collect()).copied().collect()
    }
}

impl PartialEq for Participants {
    fn eq(&self, other: &Self) -> bool {
        self.in_order() == other.in_order()
    }
}

impl Eq for Participants {}

impl Serialize for Participants {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.in_order().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Participants {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self { sorted: BTreeSet::deserialize(deserializer)?, buffer: Vec::new() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn behaves_and_encodes_as_an_ordered_set() {
        let (mut participants, mut plain) = (Participants::default(), BTreeSet::new());
        for n in 1..500 {
            let account = AccountId(n * n % 211);
            participants.insert(account);
            plain.insert(account);
            if n % 150 == 0 {
                participants.remove(account);
                plain.remove(&account);
            }
            let bytes = postcard::to_vec(&participants).unwrap();
            assert_eq!(bytes, postcard::to_vec(&plain).unwrap());
            assert_eq!(postcard::from_bytes::<Participants>(&bytes).unwrap(), participants);
            assert_eq!(participants.clone().into_set(), plain);
            assert!(participants.buffer.len() < BUFFER_MAX);
        }
    }
}
