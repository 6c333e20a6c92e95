//! Voids or reprices the legs of an accepted ticket. The usual review then pays or collects the difference.

use std::collections::BTreeSet;

use super::{Host, LiveTicket, SpanLegs, Sportsbook, Ticket, tickets::Watch};
use crate::domain::{
    reads::corrections::Impact,
    types::{Minor, Refusal, TicketId},
};

impl Sportsbook {
    /// The ticket with a leg at another price, or without a price, with one or all legs void.
    pub(crate) fn amended_ticket(
        &self,
        id: TicketId,
        leg: Option<u8>,
        price: Option<u32>,
    ) -> Result<LiveTicket, Refusal> {
        let old = self.tickets.live.get(&id).filter(|live| live.is_accepted());
        let mut live = old.ok_or(Refusal::NothingToCorrect)?.clone();
        let named = (0..live.ticket.legs.len()).filter(|at| leg.is_none_or(|leg| usize::from(leg) == *at));
        let bits = named.fold(0, |bits, at| bits | 1 << at) & !live.void_legs;
        if bits == 0 {
            return Err(Refusal::NothingToCorrect);
        }
        let Some((leg, price)) = leg.zip(price) else {
            live.void_legs |= bits;
            return Ok(live);
        };
        let old_price = std::mem::replace(&mut live.ticket.legs[usize::from(leg)].price, price);
        if price == old_price {
            return Err(Refusal::NothingToCorrect);
        }
        if live.booking.is_some() {
            // The greatest return is that without deductions. The review sets them again.
            live.ticket.legs.iter_mut().for_each(|leg| leg.deduction = 0);
            live.assess(self.house.terms.max_return.max(live.ticket.max_return))?;
        } else if price > old_price {
            // Without a booking, the greatest return also says what the markets have reserved, so it must stay.
            return Err(Refusal::ReturnLimit);
        }
        Ok(live)
    }

    /// The tickets that have such legs, as they are once those are void.
    pub(crate) fn tickets_without(&self, legs: &SpanLegs) -> impl Iterator<Item = LiveTicket> {
        let (tickets, (from, to)) = (&self.tickets, legs.span);
        let watches = legs.markets.iter().filter_map(|market| tickets.watches.get(market));
        let ids = BTreeSet::from_iter(watches.flat_map(Watch::tickets));
        ids.into_iter().filter_map(|id| tickets.live.get(&id)).filter_map(move |live| {
            let Ticket { account, placed, .. } = live.ticket;
            let named = live.ticket.legs.iter().enumerate().filter(|(_, leg)| legs.markets.contains(&leg.market));
            let void_legs = named.fold(live.void_legs, |bits, (at, _)| bits | 1 << at);
            let is_chosen = (from..=to).contains(&placed) && legs.account.is_none_or(|own| own == account);
            (is_chosen && live.is_accepted() && void_legs != live.void_legs)
                .then(|| LiveTicket { void_legs, ..live.clone() })
        })
    }

    pub(crate) fn replace_ticket(&mut self, turn: &mut impl Host, mut live: LiveTicket) {
        let id = live.ticket.ticket;
        self.tickets.update_legs(&mut live);
        if let Some(old) = self.tickets.live.get(&id).filter(|old| old.is_at_risk).cloned() {
            self.count(&old, -1);
            self.count(&live, 1);
        }
        turn.record_ticket(live.ticket.clone());
        self.tickets.live.insert(id, live);
        self.review_tickets(turn, &[id]);
    }

    pub(crate) fn impact_on_ticket(&self, mut live: LiveTicket) -> Impact {
        let tickets = &self.tickets;
        let old = &tickets.live.get(&live.ticket.ticket).expect("it was amended").ticket;
        tickets.update_legs(&mut live);
        let [(old_least, old_most), (new_least, new_most)] =
            [old, &live.ticket].map(|ticket| ticket.possible_returns());
        let (at_worst, at_best) = (new_least - old_least, new_most - old_most);
        let collected = (old.paid - live.ticket.due().unwrap_or(Minor::ZERO)).or_zero();
        Impact { account: old.account, least: at_worst.min(at_best), most: at_worst.max(at_best), collected }
    }
}
