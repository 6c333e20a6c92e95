//! Wraps a state machine with ordered, exactly-once message streams to other cells.
//!
//! The protocol upholds invariant I3 and part of I4 (`docs/architecture.md`, section 3):
//!
//! - Messages from one cell to another are numbered without gaps.
//! - The receiver applies only message `watermark + 1`.
//! - The sender keeps a message until the receiver's *committed* watermark covers it.
//! - Both ends keep a rolling hash, which exposes diverging histories at the next message.
//!
//! There is no I/O, clock or randomness here: [`crate::host`] feeds the replica from the log.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Deserializer, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{
    history::{self, History},
    ids::CellId,
    journal::{self, Journal},
    machine::{Chunks, Coming, LOOK_AHEAD, Machine, Out, Stamp},
    plain, reached,
};

/// Number of unacknowledged messages to one cell at which [`Out::congested`] reports it. New fundings are then refused,
/// while credits and collections are still sent (`docs/architecture.md`, section 2).
pub const CONGESTED_AT: usize = 8_192;
/// Size in bytes that most messages between cells fit in.
const TYPICAL_MESSAGE_BYTES: usize = 128;
/// Bytes that an outbox allocates at a time.
const OUTBOX_BUFFER_BYTES: usize = 16 * TYPICAL_MESSAGE_BYTES;
/// Expected effects per command or message, for preallocation.
const TYPICAL_EFFECTS: usize = 2;

/// A cell's part of one log entry: the commands, deliveries and acknowledgements that accumulated for it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Batch<C> {
    /// The proposing leader's clock; the cell's stamp is the larger of this and the last one.
    pub stamp: Stamp,
    /// Lets the proposer find its waiting clients when it applies the entry.
    pub origin: Origin,
    /// Watermarks that receivers have committed, piggybacked on this entry.
    pub acks: Vec<Ack>,
    pub items: Vec<Item<C>>,
}

/// Identifies a proposal within one run of one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Origin {
    pub node: u64,
    pub number: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Item<C> {
    Command(C),
    Deliver(Delivery),
    /// Advances time, so that due deadlines fire.
    Tick,
}

impl<C> Item<C> {
    fn command(&self) -> Option<&C> {
        if let Item::Command(command) = self { Some(command) } else { None }
    }

    /// Number of commands or messages in this item.
    fn parts(&self) -> usize {
        match self {
            Item::Command(_) => 1,
            Item::Deliver(delivery) => delivery.messages.len(),
            Item::Tick => 0,
        }
    }
}

/// Consecutive messages of one stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    pub from: CellId,
    /// Sequence number of the first message; the rest follow without a gap.
    pub first: u64,
    /// The sender's rolling hash after the last message.
    pub hash: u64,
    #[serde(deserialize_with = "deserialize_contiguous")]
    pub messages: Vec<Bytes>,
}

/// Deserialises the messages into one shared allocation.
fn deserialize_contiguous<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Bytes>, D::Error> {
    let messages = Vec::<&[u8]>::deserialize(deserializer)?;
    let mut all = Bytes::from(messages.concat());
    Ok(messages.iter().map(|message| all.split_to(message.len())).collect())
}

/// A receiver's confirmation that it has committed all messages up to `through`, with its rolling hash at that point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ack {
    /// The receiving cell.
    pub by: CellId,
    pub through: u64,
    pub hash: u64,
}

/// The result of applying an [`Item`].
#[derive(Debug)]
pub enum Outcome<M: Machine> {
    Verdict(M::Verdict),
    Receipt(Receipt),
    Ticked,
}

/// The receiver's reply to a delivery. Whether or not it was accepted, the sender continues from the watermark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    pub watermark: u64,
    pub hash: u64,
    /// Number of messages in the delivery that were new and have been applied.
    pub taken: u64,
    /// Nothing was applied: the delivery began after `watermark + 1`, had the wrong hash or could not be decoded.
    pub refused: bool,
}

