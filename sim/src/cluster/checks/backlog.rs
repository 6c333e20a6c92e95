//! Bounds how long an order may queue after its bet delay.
//!
//! More orders may wait in a delay than their cell has capacity for, and they are then admitted in turn. Waiting is
//! allowed only while other orders are being served, not while capacity is merely held. Unlike a real stream, a
//! simulated one may hold fewer orders than its cell admits; orders then queue for the stream.

use std::collections::BTreeMap;

use stakehold_actors::api::Request;
use stakehold_raft::{CellId, Cells, grouping::Grouping, ids::kind};

use crate::{books::CONGESTED_AT, plan::Setup};

/// A call whose orders have had their turn. Times are virtual microseconds.
#[derive(Clone, Copy, Debug)]
struct Served {
    asked: u64,
    left: u64,
    orders: u64,
    stream: Option<CellId>,
}

#[derive(Clone, Debug)]
pub struct Backlog {
    cells: Cells,
    grouping: Grouping,
    /// Orders that a cell has room for.
    room: u64,
    /// By the cell of their market, in the order in which they have left.
    served: BTreeMap<u16, Vec<Served>>,
}

/// The cell in which a call's orders need room, and how many there are.
fn orders_of(request: &Request) -> Option<(u16, u64)> {
    match request {
        Request::Place { market, orders, .. } => Some((market.cell()?, orders.len() as u64)),
        Request::PlaceWith { market, orders, .. } => Some((market.cell()?, orders.len() as u64)),
        Request::Replace { market, .. } | Request::ReplaceWith { market, .. } => Some((market.cell()?, 1)),
        Request::PlaceBatch(batch) => Some((batch.market.cell()?, batch.orders.len() as u64)),
        Request::CashOut(call) => Some((call.market.cell()?, 1)),
        Request::ReplaceAll { market, orders, .. } => Some((market.cell()?, orders.len() as u64)),
        _ => None,
    }
}

impl Backlog {
    pub fn new(cells: Cells, setup: &Setup) -> Self {
        Self {
            cells,
            grouping: setup.grouping(),
            room: (setup.tuning.calls_per_cell as u64 / 2).max(1),
            served: BTreeMap::new(),
        }
    }

    /// A call has its verdicts.
    pub fn served(&mut self, request: &Request, asked: u64, now: u64) {
        if let Some((cell, orders)) = orders_of(request) {
            let served = Served { asked, left: now, orders, stream: self.stream_of(request) };
            self.served.entry(cell).or_default().push(served);
        }
    }

    /// Whole roomfuls of orders that have been served since this call's bet delay was `over`, and were there by then.
    pub fn roomfuls_ahead(&self, request: &Request, over: u64) -> u64 {
        self.ahead(request, over).map(|call| call.orders).sum::<u64>() / self.room
    }

    /// How often those of them that share its stream fill it.
    pub fn streamfuls_ahead(&self, request: &Request, over: u64) -> u64 {
        let Some(stream) = self.stream_of(request) else { return 0 };
        let ahead = self.ahead(request, over).filter(|call| call.stream == Some(stream));
        ahead.map(|call| call.orders).sum::<u64>() / CONGESTED_AT as u64
    }

    fn ahead(&self, request: &Request, over: u64) -> impl Iterator<Item = &Served> {
        let served = orders_of(request).and_then(|(cell, _)| self.served.get(&cell)).into_iter().flatten();
        served.rev().take_while(move |call| call.left > over).filter(move |call| call.asked <= over)
    }

    /// The cell that a call's money comes from, unless it is in the market's Raft group, where no stream fills.
    fn stream_of(&self, request: &Request) -> Option<CellId> {
        let key = request.first_order()?;
        let (wallet, market) = (self.cells.cell_of(kind::ACCOUNT, key.account.0), CellId(key.market.cell()?));
        (self.grouping.group_of(wallet) != self.grouping.group_of(market)).then_some(wallet)
    }
}

#[cfg(test)]
mod tests {
    use stakehold_actors::domain::types::{AccountId, MarketId, OrderId, Reference};

    use super::*;

    fn backlog() -> Backlog {
        let cells = Cells::new(4).unwrap();
        Backlog { cells, grouping: Grouping::new(cells, 3).unwrap(), room: 2, served: BTreeMap::new() }
    }

    fn order(wallet: u16, cell: u16) -> Request {
        let account = (1..).find(|account| backlog().cells.cell_of(kind::ACCOUNT, *account) == CellId(wallet));
        let (market, reference) = (MarketId::new(cell, 1), Reference::new("r").unwrap());
        Request::Replace { account: AccountId(account.unwrap()), market, order: OrderId(1), price: 200, reference }
    }

    #[test]
    fn ahead_are_those_of_the_same_cell_that_had_come_and_not_left_when_the_delay_was_over() {
        for (cell, asked, left, roomfuls) in [(0, 5, 11, 2), (1, 5, 11, 0), (0, 11, 12, 0), (0, 5, 10, 0)] {
            let mut backlog = backlog();
            (0..5).for_each(|_| backlog.served(&order(0, cell), asked, left));
            assert_eq!(backlog.roomfuls_ahead(&order(0, 0), 10), roomfuls, "cell {cell}, from {asked} to {left}");
        }
    }

    #[test]
    fn a_stream_is_filled_only_by_those_whose_money_comes_from_the_same_other_cell() {
        for (theirs, own, streamfuls) in [(1, 1, 2), (2, 1, 0), (0, 0, 0), (3, 3, 0)] {
            let mut backlog = backlog();
            (1..3 * CONGESTED_AT).for_each(|_| backlog.served(&order(theirs, 0), 5, 11));
            assert_eq!(backlog.streamfuls_ahead(&order(own, 0), 10), streamfuls, "wallets in {theirs} and {own}");
        }
    }
}
