//! A sparse side table of the orders' [references](OrderRefs). Many orders share a strategy, so those are interned.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use xxhash_rust::xxh3::xxh3_64;

use super::{Market, chunks::Chunks};
use crate::domain::{
    containers::index::{Hashed, Index},
    ordering::order_details::{OrderRefs, STRATEGY_REF_MAX},
    trading::book::OrderNo,
    types::Reference,
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RefTable {
    /// By ascending order.
    rows: Chunks<Row>,
    strategies: Strategies,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Row {
    order: OrderNo,
    order_ref: Option<Reference>,
    strategy: Option<u32>,
}

impl Market {
    /// Sets the references of the order that was just recorded. They must be [valid](OrderRefs::validate).
    pub(crate) fn label_newest(&mut self, refs: &OrderRefs) {
        if refs.is_empty() {
            return;
        }
        let table = self.refs.get_or_insert_default();
        let strategy = refs.strategy_ref.as_ref().map(|name| table.strategies.intern(name));
        let order = OrderNo(self.orders.len() as u32 - 1);
        table.rows.push(Row { order, order_ref: refs.order_ref.clone(), strategy });
    }

    pub(crate) fn refs_of(&self, order: OrderNo) -> OrderRefs {
        self.refs.as_ref().and_then(|table| table.get(order)).unwrap_or_default()
    }
}

impl RefTable {
    fn get(&self, order: OrderNo) -> Option<OrderRefs> {
        let row = &self.rows[self.rows.find_sorted(&order, |row| row.order)?];
        let strategy_ref = row.strategy.map(|number| self.strategies.names[number as usize].clone());
        Some(OrderRefs { order_ref: row.order_ref.clone(), strategy_ref })
    }
}

/// Encoded as the list of names, from which the index is derived.
#[derive(Clone, Debug, Default)]
struct Strategies {
    names: Chunks<Reference>,
    index: Index<PaddedName>,
}

type PaddedName = [u8; STRATEGY_REF_MAX];

impl Hashed for PaddedName {
    fn hash(&self) -> u64 {
        xxh3_64(self)
    }
}

impl Strategies {
    fn intern(&mut self, name: &Reference) -> u32 {
        let key = std::array::from_fn(|at| name.as_str().as_bytes().get(at).copied().unwrap_or(0));
        self.index.find(&key, |number| self.names[number as usize] == *name).unwrap_or_else(|| {
            let number = self.names.len() as u32;
            self.names.push(name.clone());
            self.index.insert(key, number);
            number
        })
    }
}

impl PartialEq for Strategies {
    fn eq(&self, other: &Self) -> bool {
        self.names == other.names
    }
}

impl Eq for Strategies {}

impl Serialize for Strategies {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.names.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Strategies {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut strategies = Self::default();
        for name in Vec::deserialize(deserializer)? {
            strategies.intern(&name);
        }
        Ok(strategies)
    }
}
