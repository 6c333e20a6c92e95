use std::{
    future::pending,
    panic::AssertUnwindSafe,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

use futures::{FutureExt as _, StreamExt as _, stream};

use super::*;

/// Runs `test` on a front-end thread. The caller's thread is the working thread.
async fn on_front<T: Send + 'static>(test: impl Future<Output = T> + Send + 'static) -> T {
    let task = Threads::start(Some(1)).await.unwrap().front[0].runtime.spawn(test);
    tokio::time::timeout(Duration::from_secs(60), task).await.unwrap().unwrap()
}

/// Reports the thread that drops it.
struct Witness(Option<oneshot::Sender<thread::ThreadId>>);

impl Drop for Witness {
    fn drop(&mut self) {
        let _ = self.0.take().unwrap().send(thread::current().id());
    }
}

fn witness() -> (Witness, oneshot::Receiver<thread::ThreadId>) {
    let (sender, dropped) = oneshot::channel();
    (Witness(Some(sender)), dropped)
}

async fn hold(_guard: impl Send) {
    pending().await
}

#[test]
fn the_number_of_threads_follows_the_cores() {
    assert_eq!([1, 2, 3, 4, 8, 16, 128].map(automatic), [0, 0, 1, 2, 4, 8, 8]);
}

#[tokio::test]
async fn calls_begin_on_the_working_thread_in_order() {
    let (working, begun) = (thread::current().id(), Arc::new(AtomicUsize::new(0)));
    on_front(async move {
        let call =
            |begun: Arc<AtomicUsize>| hop::call(async move { (thread::current().id(), begun.fetch_add(1, Relaxed)) });
        let tasks: Vec<_> = (0..3_000).map(|_| tokio::spawn(call(begun.clone()))).collect();
        for (index, task) in tasks.into_iter().enumerate() {
            assert_eq!(task.await.unwrap(), (working, index));
        }
    })
    .await;
}

#[tokio::test]
async fn an_abandoned_call_or_stream_is_dropped_on_the_working_thread() {
    let working = thread::current().id();
    on_front(async move {
        let (guard, dropped) = witness();
        assert_eq!(hop::call(hold(guard)).now_or_never(), None);
        assert_eq!(dropped.await, Ok(working));

        let (guard, dropped) = witness();
        let items = stream::iter([(); 1_000]).chain(hold(guard).into_stream()).map(|()| thread::current().id());
        assert_eq!(hop::stream(items.boxed()).take(1_000).collect::<Vec<_>>().await, [working; 1_000]);
        assert_eq!(dropped.await, Ok(working));
    })
    .await;
}

#[tokio::test]
async fn abandoned_calls_begin_but_their_queue_is_bounded() {
    let begun = on_front(async {
        let begun = Arc::new(AtomicUsize::new(0));
        for begun in std::iter::repeat_n(begun.clone(), hop::QUEUED_MAX + 10) {
            hop::call(async move { begun.fetch_add(1, Relaxed) }).now_or_never();
        }
        hop::call(async move { begun.load(Relaxed) }).await
    });
    assert_eq!(begun.await, hop::QUEUED_MAX);
}

#[tokio::test]
async fn a_panic_reaches_only_its_caller() {
    on_front(async {
        let panic = AssertUnwindSafe(hop::call::<()>(async { panic!("a bug") })).catch_unwind().await.unwrap_err();
        assert_eq!(panic.downcast_ref(), Some(&"a bug"));
        assert_eq!(hop::call(async { 7 }).await, 7);
    })
    .await;
}

#[tokio::test]
async fn a_guard_can_outlast_the_current_poll() {
    on_front(async {
        let (guard, mut dropped) = witness();
        hop::drop_after_poll(guard);
        assert!(dropped.try_recv().is_err());
        assert_eq!(dropped.await, Ok(thread::current().id()));
    })
    .await;
}

#[test]
fn connections_are_spread_and_end_with_the_working_runtime() {
    let tracker = TaskTracker::new();
    let _threads = world::on_runtime(async {
        let threads = Threads::start(Some(3)).await.unwrap();
        (0..6).for_each(|_| threads.spawn(&tracker, pending()));
        assert!(threads.front.iter().all(|thread| thread.connections.len() == 2));
        threads
    });
    assert!(tracker.is_empty());
}
