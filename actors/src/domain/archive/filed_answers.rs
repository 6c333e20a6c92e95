//! A sealed market's answers: a [tree](crate::domain::containers::filed_tree) keyed by account and reference.
//!
//! A sealed market is closed and stores no more verdicts. The answer to any request for it therefore follows from the
//! answers that it has, and needs no log entry.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use stakehold_raft::history::{Gather, Place};

use crate::domain::{
    containers::filed_tree::{Child, Direction, Node, Walk},
    ordering::{
        batch::{Amended, Amendments, Batch, BatchOutcome, BatchRefusal},
        cash_out::CashedOut,
        instruction::Instruction,
        order_details::OrderRefs,
        starting_price::SpTerms,
    },
    retries::{
        references::{Key, Known, Record, Stored, compare_content},
        sorter::SortKey,
    },
    types::{Minor, OrderId, OrderRequest, OrderView, Refusal, content::content},
};

/// A stored verdict, and everything else that its response shows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Answer {
    pub(crate) record: Record,
    /// For a refused batch, the index of the order that broke a rule.
    pub(crate) culprit: Option<u16>,
    pub(crate) extras: OrderExtras,
}

/// What a response shows beside an accepted order's view. It never changes, so a retry gets the same.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct OrderExtras {
    pub refs: OrderRefs,
    pub sp: Option<SpTerms>,
    pub self_cancelled: Vec<OrderId>,
}

/// An incremental search for the answers under some keys. It reads one path of the tree for each.
#[derive(Debug)]
pub struct AnswerSearch {
    missing: BTreeSet<SortKey>,
    found: BTreeMap<SortKey, Answer>,
    walk: Walk<SortKey>,
}

impl AnswerSearch {
    pub(crate) fn new(keys: &[Key], in_memory: impl Fn(Key) -> Option<Answer>, root: Option<Child<SortKey>>) -> Self {
        let found: BTreeMap<SortKey, _> = keys.iter().filter_map(|&key| Some((key.into(), in_memory(key)?))).collect();
        let missing = keys.iter().map(|&key| SortKey::from(key)).filter(|key| !found.contains_key(key)).collect();
        Self { missing, found, walk: Walk::new(root, Direction::Ascending) }
    }

    /// `None` if the search is incomplete, because an answer that was not read would look like a new reference.
    pub fn answers(mut self) -> Option<Answers> {
        self.wants().is_none().then_some(Answers(self.found))
    }
}

impl Gather for AnswerSearch {
    type Entry = Node<SortKey, Answer>;

    fn wants(&mut self) -> Option<Place> {
        self.walk.next_node(|low, high| {
            self.missing.range(low..).next().is_some_and(|key| high.is_none_or(|high| *key < high))
        })
    }

    fn take(&mut self, node: Self::Entry) {
        self.found.extend(self.walk.visit(node).into_iter().filter(|(key, _)| self.missing.remove(key)));
    }
}

/// The result of an [`AnswerSearch`]. Ask it only about the keys that were searched for.
#[derive(Debug)]
pub struct Answers(BTreeMap<SortKey, Answer>);

impl Answers {
    pub fn outcome(&self, instruction: &Instruction) -> Result<OrderView, Refusal> {
        match self.known(Key::order(instruction), instruction.content()) {
            Known::Same(verdict) => verdict.outcome(instruction),
            Known::Reused => Err(Refusal::ReferenceReused),
            Known::New => Err(Refusal::MarketClosed),
        }
    }

    /// Needs [all keys](Key::orders) of the batch.
    pub fn batch_outcome(&self, batch: &Batch) -> BatchOutcome {
        let instruction = Instruction::Batch(Box::new(batch.clone()));
        let index = self.get(Key::order(&instruction)).and_then(|answer| answer.culprit);
        self.outcome(&instruction).map_err(|refusal| BatchRefusal { refusal, index })?;
        let view =
            |order: OrderRequest| self.get(Key::of_request(&order))?.record.verdict.outcome_of(Some(&order)).ok();
        // Each order of an accepted batch has a verdict, unless other content has the same hash.
        batch.requests().map(view).collect::<Option<_>>().ok_or(Refusal::ReferenceReused.into())
    }

    /// The whole answer to a cash-out.
    pub fn cashed_out(&self, instruction: &Instruction) -> Result<CashedOut, Refusal> {
        self.outcome(instruction)?;
        match self.get(Key::order(instruction)).map(|answer| &answer.record.verdict) {
            Some(Stored::CashedOut(result)) => Ok((**result).clone()),
            // Other content has the same hash.
            _ => Err(Refusal::ReferenceReused),
        }
    }

    /// Why a cancel by reference fails.
    pub fn cancel_refusal(&self, key: Key, reduction: Option<Minor>) -> Refusal {
        match self.get(key) {
            Some(answer) if answer.record.verdict.order_id().is_some() => Refusal::MarketClosed,
            Some(_) => Refusal::OrderDone,
            None if reduction.is_some() => Refusal::InvalidReduction,
            None => Refusal::UnknownOrder,
        }
    }

    pub(crate) fn amended(&self, key: Key, call: &Amendments) -> Result<Amended, Refusal> {
        match self.known(key, content(call)) {
            Known::Same(Stored::Amended { outcomes, released }) => Ok((outcomes, released)),
            Known::Same(_) | Known::Reused => Err(Refusal::ReferenceReused),
            Known::New => Ok((vec![Err(Refusal::MarketClosed); call.changes.len()], Minor::ZERO)),
        }
    }

    pub(crate) fn extras(&self, order: OrderId) -> OrderExtras {
        let answer = self.0.values().find(|answer| answer.record.verdict.order_id() == Some(order));
        answer.map(|answer| answer.extras.clone()).unwrap_or_default()
    }

    fn get(&self, key: Key) -> Option<&Answer> {
        self.0.get(&key.into())
    }

    fn known(&self, key: Key, content: u64) -> Known {
        compare_content(self.get(key).map(|answer| answer.record.clone()), content)
    }
}
