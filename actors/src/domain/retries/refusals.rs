//! Refusals that can be evicted: a first-in, first-out queue per account, indexed by key.
//!
//! A refusal costs its account nothing, so keeping all of them would let an account without money fill the memory.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use stakehold_raft::machine::Stamp;

use super::{
    references::{Key, Record, Stored},
    sorter::SortKey,
};
use crate::domain::{
    containers::paging::above,
    types::{AccountId, Refusal},
};

/// An account's latest refusals that are never evicted, per market and for its wallet.
pub const REFUSALS_KEPT: usize = 1_024;

/// A key without its account. As bytes it needs no padding.
type Hash = [u8; 16];

/// A refusal to remember.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Refused {
    pub key: Key,
    /// The key of the first order in the same call.
    pub call: Key,
    pub content: u64,
    pub refusal: Refusal,
    /// A copy of the request may arrive until then, and must get the same verdict.
    pub keep_until: Stamp,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry {
    key: Hash,
    call: Hash,
    content: u64,
    refusal: Refusal,
    keep_until: Stamp,
    /// For a batch, the index of the order that broke a rule.
    culprit: Option<u16>,
}

#[derive(Clone, Debug, Default)]
struct Queue {
    entries: VecDeque<Entry>,
    /// Each entry's position, counting evicted entries too. Rebuilt from a snapshot.
    index: BTreeMap<Hash, usize>,
    evicted: usize,
}

impl Queue {
    fn push(&mut self, entry: Entry) {
        self.index.insert(entry.key, self.evicted + self.entries.len());
        self.entries.push_back(entry);
    }

    fn position(&self, key: Key) -> Option<usize> {
        self.index.get(&key.hash.to_le_bytes()).map(|position| position - self.evicted)
    }
}

/// Copy-on-write by account, so that a snapshot does not copy the queues.
#[derive(Clone, Debug, Default)]
pub(crate) struct Refusals(BTreeMap<AccountId, Arc<Queue>>);

impl Refusals {
    pub(super) fn get(&self, key: Key) -> Option<Record> {
        let queue = self.0.get(&key.account)?;
        let entry = &queue.entries[queue.position(key)?];
        Some(Record { content: entry.content, verdict: Stored::Refused(entry.refusal) })
    }

    pub(super) fn set_content(&mut self, key: Key, content: u64) {
        if let Some(entry) = self.entry_mut(key) {
            entry.content = content;
        }
    }

    pub(crate) fn culprit(&self, key: Key) -> Option<u16> {
        let queue = self.0.get(&key.account)?;
        queue.entries[queue.position(key)?].culprit
    }

    pub(crate) fn set_culprit(&mut self, key: Key, culprit: Option<u16>) {
        if let Some(entry) = self.entry_mut(key) {
            entry.culprit = culprit;
        }
    }

    fn entry_mut(&mut self, key: Key) -> Option<&mut Entry> {
        let queue = self.0.get_mut(&key.account)?;
        let position = queue.position(key)?;
        Arc::make_mut(queue).entries.get_mut(position)
    }

    pub(super) fn push(&mut self, refused: Refused) {
        let Refused { key, call, content, refusal, keep_until } = refused;
        let queue = Arc::make_mut(self.0.entry(key.account).or_default());
        queue.push(Entry {
            key: key.hash.to_le_bytes(),
            call: call.hash.to_le_bytes(),
            content,
            refusal,
            keep_until,
            culprit: None,
        });
    }

    /// When the account's oldest refusal can be evicted; `None` while the account is within its bound.
    pub(crate) fn next_eviction(&self, account: AccountId) -> Option<Stamp> {
        let entries = &self.0.get(&account)?.entries;
        (entries.len() > REFUSALS_KEPT).then(|| entries[0].keep_until.saturating_add(1))
    }

    /// Removes the account's oldest refusal, if it can be evicted.
    pub(super) fn pop(&mut self, account: AccountId, now: Stamp) -> Option<Refused> {
        self.next_eviction(account).filter(|due| *due <= now)?;
        let queue = Arc::make_mut(self.0.get_mut(&account)?);
        let Entry { key, call, content, refusal, keep_until, .. } = queue.entries.pop_front()?;
        queue.index.remove(&key);
        queue.evicted += 1;
        if queue.entries.capacity() > 4 * queue.entries.len() {
            queue.entries.shrink_to_fit();
        }
        let [key, call] = [key, call].map(|hash| Key { account, hash: u128::from_le_bytes(hash) });
        Some(Refused { key, call, content, refusal, keep_until })
    }

    /// The keys above `after`, ascending.
    pub(super) fn keys_after(&self, after: Option<SortKey>) -> impl Iterator<Item = SortKey> {
        self.0.range(after.map_or(AccountId(0), |after| after.0)..).flat_map(move |(&account, queue)| {
            let after = after.filter(|after| after.0 == account).map(|after| after.1);
            queue.index.range(above(after)).map(move |(hash, _)| SortKey(account, *hash))
        })
    }

    pub(super) fn count(&self) -> u64 {
        self.0.values().map(|queue| queue.entries.len() as u64).sum()
    }
}

impl Serialize for Refusals {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(|(account, queue)| (account, &queue.entries)))
    }
}

impl<'de> Deserialize<'de> for Refusals {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let indexed = |(account, entries): (AccountId, VecDeque<Entry>)| {
            let index = entries.iter().map(|entry| entry.key).zip(0..).collect();
            (account, Arc::new(Queue { entries, index, evicted: 0 }))
        };
        Ok(Self(Vec::deserialize(deserializer)?.into_iter().map(indexed).collect()))
    }
}
