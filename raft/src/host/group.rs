//! A local replica of a cell: queues commands, proposes them in rounds, returns verdicts and serves reads.
//!
//! A *round* is a batch of items that is proposed as one Raft entry.
//!
//! Invariants:
//!
//! - Every waiter is answered exactly once.
//! - A command that may have been committed fails only with `Unknown`. Every other error means it was not proposed.
//! - A verdict is returned only after its entry has been applied locally, and is therefore committed.

mod leading;
mod view;

use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    future::Future,
    mem,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, OnceLock},
    task::{Context, Poll},
};

use bytes::Bytes;
use tokio::{
    sync::{broadcast, oneshot, watch},
    time::{Duration, Instant},
};

use super::{
    batcher::{Alarm, Batcher},
    config::HostConfig,
    effects::{EffectEvent, Effects, Subscription},
    error::ProposeError,
    status::Halted,
};
use crate::{
    consensus::{BATCH, DynReplica, Engine, LogPosition, Rejected, Shared, Watched, Watcher},
    ids::{CellId, NodeId, RaftId},
    limit,
    machine::{Machine, Stamp},
    plain, reached,
    replica::{Ack, Applied, Batch, Delivery, Item, Origin, Outcome, Receipt, Replica},
    seldom, timer,
};
pub use leading::Leadership;
use leading::Leading;
use view::Readers;

/// Minimum delay before a due deadline is retried after a rejected round.
const REJECTED_WAIT: Duration = Duration::from_millis(20);
/// Maximum interval between checks of a deadline. Alarms use the monotonic clock and deadlines the wall clock, and the
/// two diverge when the clock is stepped or the machine is suspended.
const DEADLINE_RECHECK: Duration = Duration::from_secs(1);
/// Delay that the simulator can inject before a round.
const INJECTED_DELAY: Duration = Duration::from_millis(3);
/// A generous estimate of an encoded item's size. Growing the buffer costs more than over-allocating.
const TYPICAL_ITEM_BYTES: usize = 128;

/// The recipient of an item's outcome.
enum Waiter<M: Machine> {
    Client(oneshot::Sender<Result<M::Verdict, ProposeError>>),
    /// Called with the receipt for a delivery from another cell, or `None` on failure.
    Stream(Box<dyn FnOnce(Option<Receipt>) + Send>),
    None,
}

impl<M: Machine> Waiter<M> {
    fn answer(self, outcome: Outcome<M>) {
        match (self, outcome) {
            // A client may have gone away.
            (Waiter::Client(tx), Outcome::Verdict(verdict)) => drop(tx.send(Ok(verdict))),
            (Waiter::Stream(done), Outcome::Receipt(receipt)) => done(Some(receipt)),
            (waiter, _) => waiter.fail(ProposeError::Unknown),
        }
    }

    fn fail(self, why: ProposeError) {
        match self {
            Waiter::Client(tx) => drop(tx.send(Err(why))),
            Waiter::Stream(done) => done(None),
            Waiter::None => {}
        }
    }
}

struct Round<M: Machine> {
    began: Instant,
    waiters: Vec<Waiter<M>>,
    acks: Vec<Ack>,
    ticks: bool,
}

struct Queue<M: Machine> {
    waiting: VecDeque<(Item<M::Command>, Waiter<M>)>,
    in_flight: BTreeMap<u64, Round<M>>,
    acks: BTreeMap<CellId, Ack>,
    acks_due: bool,
    ticking: bool,
    next_deadline: Option<Stamp>,
    leading: Leading,
    leader: Option<RaftId>,
    applied: LogPosition,
    halted: Option<Halted>,
    handing_over: bool,
}

/// A cell's replica on this node.
pub struct Group<M: Machine> {
    id: CellId,
    pub(crate) raft_id: RaftId,
    batcher: Arc<Batcher>,
    max_queue: usize,
    /// Extra queue capacity for deliveries: as many as all other cells can have in flight. Deliveries complete work
    /// that has already started. Without the reserve, new commands would take every free slot while a refused stream
    /// backs off.
    max_deliveries: usize,
    max_in_flight: usize,
    gather: usize,
    max_round: usize,
    idle_ack: Duration,
    /// A round in flight for longer than this triggers a quorum check.
    slow: Duration,
    shared: Arc<Shared<M>>,
    engine: OnceLock<Engine>,
    queue: Mutex<Queue<M>>,
    effects: broadcast::Sender<EffectEvent<M::Effect>>,
    leadership: watch::Sender<Leadership>,
    /// Changes with every receipt for this cell's messages.
    receipts: watch::Sender<()>,
    /// Changes whenever the applied state does.
    progress: watch::Sender<()>,
    readers: Mutex<Readers>,
}

