//! How long an order may queue when its bet delay is over. More may wait out a delay than their cell has room for, and
//! they get it in turn. The only excuse is that others were served meanwhile: room that is just taken is none.

use std::collections::BTreeMap;

use stakehold_actors::api::Request;

use crate::plan::Setup;

/// A call whose orders have had their turn. Times are virtual microseconds.
#[derive(Clone, Copy, Debug)]
struct Served {
    asked: u64,
    left: u64,
    orders: u64,
}

#[derive(Clone, Debug)]
pub struct Backlog {
    /// Orders that a cell has room for.
    room: u64,
    /// By the cell of their market, in the order in which they have left.
    served: BTreeMap<u16, Vec<Served>>,
}

/// The cell in which a call's orders need room, and how many there are.
fn orders_of(request: &Request) -> Option<(u16, u64)> {
    match request {
        Request::Place { market, orders, .. } => Some((market.cell()?, orders.len() as u64)),
        Request::Replace { market, .. } => Some((market.cell()?, 1)),
        _ => None,
    }
}

impl Backlog {
    pub fn new(setup: &Setup) -> Self {
        Self { room: (setup.tuning.calls_per_cell as u64 / 2).max(1), served: BTreeMap::new() }
    }

    /// A call has its verdicts.
    pub fn served(&mut self, request: &Request, asked: u64, now: u64) {
        if let Some((cell, orders)) = orders_of(request) {
            self.served.entry(cell).or_default().push(Served { asked, left: now, orders });
        }
    }

    /// Whole roomfuls of orders that have been served since this call's bet delay was `over`, and were there by then.
    pub fn roomfuls_ahead(&self, request: &Request, over: u64) -> u64 {
        let served = orders_of(request).and_then(|(cell, _)| self.served.get(&cell)).into_iter().flatten();
        let ahead = served.rev().take_while(|call| call.left > over).filter(|call| call.asked <= over);
        ahead.map(|call| call.orders).sum::<u64>() / self.room
    }
}

#[cfg(test)]
mod tests {
    use stakehold_actors::domain::types::{AccountId, MarketId, OrderId, Reference};

    use super::*;

    fn order_in(cell: u16) -> Request {
        let (market, reference) = (MarketId::new(cell, 1), Reference::new("r").unwrap());
        Request::Replace { account: AccountId(1), market, order: OrderId(1), price: 200, reference }
    }

    #[test]
    fn ahead_are_those_of_the_same_cell_that_had_come_and_not_left_when_the_delay_was_over() {
        for (cell, asked, left, roomfuls) in [(0, 5, 11, 2), (1, 5, 11, 0), (0, 11, 12, 0), (0, 5, 10, 0)] {
            let mut backlog = Backlog { room: 2, served: BTreeMap::new() };
            (0..5).for_each(|_| backlog.served(&order_in(cell), asked, left));
            assert_eq!(backlog.roomfuls_ahead(&order_in(0), 10), roomfuls, "cell {cell}, from {asked} to {left}");
        }
    }
}
