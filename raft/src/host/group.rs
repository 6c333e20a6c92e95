//! A local replica of a Raft group: queues its cells' commands, proposes them in rounds, returns verdicts and serves reads.
//!
//! A *round* is a batch of items that is proposed as one Raft entry.
//!
//! Invariants:
//!
//! - Every waiter is answered exactly once.
//! - A command that may have been committed fails only with `Unknown`. Every other error means it was not proposed.
//! - A verdict is returned only after its entry has been applied locally, and is therefore committed.

mod applying;
mod leading;
mod splitting;
mod view;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    future::Future,
    mem,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, OnceLock, atomic::AtomicU64},
    task::{Context, Poll},
};

use bytes::Bytes;
use tokio::{
    sync::{oneshot, watch},
    task::AbortHandle,
    time::{Duration, Instant},
};

use super::{
    batcher::{Alarm, Batcher},
    config::HostConfig,
    error::ProposeError,
    status::Halted,
};
use crate::{
    cell_set::{CellSet, entry::EntryWriter},
    consensus::{BATCH, DynReplica, Engine, LogPosition, Rejected, Shared, Watched},
    ids::{CellId, NodeId, RaftId},
    limit,
    machine::{Machine, Stamp},
    reached,
    replica::{Ack, Delivery, Item, Origin, Outcome, Receipt, Replica},
    seldom, timer,
};
use applying::Signals;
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

/// Called with the receipt for a delivery from another cell, or `None` on failure.
type OnReceipt = Box<dyn FnOnce(Option<Receipt>) + Send>;
/// Acknowledgements by stream: (from, to).
type Acks = BTreeMap<(CellId, CellId), Ack>;

/// The recipient of an item's outcome.
enum Waiter<M: Machine> {
    Client(oneshot::Sender<Result<M::Verdict, ProposeError>>),
    Stream(OnReceipt),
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
    acks: Acks,
    ticks: bool,
}

struct Queue<M: Machine> {
    waiting: VecDeque<(CellId, Item<M::Command>, Waiter<M>)>,
    in_flight: BTreeMap<u64, Round<M>>,
    acks: Acks,
    acks_due: bool,
    ticking: bool,
    next_deadline: Option<Stamp>,
    leading: Leading,
    leader: Option<RaftId>,
    applied: LogPosition,
    halted: Option<Halted>,
    handing_over: bool,
    /// Whether this leader has a split in flight.
    is_splitting: bool,
}

impl<M: Machine> Queue<M> {
    fn add_ack(&mut self, from: CellId, ack: Ack) {
        let known = self.acks.entry((from, ack.by)).or_insert(ack);
        if ack.through > known.through {
            *known = ack;
        }
    }
}

/// A Raft group's replica on this node.
pub(super) struct RaftGroup<M: Machine> {
    /// The lowest of its cells.
    id: CellId,
    pub raft_id: RaftId,
    pub batcher: Arc<Batcher>,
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
    pub(super) signals: BTreeMap<CellId, Signals<M::Effect>>,
    leadership: watch::Sender<Leadership>,
    readers: Mutex<Readers>,
    /// The groups that this replica's log notes as created by its splits.
    noted_splits: Mutex<BTreeSet<CellId>>,
    /// The host's tasks that serve only this replica.
    tasks: Mutex<Vec<AbortHandle>>,
    /// Items applied since the start.
    pub items: AtomicU64,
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

impl<M: Machine> RaftGroup<M> {
    pub(crate) fn new(
        id: CellId,
        raft_id: RaftId,
        cells: CellSet<M>,
        batcher: Arc<Batcher>,
        config: &HostConfig,
    ) -> Self {
        let signals: BTreeMap<_, _> = cells.iter().map(|cell| (cell.id(), Signals::new(config.effects_kept))).collect();
        Self {
            id,
            raft_id,
            batcher,
            max_queue: config.max_queue * signals.len(),
            max_deliveries: config.max_runs * usize::from(config.cells.count()) * signals.len(),
            max_in_flight: config.max_in_flight,
            gather: config.gather,
            max_round: config.max_round,
            idle_ack: config.idle_ack,
            slow: config.election.1,
            shared: Arc::new(Shared::new(cells)),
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
                is_splitting: false,
            }),
            signals,
            leadership: watch::Sender::new(Leadership::default()),
            readers: Mutex::default(),
            noted_splits: Mutex::default(),
            tasks: Mutex::default(),
            items: AtomicU64::new(0),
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