/// The result of applying one entry.
#[derive(Debug)]
pub struct Applied<M: Machine> {
    pub origin: Origin,
    pub outcomes: Vec<Outcome<M>>,
    pub effects: Vec<M::Effect>,
    /// Cells that have new messages waiting in the outbox.
    pub sent_to: BTreeSet<CellId>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Outbox {
    /// Sequence number of the last message queued.
    last: u64,
    hash: u64,
    waiting: VecDeque<Waiting>,
    /// Spare capacity for the next bodies, so that consecutive messages share an allocation.
    #[serde(skip)]
    buffer: BytesMut,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Waiting {
    hash: u64,
    body: Bytes,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Inbox {
    watermark: u64,
    hash: u64,
}

impl Outbox {
    fn acked(&self) -> u64 {
        self.last - self.waiting.len() as u64
    }

    fn push(&mut self, body: &[u8]) {
        self.last += 1;
        self.hash = roll(self.hash, body);
        if self.buffer.capacity() < body.len() {
            self.buffer = BytesMut::with_capacity(body.len().max(OUTBOX_BUFFER_BYTES));
        }
        self.buffer.extend_from_slice(body);
        self.waiting.push_back(Waiting { hash: self.hash, body: self.buffer.split().freeze() });
    }

    fn trim(&mut self, id: CellId, ack: Ack) {
        let acked = self.acked();
        if ack.through <= acked {
            return;
        }
        assert!(
            ack.through <= self.last,
            "I3: {} acknowledged {} of {id}, which has sent only {}",
            ack.by,
            ack.through,
            self.last
        );
        let last = (ack.through - acked - 1) as usize;
        let hash = self.waiting[last].hash;
        assert_eq!(hash, ack.hash, "I3: {} and {id} disagree on the stream at {}", ack.by, ack.through);
        self.waiting.drain(..=last);
    }
}

fn roll(hash: u64, body: &[u8]) -> u64 {
    xxh3_64_with_seed(body, hash)
}

/// A cell's machine, its time and its streams. Feed it committed entries with [`apply`](Self::apply), and get the
/// messages to send from [`outgoing`](Self::outgoing).
#[derive(Debug)]
pub struct Replica<M: Machine> {
    id: CellId,
    stamp: Stamp,
    out: BTreeMap<CellId, Outbox>,
    inn: BTreeMap<CellId, Inbox>,
    machine: M,
    congested_at: usize,
    /// Messages in all outboxes.
    unacknowledged: usize,
}

/// The serialised form of all state except the machine.
#[derive(Serialize, Deserialize)]
struct Head {
    id: CellId,
    stamp: Stamp,
    out: BTreeMap<CellId, Outbox>,
    inn: BTreeMap<CellId, Inbox>,
}

/// A cheap immutable copy of a replica, for snapshots.
pub struct FrozenReplica<M: Machine> {
    head: Vec<u8>,
    machine: M::Frozen,
}

impl<M: Machine> std::fmt::Debug for FrozenReplica<M> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FrozenReplica").field("head_bytes", &self.head.len()).finish_non_exhaustive()
    }
}

impl<M: Machine> Replica<M> {
    pub fn new(id: CellId, machine: M) -> Self {
        let (out, inn) = Default::default();
        Self { id, stamp: 0, out, inn, machine, congested_at: CONGESTED_AT, unacknowledged: 0 }
    }

    /// Overrides [`CONGESTED_AT`]. All replicas of a cell must use the same value.
    #[must_use]
    pub fn with_bound(self, congested_at: usize) -> Self {
        Self { congested_at, ..self }
    }

    pub fn id(&self) -> CellId {
        self.id
    }

    pub fn machine(&self) -> &M {
        &self.machine
    }

    pub fn stamp(&self) -> Stamp {
        self.stamp
    }

    /// Drops one history's volumes below `before` from memory, once they are on this node's disk.
    pub(crate) fn saved_history(&mut self, before: u32) {
        let history = match before {
            journal::FIRST_VOLUME.. => self.machine.journal_mut().map(Journal::history_mut),
            _ => self.machine.history_mut(),
        };
        if let Some(history) = history {
            history.forget_before(before);
        }
    }

    pub(crate) fn histories(&self) -> Vec<&History> {
        history::all(self.machine.history(), self.machine.journal())
    }

