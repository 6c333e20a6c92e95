//! The bounded channel that openraft runs on.
//!
//! openraft's core polls three of these twice in each turn of its loop, and mostly finds them empty. With tokio's channel,
//! which is built for many threads, that costs four times as many instructions.

use std::{
    collections::VecDeque,
    future::poll_fn,
    mem,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Poll, Waker},
};

use openraft_rt::mpsc::{Mpsc, MpscReceiver, MpscSender, MpscWeakSender, SendError, TryRecvError};

pub(crate) struct Queue;

struct State<T> {
    items: VecDeque<T>,
    capacity: usize,
    senders: usize,
    has_receiver: bool,
    receiving: Option<Waker>,
    /// Senders that found it full.
    sending: Vec<Waker>,
}

pub(crate) struct WeakSender<T>(Arc<Mutex<State<T>>>);
pub(crate) struct Sender<T>(WeakSender<T>);
pub(crate) struct Receiver<T>(WeakSender<T>);

impl<T> WeakSender<T> {
    fn lock(&self) -> MutexGuard<'_, State<T>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> State<T> {
    fn pop(&mut self) -> Result<T, TryRecvError> {
        let empty = if self.senders == 0 { TryRecvError::Disconnected } else { TryRecvError::Empty };
        let item = self.items.pop_front().ok_or(empty)?;
        self.sending.drain(..).for_each(Waker::wake);
        Ok(item)
    }

    fn wake_receiver(&mut self) {
        self.receiving.take().into_iter().for_each(Waker::wake);
    }
}

impl Mpsc for Queue {
    type Sender<T: Send> = Sender<T>;
    type Receiver<T: Send> = Receiver<T>;
    type WeakSender<T: Send> = WeakSender<T>;

    fn channel<T: Send>(capacity: usize) -> (Sender<T>, Receiver<T>) {
        let (items, sending, capacity) = (VecDeque::new(), Vec::new(), capacity.max(1));
        let state = State { items, capacity, senders: 1, has_receiver: true, receiving: None, sending };
        let shared = WeakSender(Arc::new(Mutex::new(state)));
        (Sender(shared.clone()), Receiver(shared))
    }
}

impl<T: Send> MpscSender<Queue, T> for Sender<T> {
    fn send(&self, item: T) -> impl Future<Output = Result<(), SendError<T>>> + Send {
        let mut item = Some(item);
        poll_fn(move |cx| {
            let mut state = self.0.lock();
            if state.items.len() >= state.capacity {
                if !state.sending.iter().any(|waker| waker.will_wake(cx.waker())) {
                    state.sending.push(cx.waker().clone());
                }
                return Poll::Pending;
            }
            let item = item.take().expect("a send is not polled after its end");
            if !state.has_receiver {
                return Poll::Ready(Err(SendError(item)));
            }
            state.items.push_back(item);
            state.wake_receiver();
            Poll::Ready(Ok(()))
        })
    }

    fn downgrade(&self) -> WeakSender<T> {
        self.0.clone()
    }
}

impl<T: Send> MpscWeakSender<Queue, T> for WeakSender<T> {
    fn upgrade(&self) -> Option<Sender<T>> {
        let mut state = self.lock();
        (state.senders > 0).then(|| {
            state.senders += 1;
            Sender(self.clone())
        })
    }
}

impl<T: Send> MpscReceiver<T> for Receiver<T> {
    fn recv(&mut self) -> impl Future<Output = Option<T>> + Send {
        poll_fn(|cx| {
            let mut state = self.0.lock();
            if !state.items.is_empty() || state.senders == 0 {
                return Poll::Ready(state.pop().ok());
            }
            if !state.receiving.as_ref().is_some_and(|waker| waker.will_wake(cx.waker())) {
                state.receiving = Some(cx.waker().clone());
            }
            Poll::Pending
        })
    }

    fn try_recv(&mut self) -> Result<T, TryRecvError> {
        self.0.lock().pop()
    }
}

impl<T> Clone for WeakSender<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        self.0.lock().senders += 1;
        Self(self.0.clone())
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.senders -= 1;
        if state.senders == 0 {
            state.wake_receiver();
        }
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.has_receiver = false;
        let (items, receiving, sending) =
            (mem::take(&mut state.items), state.receiving.take(), mem::take(&mut state.sending));
        // An item or a waker may own a sender, so the lock is released first.
        drop(state);
        drop((items, receiving));
        sending.into_iter().for_each(Waker::wake);
    }
}

#[cfg(test)]
mod tests {
    use openraft_rt::testing::Suite;

    use crate::consensus::runtime::SeededRuntime;

    #[tokio::test(start_paused = true)]
    async fn it_passes_the_tests_of_openraft() {
        type Tests = Suite<SeededRuntime>;
        Tests::test_mpsc_recv_empty().await;
        Tests::test_mpsc_recv_channel_closed().await;
        Tests::test_mpsc_weak_sender_wont_prevent_channel_close().await;
        Tests::test_mpsc_weak_sender_upgrade().await;
        Tests::test_mpsc_send().await;
        Tests::test_mpsc_send_to_closed_channel().await;
        Tests::test_mpsc_buffer_size_range().await;
        Tests::test_mpsc_backpressure().await;
    }
}
