//! Reads the [`Details`] of a response on the leader that gave it.

use crate::{
    api::{Details, Request, Response},
    domain::{
        cell::Cell,
        order_details::OrderFacts,
        types::{OrderId, OrderView},
    },
};

pub fn details(cell: &Cell, request: &Request, response: &Response) -> Details {
    match (request, response) {
        (_, Response::Market(view)) if cell.has_catalogue() => {
            let market = cell.market_state(view.summary.market).map(Box::new);
            let non_runners = market.as_ref().map(|state| state.non_runners).unwrap_or_default();
            Details { non_runners, market, ..Details::default() }
        }
        (_, Response::Placed { reports, .. }) => {
            of_orders(cell, reports.iter().filter_map(|report| report.outcome.as_ref().ok()))
        }
        (_, Response::Batch(Ok(orders))) => of_orders(cell, orders.iter()),
        (Request::Replace { .. } | Request::ReplaceWith { .. }, Response::Order(order)) => {
            of_orders(cell, [order].into_iter())
        }
        (_, Response::Order(order)) => {
            Details { orders: refs(cell, order).into_iter().collect(), ..Details::default() }
        }
        _ => Details::default(),
    }
}

fn of_orders<'a>(cell: &Cell, orders: impl Iterator<Item = &'a OrderView>) -> Details {
    let mut details = Details::default();
    for order in orders {
        let cancelled = cell.self_cancelled(order.market, order.order);
        if !cancelled.is_empty() {
            details.self_cancelled.insert(order.order, cancelled.to_vec());
        }
        details.orders.extend(refs(cell, order));
    }
    details
}

/// Only the references and terms: other facts change, and a retry must get the same answer.
fn refs(cell: &Cell, order: &OrderView) -> Option<(OrderId, OrderFacts)> {
    let market = cell.market(order.market)?;
    let (refs, sp) = (market.order_refs(order.order).unwrap_or_default(), market.sp_terms(order.order));
    (!refs.is_empty() || sp.is_some()).then(|| (order.order, OrderFacts { refs, sp, ..OrderFacts::default() }))
}