    /// The cells that have not split off.
    pub fn cells(&self) -> impl Iterator<Item = CellId> {
        self.signals.iter().filter(|(_, signals)| !signals.has_left()).map(|(cell, _)| *cell)
    }

    /// Whether the latest membership that this replica knows lists it as a voter.
    pub fn is_voter(&self) -> bool {
        self.engine().is_some_and(|engine| engine.members().voters().contains(&self.raft_id))
    }

    /// Has the task end with this replica.
    pub fn own_task(&self, task: AbortHandle) {
        self.tasks.lock().expect("no code that holds this lock panics").push(task);
    }

    /// Stops the replica's tasks and its consensus for good.
    pub async fn retire(&self) {
        self.tasks.lock().expect("no code that holds this lock panics").drain(..).for_each(|task| task.abort());
        if let Some(engine) = self.engine() {
            engine.stop().await;
        }
        self.stopped();
    }

    /// Whether this node leads the group and currently accepts proposals.
    pub fn is_leader(&self) -> bool {
        self.takes_proposals(&self.queue())
    }

    fn takes_proposals(&self, q: &Queue<M>) -> bool {
        q.leading.ready && !q.handing_over && self.batcher.clocks.ahead().is_none()
    }

    /// The leader, as far as this replica knows.
    pub fn leader(&self) -> Option<NodeId> {
        self.queue().leader.map(RaftId::node)
    }

    pub fn propose(&self, cell: CellId, command: M::Command) -> Result<Proposal<M::Verdict>, ProposeError> {
        let (tx, rx) = oneshot::channel();
        self.enqueue(cell, Item::Command(command), Waiter::Client(tx))?;
        Ok(Proposal(rx))
    }

    pub fn deliver(&self, cell: CellId, delivery: Delivery, done: OnReceipt) -> Result<(), ProposeError> {
        self.enqueue(cell, Item::Deliver(delivery), Waiter::Stream(done))?;
        self.batcher.mark_delivered();
        Ok(())
    }

