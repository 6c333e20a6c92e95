//! The order requests that this node has not answered yet. The order stream holds back the updates of their orders,
//! because a client that sees an update before the answer cannot tell which of its orders it belongs to.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use stakehold_actors::domain::types::{AccountId, MarketId, OrderId, OrderView, Reference};
use tokio::sync::Notify;

/// One per node. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Answers(Arc<Mutex<Table>>);

#[derive(Debug, Default)]
struct Table {
    next: Ticket,
    open: BTreeMap<(AccountId, Ticket), (Concern, Waiters)>,
}

type Waiters = Vec<Arc<Notify>>;

/// Numbers requests in the order in which they began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket(u64);

/// The orders that a request may change.
#[derive(Debug)]
pub(crate) enum Concern {
    /// The new orders of a place or replace request with this reference.
    Placed(Reference),
    /// Orders to cancel or update.
    Orders(Vec<OrderId>),
    /// Orders to replace, once they are cancelled. Their fills during the bet delay are not held back.
    Replaced(Vec<OrderId>),
    /// The orders that end as cancelled, in one market or in all.
    CancelAll(Option<MarketId>),
}

impl Concern {
    fn covers(&self, order: &OrderView) -> bool {
        let is_cancelled = order.cancelled.is_positive() && !order.remaining.is_positive();
        match self {
            Self::Placed(reference) => order.reference == *reference,
            Self::Orders(ids) => ids.contains(&order.order),
            Self::Replaced(ids) => is_cancelled && ids.contains(&order.order),
            Self::CancelAll(market) => is_cancelled && market.is_none_or(|market| market == order.market),
        }
    }
}

/// Holds back updates until it is dropped.
#[derive(Debug)]
#[must_use]
pub(crate) struct Unanswered {
    answers: Answers,
    key: (AccountId, Ticket),
}

impl Answers {
    /// Call this before the write, and keep the guard until the response has been written.
    pub fn begin(&self, account: AccountId, concern: Concern) -> Unanswered {
        let mut table = self.table();
        let key = (account, table.next);
        table.next.0 += 1;
        table.open.insert(key, (concern, Vec::new()));
        Unanswered { answers: self.clone(), key }
    }

    /// Dates an update. Later requests cannot have caused it, so they do not hold it back.
    pub fn now(&self) -> Ticket {
        self.table().next
    }

    /// Whether a request from before `seen` holds back the order's update. If so, its answer notifies `waiter`.
    pub fn holds(&self, account: AccountId, order: &OrderView, seen: Ticket, waiter: &Arc<Notify>) -> bool {
        let mut table = self.table();
        let mut earlier = table.open.range_mut((account, Ticket(0))..(account, seen));
        let Some((_, (_, waiters))) = earlier.find(|(_, (concern, _))| concern.covers(order)) else { return false };
        if !waiters.iter().any(|known| Arc::ptr_eq(known, waiter)) {
            waiters.push(waiter.clone());
        }
        true
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Unanswered {
    fn drop(&mut self) {
        let request = self.answers.table().open.remove(&self.key);
        request.into_iter().flat_map(|(_, waiters)| waiters).for_each(|waiter| waiter.notify_one());
    }
}