impl<M: Machine> fmt::Debug for Group<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Group").field("id", &self.id).field("raft_id", &self.raft_id).finish_non_exhaustive()
    }
}

/// A pending command. Resolves to its verdict once it is committed and applied locally.
#[must_use = "a command without anyone to hear its verdict is still carried out"]
#[derive(Debug)]
pub struct Proposal<V>(oneshot::Receiver<Result<V, ProposeError>>);

impl<V> Future for Proposal<V> {
    type Output = Result<V, ProposeError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(cx).map(|result| result.unwrap_or(Err(ProposeError::Unknown)))
    }
}

impl<M: Machine> Group<M> {
    pub(crate) fn new(
        id: CellId,
        raft_id: RaftId,
        replica: Replica<M>,
        batcher: Arc<Batcher>,
        config: &HostConfig,
    ) -> Self {
        Self {
            id,
            raft_id,
            batcher,
            max_queue: config.max_queue,
            max_deliveries: config.max_runs * usize::from(config.cells.count()),
            max_in_flight: config.max_in_flight,
            gather: config.gather,
            max_round: config.max_round,
            idle_ack: config.idle_ack,
            slow: config.election.1,
            shared: Arc::new(Shared::new(replica)),
            engine: OnceLock::new(),
            queue: Mutex::new(Queue {
                waiting: VecDeque::new(),
                in_flight: BTreeMap::new(),
                acks: BTreeMap::new(),
                acks_due: false,
                ticking: false,
                next_deadline: None,
                leading: Leading::default(),
                leader: None,
                applied: LogPosition::default(),
                halted: None,
                handing_over: false,
            }),
            effects: broadcast::Sender::new(config.effects_kept),
            leadership: watch::Sender::new(Leadership::default()),
            receipts: watch::Sender::new(()),
            progress: watch::Sender::new(()),
            readers: Mutex::default(),
        }
    }

    /// The handle through which consensus drives the replica and notifies this group.
    pub(crate) fn dyn_replica(self: &Arc<Self>) -> Arc<dyn DynReplica> {
        Arc::new(Watched::new((self.id, self.raft_id), self.shared.clone(), self.clone()))
    }

    pub(crate) fn set_engine(&self, engine: Engine) {
        assert!(self.engine.set(engine).is_ok(), "a group is started once");
    }

    pub(crate) fn engine(&self) -> Option<&Engine> {
        self.engine.get()
    }

