//! Activates, passivates and restarts the actors of one kind in one cell.
//!
//! The first message for a key activates an actor. An idle actor is passivated and reused for another key, because
//! starting and stopping one per bet would add about 5 % to a bet's cost. An actor is idle only when both its mailbox
//! and its state are empty.
//!
//! Every actor is linked to a ractor supervisor, which replaces a failed actor with an empty one (one-for-one).

use std::{
    collections::BTreeMap,
    marker::PhantomData,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicU64, Ordering},
    },
};

use ractor::{Actor, ActorId, ActorProcessingErr, ActorRef, ActorRuntime, ActorStatus, SupervisionEvent};
use stakehold_raft::{CellId, reached};

use super::{
    actor::{Busy, Entity, EntityActor, Envelope},
    lock,
};

/// Idle actors keep their key while fewer than this are active. Beyond that, reusing a few is faster than keeping
/// thousands, which would fall out of the CPU's caches.
const REUSE_THRESHOLD_MIN: usize = 8;
/// Actors have no names, because ractor's registry is shared by all nodes in a process.
const UNNAMED: &str = "spawning fails only on a name collision";

pub struct ActorPool<K, E: Entity> {
    create: Box<dyn Fn() -> E + Send + Sync>,
    supervisor: ActorRef<()>,
    slots: Mutex<Slots<K, E>>,
    restarts: AtomicU64,
}

struct Slots<K, E: Entity> {
    active: BTreeMap<K, Slot<E>>,
    /// Passivated actors, reused last in, first out.
    spare: Vec<Slot<E>>,
    /// Number of actors at the front of `spare` that have not been used since the last sweep.
    unused: usize,
    /// Number of active actors at which the idle ones are passivated early.
    reuse_threshold: usize,
}

struct Slot<E: Entity> {
    actor: ActorRef<Envelope<E::Message>>,
    busy: Busy,
    used_since_sweep: bool,
}

