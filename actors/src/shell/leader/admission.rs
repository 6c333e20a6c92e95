//! Admission control: bounds the calls in flight in one cell. A full cell rejects quickly, and sheds new orders
//! first and cancels and settlements last.
//!
//! An order releases its capacity during a bet delay. Otherwise an in-play market could take only one capacity's worth
//! of orders per delay, however fast the cell is.
//!
//! Load is shed at entry rather than halfway. An order whose delay is over queues for capacity, and so does the funding
//! of an admitted order, for a limited time. If that fails, the order [retries](super::pass) for a while, because
//! a client's retry would wait out the delay again.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use stakehold_raft::{reached, seldom, timer};
use tokio::sync::{Mutex, Notify};

use super::{MostlyOne, resting::DelayShare};
use crate::{
    api::ApiError,
    domain::command::Priority,
    shell::{failure::BUSY, limits::Limits},
};

/// Orders allowed in a bet delay, per call of capacity. Each costs only 1 to 2 KB.
const DELAYED_PER_CALL: usize = 8;
/// How long a funding may queue, and how long an order without any effect so far retries after its bet delay. The order
/// holds capacity in its market's cell meanwhile, which a stalled wallet cell must not exhaust.
pub const FUNDING_WAIT_MAX: Duration = Duration::from_secs(1);

#[derive(Debug)]
struct Capacity {
    in_flight: AtomicUsize,
    limit: usize,
    /// Orders in a bet delay, or waiting for capacity after it.
    delayed: AtomicUsize,
    /// Orders whose delay is over.
    orders: Queue,
    fundings: Queue,
}

/// A FIFO queue of calls that wait for capacity.
#[derive(Debug)]
struct Queue {
    /// The head of the queue proceeds while fewer calls than this are in flight.
    below: usize,
    waiting: AtomicUsize,
    head: Mutex<()>,
    /// Signalled when a permit is released.
    released: Notify,
}

impl Queue {
    fn new(below: usize) -> Self {
        Self { below, waiting: AtomicUsize::new(0), head: Mutex::new(()), released: Notify::new() }
    }

    fn waiting(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
    }

    /// The limit for a new call, which must not overtake the queue.
    fn limit_for_new_calls(&self) -> usize {
        if self.waiting() > 0 { 0 } else { self.below }
    }
}

#[derive(Debug)]
pub struct AdmissionControl(Arc<Capacity>);

/// Capacity for one call, released on drop.
#[derive(Debug)]
pub struct Permit {
    capacity: Arc<Capacity>,
    /// The capacity is released until the bet delay ends.
    delayed: bool,
    /// Ends with the permit.
    pub share: Option<Box<DelayShare>>,
}

/// Counts a waiter until dropped.
struct Waiting<'a>(&'a AtomicUsize);

