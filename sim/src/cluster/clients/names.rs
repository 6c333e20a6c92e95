//! What a plan's calls name: markets and orders have their numbers only when they are there.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::{CancelOrder, OrdersPage, Request, WhichOrder},
    domain::types::{MarketId, OrderId},
};

use super::SYMBOLS;
use crate::table::Table;

/// The request with the numbers that markets and orders turned out to have; None while one of them
/// is not known.
pub(super) fn resolve(
    request: &Request,
    markets: &BTreeMap<u64, MarketId>,
    orders: &Table<u64, OrderId>,
) -> Option<Request> {
    let mut request = request.clone();
    if let Some(market) = market_of(&mut request)
        && market.0 < SYMBOLS
    {
        *market = *markets.get(&market.0)?;
    }
    match &mut request {
        Request::Replace { order, .. } | Request::SetPersistence { order, .. } => *order = known(*order, orders)?,
        Request::PageOrders { page: OrdersPage { after: Some(order), .. }, .. } => *order = known(*order, orders)?,
        Request::Cancel { orders: which, .. } => {
            for CancelOrder { which, .. } in which {
                if let WhichOrder::Id(order) = which {
                    *order = known(*order, orders)?;
                }
            }
        }
        _ => {}
    }
    Some(request)
}

fn known(order: OrderId, orders: &Table<u64, OrderId>) -> Option<OrderId> {
    if order.0 < SYMBOLS { orders.get(&order.0).copied() } else { Some(order) }
}

fn market_of(request: &mut Request) -> Option<&mut MarketId> {
    match request {
        Request::GetMarket { market }
        | Request::Book { market }
        | Request::OpenMarket { market }
        | Request::SuspendMarket { market }
        | Request::TurnInPlay { market, .. }
        | Request::Settle { market, .. }
        | Request::Resettle { market, .. }
        | Request::Finalise { market }
        | Request::RemoveRunner { market, .. }
        | Request::Place { market, .. }
        | Request::Cancel { market, .. }
        | Request::Replace { market, .. }
        | Request::SetPersistence { market, .. }
        | Request::CancelAll { market: Some(market), .. }
        | Request::ListOrders { market: Some(market), .. }
        | Request::PageOrders { market: Some(market), .. } => Some(market),
        _ => None,
    }
}
