//! Keeps the orders of one call in sequence, although each runs as its own [task](super::order).

use std::{
    collections::BTreeSet,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use futures::{FutureExt, future::Shared};
use tokio::sync::{Notify, oneshot};

use super::{MostlyOne, admission::Permit, lock};
use crate::{domain::market::Forecast, shell::failure::Failure};

type Signal = Shared<oneshot::Receiver<()>>;

/// One order's link in the chain of its batch.
///
/// An order is *sent* once its funding or command is on its way, and *ordered* once no later order can overtake it.
/// Fundings are pipelined to the wallet's cell and stay in order there. An order that needs no money would overtake
/// them, so it waits until they are ordered, or in a long batch goes through the wallet too.
///
/// While an order retries for lack of capacity, later unsent orders wait, and are rejected with it if it gives up. The
/// wallet's cell [rejects](super::rejected_fundings) those already sent.
#[derive(Debug, Default)]
pub struct BatchSequencer {
    /// The predecessor's signals: sent, and ordered. Dropping the sender gives a signal.
    predecessor: Option<(Signal, Signal)>,
    /// Signals that the predecessor has capacity, or is queued for it.
    predecessor_queued: Option<oneshot::Receiver<()>>,
    queued: Option<oneshot::Sender<()>>,
    sent: Option<oneshot::Sender<()>>,
    ordered: Option<oneshot::Sender<()>>,
    retrying: Option<RetryGuard>,
    /// Index in the batch.
    index: usize,
    /// `None` for a single order.
    progress: Option<Arc<Progress>>,
}

/// State shared by the orders of a batch.
#[derive(Debug, Default)]
struct Progress {
    /// Indices of the orders that found no capacity and will retry.
    retrying: Mutex<BTreeSet<usize>>,
    /// Signalled when one of them is sent or gives up.
    moved: Notify,
    /// An order is funded or decided, so the call can no longer be rejected as a whole.
    has_effect: AtomicBool,
    /// The failure of the first order that gave up.
    rejection: OnceLock<Failure>,
    forecast: Mutex<Option<Forecast>>,
}

impl Progress {
    fn retrying(&self) -> MutexGuard<'_, BTreeSet<usize>> {
        lock(&self.retrying)
    }
}

/// Blocks the later orders until dropped.
#[derive(Debug)]
struct RetryGuard {
    progress: Arc<Progress>,
    index: usize,
}

impl RetryGuard {
    fn begin(progress: Arc<Progress>, index: usize) -> Self {
        progress.retrying().insert(index);
        Self { progress, index }
    }
}

impl Drop for RetryGuard {
    fn drop(&mut self) {
        self.progress.retrying().remove(&self.index);
        self.progress.moved.notify_waiters();
    }
}

impl BatchSequencer {
    /// Creates the links for `count` orders.
    pub fn chain(count: usize) -> MostlyOne<BatchSequencer> {
        let progress = (count > 1).then(Arc::default);
        let at = |index| BatchSequencer { index, progress: progress.clone(), ..BatchSequencer::default() };
        let mut chain: MostlyOne<BatchSequencer> = (0..count).map(at).collect();
        for second in 1..count {
            let ((sent, is_sent), (ordered, is_ordered)) = (oneshot::channel(), oneshot::channel());
            (chain[second - 1].sent, chain[second - 1].ordered) = (Some(sent), Some(ordered));
            chain[second].predecessor = Some((is_sent.shared(), is_ordered.shared()));
            let (queued, is_queued) = oneshot::channel();
            (chain[second - 1].queued, chain[second].predecessor_queued) = (Some(queued), Some(is_queued));
        }
        chain
    }

    pub fn has_predecessor(&self) -> bool {
        self.predecessor.is_some()
    }

    /// Whether all earlier orders are ordered.
    pub fn is_next(&self) -> bool {
        self.predecessor.as_ref().is_none_or(|(_, ordered)| ordered.clone().now_or_never().is_some())
    }

    /// The account's expected position once the sent orders have arrived. `None` for a single order.
    pub fn forecast(&self) -> Option<MutexGuard<'_, Option<Forecast>>> {
        Some(lock(&self.progress.as_ref()?.forecast))
    }

    /// Blocks the later orders until this one is [sent](Self::sent) again.
    pub fn begin_retry(&mut self) {
        if let Some(progress) = &self.progress {
            self.retrying.get_or_insert_with(|| RetryGuard::begin(progress.clone(), self.index));
        }
    }

    /// Whether an earlier order is waiting to retry.
    pub fn is_blocked(&self) -> bool {
        let first = self.progress.as_ref().and_then(|progress| progress.retrying().first().copied());
        first.is_some_and(|first| first < self.index)
    }

    pub fn record_effect(&self) {
        if let Some(progress) = &self.progress {
            progress.has_effect.store(true, Ordering::Relaxed);
        }
    }

    pub fn has_effect(&self) -> bool {
        self.progress.as_ref().is_some_and(|progress| progress.has_effect.load(Ordering::Relaxed))
    }

    pub fn reject(&self, failure: &Failure) {
        if let Some(progress) = self.progress.as_ref() {
            progress.rejection.get_or_init(|| failure.clone());
        }
    }

    pub fn rejection(&self) -> Option<Failure> {
        self.progress.as_ref()?.rejection.get().cloned()
    }

    /// Takes capacity again after a bet delay, directly behind the predecessor. Earlier, it could take the capacity
    /// that the predecessor needs; later, it would fall behind other calls.
    pub async fn queue(&mut self, permit: &mut Permit) {
        if let Some(queued) = self.predecessor_queued.take() {
            let _ = queued.await;
        }
        // This order is in the queue before its successor is polled.
        self.queued.take();
        permit.end_delay().await;
    }

    pub async fn until_sent(&self) {
        if let Some((sent, _)) = self.predecessor.as_ref() {
            let _ = sent.clone().await;
        }
    }

    pub async fn until_unblocked(&self) {
        let Some(progress) = &self.progress else { return };
        loop {
            let moved = progress.moved.notified();
            if !self.is_blocked() {
                return;
            }
            moved.await;
        }
    }

    pub async fn until_ordered(&self) {
        if let Some((_, ordered)) = self.predecessor.as_ref() {
            let _ = ordered.clone().await;
        }
    }

    pub fn sent(&mut self) {
        self.queued.take();
        self.sent.take();
        self.retrying.take();
    }

    pub fn ordered(&mut self) {
        self.sent();
        self.ordered.take();
    }
}
