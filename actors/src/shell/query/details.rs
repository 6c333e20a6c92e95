//! Reads the [`Details`] of a response on the leader that gave it.

use crate::{
    api::{Details, Request, Response},
    domain::{cell::Cell, market::Market, types::OrderView},
};

pub fn details(cell: &Cell, request: &Request, response: &Response) -> Details {
    match (request, response) {
        (_, Response::Market(view)) => {
            let non_runners = cell.market(view.summary.market).map(Market::non_runners).unwrap_or_default();
            Details { non_runners, ..Details::default() }
        }
        (_, Response::Placed { reports, .. }) => {
            of_orders(cell, reports.iter().filter_map(|report| report.outcome.as_ref().ok()))
        }
        (Request::Replace { .. }, Response::Order(order)) => of_orders(cell, [order].into_iter()),
        _ => Details::default(),
    }
}

fn of_orders<'a>(cell: &Cell, orders: impl Iterator<Item = &'a OrderView>) -> Details {
    let lists = orders.map(|order| (order.order, cell.self_cancelled(order.market, order.order).to_vec()));
    Details { self_cancelled: lists.filter(|(_, cancelled)| !cancelled.is_empty()).collect(), ..Details::default() }
}
