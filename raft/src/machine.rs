//! The deterministic state machine that a cell replicates.
//!
//! An implementation must not depend on clocks, I/O, randomness or hash order. Time arrives with each command, and all
//! output is returned as data.

use std::{collections::BTreeSet, fmt::Debug};

use serde::{Serialize, de::DeserializeOwned};

use crate::{history::History, ids::CellId, journal::Journal};

/// Milliseconds since the Unix epoch, as agreed in the cell's log: never decreases within a cell.
pub type Stamp = u64;

/// A deterministic state machine, replicated by one Raft group.
///
/// For each committed entry, the replica calls [`apply`](Machine::apply) for commands and [`receive`](Machine::receive)
/// for messages from other cells. Before either, it calls [`fire`](Machine::fire) if a deadline is due.
/// [`snapshot`](Machine::snapshot) and [`restore`](Machine::restore) save and load the state.
pub trait Machine: Sized + Send + 'static {
    type Command: Serialize + DeserializeOwned + Debug + Send + 'static;
    /// The result of a command, returned to its proposer.
    type Verdict: Debug + Send + 'static;
    /// A message to another cell.
    type Message: Serialize + DeserializeOwned + Debug + Send + 'static;
    /// An event for subscribers, such as feeds and waiting clients. Every replica emits the same effects.
    type Effect: Debug + Send + Sync + 'static;
    /// A cheap immutable copy of the state, which is serialised while later entries are applied.
    type Frozen: Send + Sync + 'static;

    fn apply(&mut self, stamp: Stamp, command: Self::Command, out: &mut Out<Self>) -> Self::Verdict;

    /// Handles a message from another cell. This cannot fail, so no business rule can block a stream. Express a refusal
    /// as a reply or an effect.
    fn receive(&mut self, stamp: Stamp, from: CellId, message: Self::Message, out: &mut Out<Self>);

    /// Announces up to [`LOOK_AHEAD`] upcoming inputs, so that the machine can prefetch memory. This is only a hint:
    /// the inputs may never arrive, and behaviour must not depend on it.
    fn look_ahead<'a>(&self, _coming: impl Iterator<Item = Coming<'a, Self::Command, Self::Message>>) {}

    /// The earliest deadline in the state, if any. The leader proposes a tick when it is due.
    fn next_deadline(&self) -> Option<Stamp>;

    /// Fires every deadline ≤ `stamp`, in key order.
    fn fire(&mut self, stamp: Stamp, out: &mut Out<Self>);

    /// A copy-on-write view: cheap to take, independent of later applies.
    fn freeze(&self) -> Self::Frozen;

    /// Serialises a frozen view in chunks of bounded size. They are produced lazily, so that the caller can yield
    /// between them.
    fn snapshot(frozen: &Self::Frozen) -> Chunks<'_>;

    /// Builds a machine from the concatenated chunks of a snapshot.
    ///
    /// # Errors
    /// Returns a message if the bytes are not a valid snapshot.
    fn restore(&self, bytes: &[u8]) -> Result<Self, String>;

    /// A hash of the whole state: equal on replicas with the same applied log id (invariant I7).
    fn digest(&self) -> [u8; 32];

    /// Whether a change of leader would cost clients more now than at other times. Load alone then moves no leader.
    fn avoids_hand_over(&self) -> bool {
        false
    }

    /// The machine's append-only history, if it has one.
    fn history(&self) -> Option<&History> {
        None
    }

    fn history_mut(&mut self) -> Option<&mut History> {
        None
    }

    /// The history of a frozen view.
    fn frozen_history(_frozen: &Self::Frozen) -> Option<&History> {
        None
    }

    /// The machine's journal, if it has one.
    fn journal(&self) -> Option<&Journal> {
        None
    }

    fn journal_mut(&mut self) -> Option<&mut Journal> {
        None
    }

    fn frozen_journal(_frozen: &Self::Frozen) -> Option<&Journal> {
        None
    }
}

/// Maximum number of inputs per [`Machine::look_ahead`] call: enough to overlap memory fetches, and few enough that
/// their data fits in a core's cache.
pub const LOOK_AHEAD: usize = 32;

/// An upcoming input to a machine.
#[derive(Debug)]
pub enum Coming<'a, C, M> {
    Command(&'a C),
    Message(&'a M),
}

/// A snapshot's bytes, in chunks.
pub type Chunks<'a> = Box<dyn Iterator<Item = Vec<u8>> + Send + 'a>;

/// Collects a machine's output: messages to other cells and effects for subscribers.
#[derive(Debug)]
pub struct Out<M: Machine> {
    pub messages: Vec<(CellId, M::Message)>,
    pub effects: Vec<M::Effect>,
    congested: BTreeSet<CellId>,
}

impl<M: Machine> Out<M> {
    pub fn new(congested: BTreeSet<CellId>) -> Self {
        Self { messages: Vec::new(), effects: Vec::new(), congested }
    }

    /// Whether the stream to `to` has reached its limit. New fundings are then refused, but credits are still sent.
    pub fn congested(&self, to: CellId) -> bool {
        self.congested.contains(&to)
    }

    /// Runs a step of a wrapped machine that has the same message and effect types.
    pub fn within<I, R>(&mut self, step: impl FnOnce(&mut Out<I>) -> R) -> R
    where
        I: Machine<Message = M::Message, Effect = M::Effect>,
    {
        // The inner machine must see the queued messages, so that it can merge new ones into them.
        let mut inner = Out {
            messages: std::mem::take(&mut self.messages),
            effects: std::mem::take(&mut self.effects),
            congested: std::mem::take(&mut self.congested),
        };
        let result = step(&mut inner);
        self.congested = inner.congested;
        self.messages = inner.messages;
        self.effects = inner.effects;
        result
    }

    /// Queues a message for another cell. A machine never sends to itself: it applies inline.
    pub fn send(&mut self, to: CellId, message: M::Message) {
        self.messages.push((to, message));
    }

    pub fn tell(&mut self, effect: M::Effect) {
        self.effects.push(effect);
    }
}