    fn queue(&self) -> MutexGuard<'_, Queue<M>> {
        self.queue.lock().expect("no code that holds this lock panics")
    }

    pub fn id(&self) -> CellId {
        self.id
    }

    /// This replica's Raft id.
    pub fn raft_id(&self) -> RaftId {
        self.raft_id
    }

    /// Whether this node leads the cell and currently accepts proposals.
    pub fn is_leader(&self) -> bool {
        self.takes_proposals(&self.queue())
    }

    /// Like [`is_leader`](Self::is_leader), but false if the quorum is known to be lost. A leader does not step down
    /// when its followers disappear.
    pub fn can_commit(&self) -> bool {
        self.is_leader() && !self.engine().is_some_and(Engine::has_lost_quorum)
    }

    /// Whether this node leads and its lease rules out another leader, so that it has applied every acknowledged write.
    /// Unlike [`read_index`](Self::read_index), this needs no round trip but relies on clocks.
    pub fn holds_lease(&self) -> bool {
        self.is_leader() && self.engine().is_some_and(Engine::holds_lease)
    }

    fn takes_proposals(&self, q: &Queue<M>) -> bool {
        q.leading.ready && !q.handing_over && self.batcher.clocks.ahead().is_none()
    }

    /// The newest format that all nodes are known to support.
    pub fn agreed_format(&self) -> u16 {
        self.batcher.formats.agreed()
    }

    /// The format that a cell of a new cluster gets before it serves, once that is known. The first format on a node
    /// that is not founding.
    pub fn founding_format(&self) -> Option<u16> {
        self.batcher.formats.founding()
    }

    /// The leader, as far as this replica knows.
    pub fn leader(&self) -> Option<NodeId> {
        self.queue().leader.map(RaftId::node)
    }

    /// Queues a command for the cell's next round. Several rounds can be in flight at once.
    ///
    /// # Errors
    /// `Busy`, `NotLeader` or `Halted`, all of which mean that nothing was proposed. The returned future can fail with
    /// these too, or with `Unknown`.
    pub fn propose(&self, command: M::Command) -> Result<Proposal<M::Verdict>, ProposeError> {
        let (tx, rx) = oneshot::channel();
        self.enqueue(Item::Command(command), Waiter::Client(tx))?;
        Ok(Proposal(rx))
    }

    /// Queues a delivery from another cell's outbox.
    pub(crate) fn deliver(
        &self,
        delivery: Delivery,
        done: impl FnOnce(Option<Receipt>) + Send + 'static,
    ) -> Result<(), ProposeError> {
        self.enqueue(Item::Deliver(delivery), Waiter::Stream(Box::new(done)))?;
        self.batcher.mark_delivered();
        Ok(())
    }

    fn enqueue(&self, item: Item<M::Command>, waiter: Waiter<M>) -> Result<(), ProposeError> {
        let mut q = self.queue();
        if q.halted.is_some() {
            return Err(ProposeError::Halted);
        }
        if !self.takes_proposals(&q) {
            let leader = q.leader.map(RaftId::node).filter(|leader| *leader != self.raft_id.node());
            return Err(ProposeError::NotLeader { leader });
        }
        if self.lacks_quorum(&q) {
            reached!("lead.alone");
            return Err(ProposeError::NotLeader { leader: None });
        }
        let is_delivery = matches!(item, Item::Deliver(_));
        let capacity = self.max_queue + if is_delivery { self.max_deliveries } else { 0 };
        if q.waiting.len() >= capacity || seldom!("busy.queue_full") {
            reached!("busy.cell_refused");
            return Err(ProposeError::Busy(self.id));
        }
        q.waiting.push_back((item, waiter));
        if self.may_begin(&q) {
            self.batcher.mark_cell(self.id);
        }
        Ok(())
    }

    /// Whether no quorum has replied recently, so that a new proposal's outcome would stay unknown until one returns.
    /// The quorum is checked only when an idle cell gets work or a round is slow.
    fn lacks_quorum(&self, q: &Queue<M>) -> bool {
        let suspicious = match q.in_flight.first_key_value() {
            Some((_, oldest)) => oldest.began.elapsed() > self.slow,
            None => q.waiting.is_empty(),
        };
        (suspicious && !self.is_led()) || self.engine().is_some_and(Engine::is_silent)
    }

    /// Returns once the cell `to` has committed this cell's messages up to `number`; false when this
    /// node stops leading before that is known.
    pub async fn delivered(&self, to: CellId, number: u64) -> bool {
        let mut receipts = self.receipts.subscribe();
        loop {
            {
                let q = self.queue();
                if !q.leading.ready {
                    return false;
                }
                // Acknowledgements in an in-flight round have already left `q.acks`.
                let proposed = q.in_flight.values().flat_map(|round| &round.acks);
                let acked = q.acks.values().chain(proposed).any(|ack| ack.by == to && ack.through >= number);
                if acked || self.read(|replica| replica.acknowledged(to)) >= number {
                    return true;
                }
            }
            if receipts.changed().await.is_err() {
                return false;
            }
        }
    }

    /// Records a receiver's committed watermark, to piggyback on the next entry.
    pub(crate) fn acknowledge(&self, ack: Ack) {
        let mut q = self.queue();
        tracing::debug!(cell = %self.id, ?ack, ready = q.leading.ready, known = ?q.acks, "acknowledged");
        if !q.leading.ready {
            return;
        }
        if q.acks.is_empty() {
            self.batcher.set_alarm_by(Alarm::Acks(self.id), self.idle_ack);
        }
        let known = q.acks.entry(ack.by).or_insert(ack);
        if ack.through > known.through {
            *known = ack;
        }
        self.receipts.send_replace(());
    }

    /// Handles an expired alarm of this cell.
    pub(crate) fn alarm(&self, alarm: Alarm) {
        let mut q = self.queue();
        match alarm {
            Alarm::Acks(_) => q.acks_due = true,
            Alarm::Deadline(_) => {
                let now = self.batcher.clock.now_ms();
                if q.next_deadline.is_none_or(|due| due > now) {
                    return self.arm(&mut q, Duration::ZERO);
                }
                if q.leading.ready && !q.ticking {
                    q.ticking = true;
                    q.waiting.push_back((Item::Tick, Waiter::None));
                }
            }
            Alarm::Stream(..) => return,
        }
        self.batcher.mark_cell(self.id);
    }

    /// Proposes the queued items, up to the limit on rounds in flight.
    pub(crate) async fn propose_rounds(self: &Arc<Self>) {
        while let Some((number, body)) = self.next_round() {
            if seldom!("round.delayed") {
                timer::sleep(INJECTED_DELAY).await;
            }
            let Some(engine) = self.engine() else { return };
            let group = self.clone();
            engine.propose(body, move |why| group.rejected(number, why)).await;
        }
    }

    /// Whether another round may start. Always true if none is in flight.
    fn may_begin(&self, q: &Queue<M>) -> bool {
        q.in_flight.is_empty() || (q.in_flight.len() < self.max_in_flight && q.waiting.len() >= self.gather)
    }

    fn next_round(&self) -> Option<(u64, Bytes)> {
        // An entry must fit in a mesh frame with space to spare.
        const MAX_ENTRY_BYTES: usize = 1 << 20;
        let mut q = self.queue();
        if !q.leading.ready || !self.may_begin(&q) {
            return None;
        }
        let acks_alone = q.acks_due && !q.acks.is_empty();
        if q.waiting.is_empty() && !acks_alone {
            return None;
        }
        let stamp = self.batcher.clocks.stamp(&*self.batcher.clock)?;
        let number = self.batcher.next_number();
        let count = q.waiting.len().min(if seldom!("round.small") { 1 } else { self.max_round });
        let (items, mut waiters): (Vec<_>, Vec<_>) = q.waiting.drain(..count).unzip();
        let acks: Vec<Ack> = mem::take(&mut q.acks).into_values().collect();
        q.acks_due = false;
        let began = Instant::now();
        let mut batch = Batch { stamp, origin: Origin { node: self.batcher.boot_id, number }, acks, items };
        let body = loop {
            let mut body = Vec::with_capacity(TYPICAL_ITEM_BYTES * (1 + batch.items.len()));
            body.push(BATCH);
            let body = plain::write(&batch, body);
            let half = batch.items.len() / 2;
            if body.len() <= limit!(MAX_ENTRY_BYTES, miniature = 512) || half == 0 {
                break body;
            }
            reached!("round.halved");
            // Requeue the second half at the front, to preserve the order.
            let rest = batch.items.split_off(half).into_iter().zip(waiters.split_off(half));
            rest.rev().for_each(|waiting| q.waiting.push_front(waiting));
        };
        let ticks = batch.items.iter().any(|item| matches!(item, Item::Tick));
        q.in_flight.insert(number, Round { began, waiters, acks: batch.acks, ticks });
        Some((number, body.into()))
    }

    fn rejected(&self, number: u64, why: Rejected) {
        let mut q = self.queue();
        let Some(round) = q.in_flight.remove(&number) else { return };
        let error = match why {
            Rejected::NotLeader(leader) => {
                let leader = leader.map(RaftId::node).filter(|leader| *leader != self.raft_id.node());
                ProposeError::NotLeader { leader }
            }
            Rejected::Discarded => ProposeError::Unknown,
        };
        reached!("round.rejected");
        q.ticking &= !round.ticks;
        // Requeue the round's acknowledgements.
        for ack in round.acks {
            let known = q.acks.entry(ack.by).or_insert(ack);
            if ack.through > known.through {
                *known = ack;
            }
        }
        if q.leading.ready {
            // Back off: a leader without a quorum rejects immediately, so retrying at once would spin.
            let again = if q.waiting.is_empty() { self.idle_ack } else { REJECTED_WAIT };
            self.batcher.set_alarm_by(Alarm::Acks(self.id), again);
            self.arm(&mut q, REJECTED_WAIT);
        }
        drop(q);
        for waiter in round.waiters {
            waiter.fail(error.clone());
        }
    }

    /// On the leader, sets the alarm for the machine's next deadline, at least `least` from now.
    fn arm(&self, q: &mut Queue<M>, least: Duration) {
        if !q.leading.ready || q.ticking {
            return;
        }
        let at = q.next_deadline.map(|due| {
            let wait = Duration::from_millis(due.saturating_sub(self.batcher.clock.now_ms()));
            Instant::now() + wait.min(DEADLINE_RECHECK).max(least)
        });
        self.batcher.set_alarm(Alarm::Deadline(self.id), at);
    }

    /// Reads the locally applied state, which may lag behind the leader's.
    pub fn read<R>(&self, f: impl FnOnce(&Replica<M>) -> R) -> R {
        self.shared.read(f)
    }

    /// Subscribes to the effects of entries that this replica applies from now on.
    pub fn subscribe(&self) -> Subscription<M::Effect> {
        Subscription::new(self.effects.subscribe())
    }

    /// Replaces voter `old` with `new`, a later incarnation or another node's replica. `new` joins as a learner and is
    /// promoted once it has caught up. Call again to resume an interrupted change.
    ///
    /// # Errors
    /// Fails if this node does not lead the cell, another change is in progress, or the learner does not reply for
    /// `stall`.
    pub async fn replace(&self, old: RaftId, new: RaftId, stall: Duration) -> Result<(), String> {
        match self.engine() {
            Some(engine) => engine.replace(old, new, stall).await,
            None => Err("the cell is not running here".into()),
        }
    }

    /// Number of items that are queued or in an in-flight round.
    pub(crate) fn in_flight(&self) -> usize {
        let q = self.queue();
        q.waiting.len() + q.in_flight.values().map(|round| round.waiters.len()).sum::<usize>()
    }

    /// Whether no item is queued and no round is in flight.
    pub(crate) fn is_idle(&self) -> bool {
        let q = self.queue();
        q.waiting.is_empty() && q.in_flight.is_empty()
    }

    /// Whether this replica has stopped at an entry it could not apply.
    pub fn is_halted(&self) -> bool {
        self.queue().halted.is_some()
    }
}

