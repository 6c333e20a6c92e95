//! An instruction to place, replace or cash out, and the funding that travels with it.
//!
//! These are stored in the log. Only append variants, and never add a field.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{batch::Batch, cash_out::CashOut, order_details::OrderRefs};
use crate::domain::types::{AccountId, MarketId, Minor, OrderId, OrderRequest, Reference, Refusal, content::content};

/// The epochs and deadline under which an order was admitted. The market's cell refuses the order if they no longer
/// hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// The market's [epoch](crate::domain::market::Market::epoch). A mismatch gives `MARKET_CHANGED`.
    pub epoch: u64,
    /// The account's cancel-all count for this market. A stale value gives `CANCELLED`.
    pub cancel_epoch: u64,
    /// The deadline, which retries of the reference keep. Applying the order later gives `EXPIRED`.
    pub good_until: Stamp,
}

/// An instruction that may need money from the wallet before it can be carried out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Instruction {
    Place(OrderRequest),
    Replace(Replacement),
    /// The successor of `Place`, [from format 11 on](crate::domain::rules::Rules::catalogue).
    PlaceWith(Box<Placement>),
    /// The successor of `Replace`; see [`Placement::market_version`].
    ReplaceWith {
        replacement: Replacement,
        market_version: u64,
    },
    /// Its verdict shows the first order; [`Cell::batch_outcome`](crate::domain::cell::Cell::batch_outcome) has all.
    Batch(Box<Batch>),
    ReplaceAt(Box<IndexedReplacement>),
    /// Its verdict shows the first hedge; [`Cell::cashed_out`](crate::domain::cell::Cell::cashed_out) has the whole answer.
    CashOut(Box<CashOut>),
}

/// One of several replacements under one reference.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexedReplacement {
    pub replacement: Replacement,
    pub index: u16,
    /// See [`Batch::nonce`].
    pub nonce: u64,
    pub market_version: Option<u64>,
}

/// A new order with references or a condition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    pub order: OrderRequest,
    pub refs: OrderRefs,
    /// Any other version of the market at execution gives `MARKET_CHANGED`, as a stale epoch does.
    pub market_version: Option<u64>,
}

/// What an [`Instruction`] does, whichever variant carries it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action<'a> {
    Place(&'a OrderRequest),
    Replace(&'a Replacement),
    Batch(&'a Batch),
    CashOut(&'a CashOut),
}

/// Atomically moves an order's unmatched part to another price, under a new order id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    pub account: AccountId,
    pub market: MarketId,
    pub order: OrderId,
    /// Decimal odds in hundredths.
    pub price: u32,
    pub reference: Reference,
}

/// Identifies an order instruction. References are scoped to an account and market, and `index` is the position within
/// a batch.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OrderKey {
    pub account: AccountId,
    pub market: MarketId,
    pub reference: Reference,
    pub index: u16,
}

/// Identifies the order to cancel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WhichOrder {
    Id(OrderId),
    /// Also cancels an order that is still being funded.
    Reference(Reference, u16),
}

impl Instruction {
    /// Places an order. Without references or a version it is the variant that every format knows.
    pub fn place(order: OrderRequest, refs: OrderRefs, market_version: Option<u64>) -> Self {
        if refs.is_empty() && market_version.is_none() {
            Self::Place(order)
        } else {
            Self::PlaceWith(Box::new(Placement { order, refs, market_version }))
        }
    }

    pub fn action(&self) -> Action<'_> {
        match self {
            Self::Place(order) => Action::Place(order),
            Self::PlaceWith(placement) => Action::Place(&placement.order),
            Self::Replace(replacement) | Self::ReplaceWith { replacement, .. } => Action::Replace(replacement),
            Self::ReplaceAt(indexed) => Action::Replace(&indexed.replacement),
            Self::Batch(batch) => Action::Batch(batch),
            Self::CashOut(call) => Action::CashOut(call),
        }
    }

    pub fn market_version(&self) -> Option<u64> {
        match self {
            Self::Place(_) | Self::Replace(_) => None,
            Self::PlaceWith(placement) => placement.market_version,
            Self::ReplaceWith { market_version, .. } => Some(*market_version),
            Self::ReplaceAt(indexed) => indexed.market_version,
            Self::Batch(batch) => batch.market_version,
            Self::CashOut(call) => call.market_version,
        }
    }

    /// The references that a single new order brings.
    pub fn refs(&self) -> Option<&OrderRefs> {
        match self {
            Self::PlaceWith(placement) => Some(&placement.refs),
            Self::Place(_)
            | Self::Replace(_)
            | Self::ReplaceWith { .. }
            | Self::ReplaceAt(_)
            | Self::Batch(_)
            | Self::CashOut(_) => None,
        }
    }

    pub fn account(&self) -> AccountId {
        match self.action() {
            Action::Place(order) => order.account,
            Action::Replace(replacement) => replacement.account,
            Action::Batch(batch) => batch.account,
            Action::CashOut(call) => call.account,
        }
    }

    pub fn market(&self) -> MarketId {
        match self.action() {
            Action::Place(order) => order.market,
            Action::Replace(replacement) => replacement.market,
            Action::Batch(batch) => batch.market,
            Action::CashOut(call) => call.market,
        }
    }

    /// The idempotency key and the position within the batch.
    pub fn reference(&self) -> (&Reference, u16) {
        match self.action() {
            Action::Place(order) => (&order.reference, order.index),
            Action::Replace(replacement) => {
                (&replacement.reference, if let Self::ReplaceAt(indexed) = self { indexed.index } else { 0 })
            }
            Action::Batch(batch) => (&batch.reference, 0),
            Action::CashOut(call) => (&call.reference, 0),
        }
    }

    pub fn key(&self) -> OrderKey {
        let (reference, index) = self.reference();
        OrderKey { account: self.account(), market: self.market(), reference: reference.clone(), index }
    }

    /// The number of orders that it creates. They have consecutive indexes, from that of its key. A cash-out counts
    /// as one, because the number of its hedges is known only when it executes.
    pub fn order_count(&self) -> usize {
        if let Self::Batch(batch) = self { batch.orders.len() } else { 1 }
    }

    /// A non-zero hash of the instruction, used to detect a reference that is reused for other content.
    pub fn content(&self) -> u64 {
        content(self)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fund {
    pub instruction: Instruction,
    pub admission: Admission,
    /// Starts at 1. `Effect::OrderPending` reports an attempt that fell short.
    pub attempt: u8,
    /// What the wallet is to pay. It may be zero [from format 8 on](crate::domain::rules::Rules::funding_of_nothing).
    pub amount: Minor,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Funded {
    pub instruction: Instruction,
    pub admission: Admission,
    pub attempt: u8,
    /// Zero when the wallet could not pay.
    pub amount: Minor,
    /// Why the wallet could not pay. The market's cell may still accept the order.
    pub refusal: Option<Refusal>,
    /// The account's discount on commission, in basis points, as the wallet knows it now.
    pub discount_bp: u32,
}
