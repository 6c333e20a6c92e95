//! Bounds on what a cell may have waiting: a permit is taken before anything is sent to an actor.
//! Full means a quick, clear refusal; new orders are shed first, cancels and settlement last.
//!
//! An order in a bet delay gives its room to others meanwhile: were it to keep it, a market in play
//! would take no more orders in each delay than there is room for, however fast the cell is.
//!
//! Calls are turned away at the door rather than half way: an order whose delay is over queues for room, and so does,
//! for a while, the funding of one that was taken in. Whoever is refused then [tries again](super::order) for a while,
//! since he would have to serve the delay once more.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use stakehold_raft::{mistake, reached, seldom, timer};
use tokio::sync::{Mutex, Notify};

use super::desk::MostlyOne;
use crate::{
    api::ApiError,
    domain::{command::Command, options::NonRunners},
};

/// Orders that may be in a bet delay, for each call that may be under way: the kilobyte or two that each of
/// them takes is all it costs.
const DELAYED_PER_CALL: usize = 8;
/// So long a funding queues at most, and so long an order of which nothing is done tries again after its bet delay. It
/// has room in its market's cell meanwhile, which a wallet's cell that stands still must not keep from others.
pub(super) const FUNDING_WAITS: Duration = Duration::from_secs(1);

/// How much may be under way, and for how long.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Calls under way per cell on its leader. New orders get half of them, the funding of orders that
    /// other cells have taken in three quarters, everything else all: a cancel finds room when an
    /// order no longer does. Were orders to take the room of fundings, each cell's orders would wait
    /// for money from another full of orders that wait. For an operator's word there is an eighth more.
    pub calls_per_cell: usize,
    /// An actor that nobody has needed for this long is passivated, in milliseconds, and stopped when nobody else
    /// needs it for as long again. Short: an idle actor costs 7 KB. Where many are active, an idle one is the next one's
    /// sooner.
    pub idle_ms: u64,
    /// How long a caller without a deadline of its own waits, in milliseconds.
    pub deadline_ms: u64,
    /// How long the answer to a cancel waits for the wallet to confirm the money, in milliseconds.
    pub cancel_wait_ms: u64,
    /// How long the result of a settled market may be corrected before it is made final, in milliseconds; none: until
    /// somebody makes it final.
    pub final_after_ms: Option<u64>,
    /// The policy of a new market that names none.
    pub default_non_runners: NonRunners,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            calls_per_cell: 4_096,
            idle_ms: 200,
            deadline_ms: 10_000,
            cancel_wait_ms: 250,
            final_after_ms: Some(30 * 24 * 3_600_000),
            default_non_runners: NonRunners::Uncovered,
        }
    }
}

/// What kind of call asks for room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Urgency {
    NewOrder,
    /// Holds its room for one commit here, and an order's room in another cell until it is through.
    Funding,
    Other,
    /// What only an operator says, such as a suspension: it has some room of its own.
    Operator,
}

impl Urgency {
    pub(super) fn of(command: &Command) -> Self {
        match command {
            Command::Execute { .. } => Self::NewOrder,
            Command::Fund(_) => Self::Funding,
            Command::Withdraw { .. }
            | Command::Heartbeat { .. }
            | Command::CancelEverywhere { .. }
            | Command::Cancel { .. }
            | Command::CancelAll { .. }
            | Command::SetPersistence { .. } => Self::Other,
            _ => Self::Operator,
        }
    }
}

#[derive(Debug)]
struct Room {
    under_way: AtomicUsize,
    most: usize,
    /// Orders in a bet delay, and those that wait for room after it.
    delayed: AtomicUsize,
    /// Those whose delay is over.
    orders: Queue,
    fundings: Queue,
}

/// Calls of one kind for which there is no room yet; the first of them has the turn.
#[derive(Debug)]
struct Queue {
    /// They go on while fewer calls than this are under way.
    below: usize,
    waiting: AtomicUsize,
    turn: Mutex<()>,
    /// A call has left.
    left: Notify,
}

impl Queue {
    fn new(below: usize) -> Self {
        Self { below, waiting: AtomicUsize::new(0), turn: Mutex::new(()), left: Notify::new() }
    }

    fn waiting(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
    }

    /// What `below` is for a call that comes now: it passes nobody.
    fn for_newcomers(&self) -> usize {
        if self.waiting() > 0 { 0 } else { self.below }
    }
}

#[derive(Debug)]
pub(super) struct Admission(Arc<Room>);

/// Room for one call; given back when dropped.
#[derive(Debug)]
pub(super) struct Permit {
    room: Arc<Room>,
    /// It has given its room away until its bet delay is over.
    delayed: bool,
}

/// Counts one that waits, as long as it does.
struct Waiting<'a>(&'a AtomicUsize);

