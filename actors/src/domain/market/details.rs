//! Reads of an order's [details](crate::domain::ordering::order_details).

use std::collections::BTreeMap;

use super::Market;
use crate::domain::{
    containers::paging::Paged,
    ordering::order_details::{LapseReason, ORDER_FILLS_MAX, OrderDetail, OrderFacts, OrderFill, OrderRefs},
    reads::bet_result::{Selection, UnsettledBet, settle},
    trading::book::OrderNo,
    types::{MarketResult, OrderId},
};

impl Market {
    /// `None` unless the order has a reference.
    pub fn order_refs(&self, order: OrderId) -> Option<OrderRefs> {
        self.refs.as_ref()?;
        Some(self.refs_of(self.order_number(order)?)).filter(|refs| !refs.is_empty())
    }

    pub(crate) fn lapse_reason(&self, order: OrderNo) -> Option<LapseReason> {
        self.note(order).lapse_reason
    }

    pub(crate) fn order_count(&self) -> u32 {
        self.orders.len() as u32
    }

    pub(crate) fn order_ids(&self) -> impl Iterator<Item = OrderId> {
        self.orders.iter().map(|order| order.id)
    }

    pub(crate) fn select(&self, selection: &Selection) -> Paged<OrderDetail, OrderId> {
        match selection {
            Selection::Ids { ids, with_fills } => {
                let numbers = ids.iter().filter_map(|id| self.order_number(*id));
                Paged { items: numbers.map(|number| self.detail(number, *with_fills)).collect(), next: None }
            }
            Selection::Page(page) => {
                let numbers = (self.first_after(page.after).0..self.order_count()).map(OrderNo);
                let Paged { items, next } = Paged::scan(numbers, page.limit, |number| {
                    (!page.open || self.order_ref(number).remaining().is_positive()).then(|| self.detail(number, true))
                });
                Paged { items, next: next.map(|number| self.order_ref(number).id) }
            }
        }
    }

    pub(crate) fn result(&self) -> Option<&MarketResult> {
        self.settlement.result.as_ref()
    }

    /// When the payout of the latest result ended.
    pub(crate) fn settled_at(&self) -> Option<u64> {
        self.listing.settled_at
    }

    fn detail(&self, number: OrderNo, with_fills: bool) -> OrderDetail {
        settle(self.unsettled_bet(number, with_fills), self.result(), self.settled_at())
    }

    pub(crate) fn unsettled_bet(&self, number: OrderNo, with_fills: bool) -> UnsettledBet {
        let ((account, order), note) = (self.unsettled(number), self.note(number));
        let runner = self.order_ref(number).runner;
        let stands = |(position, _): &(u32, _)| !self.restatements.is_void((runner, *position));
        let mut latest = self.fills_of(number).filter(stands).map(|(position, fill)| OrderFill {
            position,
            at: self.time_of(fill),
            price: fill.price,
            original_price: self.original_price(fill),
            size: self.restatements.stake_of((runner, position), fill.stake),
            taker: fill.taker() == number,
        });
        let facts = OrderFacts {
            refs: self.refs_of(number),
            matched_at: self.fills_of(number).next().map(|(_, fill)| self.time_of(fill)),
            cancelled_at: Some(note.cancelled_at.into()).filter(|at| *at != 0),
            lapsed_at: note.lapse_reason.and_then(|reason| self.lapsed_at(reason, order.runner)),
            lapse_reason: note.lapse_reason,
            price_reduced: note.price_reduced,
            cleared: None,
            sp: self.sp_terms_of(number),
        };
        let mut fills: Vec<_> = latest.by_ref().take(if with_fills { ORDER_FILLS_MAX } else { 0 }).collect();
        fills.reverse();
        let mut earlier = BTreeMap::new();
        for fill in latest.take_while(|_| with_fills) {
            *earlier.entry(fill.price).or_default() += fill.size;
        }
        let more_fills = if with_fills { !earlier.is_empty() } else { facts.matched_at.is_some() };
        let detail =
            OrderDetail { account, order, facts, fills, more_fills, earlier_fills: earlier.into_iter().collect() };
        UnsettledBet { detail, rounded_off: note.rounded_off }
    }
}
