//! The channel for an actor's reply. It tells the caller what may have happened if the actor stops or panics:
//! `NotLeader` (nothing) while the request was still in the mailbox, and `Unknown` once the actor has accepted it.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use futures::FutureExt;
use tokio::sync::oneshot;

use crate::shell::failure::Failure;

pub fn channel<T>() -> (Reply<T>, Receiver<T>) {
    let (sender, receiver) = oneshot::channel();
    (Reply(Some(sender)), Receiver(receiver))
}

pub struct Reply<T>(Option<Accepted<T>>);

/// Sending fails if the caller has timed out. Its retry then finds the verdict by reference.
pub type Accepted<T> = oneshot::Sender<Result<T, Failure>>;

pub struct Receiver<T>(oneshot::Receiver<Result<T, Failure>>);

impl<T> Reply<T> {
    /// Must be called before the request can have any effect.
    pub fn accept(mut self) -> Accepted<T> {
        self.0.take().expect("only `accept` and `drop` take the sender")
    }
}

impl<T> Drop for Reply<T> {
    fn drop(&mut self) {
        if let Some(sender) = self.0.take() {
            let _ = sender.send(Err(Failure::NotLeader(None)));
        }
    }
}

impl<T> Future for Receiver<T> {
    type Output = Result<T, Failure>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.0.poll_unpin(cx).map(|result| result.unwrap_or(Err(Failure::UNKNOWN)))
    }
}
