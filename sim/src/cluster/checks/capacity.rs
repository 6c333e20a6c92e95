//! Bounds each cell's load from the clients' side, to check that a cell with free capacity never answers "busy".

use std::collections::{BTreeMap, VecDeque};

use stakehold_actors::{
    api::{ApiError, Request, Response, sportsbook::BookRequest},
    domain::ordering::instruction::{Instruction, OrderKey},
};
use stakehold_raft::NodeId;

use super::{requests::instructions_of, sportsbook::ticket_of};
use crate::{oracles::Violation, plan::Setup};

/// Fewer calls than this may all be of those whose clients have gone.
const SMALL: usize = 128;
/// Above so many bets, a node sheds a standing queue.
const LIGHT_LOAD: usize = 192;
/// So long, in microseconds, may a command keep its room after its call was given up: in the log of a leader who is
/// cut off.
const LINGERS_US: u64 = 3_000_000;
/// After so long whoever wants what is on no disk that can be reached is to ask again.
pub const MISSING_MS: u64 = 1_000;

/// Whether what is asked for may be in a volume of a history.
pub fn looks_back(request: &Request) -> bool {
    matches!(request, Request::Statement { .. } | Request::ListOrders { .. } | Request::PageOrders { .. })
        || matches!(request, Request::Sportsbook(read) if matches!(**read, BookRequest::Tickets { finalised: true, .. }))
}

/// What is shed first when there is no room.
pub fn is_order(request: &Request) -> bool {
    matches!(
        request,
        Request::Place { .. }
            | Request::PlaceWith { .. }
            | Request::Replace { .. }
            | Request::ReplaceWith { .. }
            | Request::PlaceBatch(_)
            | Request::CashOut(_)
            | Request::ReplaceAll { .. }
    )
}

/// What an attempt takes of a cell's room.
#[derive(Debug)]
struct Share {
    order: bool,
    /// What it asks for may be where nobody answers just now: that is called busy, too, for [`MISSING_MS`], however much
    /// room there is.
    looks_back: bool,
    /// A score is busy while one of its markets pays out.
    is_score: bool,
    calls: usize,
    orders: Vec<OrderKey>,
    /// [`Room::others_done`] when it came.
    others_done: usize,
}

impl Share {
    fn of(request: &Request, others_done: usize) -> Self {
        let calls = match request {
            Request::Place { orders, .. } => orders.len(),
            Request::PlaceWith { orders, .. } => orders.len(),
            Request::Cancel { orders, .. } => orders.len(),
            Request::PlaceBatch(batch) => batch.orders.len(),
            Request::ReplaceAll { orders, .. } => orders.len(),
            Request::Amend(call) => call.changes.len(),
            _ => 1,
        };
        let orders = instructions_of(request).iter().map(Instruction::key).collect();
        let order = is_order(request) || ticket_of(request).is_some();
        Self {
            order,
            looks_back: looks_back(request),
            is_score: matches!(request, Request::Match(_)),
            calls,
            orders,
            others_done,
        }
    }
}

/// Attempts that nodes work on, whether or not a client still waits for them.
#[derive(Debug, Default)]
pub struct Room {
    /// Calls that a cell has room for; none, where cells may be busy for other reasons.
    most: usize,
    /// From then on a fault may leave a standing queue, in virtual microseconds.
    calm_until: u64,
    served: BTreeMap<u64, (NodeId, Share)>,
    /// Calls that are no orders and were carried out. Those that filled a cell may be answered before whom it refused.
    others_done: usize,
    /// Attempts whose outcome was left open lately, and when.
    left_open: VecDeque<(u64, Share)>,
}

impl Room {
    pub fn new(setup: &Setup, calm_until: u64) -> Self {
        let tuning = &setup.tuning;
        let alone = setup.is_smooth() && tuning.max_queue >= tuning.calls_per_cell;
        Self { most: if alone { tuning.calls_per_cell } else { 0 }, calm_until, ..Self::default() }
    }

    pub fn enter(&mut self, attempt: u64, node: NodeId, request: &Request) {
        self.served.insert(attempt, (node, Share::of(request, self.others_done)));
    }

    /// The process of a node is gone, and all it worked on.
    pub fn lost(&mut self, node: NodeId) {
        self.served.retain(|_, (at, _)| *at != node);
    }

    /// Nobody will say what became of it.
    pub fn forget(&mut self, attempt: u64) {
        self.served.remove(&attempt);
    }

