//! The calls that a market actor has accepted and not answered. A retry joins their orders, and a cancel by reference
//! must find those before the cell knows them.

use std::collections::BTreeMap;

use stakehold_raft::reached;

use super::{
    MostlyOne,
    order::{Order, OrderResult, Stage},
    order_call::{CallId, OrderCall, Terms},
    reply::Accepted,
};
use crate::domain::{
    ordering::instruction::{Instruction, OrderKey},
    types::{AccountId, Reference, Refusal},
};

#[derive(Default)]
pub struct InFlightCalls {
    /// A call and its retries, oldest first. At most one of them has an order in flight at each index.
    by_scope: BTreeMap<(AccountId, Reference), MostlyOne<Box<OrderCall>>>,
    count: u64,
}

fn in_flight(call: &OrderCall, index: u16) -> Option<&Order> {
    call.orders.get(usize::from(index)).filter(|order| order.is_in_flight())
}

impl InFlightCalls {
    /// Adds a call with at least one order. If one of them is in flight already, it joins that, or is refused at once
    /// if it has different content.
    pub fn insert(
        &mut self,
        terms: Terms,
        mut orders: Vec<Order>,
        reply: Accepted<MostlyOne<OrderResult>>,
    ) -> &mut OrderCall {
        self.count += 1;
        let OrderKey { account, reference, .. } = orders[0].instruction.key();
        let id = CallId { number: self.count, scope: (account, reference) };
        let calls = self.by_scope.entry(id.scope.clone()).or_default();
        // A cell without a quorum holds an order indefinitely, so retries whose callers have gone must not pile up.
        calls.retain(|call| !call.reply.is_closed() || call.orders.iter().any(Order::is_in_flight));
        for (order, index) in orders.iter_mut().zip(0..).take_while(|_| !calls.is_empty()) {
            let Some((call, first)) = calls.iter().find_map(|call| Some((call, in_flight(call, index)?))) else {
                continue;
            };
            if first.instruction == order.instruction {
                reached!("retry.joined");
                order.end(Stage::Joined(call.id.number));
            } else {
                reached!("retry.with_another_content");
                order.end(Stage::Done(Ok(Err(Refusal::ReferenceReused))));
            }
        }
        calls.push(Box::new(OrderCall { id, terms, orders, reply, alarm: None, is_marked: false }));
        calls.last_mut().expect("it was just added")
    }

    /// Lets `pass` move the call on. Then gives its results to the retries, and answers the calls that are done.
    pub fn advance(&mut self, id: &CallId, pass: impl FnOnce(&mut OrderCall)) {
        let Some(calls) = self.by_scope.get_mut(&id.scope) else { return };
        let from = calls.partition_point(|call| call.id.number < id.number);
        let Some((call, retries)) = calls[from..].split_first_mut().filter(|(call, _)| call.id.number == id.number)
        else {
            return;
        };
        call.is_marked = false;
        pass(call);
        for (order, first) in retries.iter_mut().flat_map(|retry| retry.orders.iter_mut().zip(&call.orders)) {
            if let (&Stage::Joined(number), Stage::Done(result)) = (&order.stage, &first.stage)
                && number == id.number
            {
                order.stage = Stage::Done(result.clone());
            }
        }
        calls.extract_if(from.., |call| call.is_done()).for_each(OrderCall::answer);
        if calls.is_empty() {
            self.by_scope.remove(&id.scope);
        }
    }

    pub fn get_mut(&mut self, id: &CallId) -> Option<&mut OrderCall> {
        Some(self.by_scope.get_mut(&id.scope)?.iter_mut().find(|call| call.id.number == id.number)?)
    }

    fn with_reference(&self, key: &OrderKey) -> impl Iterator<Item = &OrderCall> {
        self.by_scope.get(&(key.account, key.reference.clone())).into_iter().flatten().map(|call| &**call)
    }

    /// The call that has this order in flight.
    pub fn owner_mut(&mut self, key: &OrderKey) -> Option<&mut OrderCall> {
        let calls = self.by_scope.get_mut(&(key.account, key.reference.clone()))?;
        Some(calls.iter_mut().find(|call| in_flight(call, key.index).is_some())?)
    }

