//! This node's replica of one cell: reads, proposals and the effects of applied entries.

pub mod hold;
pub mod metrics;
pub mod settings;
mod sportsbook;

use std::{
    collections::BTreeMap,
    future::poll_fn,
    sync::{Arc, RwLock},
    task::{Context, Poll, ready},
    time::Duration,
};

use futures::FutureExt;
use stakehold_raft::{
    CellId, Machine,
    host::{self, EffectsError, Group, Host},
    meta::{MetaOr, WithMeta},
    reached,
    seam::Clock,
    timer,
};

use self::metrics::{CommitLatency, OutboxAge};
use super::failure::{BUSY, Failure};
use crate::domain::{
    cell::Cell,
    command::{Command, Effect, Verdict},
    customers::protection::ProtectionView,
    market::Market,
    matches::MatchView,
    ordering::instruction::OrderKey,
    past::format::OLDEST_SERVED,
    types::{AccountId, EventId, MarketId, Refusal},
};

/// The state machine that every Raft group of an exchange replicates.
pub type ExchangeMachine = WithMeta<Cell>;
pub type ExchangeHost = Host<ExchangeMachine>;
pub type RaftProposal = host::Proposal<<ExchangeMachine as Machine>::Verdict>;

pub struct CellReplica {
    pub id: CellId,
    pub group: Arc<Group<ExchangeMachine>>,
    pub clock: Arc<dyn Clock>,
    pub commit_latency: CommitLatency,
    pub outbox_age: OutboxAge,
}

/// A command in the cell's queue. No later command overtakes it, and dropping this does not withdraw it.
pub struct Proposal {
    /// Monotonic clock.
    enqueued_ns: u64,
    verdict: RaftProposal,
}

/// Receives a cell's effects in log order.
pub trait EffectObserver: Send + Sync {
    fn effect(&self, effect: &Effect);
    /// Called after each effect of the entry was passed to [`Self::effect`].
    fn entry_applied(&self, _index: u64, _effects: &[Effect]) {}
    /// Effects up to entry `applied` may have been missed: at start-up, after a snapshot, or by falling behind.
    fn skipped_to(&self, applied: u64);
}

impl CellReplica {
    pub fn new(group: Arc<Group<ExchangeMachine>>, clock: Arc<dyn Clock>) -> Self {
        Self {
            id: group.id(),
            group,
            clock,
            commit_latency: CommitLatency::default(),
            outbox_age: OutboxAge::default(),
        }
    }

    /// Reads the applied state. Linearizable only after [`Self::read_barrier`].
    pub fn read<R>(&self, read: impl FnOnce(&Cell) -> R) -> R {
        self.group.read(|replica| read(replica.machine().cell()))
    }

    /// Waits until reads see every write acknowledged before this call (Raft's ReadIndex).
    pub async fn read_barrier(&self) -> Result<(), Failure> {
        Ok(self.group.read_index().await?)
    }

    /// The market's bet delay, or 0 for an unknown market.
    pub fn bet_delay_ms(&self, market: MarketId) -> u64 {
        self.read(|cell| cell.market(market).map_or(0, Market::bet_delay_ms))
    }

    /// The account's protection by this node's clock.
    pub fn protection(&self, account: AccountId) -> Result<ProtectionView, Refusal> {
        self.read(|cell| cell.protection(self.clock.now_ms(), account)).ok_or(Refusal::UnknownAccount)
    }

    pub fn match_view(&self, event: EventId) -> Result<MatchView, Refusal> {
        self.read(|cell| cell.match_view(self.clock.now_ms(), event))
    }

    /// False while the cell is new, or has the format of an old release.
    pub fn is_served(&self) -> bool {
        self.read(Cell::format) >= OLDEST_SERVED
    }

    pub fn monotonic_ms(&self) -> u64 {
        self.clock.monotonic_ns() / 1_000_000
    }

    /// Proposes a command and waits for its verdict.
    pub async fn propose(&self, command: Command) -> Result<Verdict, Failure> {
        self.verdict(self.enqueue(command)?).await
    }

    pub fn enqueue(&self, command: Command) -> Result<Proposal, Failure> {
        Ok(Proposal { enqueued_ns: self.clock.monotonic_ns(), verdict: self.group.propose(MetaOr::Cell(command))? })
    }