    /// Applies one committed entry, deterministically.
    ///
    /// # Panics
    /// Panics if an invariant is violated. The host then halts this replica.
    pub fn apply(&mut self, batch: Batch<M::Command>) -> Applied<M> {
        self.stamp = self.stamp.max(batch.stamp);
        for ack in batch.acks {
            let id = self.id;
            if let Some(outbox) = self.out.get_mut(&ack.by) {
                let waiting = outbox.waiting.len();
                outbox.trim(id, ack);
                self.unacknowledged -= waiting - outbox.waiting.len();
            } else {
                assert_eq!(ack.through, 0, "I3: {} acknowledged a stream {id} never opened", ack.by);
            }
        }
        let mut applied = Applied {
            origin: batch.origin,
            outcomes: Vec::with_capacity(batch.items.len()),
            effects: Vec::new(),
            sent_to: BTreeSet::new(),
        };
        if batch.items.is_empty() {
            return applied;
        }
        // Congestion is evaluated once per entry, since one entry adds little relative to the limit.
        let mut out = Out::new(self.congested());
        out.effects.reserve(TYPICAL_EFFECTS * batch.items.iter().map(Item::parts).sum::<usize>());
        let mut body = Vec::with_capacity(TYPICAL_MESSAGE_BYTES);
        let mut items = batch.items.into_iter();
        loop {
            if applied.outcomes.len().is_multiple_of(LOOK_AHEAD) {
                let next = items.as_slice().iter().take(LOOK_AHEAD);
                self.machine.look_ahead(next.filter_map(Item::command).map(Coming::Command));
            }
            let Some(item) = items.next() else { break };
            // Due deadlines fire before the item, even if their tick comes later in the log.
            if self.machine.next_deadline().is_some_and(|due| due <= self.stamp) {
                self.machine.fire(self.stamp, &mut out);
            }
            let outcome = match item {
                Item::Command(command) => Outcome::Verdict(self.machine.apply(self.stamp, command, &mut out)),
                Item::Deliver(delivery) => Outcome::Receipt(self.deliver(&delivery, &mut out)),
                Item::Tick => Outcome::Ticked,
            };
            for (to, message) in out.messages.drain(..) {
                assert_ne!(to, self.id, "a cell applies inline what it would send to itself");
                body.clear();
                body = plain::write(&message, body);
                self.out.entry(to).or_default().push(&body);
                self.unacknowledged += 1;
                applied.sent_to.insert(to);
            }
            applied.outcomes.push(outcome);
        }
        applied.effects = out.effects;
        applied
    }

    /// Changes the machine outside its log, for a restore. `change` gets the cell's time.
    pub(crate) fn change(&mut self, now: Stamp, change: impl FnOnce(Stamp, &mut M, &mut Out<M>)) {
        self.stamp = self.stamp.max(now);
        let mut out = Out::new(BTreeSet::new());
        change(self.stamp, &mut self.machine, &mut out);
        self.unacknowledged += out.messages.len();
        for (to, message) in out.messages {
            self.out.entry(to).or_default().push(&plain::write(&message, Vec::new()));
        }
    }

    fn deliver(&mut self, delivery: &Delivery, out: &mut Out<M>) -> Receipt {
        let inbox = self.inn.entry(delivery.from).or_default();
        let before = *inbox;
        let refused = Receipt { watermark: before.watermark, hash: before.hash, taken: 0, refused: true };
        let end = delivery.first + delivery.messages.len() as u64;
        if delivery.first == 0 || delivery.first > before.watermark + 1 {
            reached!("stream.gap_refused");
            return refused;
        }
        if end <= before.watermark + 1 {
            reached!("stream.duplicate_skipped");
            return Receipt { refused: false, ..refused };
        }
        let known = before.watermark + 1 - delivery.first;
        reached!("stream.overlap_skipped", known > 0);
        let fresh = &delivery.messages[known as usize..];
        // Decode and hash all messages before applying any, so that a delivery is atomic.
        let mut hash = before.hash;
        let mut messages = Vec::with_capacity(fresh.len());
        for body in fresh {
            hash = roll(hash, body);
            match plain::read::<M::Message>(body) {
                Ok(message) => messages.push(message),
                Err(_) => return refused,
            }
        }
        if hash != delivery.hash {
            return refused;
        }
        *inbox = Inbox { watermark: end - 1, hash };
        let mut messages = messages.into_iter();
        while messages.len() > 0 {
            self.machine.look_ahead(messages.as_slice().iter().take(LOOK_AHEAD).map(Coming::Message));
            for message in messages.by_ref().take(LOOK_AHEAD) {
                self.machine.receive(self.stamp, delivery.from, message, out);
            }
        }
        Receipt { watermark: end - 1, hash, taken: fresh.len() as u64, refused: false }
    }

    fn congested(&self) -> BTreeSet<CellId> {
        // In a shared group a batch often has a single message, so a scan per batch would be one per message.
        if self.unacknowledged < self.congested_at {
            return BTreeSet::new();
        }
        let full = |(_, outbox): &(&CellId, &Outbox)| outbox.waiting.len() >= self.congested_at;
        self.out.iter().filter(full).map(|(to, _)| *to).collect()
    }

    /// Returns the next delivery for `to`: up to `max` messages after `after` or the acknowledged watermark, whichever
    /// is higher. `None` if there are none.
    pub fn outgoing(&self, to: CellId, after: u64, max: usize) -> Option<Delivery> {
        let outbox = self.out.get(&to)?;
        let acked = outbox.acked();
        let skip = after.max(acked) - acked;
        let run: Vec<&Waiting> = outbox.waiting.iter().skip(skip as usize).take(max).collect();
        let last = run.last()?;
        Some(Delivery {
            from: self.id,
            first: acked + skip + 1,
            hash: last.hash,
            messages: run.iter().map(|w| w.body.clone()).collect(),
        })
    }

