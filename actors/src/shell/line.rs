//! How the orders of one call keep their sequence, while each goes [its own way](super::order).
//! What never lives here: what an order does, or what it costs.

use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicBool, Ordering},
};

use futures::{FutureExt, future::Shared};
use stakehold_raft::mistake;
use tokio::sync::oneshot;

use super::{admission::Permit, desk::MostlyOne, wire::Failure};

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
    /// Of the order before: its wallet's cell has taken it, or it has passed.
    before_funded: Option<oneshot::Receiver<()>>,
    queued: Option<oneshot::Sender<()>>,
    funded: Option<oneshot::Sender<()>>,
    sent: Option<oneshot::Sender<()>>,
    passed: Option<oneshot::Sender<()>>,
    /// None for an order that is alone.
    progress: Option<Arc<Progress>>,
}

/// How far a call has got: shared by all its orders.
#[derive(Debug, Default)]
struct Progress {
    /// One of them tries again: from now on they are funded one at a time.
    held_up: AtomicBool,
    /// One of them is funded or has its verdict: the call can no longer be refused as a whole.
    begun: AtomicBool,
    /// What the first was told that gave up.
    turned_away: OnceLock<Failure>,
}

impl Line {
    /// Places for so many orders.
    pub(super) fn form(count: usize) -> MostlyOne<Line> {
        let progress = (count > 1).then(Arc::default);
        let place = || Line { progress: progress.clone(), ..Line::default() };
        let mut line: MostlyOne<Line> = std::iter::repeat_with(place).take(count).collect();
        for second in 1..count {
            let ((sent, is_sent), (passed, has_passed)) = (oneshot::channel(), oneshot::channel());
            (line[second - 1].sent, line[second - 1].passed) = (Some(sent), Some(passed));
            line[second].before = Some((is_sent.shared(), has_passed.shared()));
            let (queued, is_queued) = oneshot::channel();
            (line[second - 1].queued, line[second].before_queued) = (Some(queued), Some(is_queued));
            let (funded, is_funded) = oneshot::channel();
            (line[second - 1].funded, line[second].before_funded) = (Some(funded), Some(is_funded));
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

    pub(super) fn hold_up(&self) {
        if let Some(progress) = &self.progress {
            progress.held_up.store(true, Ordering::Relaxed);
        }
    }

    pub(super) fn is_held_up(&self) -> bool {
        self.progress.as_ref().is_some_and(|progress| progress.held_up.load(Ordering::Relaxed))
            && !mistake!("order.passes_one_that_tries_again")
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

    pub(super) async fn until_funded(&mut self) {
        if let Some(funded) = self.before_funded.take() {
            let _ = funded.await;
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
    }

    pub(super) fn funded(&mut self) {
        self.begin();
        self.funded.take();
    }

    pub(super) fn passed(&mut self) {
        self.sent();
        self.funded.take();
        self.passed.take();
    }
}
