//! The orders that a market actor has accepted and that have no verdict yet. A retry joins them, and a cancel by
//! reference must find them before the cell knows them.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::{Arc, Mutex},
};

use stakehold_raft::{machine::Stamp, reached};
use tokio::sync::oneshot;

use super::{MostlyOne, lock, reply::Accepted};
use crate::{
    domain::{
        ordering::instruction::{Instruction, OrderKey},
        types::{Minor, OrderView, Refusal},
    },
    shell::failure::Failure,
};

pub type OrderVerdict = Result<OrderView, Refusal>;
/// An order's verdict, or the reason that there is none.
pub type OrderResult = Result<OrderVerdict, Failure>;

#[derive(Default)]
pub struct InFlightOrders(BTreeMap<OrderKey, Registration>);

struct Registration {
    order: Arc<InFlightOrder>,
    /// The first caller and the retries that joined it.
    replies: MostlyOne<Accepted<OrderVerdict>>,
}

/// What the market actor and an order's task share.
pub struct InFlightOrder {
    pub instruction: Instruction,
    /// The market's bet delay when the order arrived.
    pub delay_ms: u64,
    pub good_until: Stamp,
    /// While the task waits for the result of a funding: the order's content hash, and the channel to the task.
    waiter: Mutex<Option<(u64, oneshot::Sender<Decision>)>>,
}

/// What the market's cell made of a funded order.
pub enum Decision {
    Decided(OrderVerdict),
    /// The cell holds the money and needs `short` more.
    Pending {
        short: Minor,
        attempt: u8,
    },
    /// It waits in a firm delay until this time.
    Delayed(Stamp),
}

impl InFlightOrders {
    /// Returns whether the order is new. If not, the reply joins the order in flight, or is refused at once if that
    /// has different content.
    pub fn register(&mut self, order: &Arc<InFlightOrder>, reply: Accepted<OrderVerdict>) -> bool {
        let first = match self.0.entry(order.instruction.key()) {
            Entry::Vacant(entry) => {
                entry.insert(Registration { order: order.clone(), replies: [reply].into() });
                return true;
            }
            Entry::Occupied(entry) => entry.into_mut(),
        };
        if first.order.instruction == order.instruction {
            reached!("retry.joined");
            // A cell without a quorum holds the order indefinitely, so callers that have gone must not pile up.
            if first.replies.len() == first.replies.capacity() {
                first.replies.retain(|reply| !reply.is_closed());
            }
            first.replies.push(reply);
        } else {
            reached!("retry.with_another_content");
            let _ = reply.send(Ok(Err(Refusal::ReferenceReused)));
        }
        false
    }

    /// Removes the order and answers all its callers.
    pub fn complete(&mut self, key: &OrderKey, result: &OrderResult) {
        for reply in self.0.remove(key).into_iter().flat_map(|registration| registration.replies) {
            let _ = reply.send(result.clone());
        }
    }

    /// Passes a decision to the task that waits for it. A `content` of 0 matches any content.
    pub fn decide(&self, key: &OrderKey, content: u64, decision: Decision) {
        let Some(Registration { order, .. }) = self.0.get(key) else { return };
        if let Some((_, waiter)) = lock(&order.waiter).take_if(|(sent, _)| content == 0 || *sent == content) {
            let _ = waiter.send(decision);
        }
    }

    /// Ends every wait for a decision, with an unknown outcome.
    pub fn interrupt_waiters(&self) {
        self.iter().for_each(|(_, order)| *lock(&order.waiter) = None);
    }

    pub fn contains(&self, key: &OrderKey) -> bool {
        self.0.contains_key(key)
    }

    /// The instruction with index 0 under the key's reference.
    pub fn first_of_call(&self, key: &OrderKey) -> Option<&Instruction> {
        self.0.get(&OrderKey { index: 0, ..key.clone() }).map(|registration| &registration.order.instruction)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&OrderKey, &InFlightOrder)> {
        self.0.iter().map(|(key, registration)| (key, &*registration.order))
    }

    /// The longest bet delay among the orders of the call that begins with `first`.
    pub fn longest_delay_ms(&self, first: OrderKey) -> u64 {
        let last = OrderKey { index: u16::MAX, ..first.clone() };
        self.0.range(first..=last).map(|(_, registration)| registration.order.delay_ms).max().unwrap_or(0)
    }
}

impl InFlightOrder {
    pub fn new(instruction: Instruction, delay_ms: u64, good_until: Stamp) -> Arc<Self> {
        Arc::new(Self { instruction, delay_ms, good_until, waiter: Mutex::default() })
    }

    /// Subscribes to the order's next decision. Call this before sending the funding.
    pub fn next_decision(&self) -> oneshot::Receiver<Decision> {
        let (sender, receiver) = oneshot::channel();
        *lock(&self.waiter) = Some((self.instruction.content(), sender));
        receiver
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::{
        ordering::instruction::Replacement,
        types::{AccountId, MarketId, OrderId, Reference},
    };

    fn instruction(reference: &str) -> Instruction {
        let (account, market, reference) = (AccountId(1), MarketId(1), Reference::new(reference).unwrap());
        Instruction::Replace(Replacement { account, market, order: OrderId(1), price: 200, reference })
    }

    #[test]
    fn retries_whose_callers_have_gone_do_not_pile_up() {
        let (mut orders, order) = (InFlightOrders::default(), InFlightOrder::new(instruction("r-1"), 0, 0));
        let (reply, mut stays) = oneshot::channel();
        assert!(orders.register(&order, reply));
        assert!((0..100).all(|_| !orders.register(&order, oneshot::channel().0)));
        let key = order.instruction.key();
        assert!(orders.0[&key].replies.len() <= 4);
        orders.complete(&key, &Ok(Err(Refusal::Expired)));
        assert_eq!(stays.try_recv(), Ok(Ok(Err(Refusal::Expired))));
    }

    #[test]
    fn a_retry_has_the_bet_delay_of_the_order_that_it_joins() {
        let mut orders = InFlightOrders::default();
        for (reference, delay_ms) in [("a", 9_000), ("b", 5_000), ("c", 9_000), ("b", 1_000)] {
            orders.register(&InFlightOrder::new(instruction(reference), delay_ms, 0), oneshot::channel().0);
        }
        assert_eq!(orders.longest_delay_ms(instruction("b").key()), 5_000);
    }
}