    fn enqueue(&self, cell: CellId, item: Item<M::Command>, waiter: Waiter<M>) -> Result<(), ProposeError> {
        let mut q = self.queue();
        if q.halted.is_some() {
            return Err(ProposeError::Halted);
        }
        if !self.takes_proposals(&q) {
            let leader = q.leader.map(RaftId::node).filter(|leader| *leader != self.raft_id.node());
            return Err(ProposeError::NotLeader { leader });
        }
        if self.signals[&cell].is_leaving() {
            return Err(ProposeError::NotLeader { leader: None });
        }
        if self.lacks_quorum(&q) {
            reached!("lead.alone");
            return Err(ProposeError::NotLeader { leader: None });
        }
        let is_delivery = matches!(item, Item::Deliver(_));
        let capacity = self.max_queue + if is_delivery { self.max_deliveries } else { 0 };
        if q.waiting.len() >= capacity || seldom!("busy.queue_full") {
            reached!("busy.cell_refused");
            return Err(ProposeError::Busy(cell));
        }
        q.waiting.push_back((cell, item, waiter));
        if self.may_begin(&q) {
            self.batcher.mark_group(self.id);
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

    /// See [`Group::delivered`](super::Group::delivered).
    pub async fn delivered(&self, from: CellId, to: CellId, number: u64) -> bool {
        let mut receipts = self.signals[&from].receipts.subscribe();
        loop {
            {
                let q = self.queue();
                if !q.leading.ready || self.signals[&from].has_left() {
                    return false;
                }
                // Acknowledgements in an in-flight round have already left `q.acks`.
                let mut known = q.in_flight.values().map(|round| &round.acks).chain([&q.acks]);
                let acked = known.any(|acks| acks.get(&(from, to)).is_some_and(|ack| ack.through >= number));
                if acked || self.read(from, |replica| replica.acknowledged(to)) >= number {
                    return true;
                }
            }
            if receipts.changed().await.is_err() {
                return false;
            }
        }
    }

    /// Records a receiver's committed watermark, to piggyback on the next entry.
    pub(crate) fn acknowledge(&self, cell: CellId, ack: Ack) {
        let mut q = self.queue();
        tracing::debug!(%cell, ?ack, ready = q.leading.ready, known = ?q.acks, "acknowledged");
        if !q.leading.ready {
            return;
        }
        if q.acks.is_empty() {
            self.batcher.set_alarm_by(Alarm::Acks(self.id), self.idle_ack);
        }
        q.add_ack(cell, ack);
        self.signals[&cell].receipts.send_replace(());
    }

    /// Handles an expired alarm of this group.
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
                    let queued = q.waiting.len();
                    self.shared.read(|cells| {
                        let due =
                            cells.deadlines().filter(|(cell, due)| *due <= now && !self.signals[cell].is_leaving());
                        q.waiting.extend(due.map(|(cell, _)| (cell, Item::Tick, Waiter::None)));
                    });
                    q.ticking = q.waiting.len() > queued;
                }
            }
            Alarm::Stream(..) => return,
        }
        self.batcher.mark_group(self.id);
    }

    /// Proposes the queued items, up to the limit on rounds in flight.
    pub(crate) async fn propose_rounds(self: &Arc<Self>) {
        while let Some((number, body)) = self.next_round() {
            if seldom!("round.delayed") {
                timer::sleep(INJECTED_DELAY).await;
            }
            if seldom!("round.held") {
                timer::sleep(INJECTED_DELAY * 20).await;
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
        q.acks.retain(|(cell, _), _| !self.signals[cell].is_leaving());
        let acks_alone = q.acks_due && !q.acks.is_empty();
        if q.waiting.is_empty() && !acks_alone {
            return None;
        }
        let stamp = self.batcher.clocks.stamp(&*self.batcher.clock)?;
        let number = self.batcher.next_number();
        let mut count = q.waiting.len().min(if seldom!("round.small") { 1 } else { self.max_round });
        let acks = mem::take(&mut q.acks);
        q.acks_due = false;
        let began = Instant::now();
        let body = loop {
            let mut entry = EntryWriter::new(stamp, Origin { node: self.batcher.boot_id, number });
            acks.iter().for_each(|((cell, _), ack)| entry.ack(*cell, *ack));
            q.waiting.range(..count).for_each(|(cell, item, _)| entry.item(*cell, item));
            let mut body = Vec::with_capacity(TYPICAL_ITEM_BYTES * (1 + count));
            body.push(BATCH);
            let body = entry.finish((self.signals.len() == 1).then_some(self.id), body);
            if body.len() <= limit!(MAX_ENTRY_BYTES, miniature = 512) || count < 2 {
                break body;
            }
            reached!("round.halved");
            count /= 2;
        };
        let ticks = q.waiting.range(..count).any(|(_, item, _)| matches!(item, Item::Tick));
        let mut waiters: Vec<_> = q.waiting.drain(..count).map(|(cell, _, waiter)| (cell, waiter)).collect();
        // The order of the entry's items. The sort is stable.
        waiters.sort_by_key(|(cell, _)| *cell);
        let waiters = waiters.into_iter().map(|(_, waiter)| waiter).collect();
        q.in_flight.insert(number, Round { began, waiters, acks, ticks });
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
        for ((cell, _), ack) in round.acks {
            q.add_ack(cell, ack);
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

    /// On the leader, sets the alarm for the cells' next deadline, at least `least` from now.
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

    pub fn read<R>(&self, cell: CellId, f: impl FnOnce(&Replica<M>) -> R) -> R {
        self.shared.read(|cells| f(cells.get(cell)))
    }

    /// See [`Group::replace`](super::Group::replace).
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