    pub fn verdict(&self, mut proposal: Proposal) -> impl Future<Output = Result<Verdict, Failure>> {
        poll_fn(move |cx| self.poll_verdict(&mut proposal, cx))
    }

    /// The verdict `Busy` becomes a failure: the command had no effect, and the cell does not remember it.
    pub fn poll_verdict(&self, proposal: &mut Proposal, cx: &mut Context<'_>) -> Poll<Result<Verdict, Failure>> {
        let verdict = ready!(proposal.verdict.poll_unpin(cx))?;
        self.commit_latency.record(self.clock.monotonic_ns().saturating_sub(proposal.enqueued_ns));
        Poll::Ready(match verdict {
            MetaOr::Cell(Verdict::Busy) => Err(BUSY.into()),
            MetaOr::Cell(verdict) => Ok(verdict),
            MetaOr::Meta(_) => Err(Failure::UNAVAILABLE),
        })
    }

    /// Waits until cell `to` has committed every message sent to it so far. False on timeout.
    pub async fn flush_outbox(&self, to: CellId, timeout: Duration) -> bool {
        if to == self.id {
            return true;
        }
        let sent = self.group.read(|replica| replica.streams().get(&to).map_or(0, |(_, last, _)| *last));
        timer::timeout(timeout, self.group.delivered(to, sent)).await.is_ok_and(|delivered| delivered)
    }

    /// Passes the cell's effects to the observers until the cell stops.
    pub async fn publish_effects(self: Arc<Self>, observers: Vec<Arc<dyn EffectObserver>>) {
        let mut entries = self.group.subscribe();
        let skip = || observers.iter().for_each(|observer| observer.skipped_to(self.group.status().applied));
        skip();
        loop {
            match entries.next().await {
                Ok(entry) => {
                    for effect in entry.effects.iter() {
                        self.log_verdict(effect);
                        observers.iter().for_each(|observer| observer.effect(effect));
                    }
                    observers.iter().for_each(|observer| observer.entry_applied(entry.index, &entry.effects));
                }
                Err(EffectsError::Lagged(_)) => {
                    reached!("feed.cell_jumped");
                    skip();
                }
                Err(EffectsError::Closed) => return,
            }
        }
    }

    /// Followers log verdicts too, so that the logs show what was decided before a leader died.
    fn log_verdict(&self, effect: &Effect) {
        if let Effect::OrderDecided { key: OrderKey { account, market, reference, index }, outcome, .. } = effect {
            tracing::debug!(cell = %self.id, %account, %market, %reference, index, taken = outcome.is_ok(), "decided");
        }
    }
}

/// One value for each cell that has a replica on this node, the meta cell excepted. Clones share the set.
pub struct LocalCells<T = CellReplica>(Arc<RwLock<BTreeMap<CellId, Arc<T>>>>);

impl<T> LocalCells<T> {
    pub fn get(&self, cell: CellId) -> Option<Arc<T>> {
        self.0.read().expect("the lock of the local cells is not poisoned").get(&cell).cloned()
    }

    /// Like [`Self::get`], but a replica that is halted, retired or not yet served counts as absent.
    pub fn live(&self, cell: CellId) -> Result<Arc<T>, Failure>
    where
        T: AsRef<CellReplica>,
    {
        let is_live =
            |replica: &CellReplica| !replica.group.is_halted() && !replica.group.is_retired() && replica.is_served();
        self.get(cell).filter(|local| is_live(T::as_ref(local))).ok_or(Failure::NotLeader(None))
    }

    /// In the order of the cells' ids.
    pub fn iter(&self) -> impl Iterator<Item = Arc<T>> + use<T> {
        let cells = self.0.read().expect("the lock of the local cells is not poisoned");
        cells.values().cloned().collect::<Vec<_>>().into_iter()
    }

    /// Returns the previous value.
    pub fn set(&self, cell: CellId, value: Option<Arc<T>>) -> Option<Arc<T>> {
        let mut cells = self.0.write().expect("the lock of the local cells is not poisoned");
        match value {
            Some(value) => cells.insert(cell, value),
            None => cells.remove(&cell),
        }
    }
}

impl<T> Default for LocalCells<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T> Clone for LocalCells<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl AsRef<Self> for CellReplica {
    fn as_ref(&self) -> &Self {
        self
    }
}
