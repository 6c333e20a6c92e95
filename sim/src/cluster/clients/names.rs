//! Resolves a plan's symbolic market and order names to the ids assigned during the run.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::{CancelOrder, OrdersPage, Request, WhichOrder, sportsbook::BookRequest},
    domain::types::{MarketId, OrderId},
};

use super::{Clients, SYMBOLS, Todo};
use crate::{books::Books, cluster::checks::requests::there, table::Table};

/// Until a call whose market is not there yet looks again.
pub(super) const WAIT_US: u64 = 100_000;

impl Clients {
    /// `None` while a name in it is not known.
    pub(in crate::cluster) fn resolve(&self, request: &Request) -> Option<Request> {
        resolve(request, &self.markets, &self.orders).ok()
    }

    pub(in crate::cluster) fn market(&self, name: MarketId) -> Option<MarketId> {
        self.markets.get(&name.0).copied()
    }

    /// A call names what the call `maker` has not made. If that is over, as when an order was refused, it never will
    /// be there, and nobody waits: in a long run, looking again would be most of what clients do.
    pub(super) fn wait_for_name(&mut self, now: u64, id: u64, maker: u64) {
        if self.calls.get(&maker).is_some_and(|maker| maker.done) {
            self.calls.get_mut(&id).expect("it was planned").done = true;
        } else {
            self.later(now + WAIT_US, Todo::Try(id));
        }
    }
}

/// The request with the numbers that markets and orders turned out to have.
///
/// # Errors
/// While one of them is not known: the call that is to make it.
pub(super) fn resolve(
    request: &Request,
    markets: &BTreeMap<u64, MarketId>,
    orders: &Table<u64, OrderId>,
) -> Result<Request, u64> {
    let mut request = request.clone();
    for market in markets_of(&mut request).into_iter().filter(|market| market.0 < SYMBOLS) {
        *market = *markets.get(&market.0).ok_or(market.0)?;
    }
    match &mut request {
        Request::Replace { order, .. } | Request::ReplaceWith { order, .. } | Request::SetPersistence { order, .. } => {
            *order = known(*order, orders)?
        }
        Request::PageOrders { page: OrdersPage { after: Some(order), .. }, .. } => *order = known(*order, orders)?,
        Request::ReplaceAll { orders: moves, .. } => {
            for (order, _) in moves {
                *order = known(*order, orders)?;
            }
        }
        Request::Amend(call) => {
            for (order, _) in &mut call.changes {
                *order = known(*order, orders)?;
            }
        }
        Request::Cancel { orders: which, .. } => {
            for CancelOrder { which, .. } in which {
                if let WhichOrder::Id(order) = which {
                    *order = known(*order, orders)?;
                }
            }
        }
        _ => {}
    }
    Ok(request)
}

/// A plan cannot know a market's epoch, so a feed looks it up when it first sends its odds.
pub(super) fn with_epoch(mut request: Request, books: &Books) -> Request {
    if let Request::Sportsbook(request) = &mut request
        && let BookRequest::SetOdds { market, odds } = &mut **request
        && let Some(market) = there(books.cells, *market).and_then(|cell| books.cell(cell).market(*market))
    {
        odds.epoch = market.epoch();
    }
    request
}

fn known(order: OrderId, orders: &Table<u64, OrderId>) -> Result<OrderId, u64> {
    if order.0 < SYMBOLS { orders.get(&order.0).copied().ok_or(order.0) } else { Ok(order) }
}

fn markets_of(request: &mut Request) -> Vec<&mut MarketId> {
    let Request::Sportsbook(request) = request else { return Vec::from_iter(market_of(request)) };
    match &mut **request {
        BookRequest::Place(ticket) => ticket.legs.iter_mut().map(|leg| &mut leg.market).collect(),
        BookRequest::SetOffer { market, offer } => {
            let each_way = offer.as_mut().and_then(|offer| offer.each_way.as_mut());
            [market].into_iter().chain(each_way.map(|terms| &mut terms.place_market)).collect()
        }
        BookRequest::SetOdds { market, .. } | BookRequest::Offer { market } => vec![market],
        _ => Vec::new(),
    }
}

pub(in crate::cluster) fn market_of(request: &mut Request) -> Option<&mut MarketId> {
    match request {
        Request::GetMarket { market }
        | Request::Book { market }
        | Request::OpenMarket { market }
        | Request::SuspendMarket { market }
        | Request::TurnInPlay { market, .. }
        | Request::UpdateMarket { market, .. }
        | Request::Settle { market, .. }
        | Request::Resettle { market, .. }
        | Request::Finalise { market }
        | Request::RemoveRunner { market, .. }
        | Request::Place { market, .. }
        | Request::PlaceWith { market, .. }
        | Request::Cancel { market, .. }
        | Request::Replace { market, .. }
        | Request::ReplaceWith { market, .. }
        | Request::ReplaceAll { market, .. }
        | Request::Reconcile { market }
        | Request::SetPersistence { market, .. }
        | Request::CancelAll { market: Some(market), .. }
        | Request::ListOrders { market: Some(market), .. }
        | Request::PageOrders { market: Some(market), .. } => Some(market),
        Request::PlaceBatch(batch) => Some(&mut batch.market),
        Request::CashOut(call) => Some(&mut call.market),
        Request::Amend(call) => Some(&mut call.market),
        _ => None,
    }
}
