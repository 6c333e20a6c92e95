//! An account's orders in one market: as the client knows them, and their unsent updates. Pure.
//!
//! The matched ladders sum the orders as sent, so an update that is held back is not in them either.

use std::collections::{BTreeMap, btree_map::Entry};

use crate::frontend::exchange_api::wire::Selections;
use stakehold_actors::domain::{
    ordering::order_details::OrderFacts,
    reads::fills::Fill,
    types::{AccountId, MarketId, Minor, OrderId, OrderView},
};
use stakehold_raft::journal::Position;

use super::{
    change::{MarketChange, Rung, Scope},
    order::Order,
};
use crate::frontend::exchange_api::{answers::Ticket, stream::request::OrderFilter};

#[derive(Default)]
pub struct Blotter {
    selections: Selections,
    /// Only those that can still change. Before the image, the orders to show in it.
    sent: BTreeMap<OrderId, Order>,
    ladders: BTreeMap<Rung, Minor>,
    unsent: BTreeMap<OrderId, (Order, Seen)>,
    /// Fills whose order's record has not come yet.
    fills: BTreeMap<OrderId, Vec<Fill>>,
    closed: Option<Position>,
    has_sent_image: bool,
    is_conflated: bool,
}

/// What was read of a market.
pub type Loaded = (Selections, Vec<Order>);

/// When an update arrived.
#[derive(Clone, Copy)]
pub struct Seen {
    /// A resume from here repeats the update.
    pub after: Position,
    pub ticket: Ticket,
}

impl Blotter {
    pub fn empty(selections: Selections) -> Self {
        Self { selections, ..Self::default() }
    }

    /// Orders that are held back follow the image as updates.
    pub fn new((selections, orders): Loaded, seen: Seen, is_held: impl Fn(&OrderView, Ticket) -> bool) -> Self {
        let mut blotter = Self::empty(selections);
        for order in orders {
            if is_held(&order.view, seen.ticket) {
                blotter.queue(order, seen);
                continue;
            }
            rungs(&order).for_each(|(rung, size)| *blotter.ladders.entry(rung).or_default() += size);
            blotter.sent.insert(order.view.order, order);
        }
        blotter
    }

    pub fn len(&self) -> usize {
        self.sent.len() + self.unsent.len()
    }

    pub fn note_fill(&mut self, fill: Fill) {
        self.fills.entry(fill.order).or_default().push(fill);
    }

    /// Applies an order's record. Returns false if the orders must be read again and [merged](Self::merge).
    ///
    /// Even a record that the first read included is sent: a resuming client has missed it.
    pub fn update(&mut self, view: &OrderView, facts: OrderFacts, at: u64, seen: Seen) -> bool {
        let fills = self.fills.remove(&view.order).unwrap_or_default();
        let updated = match self.latest(view.order) {
            Some(known) => known.updated(view, &facts, &fills, at),
            None => Order::new(view.clone(), facts.clone()).updated(view, &facts, &fills, at),
        };
        updated.map(|order| self.queue(order, seen)).is_some()
    }

    pub fn merge(&mut self, orders: Vec<Order>, seen: Seen) {
        for order in orders {
            if self.latest(order.view.order).is_none_or(|known| *known != order) {
                self.queue(order, seen);
            }
        }
    }

    pub fn close(&mut self, seen: Seen) {
        self.closed.get_or_insert(seen.after);
    }

    /// A correction of the result has begun, and will close the market again.
    pub fn reopen(&mut self) {
        self.closed = None;
    }

    /// Whether the record is of an unknown order that was reduced earlier, at a time that only a read can tell.
    pub fn lacks_history(&self, view: &OrderView) -> bool {
        view.cancelled.is_positive()
            && (view.remaining + view.lapsed).is_positive()
            && self.latest(view.order).is_none()
    }

    /// The journal position before the oldest update that is held back.
    pub fn unsent_after(&self) -> Option<Position> {
        let oldest = self.unsent.values().map(|(_, seen)| seen.after).min_by_key(|after| after.sequence)?;
        Some(self.closed.filter(|closed| closed.sequence < oldest.sequence).unwrap_or(oldest))
    }

    /// The updates that are not held back; the first time, with an image.
    pub fn take(
        &mut self,
        market: MarketId,
        account: AccountId,
        filter: &OrderFilter,
        is_held: impl Fn(&OrderView, Ticket) -> bool,
    ) -> MarketChange {
        let mut change = MarketChange::new(market, self.selections, account);
        let due: Vec<_> = self.unsent.extract_if(.., |_, (order, seen)| !is_held(&order.view, seen.ticket)).collect();
        let mut moves = BTreeMap::<Rung, Minor>::new();
        for (id, (order, _)) in due {
            self.sent
                .remove(&id)
                .iter()
                .flat_map(rungs)
                .for_each(|(rung, size)| *moves.entry(rung).or_default() -= size);
            rungs(&order).for_each(|(rung, size)| *moves.entry(rung).or_default() += size);
            change.add_order(&order, filter);
            self.sent.extend(order.can_change().then_some((id, order)));
        }
        for (rung, by) in moves.into_iter().filter(|(_, by)| *by != Minor::ZERO) {
            let size = self.ladders.remove(&rung).unwrap_or_default() + by;
            if self.has_sent_image {
                change.add_rung(&rung, size, filter);
            }
            self.ladders.extend(size.is_positive().then_some((rung, size)));
        }
        if !self.has_sent_image {
            self.sent.values().filter(|order| order.is_open()).for_each(|order| change.add_order(order, filter));
            self.ladders.iter().for_each(|(rung, size)| change.add_rung(rung, *size, filter));
            self.has_sent_image = !change.is_empty() || !self.sent.is_empty();
            change.set_image(self.has_sent_image);
        }
        change.closed = self.closed.is_some() && self.unsent.is_empty();
        change.is_conflated = std::mem::take(&mut self.is_conflated);
        change
    }

    fn latest(&self, id: OrderId) -> Option<&Order> {
        self.unsent.get(&id).map(|(order, _)| order).or_else(|| self.sent.get(&id))
    }

    fn queue(&mut self, order: Order, seen: Seen) {
        match self.unsent.entry(order.view.order) {
            Entry::Vacant(entry) => _ = entry.insert((order, seen)),
            Entry::Occupied(mut entry) => {
                entry.insert((order, Seen { after: entry.get().1.after, ..seen }));
                self.is_conflated = true;
            }
        }
    }
}

/// What an order adds to the overall ladder and to its strategy's.
fn rungs(order: &Order) -> impl Iterator<Item = (Rung, Minor)> {
    let OrderView { runner, side, .. } = order.view;
    order.matched.iter().flat_map(move |&(price, size)| {
        [Scope::Overall, Scope::Strategy(order.facts.refs.strategy_ref.clone())]
            .map(|scope| (Rung { runner, scope, side, price }, size))
    })
}
