//! The actors of one kind on a desk. The first message to a market or a wallet activates one; idle, it is
//! passivated, and ready to be the next one's: to start one for each bet and to stop it would be a twentieth of all
//! that the bet costs.
//!
//! What must hold here: an actor changes hands only when it has taken in all that it was sent. What it has set going
//! (an order's way, a wait for a verdict) is the desk's from then on, and needs it no longer.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::Arc,
};

use ractor::{Actor, ActorRef, ActorStatus};
use stakehold_raft::reached;

use crate::api::ApiError;
use crate::shell::failure::Failure;

/// So many actors may stay with whom they have worked for. Beyond that a few that are used again and again are
/// quicker than thousands that wait for their time, and have left the processor's caches when it comes.
const CROWD: usize = 8;

/// Travels with each message to an actor, which is busy until it has dropped the last of them.
#[derive(Clone, Default)]
pub struct Busy(Arc<()>);

struct Process<A: Actor> {
    actor: ActorRef<A::Msg>,
    busy: Busy,
    /// It was sent something since the last [`passivate`](Activations::passivate).
    needed: bool,
}

impl<A: Actor> Process<A> {
    fn is_idle(&self) -> bool {
        Arc::strong_count(&self.busy.0) == 1
    }
}

/// Those that work for somebody, by whom, and those that are free.
pub struct Activations<K, A: Actor> {
    active: BTreeMap<K, Process<A>>,
    /// The last one is the next to be taken.
    spare: Vec<Process<A>>,
    /// How many at the front of `spare` nobody has needed since the last [`passivate`](Self::passivate).
    unneeded: usize,
    /// When so many are active, the idle ones are passivated before another is started.
    crowd: usize,
}

impl<K, A: Actor> Default for Activations<K, A> {
    fn default() -> Self {
        Self { active: BTreeMap::new(), spare: Vec::new(), unneeded: 0, crowd: CROWD }
    }
}

impl<K: Ord, A: Actor> Activations<K, A> {
    pub fn len(&self) -> usize {
        self.active.len()
    }

    /// Sends to the actor of `key`, activating one if need be.
    pub fn send(
        &mut self,
        key: K,
        start: impl FnOnce() -> (A, A::Arguments),
        message: impl FnOnce(Busy) -> A::Msg,
    ) -> Result<(), Failure> {
        if self.active.len() >= self.crowd {
            self.free(Process::is_idle);
        }
        let spare = &mut self.spare;
        let activate = || {
            spare.pop().unwrap_or_else(|| {
                let (actor, arguments) = start();
                // Without a name: ractor's registry is process-wide. Messages sent before the actor has
                // started wait in its mailbox.
                let (actor, _) = ractor::ActorRuntime::spawn_instant(None, actor, arguments)
                    .expect("an actor without a name cannot collide");
                Process { actor, busy: Busy::default(), needed: true }
            })
        };
        let Process { actor, busy, needed } = match self.active.entry(key) {
            Entry::Vacant(free) => free.insert(activate()),
            Entry::Occupied(taken) => {
                let process = taken.into_mut();
                // One that has panicked takes nothing any more.
                if process.actor.get_status() >= ActorStatus::Draining {
                    *process = activate();
                }
                process
            }
        };
        self.unneeded = self.unneeded.min(self.spare.len());
        *needed = true;
        actor.send_message(message(busy.clone())).map_err(|_| Failure::Api(ApiError::Unavailable))
    }

    /// Passivates the idle actors that were sent nothing since the last time, or `all` idle ones, and stops those that
    /// nobody has needed since.
    pub fn passivate(&mut self, all: bool) {
        stop(self.spare.drain(..self.unneeded));
        let crowd = self.crowd;
        self.free(|process| process.is_idle() && (all || !process.needed));
        self.active.values_mut().for_each(|process| process.needed = false);
        // Those that are left need not be busy: they are no reason to start more.
        self.crowd = self.crowd.min(crowd);
        self.unneeded = self.spare.len();
    }

    fn free(&mut self, which: impl Fn(&Process<A>) -> bool) {
        self.spare.extend(self.active.extract_if(.., |_, process| which(process)).map(|(_, process)| process));
        // However many are busy, each activation pays for a look at no more than two.
        self.crowd = CROWD.max(2 * self.active.len());
        reached!("actor.passivated", !self.spare.is_empty());
    }

