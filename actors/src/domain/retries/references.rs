//! The idempotency store: verdicts by reference, so that a repeated call has one effect and one answer (invariant I4).
//!
//! An account's [`Refusals`] are bounded from format 11 on; other verdicts are never evicted. Transient outcomes (busy,
//! no leader, needs funds) are not stored. Records omit whatever the retry itself supplies.
//!
//! Verdicts are a cell's most numerous records, have random keys and never change. They are kept in an append-only
//! [`List`] with a hash [`Index`].

use std::{collections::BTreeMap, iter};

use serde::{Deserialize, Serialize};
use stakehold_raft::{machine::Stamp, plain::ReadError, reached};
use xxhash_rust::xxh3::xxh3_128;

use super::{
    list::List,
    refusals::{Refusals, Refused},
};
use crate::domain::{
    containers::{
        buckets::{Buckets, Keyed},
        index::{Hashed, Index},
    },
    ordering::{
        cash_out::CashedOut,
        instruction::{Action, Instruction},
    },
    types::{AccountId, MarketId, Minor, OrderId, OrderRequest, OrderView, Reference, Refusal, content::ANY_CONTENT},
};

/// A reference and its scope. The account is not hashed, so a client cannot craft collisions with another account's
/// references.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Key {
    pub(crate) account: AccountId,
    pub(crate) hash: u128,
}

impl Key {
    /// All operator calls share one namespace.
    const OPERATOR: AccountId = AccountId(u64::MAX);

    pub fn order(instruction: &Instruction) -> Self {
        let (reference, index) = instruction.reference();
        Self::of_order(instruction.account(), instruction.market(), reference, index)
    }

    /// The keys of all orders that the instruction creates.
    pub fn orders(instruction: &Instruction) -> impl Iterator<Item = Self> {
        let (reference, first) = instruction.reference();
        let indexes = (first..=u16::MAX).take(instruction.order_count().max(1));
        indexes.map(move |index| Self::of_order(instruction.account(), instruction.market(), reference, index))
    }

    pub fn of_order(account: AccountId, market: MarketId, reference: &Reference, index: u16) -> Self {
        let mut bytes = [0; 10 + Reference::MAX_LEN];
        bytes[..8].copy_from_slice(&market.0.to_le_bytes());
        bytes[8..10].copy_from_slice(&index.to_le_bytes());
        let text = reference.as_str().as_bytes();
        bytes[10..10 + text.len()].copy_from_slice(text);
        Self { account, hash: xxh3_128(&bytes[..10 + text.len()]) }
    }

    /// Uses market id 0, which no market has, to keep wallet references apart from order references.
    pub fn wallet(account: AccountId, reference: &Reference) -> Self {
        Self::of_order(account, MarketId(0), reference, 0)
    }

    pub fn operator(reference: &Reference) -> Self {
        Self::wallet(Self::OPERATOR, reference)
    }

    pub(crate) fn of_request(order: &OrderRequest) -> Self {
        Self::of_order(order.account, order.market, &order.reference, order.index)
    }

    /// Among a market's verdicts, no order has such a key.
    pub(crate) fn amendments(account: AccountId, reference: &Reference) -> Self {
        Self::wallet(account, reference)
    }

    /// The key of the first order in the instruction's call.
    pub(crate) fn call(instruction: &Instruction) -> Self {
        Self::of_order(instruction.account(), instruction.market(), instruction.reference().0, 0)
    }

    pub(crate) fn account(self) -> AccountId {
        self.account
    }

    /// For a [call's key](Self::call), the key that records that a later order of the call was accepted.
    fn acceptance_marker(self) -> Self {
        Self { hash: !self.hash, ..self }
    }
}

impl Hashed for Key {
    fn hash(&self) -> u64 {
        self.hash as u64 ^ self.account.0
    }
}

impl Keyed for Key {
    fn bucket(&self) -> usize {
        self.hash as usize
    }
}

