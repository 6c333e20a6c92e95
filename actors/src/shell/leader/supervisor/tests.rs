use std::{
    collections::BTreeSet,
    task::{Context, Poll},
    time::Duration,
};

use futures::FutureExt;
use tokio::sync::oneshot;

use super::*;
use crate::shell::{
    failure::Failure,
    leader::reply::{self, Accepted, Reply},
};

/// Holds each reply until its gate is dropped, and panics on a message without a gate.
#[derive(Default)]
struct Holder(Vec<(oneshot::Receiver<()>, Accepted<()>)>);

impl Entity for Holder {
    type Message = (Option<oneshot::Receiver<()>>, Reply<()>);
    const KIND: &'static str = "holder";

    fn handle(&mut self, (gate, reply): Self::Message) {
        let reply = reply.accept();
        self.0.push((gate.expect("a deliberate panic"), reply));
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        for (_, reply) in self.0.extract_if(.., |(gate, _)| gate.poll_unpin(cx).is_ready()) {
            reply.send(Ok(())).unwrap();
        }
        if self.0.is_empty() { Poll::Ready(()) } else { Poll::Pending }
    }
}

type Pool = Arc<ActorPool<u8, Holder>>;

fn pool() -> Pool {
    ActorPool::start(CellId(0), Holder::default)
}

fn hold(pool: &Pool, key: u8) -> (oneshot::Sender<()>, reply::Receiver<()>) {
    let ((open, gate), (reply, receiver)) = (oneshot::channel(), reply::channel());
    pool.send(key, (Some(gate), reply));
    (open, receiver)
}

fn actor(pool: &Pool, key: u8) -> ractor::ActorCell {
    lock(&pool.slots).active[&key].actor.get_cell()
}

/// Completes one request, and returns the actor that served it.
async fn ask(pool: &Pool, key: u8) -> ActorId {
    let (_, receiver) = hold(pool, key);
    receiver.await.unwrap();
    actor(pool, key).get_id()
}

/// With paused time, this returns when no task can run.
async fn quiesce() {
    tokio::time::sleep(Duration::from_millis(1)).await;
}

#[tokio::test]
async fn an_actor_is_reused_only_once_its_state_is_empty() {
    let pool = pool();
    let (open, receiver) = hold(&pool, 1);
    let first = ask(&pool, 1).await;
    pool.sweep(true);
    pool.stop_idle();
    let _second_is_busy = hold(&pool, 2);
    assert_ne!(ask(&pool, 2).await, first);
    drop(open);
    assert_eq!(receiver.await, Ok(()));
    ask(&pool, 1).await;
    pool.sweep(false);
    assert_eq!(pool.active(), 2, "it was used since the last sweep");
    pool.sweep(false);
    assert_eq!(pool.active(), 1);
    assert_eq!(ask(&pool, 3).await, first);
}

#[tokio::test]
async fn a_few_actors_serve_many_keys_and_a_busy_one_keeps_its_key() {
    let pool = pool();
    let _busy = hold(&pool, 0);
    let first = ask(&pool, 0).await;
    let mut seen = BTreeSet::new();
    for key in 1..=250 {
        seen.insert(ask(&pool, key).await);
        if key % 50 == 0 {
            pool.sweep(false);
        }
    }
    assert!(!seen.contains(&first));
    assert_eq!(seen.len(), REUSE_THRESHOLD_MIN - 1);
    assert_eq!(ask(&pool, 0).await, first);
}

#[tokio::test(start_paused = true)]
async fn a_panic_restarts_one_actor_and_only_accepted_requests_are_unknown() {
    let pool = pool();
    let ((_gate, accepted), (open, other_key)) = (hold(&pool, 1), hold(&pool, 2));
    let first = ask(&pool, 1).await;
    let (reply, fatal) = reply::channel();
    pool.send(1, (None, reply));
    let (_, in_mailbox) = hold(&pool, 1);
    assert_eq!([accepted.await, fatal.await], [Err(Failure::UNKNOWN), Err(Failure::UNKNOWN)]);
    assert_eq!(in_mailbox.await, Err(Failure::NotLeader(None)));
    quiesce().await;
    assert_eq!((pool.restarts(), actor(&pool, 1).get_status()), (1, ActorStatus::Running));
    assert_ne!(ask(&pool, 1).await, first);
    drop(open);
    assert_eq!(other_key.await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn unused_actors_but_one_stop_and_are_not_restarted() {
    let pool = pool();
    ask(&pool, 1).await;
    ask(&pool, 2).await;
    let actors = [actor(&pool, 1), actor(&pool, 2)];
    for expected in [ActorStatus::Running, ActorStatus::Stopped, ActorStatus::Stopped] {
        pool.sweep(true);
        quiesce().await;
        assert_eq!(actors.each_ref().map(ractor::ActorCell::get_status), [expected, ActorStatus::Running]);
    }

    assert_eq!(pool.restarts(), 0);
}

#[tokio::test]
async fn an_actor_that_stops_answers_unknown() {
    let pool = pool();
    let (_gate, accepted) = hold(&pool, 1);
    ask(&pool, 1).await;
    drop(pool);
    assert_eq!(accepted.await, Err(Failure::UNKNOWN));
}
