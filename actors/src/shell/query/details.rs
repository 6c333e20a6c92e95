//! Reads the [`Details`] of a response on the leader that gave it.

use stakehold_raft::CellId;

use super::{exchange::Exchange, wire::Answer};
use crate::{
    api::{Details, Request, Response},
    domain::{cell::Cell, market::Market, types::OrderView},
};

impl Exchange {
    pub(super) fn details(&self, cell: CellId, request: &Request, response: &Response) -> Details {
        let Some(desk) = self.desks.get(&cell) else { return Details::default() };
        desk.read(|cell| match (request, response) {
            (_, Response::Market(view)) => {
                let non_runners = cell.market(view.summary.market).map(Market::non_runners).unwrap_or_default();
                Details { non_runners, ..Details::default() }
            }
            (_, Response::Placed { reports, .. }) => {
                of_orders(cell, reports.iter().filter_map(|report| report.outcome.as_ref().ok()))
            }
            (Request::Replace { .. }, Response::Order(order)) => of_orders(cell, [order].into_iter()),
            _ => Details::default(),
        })
    }

    /// The answer for a peer. Details are at their default before format 11, so an older peer can always decode it.
    pub(super) fn peer_answer(&self, cell: CellId, request: &Request, response: Response) -> Answer {
        match self.details(cell, request, &response) {
            details if details == Details::default() => Answer::Response(response),
            details => Answer::Detailed(response, details),
        }
    }
}

fn of_orders<'a>(cell: &Cell, orders: impl Iterator<Item = &'a OrderView>) -> Details {
    let lists = orders.map(|order| (order.order, cell.self_cancelled(order.market, order.order).to_vec()));
    Details { self_cancelled: lists.filter(|(_, cancelled)| !cancelled.is_empty()).collect(), ..Details::default() }
}