/// A stored verdict, without the fields that a retry supplies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stored {
    /// An order that rested without matching.
    Rested {
        order: OrderId,
        placed: u64,
    },
    /// An accepted instruction whose view cannot be rebuilt from the request.
    Accepted(OrderView),
    Refused(Refusal),
    /// A wallet call, and the available balance right after it.
    Wallet {
        amount: Minor,
        available: Minor,
    },
    MarketCreated(MarketId),
    Done,
    /// See [`Verdict::Amended`](crate::domain::command::Verdict::Amended).
    Amended {
        outcomes: Vec<Result<Minor, Refusal>>,
        released: Minor,
    },
    CashedOut(Box<CashedOut>),
}

impl Stored {
    pub fn order(instruction: &Instruction, outcome: &Result<OrderView, Refusal>) -> Self {
        match (outcome, instruction.action()) {
            (Err(refusal), _) => Stored::Refused(*refusal),
            (Ok(view), Action::Place(order)) => Self::placed(order, view),
            (Ok(view), _) => Stored::Accepted(view.clone()),
        }
    }

    pub(crate) fn placed(order: &OrderRequest, view: &OrderView) -> Self {
        if *view == rested(order, view.order, view.placed) {
            Stored::Rested { order: view.order, placed: view.placed }
        } else {
            Stored::Accepted(view.clone())
        }
    }

    /// Rebuilds the instruction's original outcome.
    pub fn outcome(&self, instruction: &Instruction) -> Result<OrderView, Refusal> {
        match instruction.action() {
            Action::Place(request) => self.outcome_of(Some(request)),
            Action::Batch(batch) => self.outcome_of(batch.request(0).as_ref()),
            Action::Replace(_) | Action::CashOut(_) => self.outcome_of(None),
        }
    }

    pub(crate) fn outcome_of(&self, request: Option<&OrderRequest>) -> Result<OrderView, Refusal> {
        match (self, request) {
            (Stored::Rested { order, placed }, Some(request)) => Ok(rested(request, *order, *placed)),
            (Stored::Accepted(view), _) => Ok(view.clone()),
            (Stored::CashedOut(result), _) => Ok(result.orders[0].clone()),
            (Stored::Refused(refusal), _) => Err(*refusal),
            _ => Err(Refusal::ReferenceReused),
        }
    }

    /// The id of the accepted order, if any.
    pub(crate) fn order_id(&self) -> Option<OrderId> {
        match self {
            Stored::Rested { order, .. } => Some(*order),
            Stored::Accepted(view) => Some(view.order),
            Stored::CashedOut(result) => Some(result.orders[0].order),
            _ => None,
        }
    }
}