impl<'a> Waiting<'a> {
    fn begin(waiting: &'a AtomicUsize) -> Self {
        waiting.fetch_add(1, Ordering::Relaxed);
        Self(waiting)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Capacity {
    /// Takes a slot if fewer than `limit` are taken.
    fn take(&self, limit: usize) -> bool {
        let taken = self.in_flight.fetch_add(1, Ordering::Relaxed) < limit;
        if !taken {
            self.in_flight.fetch_sub(1, Ordering::Relaxed);
        }
        taken
    }

    /// Takes a slot after all earlier waiters of the queue.
    async fn take_queued(&self, queue: &Queue) {
        let _waiting = Waiting::begin(&queue.waiting);
        let _head = queue.head.lock().await;
        // Only the head waits here, so a release between the check and the wait is not lost.
        while !self.take(queue.below) {
            queue.released.notified().await;
        }
    }

    fn release(&self) {
        self.in_flight.fetch_sub(1, Ordering::Relaxed);
        self.fundings.released.notify_one();
        self.orders.released.notify_one();
    }

    fn may_delay(&self, orders: usize) -> bool {
        self.delayed.load(Ordering::Relaxed) + orders <= self.limit.saturating_mul(DELAYED_PER_CALL)
    }
}

impl Permit {
    /// Releases the capacity for a bet delay, even beyond the [limit on delayed orders](AdmissionControl::may_delay).
    /// Holding it would block orders whose delay is over, and the cell's other markets.
    pub fn begin_delay(&mut self) {
        self.capacity.delayed.fetch_add(1, Ordering::Relaxed);
        self.delayed = true;
        self.capacity.release();
    }

    /// Takes capacity again, behind orders whose delay ended earlier and ahead of new orders.
    pub async fn end_delay(&mut self) {
        if !self.delayed {
            return;
        }
        let capacity = &self.capacity;
        if !capacity.take(capacity.orders.limit_for_new_calls()) {
            reached!("order.waited_for_room");
            capacity.take_queued(&capacity.orders).await;
        }
        capacity.delayed.fetch_sub(1, Ordering::Relaxed);
        self.delayed = false;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if self.delayed {
            self.capacity.delayed.fetch_sub(1, Ordering::Relaxed);
        } else {
            self.capacity.release();
        }
    }
}

/// The error for a call that is shed.
pub fn busy() -> ApiError {
    reached!("busy.refused");
    BUSY
}

impl AdmissionControl {
    pub fn new(limits: &Limits) -> Self {
        Self(Arc::new(Capacity {
            in_flight: AtomicUsize::new(0),
            limit: limits.calls_per_cell,
            delayed: AtomicUsize::new(0),
            orders: Queue::new(limits.calls_per_cell / 2),
            fundings: Queue::new(limits.calls_per_cell * 3 / 4),
        }))
    }

    pub fn admit(&self, priority: Priority) -> Result<Permit, ApiError> {
        let capacity = &self.0;
        let limit = match priority {
            Priority::Login => capacity.limit.div_ceil(4),
            Priority::NewOrder => capacity.orders.limit_for_new_calls(),
            Priority::Funding => capacity.fundings.limit_for_new_calls(),
            Priority::Other => capacity.limit,
            Priority::Operator => capacity.limit + capacity.limit.div_ceil(8),
        };
        if !seldom!("busy.at_once") && capacity.take(limit) { Ok(self.permit()) } else { Err(busy()) }
    }

    /// Admits all parts of a call or none, so that a shed call has no effect.
    pub fn admit_all(&self, priority: Priority, parts: usize) -> Result<MostlyOne<Permit>, ApiError> {
        (0..parts).map(|_| self.admit(priority)).collect()
    }

    /// Admits a funding, which may queue for capacity. The queue holds as many fundings as the cell admits calls.
    pub async fn admit_funding(&self) -> Result<Permit, ApiError> {
        let (capacity, queue) = (&self.0, &self.0.fundings);
        let queues = self.in_flight() >= queue.limit_for_new_calls() && queue.waiting() < capacity.limit;
        if !queues {
            return self.admit(Priority::Funding);
        }
        reached!("fund.waited_for_room");
        // Boxed: this rare branch would enlarge the future of every order.
        Box::pin(timer::timeout(FUNDING_WAIT_MAX, capacity.take_queued(queue))).await.map_err(|_| busy())?;
        Ok(self.permit())
    }

    /// Whether this many more orders may enter a bet delay. Admitted orders that have not begun theirs are not counted;
    /// the capacity bounds them.
    pub fn may_delay(&self, orders: usize) -> bool {
        self.0.may_delay(orders)
    }

    fn permit(&self) -> Permit {
        Permit { capacity: self.0.clone(), delayed: false, share: None }
    }

    pub fn in_flight(&self) -> usize {
        self.0.in_flight.load(Ordering::Relaxed)
    }

    /// Orders in a bet delay, or waiting for capacity after it.
    pub fn delayed(&self) -> usize {
        self.0.delayed.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::domain::command::Command;
    use crate::domain::types::{AccountId, MarketId};

    #[test]
    fn new_orders_are_shed_first_and_cancels_last() {
        let admission = AdmissionControl::new(&Limits { calls_per_cell: 4, ..Limits::default() });
        let full = |priority| matches!(admission.admit(priority), Err(ApiError::Busy { .. }));
        let orders: Vec<_> = (0..2).map(|_| admission.admit(Priority::NewOrder).unwrap()).collect();
        assert!(full(Priority::NewOrder));
        let funding = admission.admit(Priority::Funding).unwrap();
        assert!(full(Priority::Funding));
        let cancel = admission.admit(Priority::Other).unwrap();
        assert!(full(Priority::Other));
        let suspension = admission.admit(Priority::Operator).unwrap();
        assert!(full(Priority::Operator));
        drop((orders, funding, cancel, suspension));
        assert_eq!(admission.in_flight(), 0);
    }

    #[test]
    fn heartbeats_and_cancels_rank_above_new_orders() {
        let (account, market) = (AccountId(1), MarketId::new(0, 1));
        for command in [
            Command::Heartbeat { account, timeout_ms: 500 },
            Command::CancelEverywhere { account },
            Command::CancelAll { account, market },
        ] {
            assert_eq!(Priority::of(&command), Priority::Other, "{command:?}");
        }
    }

    fn orders(admission: &AdmissionControl, count: usize) -> Vec<Permit> {
        (0..count).map(|_| admission.admit(Priority::NewOrder).unwrap()).collect()
    }

    #[tokio::test]
    async fn a_bet_delay_holds_no_capacity() {
        let admission = AdmissionControl::new(&Limits { calls_per_cell: 4, ..Limits::default() });
        let mut all = Vec::new();
        for _ in 0..4 * DELAYED_PER_CALL {
            assert!(admission.may_delay(1));
            let mut permit = admission.admit(Priority::NewOrder).unwrap();
            permit.begin_delay();
            all.push(permit);
        }
        assert_eq!((admission.in_flight(), admission.delayed()), (0, 4 * DELAYED_PER_CALL));
        assert!(!admission.may_delay(1));
        // Like an order admitted just before its market turned in play.
        let mut one_more = admission.admit(Priority::NewOrder).unwrap();
        one_more.begin_delay();
        assert_eq!((admission.in_flight(), admission.delayed()), (0, 4 * DELAYED_PER_CALL + 1));
        one_more.end_delay().await;
        all[0].end_delay().await;
        assert_eq!((admission.in_flight(), admission.delayed()), (2, 4 * DELAYED_PER_CALL - 1));
        drop((all, one_more));
        assert_eq!((admission.in_flight(), admission.delayed()), (0, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn fundings_queue_in_turn_but_not_too_many_nor_for_long() {
        let admission = AdmissionControl::new(&Limits { calls_per_cell: 4, ..Limits::default() });
        let mut others = admission.admit_all(Priority::Funding, 3).unwrap();
        let mut queue: Vec<_> = (0..4).map(|_| Box::pin(admission.admit_funding())).collect();
        assert!(queue.iter_mut().all(|funding| funding.now_or_never().is_none()));
        others.pop();
        assert!(
            matches!(admission.admit_funding().now_or_never(), Some(Err(_))),
            "one too many, and it may not overtake"
        );
        let last_first = futures::future::join_all(queue.into_iter().rev()).await;
        assert_eq!(last_first.iter().map(Result::is_ok).collect::<Vec<_>>(), [false, false, false, true]);
        drop(last_first);
        assert!(matches!(admission.admit_funding().now_or_never(), Some(Ok(_))), "the queue is empty");
    }

    #[tokio::test]
    async fn delayed_orders_resume_in_order_and_ahead_of_new_orders() {
        let admission = AdmissionControl::new(&Limits { calls_per_cell: 4, ..Limits::default() });
        let mut delayed = orders(&admission, 2);
        delayed.iter_mut().for_each(Permit::begin_delay);
        let mut others = orders(&admission, 2);
        let (mut second, mut first) = (delayed.pop().unwrap(), delayed.pop().unwrap());
        {
            let mut ahead = Box::pin(first.end_delay());
            let mut behind = Box::pin(second.end_delay());
            assert!(futures::poll!(&mut ahead).is_pending() && futures::poll!(&mut behind).is_pending());
            others.pop();
            assert!(admission.admit(Priority::NewOrder).is_err(), "the free slot belongs to the queue");
            assert!(futures::poll!(&mut behind).is_pending() && futures::poll!(&mut ahead).is_ready());
            assert!(futures::poll!(&mut behind).is_pending());
            others.pop();
            assert!(futures::poll!(&mut behind).is_ready());
        }
        assert_eq!((admission.in_flight(), admission.delayed()), (2, 0));
        drop((first, second));
        assert!(admission.admit(Priority::NewOrder).is_ok());
    }
}
