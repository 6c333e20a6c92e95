//! How the orders of one call keep their sequence, while each goes [its own way](super::order).
//! What never lives here: what an order does, or how its cost is reckoned.

use std::{
    collections::BTreeSet,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use futures::{FutureExt, future::Shared};
use stakehold_raft::mistake;
use tokio::sync::{Notify, oneshot};

use super::{admission::Permit, desk::MostlyOne, wire::Failure};
use crate::domain::market::Forecast;

type Signal = Shared<oneshot::Receiver<()>>;

/// An order's place among those of its call, which are carried out in the order they were given.
///
/// Those that need money go to the wallet's cell one behind the other and stay in order by themselves;
/// one that needs none would overtake them, so it waits until they have landed, or in a long call goes their way.
///
/// Where there is no room for one, those that have not set out yet stay behind it while it tries again, and are turned
/// away with it. Those that are on their way to the wallet's cell already are [sent back](super::gaps), if it was that
/// cell which did not take it in.
#[derive(Debug, Default)]
pub(super) struct Line {
    /// Of the order before: it is on its way; nothing can come before what follows it any longer.
    before: Option<(Signal, Signal)>,
    /// Of the order before: it has room, or its place in the queue for it.
    before_queued: Option<oneshot::Receiver<()>>,
    queued: Option<oneshot::Sender<()>>,
    sent: Option<oneshot::Sender<()>>,
    passed: Option<oneshot::Sender<()>>,
    held_up: Option<HeldUp>,
    /// How many are in front of it.
    place: usize,
    /// None for an order that is alone.
    progress: Option<Arc<Progress>>,
}

/// How far a call has got: shared by all its orders.
#[derive(Debug, Default)]
struct Progress {
    /// The places of those that have found no room, and are to try again.
    held_up: Mutex<BTreeSet<usize>>,
    /// One of those has set out again, or given up.
    moved: Notify,
    /// One of them is funded or has its verdict: the call can no longer be refused as a whole.
    begun: AtomicBool,
    /// What the first was told that gave up.
    turned_away: OnceLock<Failure>,
    forecast: Mutex<Option<Forecast>>,
}

impl Progress {
    fn held_up(&self) -> MutexGuard<'_, BTreeSet<usize>> {
        self.held_up.lock().expect("nothing panics while it holds this lock")
    }
}

/// Keeps those behind an order waiting until it is dropped.
#[derive(Debug)]
struct HeldUp {
    progress: Arc<Progress>,
    place: usize,
}

impl HeldUp {
    fn begin(progress: Arc<Progress>, place: usize) -> Self {
        progress.held_up().insert(place);
        Self { progress, place }
    }
}

impl Drop for HeldUp {
    fn drop(&mut self) {
        self.progress.held_up().remove(&self.place);
        self.progress.moved.notify_waiters();
    }
}

impl Line {
    /// Places for so many orders.
    pub(super) fn form(count: usize) -> MostlyOne<Line> {
        let progress = (count > 1).then(Arc::default);
        let at = |place| Line { place, progress: progress.clone(), ..Line::default() };
        let mut line: MostlyOne<Line> = (0..count).map(at).collect();
        for second in 1..count {
            let ((sent, is_sent), (passed, has_passed)) = (oneshot::channel(), oneshot::channel());
            (line[second - 1].sent, line[second - 1].passed) = (Some(sent), Some(passed));
            line[second].before = Some((is_sent.shared(), has_passed.shared()));
            let (queued, is_queued) = oneshot::channel();
            (line[second - 1].queued, line[second].before_queued) = (Some(queued), Some(is_queued));
        }
        line
    }

    /// Whether there is an order before this one.
    pub(super) fn follows_another(&self) -> bool {
        self.before.is_some()
    }

    /// Whether all orders before this one are out of its way.
    pub(super) fn is_next(&self) -> bool {
        self.before.as_ref().is_none_or(|(_, passed)| passed.clone().now_or_never().is_some())
    }

    /// What will be when those have arrived that have set out. `None` for an order that is alone.
    pub(super) fn forecast(&self) -> Option<MutexGuard<'_, Option<Forecast>>> {
        Some(self.progress.as_ref()?.forecast.lock().expect("nothing panics while it holds this lock"))
    }

    /// The order has found no room: until it is [sent](Self::sent) again, none behind it is.
    pub(super) fn hold_up(&mut self) {
        if let Some(progress) = &self.progress {
            self.held_up.get_or_insert_with(|| HeldUp::begin(progress.clone(), self.place));
        }
    }

    /// Whether an order in front of this one is to try again.
    pub(super) fn is_held_up(&self) -> bool {
        let first = self.progress.as_ref().and_then(|progress| progress.held_up().first().copied());
        first.is_some_and(|first| first < self.place) && !mistake!("order.passes_one_that_tries_again")
    }

    pub(super) fn begin(&self) {
        if let Some(progress) = &self.progress {
            progress.begun.store(true, Ordering::Relaxed);
        }
    }

    pub(super) fn is_begun(&self) -> bool {
        self.progress.as_ref().is_some_and(|progress| progress.begun.load(Ordering::Relaxed))
    }

    pub(super) fn turn_away(&self, why: &Failure) {
        if let Some(progress) = self.progress.as_ref().filter(|_| !mistake!("order.passes_one_without_room")) {
            progress.turned_away.get_or_init(|| why.clone());
        }
    }

    pub(super) fn why_turned_away(&self) -> Option<Failure> {
        self.progress.as_ref()?.turned_away.get().cloned()
    }

    // A signal that is dropped says the same as one that is given: that order is out of the way.

    /// Takes room again after a bet delay, right behind the order before. Sooner, it could keep that one from the room
    /// it needs; later, it would fall behind all whose delay has ended meanwhile.
    pub(super) async fn queue(&mut self, permit: &mut Permit) {
        if let Some(queued) = self.before_queued.take() {
            let _ = queued.await;
        }
        // It has its place before whoever waits for this runs.
        self.queued.take();
        permit.end_delay().await;
    }

    pub(super) async fn until_sent(&self) {
        if let Some((sent, _)) = self.before.as_ref().filter(|_| !mistake!("order.sends_without_waiting")) {
            let _ = sent.clone().await;
        }
    }

    pub(super) async fn while_held_up(&self) {
        let Some(progress) = &self.progress else { return };
        loop {
            let moved = progress.moved.notified();
            if !self.is_held_up() {
                return;
            }
            moved.await;
        }
    }

    pub(super) async fn until_passed(&self) {
        if let Some((_, passed)) = self.before.as_ref().filter(|_| !mistake!("order.free_one_goes_ahead")) {
            let _ = passed.clone().await;
        }
    }

    pub(super) fn sent(&mut self) {
        self.queued.take();
        self.sent.take();
        self.held_up.take();
    }

    pub(super) fn passed(&mut self) {
        self.sent();
        self.passed.take();
    }
}