/// The view of an order that has just rested without matching.
fn rested(order: &OrderRequest, id: OrderId, placed: u64) -> OrderView {
    OrderView {
        order: id,
        market: order.market,
        runner: order.runner,
        side: order.side,
        price: order.price,
        size: order.size,
        persistence: order.persistence,
        matched: Minor::ZERO,
        matched_value: 0,
        remaining: order.size,
        cancelled: Minor::ZERO,
        lapsed: Minor::ZERO,
        voided: Minor::ZERO,
        placed,
        reference: order.reference.clone(),
        index: order.index,
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Record {
    pub content: u64,
    pub verdict: Stored,
}

/// The result of looking up a reference.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Known {
    New,
    /// A retry, with the original verdict.
    Same(Stored),
    /// The reference was used for different content.
    Reused,
}

#[derive(Clone, Debug, Default)]
pub struct References {
    pub(super) list: List,
    index: Index<Key>,
    /// Not part of [`chunks`](Self::chunks): the snapshot stores them separately.
    pub(crate) refusals: Refusals,
}

impl References {
    pub fn known(&self, key: Key, content: u64) -> Known {
        compare_content(self.record(key), content)
    }

    /// Binds a tombstone to the content of the first call that reaches it. Does nothing for other verdicts.
    pub fn bind(&mut self, key: Key, content: u64) {
        if self.is_in_advance(key) {
            reached!("cancel.tombstone_met");
            match self.number(&key) {
                Some(number) => self.list.bind(number, content),
                None => self.refusals.set_content(key, content),
            }
        }
    }

    /// Whether the key has a tombstone whose instruction has not arrived.
    pub(crate) fn is_in_advance(&self, key: Key) -> bool {
        self.record(key).is_some_and(|record| record.content == ANY_CONTENT)
    }

    /// The verdict under `key`, whatever its content.
    pub fn verdict(&self, key: Key) -> Option<Stored> {
        self.record(key).map(|record| record.verdict)
    }

    /// Stores a verdict.
    ///
    /// # Panics
    /// If the key already has one, which means that a reference took effect twice.
    pub fn remember(&mut self, key: Key, content: u64, verdict: &Stored) {
        assert!(self.record(key).is_none(), "I4: a second verdict under one reference");
        let number = self.list.push(&key, content, verdict);
        self.index.insert(key, number);
    }

    /// As [`remember`](Self::remember), for a refusal that may be evicted.
    pub(crate) fn remember_refusal(&mut self, refused: Refused) {
        assert!(self.record(refused.key).is_none(), "I4: a second verdict under one reference");
        self.refusals.push(refused);
    }

    /// Records that the call has an accepted order, so that its refusals are never forgotten.
    pub(crate) fn pin_call(&mut self, call: Key) {
        if !self.is_pinned(call) {
            self.remember(call.acceptance_marker(), ANY_CONTENT, &Stored::Done);
        }
    }

    /// A call whose first order was accepted needs no marker.
    fn is_pinned(&self, call: Key) -> bool {
        self.number(&call).is_some_and(|first| self.list.is_acceptance(first))
            || self.number(&call.acceptance_marker()).is_some()
    }

    /// Evicts up to `limit` of the account's refusals. Those of pinned calls move to the permanent list.
    pub(crate) fn evict_refusals(&mut self, account: AccountId, now: Stamp, limit: usize) {
        for _ in 0..limit {
            let Some(refused) = self.refusals.pop(account, now) else { return };
            if self.is_pinned(refused.call) {
                self.remember(refused.key, refused.content, &Stored::Refused(refused.refusal));
            }
        }
    }

    pub(crate) fn record(&self, key: Key) -> Option<Record> {
        self.number(&key).map(|number| self.list.record(number)).or_else(|| self.refusals.get(key))
    }

    fn number(&self, key: &Key) -> Option<u32> {
        self.index.find(key, |number| self.list.key(number) == *key)
    }

    /// Prefetches what looking up and inserting a new key will touch.
    pub(crate) fn prefetch(&self, key: &Key, depth: u8) {
        self.index.prefetch(key, depth);
        if depth == 0 {
            self.list.prefetch_end();
        }
    }

    /// The key, content and amount of each wallet call that succeeded.
    pub(crate) fn receipts(&self) -> impl Iterator<Item = (Key, u64, Minor)> {
        self.list.iter().filter_map(|(key, Record { content, verdict })| match verdict {
            Stored::Wallet { amount, .. } => Some((key, content, amount)),
            _ => None,
        })
    }

    pub fn count(&self) -> u64 {
        self.list.len() as u64 + self.refusals.count()
    }

    /// A copy of the permanent verdicts, sorted by key.
    #[must_use]
    pub fn in_order(&self) -> Self {
        let mut same = Self::default();
        for (key, record) in self.list.iter().collect::<BTreeMap<_, _>>() {
            same.remember(key, record.content, &record.verdict);
        }
        same
    }

    /// Encodes the count, then the verdicts in insertion order.
    pub fn chunks(&self) -> impl Iterator<Item = Vec<u8>> + Send {
        let count = postcard::to_vec(&(self.list.len() as u64)).expect("plain data");
        iter::once(count).chain(self.list.pages())
    }

    /// Decodes the output of [`chunks`](Self::chunks) and advances `bytes` past it.
    ///
    /// # Errors
    /// If the input is malformed.
    pub fn read(bytes: &mut &[u8]) -> Result<Self, ReadError> {
        let (count, rest) = postcard::take_from_bytes::<u64>(bytes)?;
        *bytes = rest;
        let mut read = Self { list: List::read(bytes, count)?, ..Self::default() };
        for number in 0..read.list.len() as u32 {
            let key = read.list.key(number);
            if read.number(&key).is_some() {
                return Err(serde::de::Error::custom("a key occurs twice"));
            }
            read.index.insert(key, number);
        }
        Ok(read)
    }

    /// Encodes the verdicts for formats before [`answers_by_market`](crate::domain::rules::Rules::answers_by_market).
    pub(crate) fn old_chunks(&self) -> Vec<Vec<u8>> {
        let mut buckets = Buckets::default();
        for (key, record) in self.list.iter() {
            buckets.insert(key, record);
        }
        buckets.chunks().collect()
    }

    /// Decodes the output of [`old_chunks`](Self::old_chunks) and advances `bytes` past it.
    ///
    /// # Errors
    /// If the input is malformed.
    pub(crate) fn read_old(bytes: &mut &[u8]) -> Result<Self, ReadError> {
        let mut read = Self::default();
        for (key, record) in Buckets::<Key, Record>::read(bytes)?.iter() {
            read.remember(*key, record.content, &record.verdict);
        }
        Ok(read)
    }
}

pub(crate) fn compare_content(record: Option<Record>, content: u64) -> Known {
    match record {
        None => Known::New,
        Some(record) if record.content == content || record.content == ANY_CONTENT => Known::Same(record.verdict),
        Some(_) => Known::Reused,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(account: u64, reference: &str, index: u16) -> Key {
        Key::of_order(AccountId(account), MarketId(7), &Reference::new(reference).unwrap(), index)
    }

    /// Looks up and binds, as the cell does for an arriving instruction.
    fn claim(references: &mut References, key: Key, content: u64) -> Known {
        let known = references.known(key, content);
        references.bind(key, content);
        known
    }

    #[test]
    fn a_reference_answers_the_same_call_and_refuses_another() {
        let mut references = References::default();
        let a = key(1, "a", 0);
        assert_eq!(references.known(a, 5), Known::New);
        references.remember(a, 5, &Stored::Refused(Refusal::InsufficientFunds));
        assert_eq!(references.known(a, 5), Known::Same(Stored::Refused(Refusal::InsufficientFunds)));
        assert_eq!(references.known(a, 6), Known::Reused);
        for other in [key(2, "a", 0), key(1, "b", 0), key(1, "a", 1)] {
            assert_eq!(references.known(other, 5), Known::New);
        }
    }

    #[test]
    fn a_tombstone_is_bound_to_the_first_content() {
        let mut references = References::default();
        let a = key(1, "a", 0);
        references.remember(a, ANY_CONTENT, &Stored::Refused(Refusal::Cancelled));
        assert_eq!(claim(&mut references, a, 5), Known::Same(Stored::Refused(Refusal::Cancelled)));
        assert_eq!(claim(&mut references, a, 5), Known::Same(Stored::Refused(Refusal::Cancelled)));
        assert_eq!(claim(&mut references, a, 6), Known::Reused);
    }

    #[test]
    #[should_panic(expected = "I4")]
    fn one_reference_has_one_verdict() {
        let mut references = References::default();
        references.remember(key(1, "a", 0), 5, &Stored::Done);
        references.remember(key(1, "a", 0), 5, &Stored::Done);
    }

    fn bytes(references: &References) -> Vec<u8> {
        references.chunks().flatten().collect()
    }

    /// Compares verdicts and tombstones with a plain map, and with a copy that is periodically restored.
    #[test]
    fn a_restored_copy_behaves_like_the_original() {
        let (mut references, mut plain) = (References::default(), BTreeMap::new());
        let mut copy = references.clone();
        for number in 0..1_000_u64 {
            let new = key(1 + number % 7, &format!("r{number}"), 0);
            let content = if number % 5 == 0 { ANY_CONTENT } else { number };
            for references in [&mut references, &mut copy] {
                assert_eq!(claim(references, new, number), Known::New);
                references.remember(new, content, &Stored::Rested { order: OrderId(number), placed: number });
            }
            plain.insert(new, (content, number));
            // Binds tombstones long after they were stored.
            let earlier = number / 2;
            let old = key(1 + earlier % 7, &format!("r{earlier}"), 0);
            for references in [&mut references, &mut copy] {
                let verdict = Stored::Rested { order: OrderId(earlier), placed: earlier };
                assert_eq!(claim(references, old, earlier), Known::Same(verdict));
            }
            plain.get_mut(&old).unwrap().0 = earlier;
            if number % 97 == 0 {
                assert_eq!(bytes(&copy), bytes(&references));
                let written = bytes(&references);
                let mut rest = &written[..];
                copy = References::read(&mut rest).unwrap();
                assert!(rest.is_empty());
            }
            assert_eq!(references.count(), number + 1);
        }
        assert_eq!(bytes(&copy), bytes(&references));
        let ordered = references.in_order();
        for references in [&references, &ordered] {
            for (key, (content, number)) in &plain {
                let verdict = Stored::Rested { order: OrderId(*number), placed: *number };
                assert_eq!(
                    references.known(*key, content + 1_000_000),
                    match *content {
                        ANY_CONTENT => Known::Same(verdict.clone()),
                        _ => Known::Reused,
                    }
                );
                assert_eq!(references.known(*key, *content), Known::Same(verdict));
            }
        }
        let old: Vec<u8> = references.old_chunks().concat();
        let mut rest = &old[..];
        let read = References::read_old(&mut rest).unwrap();
        assert!(rest.is_empty());
        assert_eq!((read.count(), bytes(&read.in_order())), (1_000, bytes(&ordered)));
        assert_eq!(read.old_chunks().concat(), old);
    }

    #[test]
    fn truncated_input_is_rejected() {
        let mut references = References::default();
        for number in 0..40 {
            references.remember(key(1, &format!("r{number}"), 0), 5, &Stored::Done);
        }
        let whole = bytes(&references);
        for length in 0..whole.len() {
            assert!(References::read(&mut &whole[..length]).is_err(), "{length} of {} bytes", whole.len());
        }
    }

    #[test]
    fn an_accounts_calls_and_its_orders_never_share_a_key() {
        let a = Reference::new("a").unwrap();
        assert_ne!(Key::wallet(AccountId(1), &a), key(1, "a", 0));
        assert_ne!(Key::wallet(AccountId(1), &a), Key::operator(&a));
    }

    #[test]
    fn colliding_keys_are_all_stored() {
        let colliding = |number: u64| Key { account: AccountId(1), hash: u128::from(number) << 64 };
        let keys: Vec<Key> =
            (0..2_000).flat_map(|number| [colliding(number), key(2, &format!("r{number}"), 0)]).collect();
        let verdict = |number: usize| Stored::MarketCreated(MarketId(number as u64));
        let mut references = References::default();
        for (number, key) in keys.iter().enumerate() {
            assert_eq!(references.known(*key, 5), Known::New);
            references.remember(*key, 5, &verdict(number));
        }
        for references in [References::read(&mut &bytes(&references)[..]).unwrap(), references] {
            assert!(references.index.overflow_len() > 1_800);
            for (number, key) in keys.iter().enumerate() {
                assert_eq!(references.known(*key, 5), Known::Same(verdict(number)));
            }
        }
    }
}
