//! Passes the results of applied entries to waiters, subscribers and the outbox.

use std::{
    collections::BTreeMap,
    mem,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use tokio::sync::{broadcast, watch};

use super::RaftGroup;
use crate::{
    cell_set::{CellSet, Steps},
    consensus::{LogPosition, Watcher},
    host::{
        effects::{EffectEvent, Effects},
        status::Halted,
    },
    ids::CellId,
    machine::{Machine, Stamp},
};

/// The notifications of one cell. Sending fails, at no cost, without subscribers.
pub(in crate::host) struct Signals<E> {
    pub effects: broadcast::Sender<EffectEvent<E>>,
    /// Changes with every receipt for the cell's messages.
    pub receipts: watch::Sender<()>,
    /// Changes whenever the applied state does.
    pub progress: watch::Sender<()>,
    /// Whether this leader has proposed to split the cell off.
    pub leaves: AtomicBool,
    /// Whether the cell has split off, or the whole replica has been removed.
    pub has_left: AtomicBool,
    /// Each handle to the cell holds a clone.
    pub readers: Arc<()>,
}

impl<E> Signals<E> {
    pub fn new(effects_kept: usize) -> Self {
        let (receipts, progress, leaves, has_left, readers) = Default::default();
        Self { effects: broadcast::Sender::new(effects_kept), receipts, progress, leaves, has_left, readers }
    }

    pub fn has_left(&self) -> bool {
        self.has_left.load(Relaxed)
    }

    pub fn is_leaving(&self) -> bool {
        self.has_left() || self.leaves.load(Relaxed)
    }
}

impl<M: Machine> RaftGroup<M> {
    fn publish(&self, index: u64, steps: Steps<M>, is_leading: bool) {
        if steps.is_empty() {
            for signals in self.signals.values() {
                let _ = signals.progress.send(());
            }
        }
        let mut by_cell: BTreeMap<CellId, Vec<M::Effect>> = BTreeMap::new();
        for (cell, mut applied) in steps {
            let effects = by_cell.entry(cell).or_insert_with(|| {
                let _ = self.signals[&cell].progress.send(());
                mem::take(&mut applied.effects)
            });
            effects.append(&mut applied.effects);
            if is_leading && !applied.sent_to.is_empty() {
                let outside =
                    applied.sent_to.into_iter().filter(|to| self.signals.get(to).is_none_or(Signals::has_left));
                self.batcher.mark_streams(cell, outside);
            }
        }
        for (cell, effects) in by_cell {
            let subscribers = &self.signals[&cell].effects;
            if !effects.is_empty() && subscribers.receiver_count() > 0 {
                let _ = subscribers.send(EffectEvent::Effects(Effects { index, effects: Arc::new(effects) }));
            }
        }
    }
}

impl<M: Machine> Watcher<M> for RaftGroup<M> {
    fn applied(&self, at: LogPosition, mut steps: Steps<M>, next_deadline: Option<Stamp>) {
        self.items.fetch_add(steps.iter().map(|(_, applied)| applied.outcomes.len() as u64).sum(), Relaxed);
        let mut waiters = Vec::new();
        let mut q = self.queue();
        q.applied = at;
        q.next_deadline = next_deadline;
        if let Some((_, first)) = steps.first()
            && first.origin.node == self.batcher.boot_id
            && let Some(round) = q.in_flight.remove(&first.origin.number)
        {
            self.batcher.round_took(round.began.elapsed());
            q.ticking &= !round.ticks;
            // Work that became due during the round will not mark the group a second time.
            if !q.waiting.is_empty() || q.acks_due {
                self.batcher.mark_group(self.id);
            }
            waiters = round.waiters;
        }
        self.arm(&mut q, Duration::ZERO);
        let is_leading = q.leading.ready;
        self.become_ready(&mut q);
        drop(q);
        let outcomes = steps.iter_mut().flat_map(|(_, applied)| mem::take(&mut applied.outcomes));
        for (waiter, outcome) in waiters.into_iter().zip(outcomes) {
            waiter.answer(outcome);
        }
        self.publish(at.index, steps, is_leading);
    }

    fn split(&self) {
        self.note_departures();
        self.end_split(&mut self.queue());
    }

    fn restored(&self, at: LogPosition) {
        self.note_departures();
        let next_deadline = self.shared.read(CellSet::next_deadline);
        let mut q = self.queue();
        let missed = at.index.saturating_sub(q.applied.index);
        q.applied = at;
        q.next_deadline = next_deadline;
        drop(q);
        for signals in self.signals.values() {
            signals.progress.send_replace(());
            if missed > 0 {
                let _ = signals.effects.send(EffectEvent::Gap(missed));
            }
        }
    }

    fn halted(&self, at: LogPosition, message: String) {
        self.queue().halted = Some(Halted { term: at.term, index: at.index, message });
        self.stopped();
    }
}