impl<M: Machine> Watcher<M> for Group<M> {
    fn applied(&self, at: LogPosition, applied: Option<Applied<M>>, next_deadline: Option<Stamp>) {
        let mut answers = None;
        let mut sent_to = Vec::new();
        let mut effects = Vec::new();
        {
            let mut q = self.queue();
            q.applied = at;
            q.next_deadline = next_deadline;
            if let Some(applied) = applied {
                sent_to.extend(applied.sent_to);
                effects = applied.effects;
                if applied.origin.node == self.batcher.boot_id
                    && let Some(round) = q.in_flight.remove(&applied.origin.number)
                {
                    self.batcher.round_took(round.began.elapsed());
                    q.ticking &= !round.ticks;
                    // Work that became due during the round will not mark the cell a second time.
                    if !q.waiting.is_empty() || q.acks_due {
                        self.batcher.mark_cell(self.id);
                    }
                    answers = Some((round.waiters, applied.outcomes));
                }
            }
            self.arm(&mut q, Duration::ZERO);
            if !q.leading.ready {
                sent_to.clear();
            }
            self.become_ready(&mut q);
        }
        if let Some((waiters, outcomes)) = answers {
            for (waiter, outcome) in waiters.into_iter().zip(outcomes) {
                waiter.answer(outcome);
            }
        }
        // Fails, at no cost, without subscribers.
        let _ = self.progress.send(());
        if !sent_to.is_empty() {
            self.batcher.mark_streams(self.id, sent_to);
        }
        if !effects.is_empty() && self.effects.receiver_count() > 0 {
            // The last subscriber may have just left.
            let _ = self.effects.send(EffectEvent::Effects(Effects { index: at.index, effects: Arc::new(effects) }));
        }
    }

    fn restored(&self, at: LogPosition) {
        let next_deadline = self.shared.read(|replica| replica.machine().next_deadline());
        let mut q = self.queue();
        let missed = at.index.saturating_sub(q.applied.index);
        q.applied = at;
        q.next_deadline = next_deadline;
        drop(q);
        self.progress.send_replace(());
        if missed > 0 {
            // There may be no subscribers.
            let _ = self.effects.send(EffectEvent::Gap(missed));
        }
    }

    fn halted(&self, at: LogPosition, message: String) {
        self.queue().halted = Some(Halted { term: at.term, index: at.index, message });
        self.stopped();
    }
}