    /// A node has answered. Orders have half of the room, what funds them half of what is left, and everything
    /// else the rest for itself. An order may have room twice, for its funding too, and twice more where it was
    /// asked for again at another leader; some that nobody waits for any longer have room as well, so of a small
    /// one nothing is known. And an order is not funded while too much waits for its market's cell: whether that was
    /// so says `congested`. Any call whose outcome was left open may keep the room of a command for `LINGERS_US`.
    ///
    /// # Errors
    /// When it says that a cell is busy which cannot be.
    pub fn leave(
        &mut self,
        now: u64,
        attempt: u64,
        answer: &Result<Response, ApiError>,
        congested: impl Fn(&OrderKey) -> bool,
    ) -> Result<(), Violation> {
        let Some((_, own)) = self.served.remove(&attempt) else { return Ok(()) };
        if !own.order && answer.is_ok() {
            self.others_done += own.calls;
        }
        while self.left_open.pop_front_if(|(at, _)| *at + LINGERS_US < now).is_some() {}
        if matches!(answer, Err(ApiError::Unknown)) {
            self.left_open.push_back((now, own));
            return Ok(());
        }
        let Err(ApiError::Busy { retry_after_ms }) = answer else { return Ok(()) };
        let missing = own.looks_back && *retry_after_ms == MISSING_MS;
        if self.most == 0 || missing || own.is_score || own.orders.iter().any(congested) {
            return Ok(());
        }
        let under_way = |order: bool| -> usize {
            self.served.values().filter(|(_, share)| share.order == order).map(|(_, share)| share.calls).sum()
        };
        let lingering = |order: bool| -> usize {
            self.left_open.iter().filter(|(_, share)| share.order == order).map(|(_, share)| share.calls).sum()
        };
        let (orders, others) = (under_way(true), under_way(false) + self.others_done - own.others_done);
        let (kind, possible) = if own.order {
            let may_queue = now >= self.calm_until && orders + own.calls > LIGHT_LOAD;
            (
                "orders",
                self.most < SMALL || may_queue || 4 * (orders + own.calls) + lingering(true) + others > self.most / 2,
            )
        } else {
            ("calls that are no orders", others + own.calls + lingering(false) > self.most / 4)
        };
        if possible {
            return Ok(());
        }
        let most = self.most;
        Err(Violation::new(
            "Gateway",
            format!(
                "{kind} found a cell busy that has room for {most}, with {orders} orders and {others} other calls under way"
            ),
        ))
    }
}

#[cfg(test)]
mod tests {
    use stakehold_actors::domain::types::{AccountId, MarketId, OrderId, Reference};

    use super::*;

    #[test]
    fn who_was_carried_out_may_have_been_in_the_way_only_of_those_who_had_come_by_then() {
        let call = Request::Heartbeat { account: AccountId(1), timeout_ms: 0 };
        let mut room = Room { most: 4, ..Room::default() };
        let busy = Err(ApiError::Busy { retry_after_ms: 20 });
        room.enter(1, NodeId(1), &call);
        room.enter(2, NodeId(2), &call);
        room.leave(0, 1, &Ok(Response::Done), |_| false).unwrap();
        assert!(room.leave(0, 2, &busy, |_| false).is_ok());
        room.enter(3, NodeId(2), &call);
        assert!(room.leave(0, 3, &busy, |_| false).is_err());
    }

    #[test]
    fn calls_that_were_left_open_may_fill_a_cell_for_a_while() {
        let (market, reference) = (MarketId::new(0, 1), Reference::new("r").unwrap());
        let order = Request::Replace { account: AccountId(1), market, order: OrderId(1), price: 200, reference };
        let other = Request::Heartbeat { account: AccountId(1), timeout_ms: 0 };
        for (call, fill) in [(order, SMALL / 2), (other, SMALL / 4)] {
            let mut room = Room { most: SMALL, ..Room::default() };
            let mut may_hear = |now, error| {
                room.enter(1, NodeId(1), &call);
                room.leave(now, 1, &Err(error), |_| false).is_ok()
            };
            assert!((0..fill).all(|_| may_hear(0, ApiError::Unknown)));
            assert!(may_hear(LINGERS_US, ApiError::Busy { retry_after_ms: 20 }));
            assert!(!may_hear(LINGERS_US + 1, ApiError::Busy { retry_after_ms: 20 }));
        }
    }
}