    /// For each non-empty outbox: the destination, the number of unacknowledged messages and the last sequence number.
    pub fn outbox_depths(&self) -> impl Iterator<Item = (CellId, usize, u64)> + '_ {
        self.out.iter().filter(|(_, o)| !o.waiting.is_empty()).map(|(to, o)| (*to, o.waiting.len(), o.last))
    }

    /// The numbers of acknowledged and of waiting messages, over all outboxes.
    pub fn outbox_totals(&self) -> (u64, usize) {
        (self.out.values().map(Outbox::acked).sum(), self.unacknowledged)
    }

    /// The committed watermark of the stream from `from`, as an acknowledgement to it.
    pub fn acknowledgement(&self, from: CellId) -> Ack {
        let inbox = self.inn.get(&from).copied().unwrap_or_default();
        Ack { by: self.id, through: inbox.watermark, hash: inbox.hash }
    }

    /// The highest sequence number for which this cell has committed an acknowledgement from `to`.
    pub fn acknowledged(&self, to: CellId) -> u64 {
        self.out.get(&to).map_or(0, Outbox::acked)
    }

    /// The sequence number of the last message for `to`.
    pub(crate) fn last_sent(&self, to: CellId) -> u64 {
        self.out.get(&to).map_or(0, |outbox| outbox.last)
    }

    /// Whether a receiver's watermark and hash fit this cell's end of the stream (invariant I3).
    pub(crate) fn agrees_with(&self, ack: Ack) -> bool {
        let Some(outbox) = self.out.get(&ack.by) else { return ack.through == 0 };
        match ack.through.checked_sub(outbox.acked()) {
            None => false,
            // Only the hash of the last message outlives its acknowledgement.
            Some(0) => !outbox.waiting.is_empty() || outbox.hash == ack.hash,
            Some(taken) => outbox.waiting.get(taken as usize - 1).is_some_and(|last| last.hash == ack.hash),
        }
    }

    /// Per peer: (acknowledged by it, last sent to it, watermark from it), for status and oracles.
    pub fn streams(&self) -> BTreeMap<CellId, (u64, u64, u64)> {
        let mut streams: BTreeMap<CellId, (u64, u64, u64)> = BTreeMap::new();
        for (to, o) in &self.out {
            let s = streams.entry(*to).or_default();
            (s.0, s.1) = (o.acked(), o.last);
        }
        for (from, i) in &self.inn {
            streams.entry(*from).or_default().2 = i.watermark;
        }
        streams
    }

    pub fn freeze(&self) -> FrozenReplica<M> {
        let head = Head { id: self.id, stamp: self.stamp, out: self.out.clone(), inn: self.inn.clone() };
        FrozenReplica { head: postcard::to_vec(&head).expect("plain data"), machine: self.machine.freeze() }
    }

    /// Builds a replica from a snapshot.
    ///
    /// # Errors
    /// Returns a message if the bytes are not a snapshot of this cell.
    pub fn restore(&self, bytes: &[u8]) -> Result<Self, String> {
        let (head, rest): (Head, &[u8]) =
            postcard::take_from_bytes(bytes).map_err(|e| format!("the snapshot's head is unreadable: {e}"))?;
        if head.id != self.id {
            return Err(format!("the snapshot is of cell {}, not {}", head.id, self.id));
        }
        let machine = self.machine.restore(rest)?;
        let Head { id, stamp, out, inn } = head;
        let unacknowledged = out.values().map(|outbox| outbox.waiting.len()).sum();
        Ok(Self { id, stamp, out, inn, machine, congested_at: self.congested_at, unacknowledged })
    }

    /// A hash of the state, equal on replicas with the same applied log id (invariant I7).
    pub fn digest(&self) -> [u8; 32] {
        let head = Head { id: self.id, stamp: self.stamp, out: self.out.clone(), inn: self.inn.clone() };
        let mut hasher = blake3::Hasher::new();
        hasher.update(&postcard::to_vec(&head).expect("plain data"));
        hasher.update(&self.machine.digest());
        hasher.finalize().into()
    }
}

impl<M: Machine> FrozenReplica<M> {
    /// Serialises the snapshot lazily, in chunks of bounded size.
    pub fn snapshot(&self) -> Chunks<'_> {
        Box::new(std::iter::once_with(|| self.head.clone()).chain(M::snapshot(&self.machine)))
    }

    pub(crate) fn histories(&self) -> Vec<&History> {
        history::all(M::frozen_history(&self.machine), M::frozen_journal(&self.machine))
    }
}

#[cfg(test)]
pub(crate) mod tests;
