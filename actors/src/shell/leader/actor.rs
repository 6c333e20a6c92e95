//! Runs an [`Entity`], a market or a wallet, as a ractor actor.
//!
//! An entity spawns no tasks. Its unfinished work is part of its state, and the actor polls that work after every
//! message, with a waker that posts to the actor's own mailbox. So a handler never blocks the mailbox, a panic anywhere
//! in the work reaches the supervisor, and the work ends with the actor.

use std::{
    marker::PhantomData,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
};

use ractor::{Actor, ActorProcessingErr, ActorRef};
use tokio::task::coop::unconstrained;

/// Polls per message of an entity that keeps waking itself. Further polls queue behind the other messages.
const POLLS_MAX: usize = 4;

pub trait Entity: Send + 'static {
    type Message: Send + 'static;
    /// Names the kind of entity in logs and metrics.
    const KIND: &'static str;

    fn handle(&mut self, message: Self::Message);

    /// Advances the unfinished work. `Ready` means that the state is empty, so the actor may serve another key.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()>;
}

pub enum Envelope<M> {
    /// Boxed, because a message is moved many times on its way through a mailbox.
    Message(Box<M>, Busy),
    Wake,
}

/// Keeps an actor from being passivated. Each message carries a clone, and the actor holds one while it has work.
#[derive(Clone, Default)]
pub struct Busy(Arc<()>);

impl Busy {
    pub fn has_clones(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }
}

pub struct EntityActor<E>(pub PhantomData<fn() -> E>);

pub struct State<E: Entity> {
    entity: E,
    busy: Option<Busy>,
    mailbox: Arc<MailboxWaker<E::Message>>,
    waker: Waker,
}

impl<E: Entity> Actor for EntityActor<E> {
    type Msg = Envelope<E::Message>;
    type State = State<E>;
    type Arguments = E;

    async fn pre_start(&self, actor: ActorRef<Self::Msg>, entity: E) -> Result<State<E>, ActorProcessingErr> {
        let mailbox = Arc::new(MailboxWaker { actor, wakes: AtomicUsize::new(0) });
        Ok(State { entity, busy: None, waker: mailbox.clone().into(), mailbox })
    }

    async fn handle(
        &self,
        _: ActorRef<Self::Msg>,
        envelope: Self::Msg,
        state: &mut State<E>,
    ) -> Result<(), ActorProcessingErr> {
        state.mailbox.wakes.fetch_add(1, Ordering::AcqRel);
        if let Envelope::Message(message, busy) = envelope {
            state.busy = Some(busy);
            state.entity.handle(*message);
        }
        // If tokio's cooperative budget ran out halfway, it would defer some orders and resume them out of sequence.
        unconstrained(async { state.poll() }).await;
        Ok(())
    }
}

impl<E: Entity> State<E> {
    fn poll(&mut self) {
        for _ in 0..POLLS_MAX {
            self.mailbox.wakes.swap(1, Ordering::AcqRel);
            if self.entity.poll(&mut Context::from_waker(&self.waker)).is_ready() {
                self.busy = None;
            }
            let was_woken = self.mailbox.wakes.swap(0, Ordering::AcqRel) > 1;
            if !was_woken {
                return;
            }
        }
        self.waker.wake_by_ref();
    }
}

struct MailboxWaker<M> {
    actor: ActorRef<Envelope<M>>,
    /// Above zero while a poll is queued or running, so that further wakes send no message.
    wakes: AtomicUsize,
}

impl<M: Send + 'static> Wake for MailboxWaker<M> {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.wakes.fetch_add(1, Ordering::AcqRel) == 0 {
            // Fails only if the actor has stopped.
            let _ = self.actor.send_message(Envelope::Wake);
        }
    }
}
