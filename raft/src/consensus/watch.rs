//! The watch channel that openraft runs on.
//!
//! openraft sends on eight of these in each turn of its loop, and its tasks poll five whenever they wake. tokio's channel
//! is built for many threads: each send visits eight lists of waiters, and each poll enters one. Here a receiver's waker
//! stays in one short list until the next send.

use std::{
    future::poll_fn,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    task::{Context, Poll, Waker},
};

use openraft_rt::watch::{self, RecvError, SendError, WatchReceiver, WatchSender};

pub(crate) struct Watch;

struct Shared<T> {
    value: RwLock<T>,
    /// Changes only while `value` is locked for writing.
    version: AtomicU64,
    senders: AtomicUsize,
    waiting: Mutex<Waiting>,
}

#[derive(Default)]
struct Waiting {
    /// At most one for each receiver, by its number.
    wakers: Vec<(u64, Waker)>,
    numbers: u64,
}

pub(crate) struct Sender<T>(Arc<Shared<T>>);

pub(crate) struct Receiver<T> {
    shared: Arc<Shared<T>>,
    seen: u64,
    /// Given when it first waits.
    number: Option<u64>,
}

impl<T> Shared<T> {
    fn read(&self) -> RwLockReadGuard<'_, T> {
        self.value.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn version(&self) -> u64 {
        self.version.load(Ordering::Acquire)
    }

    fn wake_all(&self) {
        self.waiting().wakers.drain(..).for_each(|(_, waker)| waker.wake());
    }
}

impl watch::Watch for Watch {
    type Sender<T: Send + Sync> = Sender<T>;
    type Receiver<T: Send + Sync> = Receiver<T>;
    type Ref<'a, T: Send + 'a> = RwLockReadGuard<'a, T>;

    fn channel<T: Send + Sync>(value: T) -> (Sender<T>, Receiver<T>) {
        let shared = Shared { value: value.into(), version: 0.into(), senders: 1.into(), waiting: Mutex::default() };
        let sender = Sender(Arc::new(shared));
        let receiver = sender.subscribe();
        (sender, receiver)
    }
}

impl<T: Send + Sync> WatchSender<Watch, T> for Sender<T> {
    fn send(&self, value: T) -> Result<(), SendError<T>> {
        let has_receivers = Arc::strong_count(&self.0) > self.0.senders.load(Ordering::Relaxed);
        if !has_receivers {
            return Err(SendError(value));
        }
        self.send_if_modified(|old| {
            *old = value;
            true
        });
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        let mut value = self.0.value.write().unwrap_or_else(PoisonError::into_inner);
        let is_modified = modify(&mut value);
        if is_modified {
            self.0.version.store(self.0.version() + 1, Ordering::Release);
            drop(value);
            self.0.wake_all();
        }
        is_modified
    }

    fn borrow_watched(&self) -> RwLockReadGuard<'_, T> {
        self.0.read()
    }

    fn subscribe(&self) -> Receiver<T> {
        Receiver { shared: self.0.clone(), seen: self.0.version(), number: None }
    }
}

impl<T> Receiver<T> {
    fn poll_changed(&mut self, cx: &Context<'_>) -> Poll<Result<(), RecvError>> {
        // A sender takes this lock after its change, so it either is seen here or finds the waker.
        let Waiting { wakers, numbers } = &mut *self.shared.waiting();
        let is_closed = self.shared.senders.load(Ordering::Acquire) == 0;
        let version = self.shared.version();
        if std::mem::replace(&mut self.seen, version) != version {
            return Poll::Ready(Ok(()));
        }
        if is_closed {
            return Poll::Ready(Err(RecvError(())));
        }
        let number = *self.number.get_or_insert_with(|| std::mem::replace(numbers, *numbers + 1));
        match wakers.iter_mut().find(|(of, _)| *of == number) {
            Some((_, waker)) => waker.clone_from(cx.waker()),
            None => wakers.push((number, cx.waker().clone())),
        }
        Poll::Pending
    }
}

impl<T: Send + Sync> WatchReceiver<Watch, T> for Receiver<T> {
    fn changed(&mut self) -> impl Future<Output = Result<(), RecvError>> + Send {
        poll_fn(|cx| self.poll_changed(cx))
    }

    fn borrow_watched(&self) -> RwLockReadGuard<'_, T> {
        self.shared.read()
    }

    fn borrow_and_update(&mut self) -> RwLockReadGuard<'_, T> {
        let value = self.shared.read();
        self.seen = self.shared.version();
        value
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        let shared = self.0.clone();
        shared.senders.fetch_add(1, Ordering::Relaxed);
        Self(shared)
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        Self { shared: self.shared.clone(), seen: self.seen, number: None }
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        if self.0.senders.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.0.wake_all();
        }
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        if let Some(number) = self.number {
            // Dropping a waker can drop a task, and with it another receiver, so the lock is released first.
            let waker = self.shared.waiting().wakers.extract_if(.., |(of, _)| *of == number).next();
            drop(waker);
        }
    }
}

#[cfg(test)]
mod tests {
    use openraft_rt::testing::Suite;

    use super::{Watch, *};
    use crate::consensus::runtime::SeededRuntime;

    #[tokio::test(start_paused = true)]
    async fn it_passes_the_tests_of_openraft() {
        type Tests = Suite<SeededRuntime>;
        Tests::test_watch_init_value().await;
        Tests::test_watch_overwrite_init_value().await;
        Tests::test_watch_send_error_no_receiver().await;
        Tests::test_watch_send_if_modified().await;
        Tests::test_watch_wait_until_ge().await;
        Tests::test_watch_changed_marks_as_seen().await;
        Tests::test_watch_borrow_and_update_marks_seen().await;
        Tests::test_watch_changed_returns_immediately_when_unseen().await;
        Tests::test_watch_changed_reports_final_value_before_close().await;
        Tests::test_watch_multiple_borrow_then_changed().await;
        Tests::test_watch_wait_loop_pattern().await;
        Tests::test_watch_multiple_receivers().await;
        Tests::test_watch_subscribe().await;
    }

    #[test]
    fn a_receiver_leaves_no_waker_behind() {
        let (sender, receiver) = <Watch as watch::Watch>::channel(());
        let mut waiting = [receiver.clone(), receiver];
        for _ in 0..3 {
            assert!(waiting.iter_mut().all(|one| one.poll_changed(&Context::from_waker(Waker::noop())).is_pending()));
        }
        assert_eq!(sender.0.waiting().wakers.len(), 2);
        drop(waiting);
        assert!(sender.0.waiting().wakers.is_empty());
    }
}
