//! A market's accounts in order of entry. Other records refer to an account by its index here. The encoding is the
//! list, followed by an ordered map from ids to indexes.

use std::{
    ops,
    sync::{Arc, OnceLock},
};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{chunks::Chunks, orders::Account};
use crate::domain::{
    containers::index::{Hashed, Index},
    types::AccountId,
};

/// Ids and indexes, sorted by id.
type InOrder = Arc<Vec<(AccountId, u32)>>;

#[derive(Clone, Debug, Default)]
pub(super) struct Accounts {
    list: Chunks<Account>,
    index: Index<AccountId>,
    /// Built lazily. Placing a bet never needs it.
    in_order: OnceLock<InOrder>,
}

impl Hashed for AccountId {
    fn hash(&self) -> u64 {
        self.0
    }
}

impl Accounts {
    pub fn len(&self) -> usize {
        self.list.len()
    }

    /// The account's index, if it has entered.
    pub fn number(&self, id: AccountId) -> Option<u32> {
        self.index.find(&id, |number| self.list[number as usize].id == id)
    }

    /// Appends a new account and returns its index.
    pub fn enter(&mut self, id: AccountId) -> u32 {
        let number = self.list.len() as u32;
        self.list.push(Account::new(id));
        self.index.insert(id, number);
        self.in_order.take();
        number
    }

    /// # Panics
    /// If the index is out of bounds.
    pub fn at_mut(&mut self, number: usize) -> &mut Account {
        self.list.at_mut(number)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Account> {
        self.list.iter()
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut Account> {
        self.list.iter_mut()
    }

    /// The accounts with a lower id, or all for `None`, by descending id.
    pub fn below(&self, id: Option<AccountId>) -> impl Iterator<Item = &Account> {
        let all = self.in_order();
        let lower = id.map_or(all.len(), |id| all.partition_point(|(other, _)| *other < id));
        all[..lower].iter().rev().map(|(_, number)| &self.list[*number as usize])
    }

    fn in_order(&self) -> &[(AccountId, u32)] {
        self.in_order.get_or_init(|| {
            let mut all: Vec<_> = self.list.iter().map(|account| account.id).zip(0..).collect();
            all.sort_unstable();
            Arc::new(all)
        })
    }

    pub fn prefetch(&self, number: u32) {
        self.list.prefetch(number as usize);
    }

    /// Prefetches the account, or the end of the list if it is new.
    pub fn prefetch_by_id(&self, id: AccountId, depth: u8) {
        match depth {
            0 | 1 => self.index.prefetch(&id, depth),
            2 => match self.index.find(&id, |_| true) {
                Some(number) => self.prefetch(number),
                None => self.list.prefetch_end(),
            },
            _ => {}
        }
    }
}

impl ops::Index<usize> for Accounts {
    type Output = Account;

    fn index(&self, number: usize) -> &Account {
        &self.list[number]
    }
}

/// The other fields are derived from the list.
impl PartialEq for Accounts {
    fn eq(&self, other: &Self) -> bool {
        self.list == other.list
    }
}

impl Eq for Accounts {}

impl Serialize for Accounts {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.list, self.in_order()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Accounts {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (list, _) = <(Chunks<Account>, Vec<(AccountId, u32)>)>::deserialize(deserializer)?;
        let mut index = Index::default();
        list.iter().zip(0..).for_each(|(account, number)| index.insert(account.id, number));
        Ok(Self { list, index, in_order: OnceLock::new() })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn behaves_and_encodes_as_a_list_and_an_ordered_map() {
        let (mut accounts, mut list, mut map) = (Accounts::default(), Vec::new(), BTreeMap::new());
        for id in (1..211).map(|n| AccountId(n * 37 % 211)) {
            assert_eq!(accounts.number(id), None);
            map.insert(id, accounts.enter(id));
            list.push(Account::new(id));
            let bytes = postcard::to_vec(&accounts).unwrap();
            assert_eq!(bytes, postcard::to_vec(&(&list, &map)).unwrap());
            let read: Accounts = postcard::from_bytes(&bytes).unwrap();
            assert_eq!(read, accounts);
            assert!(map.iter().all(|(id, number)| [&read, &accounts].map(|all| all.number(*id)) == [Some(*number); 2]));
            let below = |id| accounts.below(id).map(|account| account.id);
            assert!(below(None).eq(map.keys().rev().copied()));
            assert!(below(Some(id)).eq(map.range(..id).rev().map(|(id, _)| *id)));
        }
    }
}
