//! Reads the [`Details`] of a response on the leader that gave it.

use crate::{
    api::{Details, Kind, Request, Response},
    domain::{
        archive::filed_answers::OrderExtras, cell::Cell, ordering::order_details::OrderFacts, types::OrderView,
        wallet::Wallet,
    },
};

pub fn details(cell: &Cell, request: &Request, response: &Response) -> Details {
    match response {
        Response::Market(view) => {
            let market = cell.markets().market_state(view.summary.market).map(Box::new);
            let non_runners = market.as_ref().map(|state| state.non_runners).unwrap_or_default();
            Details { non_runners, market, ..Details::default() }
        }
        Response::Account(view) => {
            let in_tickets = cell.wallet(view.account).map(Wallet::in_tickets).unwrap_or_default();
            Details { in_tickets, ..Details::default() }
        }
        _ => of_orders(request, response, |order| cell.markets().order_extras(order.market, order.order)),
    }
}

/// The details of the orders in a write's response. Only facts that never change: a retry must get the same answer.
pub fn of_orders(request: &Request, response: &Response, extras: impl Fn(&OrderView) -> OrderExtras) -> Details {
    let mut details = Details::default();
    let mut add = |order: &OrderView| {
        let OrderExtras { refs, sp, self_cancelled } = extras(order);
        if !self_cancelled.is_empty() && request.spec().kind == Kind::Bet {
            details.self_cancelled.insert(order.order, self_cancelled);
        }
        if !refs.is_empty() || sp.is_some() {
            details.orders.insert(order.order, OrderFacts { refs, sp, ..OrderFacts::default() });
        }
    };
    match response {
        Response::Placed { reports, .. } => reports.iter().flat_map(|report| &report.outcome).for_each(add),
        Response::Batch(Ok(orders)) => orders.iter().for_each(add),
        Response::Order(order) => add(order),
        _ => {}
    }
    details
}