impl<K: Ord + Send + 'static, E: Entity> ActorPool<K, E> {
    pub fn start(cell: CellId, create: impl Fn() -> E + Send + Sync + 'static) -> Arc<Self> {
        Arc::new_cyclic(|pool| {
            let (supervisor, _) =
                ActorRuntime::spawn_instant(None, Supervisor { cell, pool: pool.clone() }, ()).expect(UNNAMED);
            let slots =
                Slots { active: BTreeMap::new(), spare: Vec::new(), unused: 0, reuse_threshold: REUSE_THRESHOLD_MIN };
            Self { create: Box::new(create), supervisor, slots: Mutex::new(slots), restarts: AtomicU64::new(0) }
        })
    }

    /// Sends a message to the key's actor, and activates one if needed.
    pub fn send(&self, key: K, message: E::Message) {
        let slots = &mut *lock(&self.slots);
        if slots.active.len() >= slots.reuse_threshold {
            slots.passivate(Slot::is_idle);
        }
        let slot = slots.active.entry(key).or_insert_with(|| slots.spare.pop().unwrap_or_else(|| self.spawn()));
        if slot.actor.get_status() >= ActorStatus::Draining {
            // The actor has failed, and the supervisor has not run yet.
            *slot = self.spawn();
        }
        slots.unused = slots.unused.min(slots.spare.len());
        slot.used_since_sweep = true;
        slot.send(message);
    }

    /// Sends a message only if the key's actor has work.
    pub fn notify(&self, key: &K, message: impl FnOnce() -> E::Message) {
        if let Some(slot) = lock(&self.slots).active.get(key).filter(|slot| !slot.is_idle()) {
            slot.send(message());
        }
    }

    pub fn notify_all(&self, message: impl Fn() -> E::Message) {
        lock(&self.slots).active.values().filter(|slot| !slot.is_idle()).for_each(|slot| slot.send(message()));
    }

    /// Stops the spare actors that were unused since the last sweep, but for one, which serves a quiet cell. Then
    /// passivates the idle actors that were unused since then, or `all` idle ones.
    pub fn sweep(&self, all: bool) {
        let slots = &mut *lock(&self.slots);
        let stale = slots.unused.min(slots.spare.len().saturating_sub(1));
        slots.spare.drain(..stale).for_each(|slot| slot.actor.stop(None));
        let threshold = slots.reuse_threshold;
        slots.passivate(|slot| slot.is_idle() && (all || !slot.used_since_sweep));
        slots.active.values_mut().for_each(|slot| slot.used_since_sweep = false);
        // The remaining actors may be idle, so they must not raise the threshold.
        slots.reuse_threshold = slots.reuse_threshold.min(threshold);
        slots.unused = slots.spare.len();
    }

    /// Stops all actors that have no work. Later sweeps stop the others.
    pub fn stop_idle(&self) {
        let mut slots = lock(&self.slots);
        slots.passivate(Slot::is_idle);
        reached!("actor.let_go_with_its_cell", !slots.spare.is_empty());
        slots.spare.drain(..).for_each(|slot| slot.actor.stop(None));
        slots.unused = 0;
    }

    pub fn active(&self) -> usize {
        lock(&self.slots).active.len()
    }

    pub fn restarts(&self) -> u64 {
        self.restarts.load(Ordering::Relaxed)
    }

    /// Messages sent before the actor has started wait in its mailbox.
    fn spawn(&self) -> Slot<E> {
        let (actor, _) = ActorRuntime::spawn_linked_instant(
            None,
            EntityActor(PhantomData),
            (self.create)(),
            self.supervisor.get_cell(),
        )
        .expect(UNNAMED);
        Slot { actor, busy: Busy::default(), used_since_sweep: true }
    }

    fn restart(&self, failed: ActorId) {
        self.restarts.fetch_add(1, Ordering::Relaxed);
        if let Some(slot) = lock(&self.slots).active.values_mut().find(|slot| slot.actor.get_id() == failed) {
            *slot = self.spawn();
        }
    }
}

impl<K, E: Entity> Drop for ActorPool<K, E> {
    fn drop(&mut self) {
        // A supervisor takes its children with it.
        self.supervisor.stop(None);
    }
}

impl<K: Ord, E: Entity> Slots<K, E> {
    fn passivate(&mut self, which: impl Fn(&Slot<E>) -> bool) {
        self.spare.extend(self.active.extract_if(.., |_, slot| which(slot)).map(|(_, slot)| slot));
        // Doubling amortises this scan to two slots per activation.
        self.reuse_threshold = REUSE_THRESHOLD_MIN.max(2 * self.active.len());
        reached!("actor.passivated", !self.spare.is_empty());
    }
}

impl<E: Entity> Slot<E> {
    fn is_idle(&self) -> bool {
        !self.busy.has_clones()
    }

    /// An undeliverable message is dropped, and its [reply](super::reply) tells the caller.
    fn send(&self, message: E::Message) {
        let _ = self.actor.send_message(Envelope::Message(Box::new(message), self.busy.clone()));
    }
}

struct Supervisor<K, E: Entity> {
    cell: CellId,
    pool: Weak<ActorPool<K, E>>,
}

impl<K: Ord + Send + 'static, E: Entity> Actor for Supervisor<K, E> {
    type Msg = ();
    type State = ();
    type Arguments = ();

    async fn pre_start(&self, _: ActorRef<()>, (): ()) -> Result<(), ActorProcessingErr> {
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        _: ActorRef<()>,
        event: SupervisionEvent,
        (): &mut (),
    ) -> Result<(), ActorProcessingErr> {
        if let SupervisionEvent::ActorFailed(actor, error) = event
            && let Some(pool) = self.pool.upgrade()
        {
            tracing::error!(cell = %self.cell, actor = E::KIND, %error, "restarting an actor after a panic");
            pool.restart(actor.get_id());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
