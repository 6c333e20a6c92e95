//! The instructions that a market's leader has taken in and that have no verdict yet. A repeat joins them, and a cancel
//! by reference has to find them although the cell knows nothing of them. Nothing here outlives the process.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard},
};

use smallvec::smallvec;
use stakehold_raft::{mistake, reached};
use tokio::sync::oneshot;

use super::{MostlyOne, order::OrderResult};
use crate::domain::{
    command::{Instruction, OrderKey},
    types::Refusal,
};

pub type OrderReply = oneshot::Sender<OrderResult>;

/// An instruction between its arrival and its verdict.
struct Flight {
    instruction: Instruction,
    /// The bet delay that its market had when it arrived.
    delay_ms: u64,
    /// The first caller and everyone who repeated the reference meanwhile.
    replies: MostlyOne<OrderReply>,
}

#[derive(Default)]
struct Board {
    flying: BTreeMap<OrderKey, Flight>,
    /// Given up with the outcome open: their money may still bring them, until then by the clock that only goes on.
    abandoned: BTreeMap<OrderKey, u64>,
}

#[derive(Default)]
pub struct InFlightOrders(Mutex<Board>);

impl InFlightOrders {
    fn board(&self) -> MutexGuard<'_, Board> {
        self.0.lock().expect("nothing panics while it holds the flights")
    }

    /// Takes in an instruction. True if it is new; else the reply is kept for the one in flight,
    /// or answered at once when the same reference carries another content.
    pub fn register(&self, instruction: &Instruction, delay_ms: u64, reply: OrderReply) -> bool {
        let flying = &mut self.board().flying;
        match flying.get_mut(&instruction.key()) {
            Some(flight)
                if (flight.instruction == *instruction && !mistake!("retry.refused_while_under_way"))
                    || mistake!("retry.joins_another_content") =>
            {
                reached!("retry.joined");
                flight.replies.push(reply);
                false
            }
            Some(_) => {
                reached!("retry.with_another_content");
                let _ = reply.send(Ok(Err(Refusal::ReferenceReused)));
                false
            }
            None => {
                let flight = Flight { instruction: instruction.clone(), delay_ms, replies: smallvec![reply] };
                flying.insert(instruction.key(), flight);
                true
            }
        }
    }

    /// Tells all who wait for the instruction.
    pub fn complete(&self, key: &OrderKey, result: &OrderResult) {
        let nobody_waits = |flight: &Flight| flight.replies.iter().all(oneshot::Sender::is_closed);
        if mistake!("retry.joins_what_has_landed") && self.board().flying.get(key).is_some_and(nobody_waits) {
            return;
        }
        let flight = self.board().flying.remove(key);
        for reply in flight.into_iter().flat_map(|flight| flight.replies) {
            let _ = reply.send(result.clone());
        }
    }

    /// Nobody looks after the instruction any longer, and it may be accepted all the same until `until_ms`.
    pub fn abandon(&self, key: OrderKey, until_ms: u64) {
        // An earlier try may have had more time.
        self.board().abandoned.entry(key).and_modify(|until| *until = until_ms.max(*until)).or_insert(until_ms);
    }

    /// Whether an instruction that was taken in here may still come to its market.
    pub fn may_arrive(&self, key: &OrderKey) -> bool {
        let board = self.board();
        board.flying.contains_key(key) || board.abandoned.contains_key(key)
    }

    /// The longest bet delay of what is in flight of a call, from its `first` instruction on.
    pub fn longest_delay_ms(&self, first: OrderKey) -> u64 {
        let last = OrderKey { index: u16::MAX, ..first.clone() };
        self.board().flying.range(first..=last).map(|(_, flight)| flight.delay_ms).max().unwrap_or(0)
    }

    /// Forgets what cannot arrive any more, and callers who have left. Without that, who asks and leaves again and
    /// again would fill the memory where a cell without a quorum keeps the instruction.
    pub fn forget_old(&self, now_ms: u64) {
        let mut board = self.board();
        board.abandoned.retain(|_, until_ms| now_ms <= *until_ms);
        for flight in board.flying.values_mut() {
            flight.replies.retain(|reply| !reply.is_closed());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::{
        command::Replacement,
        types::{AccountId, MarketId, OrderId, Reference},
    };

    fn instruction(reference: &str) -> Instruction {
        let (account, market, reference) = (AccountId(1), MarketId(1), Reference::new(reference).unwrap());
        Instruction::Replace(Replacement { account, market, order: OrderId(1), price: 200, reference })
    }

    #[test]
    fn who_asks_again_and_leaves_is_forgotten_while_the_order_is_under_way() {
        let (flights, order) = (InFlightOrders::default(), instruction("r-1"));
        let (reply, stays) = oneshot::channel();
        assert!(flights.register(&order, 0, reply));
        assert!((0..3).all(|_| !flights.register(&order, 0, oneshot::channel().0)));
        let still_there = || {
            flights.forget_old(0);
            flights.board().flying[&order.key()].replies.len()
        };
        assert_eq!(still_there(), 1);
        drop(stays);
        assert_eq!(still_there(), 0);
    }

    #[test]
    fn a_repeat_has_the_bet_delay_of_what_it_joins_and_of_no_other_call() {
        let flights = InFlightOrders::default();
        for (reference, delay_ms) in [("a", 9_000), ("b", 5_000), ("c", 9_000), ("b", 1_000)] {
            flights.register(&instruction(reference), delay_ms, oneshot::channel().0);
        }
        assert_eq!(flights.longest_delay_ms(instruction("b").key()), 5_000);
    }

    #[test]
    fn what_was_given_up_is_expected_until_the_last_deadline_of_its_tries() {
        let (flights, key) = (InFlightOrders::default(), instruction("r-1").key());
        flights.abandon(key.clone(), 9_000);
        flights.abandon(key.clone(), 2_000);
        flights.forget_old(9_000);
        assert!(flights.may_arrive(&key));
        flights.forget_old(9_001);
        assert!(!flights.may_arrive(&key));
    }
}