    /// Stops all of them, whatever is in their mailboxes: it is another node's to carry out.
    pub fn stop(&mut self) {
        reached!("actor.let_go_with_its_cell", !self.active.is_empty());
        self.unneeded = 0;
        stop(self.spare.drain(..).chain(std::mem::take(&mut self.active).into_values()));
    }
}

fn stop<A: Actor>(processes: impl Iterator<Item = Process<A>>) {
    processes.for_each(|process| process.actor.stop(None));
}

#[cfg(test)]
mod tests {
    use ractor::{ActorId, ActorProcessingErr};
    use tokio::sync::oneshot;

    use super::*;

    /// Says who it is.
    struct Clerk;

    impl Actor for Clerk {
        type Msg = (Busy, oneshot::Sender<(Busy, ActorId)>);
        type State = ();
        type Arguments = ();

        async fn pre_start(&self, _: ActorRef<Self::Msg>, (): ()) -> Result<(), ActorProcessingErr> {
            Ok(())
        }

        async fn handle(
            &self,
            me: ActorRef<Self::Msg>,
            (busy, reply): Self::Msg,
            (): &mut (),
        ) -> Result<(), ActorProcessingErr> {
            reply.send((busy, me.get_id())).map_err(|_| "nobody listens".into())
        }
    }

    async fn ask(actors: &mut Activations<u8, Clerk>, key: u8) -> (Busy, ActorId) {
        let (reply, answer) = oneshot::channel();
        assert!(actors.send(key, || (Clerk, ()), |busy| (busy, reply)).is_ok());
        answer.await.unwrap()
    }

    #[tokio::test]
    async fn an_idle_actor_is_the_next_ones_and_a_busy_one_nobody_elses() {
        let mut actors = Activations::default();
        let (busy, first) = ask(&mut actors, 1).await;
        actors.passivate(true);
        let (_second_is_busy, second) = ask(&mut actors, 2).await;
        assert_ne!(second, first, "it has not finished");
        drop((busy, ask(&mut actors, 1).await));
        actors.passivate(false);
        assert_eq!(actors.len(), 2, "it had something to do a moment ago");
        actors.passivate(false);
        assert_eq!(actors.len(), 1);
        assert_eq!(ask(&mut actors, 3).await.1, first);
        assert_eq!(actors.len(), 2);
    }

    #[tokio::test]
    async fn a_few_actors_serve_a_crowd_and_a_busy_one_stays_with_its_own() {
        let mut actors = Activations::default();
        let (_busy, first) = ask(&mut actors, 0).await;
        for key in 1..=200 {
            assert_ne!(ask(&mut actors, key).await.1, first, "it has not finished");
        }
        assert_eq!(actors.len() + actors.spare.len(), CROWD);
        assert_eq!(ask(&mut actors, 0).await.1, first);
    }

    #[tokio::test]
    async fn no_actor_is_stopped_and_started_again_while_the_crowd_lasts() {
        let (mut actors, mut seen) = (Activations::default(), std::collections::BTreeSet::new());
        for key in 1..=250 {
            seen.insert(ask(&mut actors, key).await.1);
            if key % 50 == 0 {
                actors.passivate(false);
            }
        }
        assert_eq!(seen.len(), CROWD);
    }

    #[tokio::test]
    async fn another_actor_takes_the_place_of_a_dead_one() {
        let mut actors = Activations::default();
        let (_, first) = ask(&mut actors, 1).await;
        let actor = actors.active[&1].actor.clone();
        let (reply, _) = oneshot::channel();
        assert!(actors.send(1, || (Clerk, ()), |busy| (busy, reply)).is_ok());
        actor.wait(None).await.unwrap();
        assert_ne!(ask(&mut actors, 1).await.1, first, "nobody listened, which is the end of a clerk");
    }

    #[tokio::test]
    async fn an_actor_that_nobody_needs_is_stopped() {
        let mut actors = Activations::default();
        ask(&mut actors, 1).await;
        let actor = actors.active[&1].actor.clone();
        actors.passivate(true);
        assert_eq!(actor.get_status(), ractor::ActorStatus::Running);
        actors.passivate(true);
        actor.wait(None).await.unwrap();
    }
}