impl<'a> Waiting<'a> {
    fn begin(waiting: &'a AtomicUsize) -> Self {
        waiting.fetch_add(1, Ordering::Relaxed);
        Self(waiting)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        if !mistake!("admission.waits_for_ever") {
            self.0.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

impl Room {
    /// Takes a place, if fewer than `most` are taken.
    fn take(&self, most: usize) -> bool {
        let taken = self.under_way.fetch_add(1, Ordering::Relaxed) < most;
        if !taken {
            self.under_way.fetch_sub(1, Ordering::Relaxed);
        }
        taken
    }

    /// Takes a place when all who came to the queue before have one.
    async fn take_in_turn(&self, queue: &Queue) {
        let _waiting = Waiting::begin(&queue.waiting);
        let _turn = queue.turn.lock().await;
        // Only one ever waits here, so a call that leaves between the look and the wait is not missed.
        while !self.take(queue.below) {
            queue.left.notified().await;
        }
    }

    fn leave(&self) {
        let before = self.under_way.fetch_sub(1, Ordering::Relaxed);
        if before >= self.most || !mistake!("admission.waiter_not_woken") {
            self.fundings.left.notify_one();
            self.orders.left.notify_one();
        }
    }

    fn may_delay(&self, orders: usize) -> bool {
        self.delayed.load(Ordering::Relaxed) + orders <= self.most.saturating_mul(DELAYED_PER_CALL)
    }
}

impl Permit {
    /// A bet delay begins: others have the room meanwhile, [however many](Admission::may_delay) are delayed. Whoever
    /// kept it would keep it from those whose delay is over, and from all other markets of the cell.
    pub(super) fn begin_delay(&mut self) {
        if mistake!("admission.room_kept_through_a_delay") && !self.room.may_delay(1) {
            return;
        }
        self.room.delayed.fetch_add(1, Ordering::Relaxed);
        self.delayed = true;
        self.room.leave();
    }

    /// The delay is over: waits for room, behind those whose delay ended before and in front of orders that
    /// are new.
    pub(super) async fn end_delay(&mut self) {
        if !self.delayed {
            return;
        }
        let room = &self.room;
        if !room.take(room.orders.for_newcomers()) {
            reached!("order.waited_for_room");
            room.take_in_turn(&room.orders).await;
        }
        if !mistake!("admission.delayed_count_for_ever") {
            room.delayed.fetch_sub(1, Ordering::Relaxed);
        }
        self.delayed = false;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if self.delayed {
            self.room.delayed.fetch_sub(1, Ordering::Relaxed);
        } else {
            self.room.leave();
        }
    }
}

/// What a call is told for which there is no room.
pub(super) fn busy() -> ApiError {
    reached!("busy.refused");
    ApiError::Busy { retry_after_ms: 20 }
}

impl Admission {
    pub(super) fn new(limits: &Limits) -> Self {
        Self(Arc::new(Room {
            under_way: AtomicUsize::new(0),
            most: limits.calls_per_cell,
            delayed: AtomicUsize::new(0),
            orders: Queue::new(limits.calls_per_cell / 2),
            fundings: Queue::new(limits.calls_per_cell * 3 / 4),
        }))
    }

    pub(super) fn enter(&self, urgency: Urgency) -> Result<Permit, ApiError> {
        let room = &self.0;
        let most = match urgency {
            Urgency::NewOrder => room.orders.for_newcomers(),
            Urgency::Funding => room.fundings.for_newcomers(),
            Urgency::Other if mistake!("admission.others_shed_like_orders") => room.orders.below,
            Urgency::Other => room.most,
            Urgency::Operator => room.most + room.most.div_ceil(8),
        };
        let most = if mistake!("admission.no_limit") { usize::MAX } else { most };
        if !seldom!("busy.at_once") && room.take(most) { Ok(self.permit()) } else { Err(busy()) }
    }

    /// Room for all parts of a call, or for none: of a call that is refused for want of room nothing is done.
    pub(super) fn enter_all(&self, urgency: Urgency, parts: usize) -> Result<MostlyOne<Permit>, ApiError> {
        (0..parts).map(|_| self.enter(urgency)).collect()
    }

    /// Room for a funding, in the order in which they come. As many may queue as calls may be under way.
    pub(super) async fn enter_funding(&self) -> Result<Permit, ApiError> {
        let (room, queue) = (&self.0, &self.0.fundings);
        let queues = self.under_way() >= queue.for_newcomers() && queue.waiting() < room.most;
        if !queues || mistake!("admission.funding_turned_away") {
            return self.enter(Urgency::Funding);
        }
        reached!("fund.waited_for_room");
        // In a box, or every bet would take the memory for it.
        Box::pin(timer::timeout(FUNDING_WAITS, room.take_in_turn(queue))).await.map_err(|_| busy())?;
        Ok(self.permit())
    }

    /// Whether so many more orders may wait out a bet delay. Those that are taken in and have not begun theirs are not
    /// counted: they are one roomful at most.
    pub(super) fn may_delay(&self, orders: usize) -> bool {
        self.0.may_delay(orders) || mistake!("admission.room_kept_through_a_delay")
    }

    fn permit(&self) -> Permit {
        Permit { room: self.0.clone(), delayed: false }
    }

    pub(super) fn under_way(&self) -> usize {
        self.0.under_way.load(Ordering::Relaxed)
    }

    /// Orders in a bet delay, and those that wait for room after it.
    pub(super) fn delayed(&self) -> usize {
        self.0.delayed.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::domain::types::{AccountId, MarketId};

    #[test]
    fn new_orders_are_shed_first_and_cancels_last() {
        let admission = Admission::new(&Limits { calls_per_cell: 4, ..Limits::default() });
        let full = |urgency| matches!(admission.enter(urgency), Err(ApiError::Busy { .. }));
        let orders: Vec<_> = (0..2).map(|_| admission.enter(Urgency::NewOrder).unwrap()).collect();
        assert!(full(Urgency::NewOrder));
        let funding = admission.enter(Urgency::Funding).unwrap();
        assert!(full(Urgency::Funding));
        let cancel = admission.enter(Urgency::Other).unwrap();
        assert!(full(Urgency::Other));
        let suspension = admission.enter(Urgency::Operator).unwrap();
        assert!(full(Urgency::Operator));
        drop((orders, funding, cancel, suspension));
        assert_eq!(admission.under_way(), 0);
    }

    #[test]
    fn who_says_that_he_is_there_or_cancels_is_not_shed_like_new_orders() {
        let (account, market) = (AccountId(1), MarketId::new(0, 1));
        for command in [
            Command::Heartbeat { account, timeout_ms: 500 },
            Command::CancelEverywhere { account },
            Command::CancelAll { account, market },
        ] {
            assert_eq!(Urgency::of(&command), Urgency::Other, "{command:?}");
        }
    }

    fn orders(admission: &Admission, count: usize) -> Vec<Permit> {
        (0..count).map(|_| admission.enter(Urgency::NewOrder).unwrap()).collect()
    }

    #[tokio::test]
    async fn a_bet_delay_takes_no_room_from_others() {
        let admission = Admission::new(&Limits { calls_per_cell: 4, ..Limits::default() });
        let mut all = Vec::new();
        for _ in 0..4 * DELAYED_PER_CALL {
            assert!(admission.may_delay(1));
            let mut permit = admission.enter(Urgency::NewOrder).unwrap();
            permit.begin_delay();
            all.push(permit);
        }
        assert_eq!((admission.under_way(), admission.delayed()), (0, 4 * DELAYED_PER_CALL));
        assert!(!admission.may_delay(1));
        // As one that was taken in just before its market turned in play.
        let mut one_more = admission.enter(Urgency::NewOrder).unwrap();
        one_more.begin_delay();
        assert_eq!((admission.under_way(), admission.delayed()), (0, 4 * DELAYED_PER_CALL + 1));
        one_more.end_delay().await;
        all[0].end_delay().await;
        assert_eq!((admission.under_way(), admission.delayed()), (2, 4 * DELAYED_PER_CALL - 1));
        drop((all, one_more));
        assert_eq!((admission.under_way(), admission.delayed()), (0, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn fundings_queue_in_turn_but_not_too_many_nor_for_long() {
        let admission = Admission::new(&Limits { calls_per_cell: 4, ..Limits::default() });
        let mut others = admission.enter_all(Urgency::Funding, 3).unwrap();
        let mut queue: Vec<_> = (0..4).map(|_| Box::pin(admission.enter_funding())).collect();
        assert!(queue.iter_mut().all(|funding| funding.now_or_never().is_none()));
        others.pop();
        assert!(matches!(admission.enter_funding().now_or_never(), Some(Err(_))), "one too many, and it passes nobody");
        let last_first = futures::future::join_all(queue.into_iter().rev()).await;
        assert_eq!(last_first.iter().map(Result::is_ok).collect::<Vec<_>>(), [false, false, false, true]);
        drop(last_first);
        assert!(matches!(admission.enter_funding().now_or_never(), Some(Ok(_))), "nobody queues any more");
    }

    #[tokio::test]
    async fn whose_delay_is_over_goes_on_in_turn_and_before_new_orders() {
        let admission = Admission::new(&Limits { calls_per_cell: 4, ..Limits::default() });
        let mut delayed = orders(&admission, 2);
        delayed.iter_mut().for_each(Permit::begin_delay);
        let mut others = orders(&admission, 2);
        let (mut second, mut first) = (delayed.pop().unwrap(), delayed.pop().unwrap());
        {
            let mut ahead = Box::pin(first.end_delay());
            let mut behind = Box::pin(second.end_delay());
            assert!(futures::poll!(&mut ahead).is_pending() && futures::poll!(&mut behind).is_pending());
            others.pop();
            assert!(admission.enter(Urgency::NewOrder).is_err(), "there is room, and somebody who waits for it");
            assert!(futures::poll!(&mut behind).is_pending() && futures::poll!(&mut ahead).is_ready());
            assert!(futures::poll!(&mut behind).is_pending());
            others.pop();
            assert!(futures::poll!(&mut behind).is_ready());
        }
        assert_eq!((admission.under_way(), admission.delayed()), (2, 0));
        drop((first, second));
        assert!(admission.enter(Urgency::NewOrder).is_ok());
    }
}
