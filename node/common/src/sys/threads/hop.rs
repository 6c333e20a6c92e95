//! Runs a front-end thread's futures on its node's working thread. On any other thread they run in place.

use std::{
    cell::OnceCell,
    panic::{AssertUnwindSafe, resume_unwind},
    sync::Arc,
};

use futures::{
    FutureExt as _, StreamExt as _,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use tokio::{
    runtime::Handle,
    sync::{Semaphore, mpsc, oneshot},
    task::coop::unconstrained,
};

use super::lane::Lane;

/// Calls of one front-end thread that the working thread has not begun. Further callers wait. The limit on requests in
/// flight is not enough, because an abandoned call stays queued.
pub(super) const QUEUED_MAX: usize = 16_384;
/// Items that a stream is read ahead of its consumer.
const READ_AHEAD: usize = 256;

thread_local! {
    static LINK: OnceCell<Arc<Link>> = const { OnceCell::new() };
}

struct Link {
    front: Handle,
    calls: Lane,
    answers: Lane,
    room: Semaphore,
}

/// Makes the current thread a front-end thread.
pub(super) fn connect(front: &Handle, working: &Handle) {
    let (calls, answers) = (Lane::new(front, working), Lane::new(working, front));
    let link = Arc::new(Link { front: front.clone(), calls, answers, room: Semaphore::new(QUEUED_MAX) });
    assert!(LINK.with(|own| own.set(link).is_ok()), "a front-end thread serves one node");
}

fn link() -> Option<Arc<Link>> {
    LINK.try_with(|link| link.get().cloned()).ok().flatten()
}

/// Runs `work` on the working thread, as if it were awaited in place:
///
/// - Nothing happens before the first poll. Up to [`QUEUED_MAX`] calls begin in the order of their first polls.
/// - Dropping the future after that drops `work` on the working thread, which has polled it at least once.
/// - A panic continues in the caller.
pub fn call<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> BoxFuture<'static, T> {
    let work = work.boxed();
    match link() {
        Some(link) => link.call(work).boxed(),
        None => work,
    }
}

/// Polls and drops `items` on the working thread. A panic there ends the stream.
pub fn stream<T: Send + 'static>(mut items: BoxStream<'static, T>) -> BoxStream<'static, T> {
    let Some(link) = link() else { return items };
    let (sender, mut receiver) = mpsc::channel(READ_AHEAD);
    let pump = async move {
        while let Ok(room) = sender.reserve().await {
            let next = tokio::select! {
                biased;
                next = items.next() => next,
                () = sender.closed() => None,
            };
            let Some(item) = next else { return };
            room.send(item);
        }
    };
    link.calls.send(move || drop(tokio::spawn(pump)));
    stream::poll_fn(move |context| receiver.poll_recv(context)).boxed()
}

/// Drops `guard` so that no other connection can act on that before the current task yields.
pub fn drop_after_poll(guard: impl Send + 'static) {
    if let Some(link) = link() {
        link.front.spawn(async move { drop(guard) });
    }
}

impl Link {
    async fn call<T: Send + 'static>(self: Arc<Self>, work: BoxFuture<'static, T>) -> T {
        // A cooperative yield here would let a later call pass this one.
        unconstrained(self.room.acquire()).await.expect("the semaphore is never closed").forget();
        let ((mut reply, answer), link) = (oneshot::channel(), Arc::clone(&self));
        let serve = async move {
            link.room.add_permits(1);
            let outcome = tokio::select! {
                biased;
                outcome = AssertUnwindSafe(work).catch_unwind() => outcome,
                () = reply.closed() => return,
            };
            link.answers.send(move || drop(reply.send(outcome)));
        };
        self.calls.send(move || drop(tokio::spawn(serve)));
        match answer.await {
            Ok(outcome) => outcome.unwrap_or_else(|panic| resume_unwind(panic)),
            // The working thread's runtime is shutting down, which ends this thread too.
            Err(_) => std::future::pending().await,
        }
    }
}