    fn order(&self, key: &OrderKey) -> Option<&Order> {
        self.with_reference(key).find_map(|call| in_flight(call, key.index))
    }

    /// That of the order in flight under this key.
    pub fn instruction(&self, key: &OrderKey) -> Option<&Instruction> {
        self.order(key).map(|order| &order.instruction)
    }

    pub fn contains(&self, key: &OrderKey) -> bool {
        self.order(key).is_some()
    }

    pub fn is_empty(&self) -> bool {
        self.by_scope.is_empty()
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut OrderCall> {
        self.by_scope.values_mut().flatten().map(|call| &mut **call)
    }

    /// The longest bet delay among the orders in flight under this key's reference.
    pub fn longest_delay_ms(&self, key: &OrderKey) -> u64 {
        let calls = self.with_reference(key).filter(|call| call.orders.iter().any(Order::is_in_flight));
        calls.map(|call| call.terms.delay_ms).max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;
    use crate::{
        domain::{
            ordering::instruction::{Admission, Replacement},
            types::{MarketId, OrderId},
        },
        shell::failure::Failure,
    };

    type Answer = oneshot::Receiver<Result<MostlyOne<OrderResult>, Failure>>;
    const EXPIRED: OrderResult = Ok(Err(Refusal::Expired));

    fn instruction(reference: &str, price: u32) -> Instruction {
        let (account, market, reference) = (AccountId(1), MarketId(1), Reference::new(reference).unwrap());
        Instruction::Replace(Replacement { account, market, order: OrderId(1), price, reference })
    }

    fn call(calls: &mut InFlightCalls, reference: &str, prices: &[u32], delay_ms: u64) -> (CallId, Answer) {
        let admission = Admission { epoch: 0, cancel_epoch: 0, good_until: 0 };
        let terms = Terms {
            request_id: 0,
            admission,
            delay_ms,
            wait_ms: 0,
            has_effect: false,
            rejection: None,
            forecast: None,
        };
        let orders = prices.iter().map(|price| Order::new(instruction(reference, *price), None, None)).collect();
        let (reply, answer) = oneshot::channel();
        (calls.insert(terms, orders, reply).id.clone(), answer)
    }

    fn end(calls: &mut InFlightCalls, id: &CallId, index: usize, result: OrderResult) {
        calls.advance(id, |call| call.orders[index].end(Stage::Done(result)));
    }

    #[test]
    fn retries_whose_callers_have_gone_do_not_pile_up() {
        let mut calls = InFlightCalls::default();
        let (first, mut stays) = call(&mut calls, "r", &[200], 0);
        (0..100).for_each(|_| drop(call(&mut calls, "r", &[200], 0)));
        assert_eq!(calls.iter_mut().count(), 2);
        end(&mut calls, &first, 0, EXPIRED);
        assert_eq!(stays.try_recv().unwrap().unwrap()[..], [EXPIRED]);
        assert!(calls.is_empty());
    }

    #[test]
    fn each_order_of_a_retry_joins_is_refused_or_starts_again() {
        let mut calls = InFlightCalls::default();
        let (first, _) = call(&mut calls, "r", &[200, 300, 400], 0);
        end(&mut calls, &first, 2, Err(Failure::UNKNOWN));
        let (retry, mut answer) = call(&mut calls, "r", &[200, 310, 400], 0);
        end(&mut calls, &first, 0, EXPIRED);
        assert!(answer.try_recv().is_err());
        end(&mut calls, &retry, 2, Ok(Err(Refusal::Cancelled)));
        let expected = [EXPIRED, Ok(Err(Refusal::ReferenceReused)), Ok(Err(Refusal::Cancelled))];
        assert_eq!(answer.try_recv().unwrap().unwrap()[..], expected);
        assert!(calls.contains(&OrderKey { index: 1, ..instruction("r", 300).key() }));
    }

    #[test]
    fn a_retry_has_the_bet_delay_of_the_order_that_it_joins() {
        let mut calls = InFlightCalls::default();
        for (reference, delay_ms) in [("a", 9_000), ("b", 5_000), ("c", 9_000), ("b", 7_000)] {
            call(&mut calls, reference, &[200], delay_ms);
        }
        assert_eq!(calls.longest_delay_ms(&instruction("b", 200).key()), 5_000);
    }
}
