//! What an account's cell keeps for the sportsbook: the tickets that are not final, and the outcomes that they follow.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{Exposure, LegResult, LegRisk, Ticket, TicketStatus, booking::Booking, filed::FiledTickets, line_count};
use crate::domain::{
    containers::{buckets::Buckets, paging::above, shared},
    ordering::batch::BatchRefusal,
    reads::outcome::{Outcome, Race},
    trading::deductions::DEDUCTION_MAX,
    types::{AccountId, MarketId, MarketResult, Minor, Reference, Refusal, RunnerId, TicketId},
};

#[derive(Clone, Debug, Default)]
pub(crate) struct Tickets {
    pub live: Buckets<TicketId, LiveTicket>,
    pub holders: Buckets<AccountId, Holder>,
    pub watches: Buckets<MarketId, Watch>,
}

/// A ticket, and what its cell needs to accept and settle it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct LiveTicket {
    pub ticket: Ticket,
    /// The hash of the request.
    pub content: u64,
    pub good_until: Stamp,
    /// Whether the ticket waits for its bet delay.
    pub is_held: bool,
    /// By leg, the market's [`Outcome::deducted`] at the reservation. `None` until the leg is reserved.
    pub reserved: Vec<Option<u32>>,
    /// While the ticket waits: the related keys of the reserved legs.
    pub related: Vec<(Reference, u8)>,
    pub refusal: Option<BatchRefusal>,
    /// Whether the ticket still holds its stake and its risk. Its first decision ends both.
    pub is_at_risk: bool,
    #[serde(skip)]
    pub booking: Option<Booking>,
    /// A bit for each leg that a correction has voided.
    #[serde(skip)]
    pub void_legs: u32,
}

/// One account's tickets.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Holder {
    /// Includes the tickets that were refused lately.
    pub live: BTreeMap<Reference, TicketId>,
    pub filed: FiledTickets,
}

/// A market on which tickets of this cell depend.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Watch {
    pub outcome: Outcome,
    #[serde(with = "shared")]
    tickets: Arc<BTreeSet<TicketId>>,
    /// The last ticket that has seen this outcome.
    pub visited: Option<TicketId>,
    #[serde(skip)]
    pub race: Race,
}

impl Watch {
    pub fn tickets(&self) -> impl Iterator<Item = TicketId> {
        self.tickets.iter().copied()
    }

    pub fn unvisited(&self) -> impl Iterator<Item = TicketId> {
        self.tickets.range(above(self.visited)).copied()
    }
}

impl LiveTicket {
    pub fn exposure(&self, leg: usize) -> Exposure {
        let ticket = &self.ticket;
        let (market, runner) = (ticket.legs[leg].market, ticket.legs[leg].runner);
        Exposure { market, runner, is_single: ticket.legs.len() == 1, risk: ticket.risk() }
    }

    /// What the legs' markets have reserved.
    pub fn exposures(&self) -> Vec<Exposure> {
        let Some(booking) = &self.booking else {
            return (0..self.reserved.len())
                .filter(|leg| self.reserved[*leg].is_some())
                .map(|leg| self.exposure(leg))
                .collect();
        };
        let legs = self.ticket.legs.iter().zip(&booking.legs);
        legs.flat_map(|(leg, booked)| {
            LegRisk { market: leg.market, runner: leg.runner, risk: booked.charged }.exposures()
        })
        .collect()
    }

    /// The part of the ticket's risk that counts against the bankroll's share for multiples.
    pub fn multiples_risk(&self) -> Minor {
        let whole = if self.ticket.legs.len() > 1 { self.ticket.risk() } else { Minor::ZERO };
        self.booking.as_ref().map_or(whole, |booking| booking.multiples)
    }

    /// Sets the stake and the greatest return from the prices.
    pub fn assess(&mut self, max_return: Minor) -> Result<(), Refusal> {
        let ticket = &mut self.ticket;
        let greatest = match &self.booking {
            Some(booking) => booking.dearest(ticket).greatest_return(),
            None => ticket.greatest_return(),
        };
        ticket.max_return = greatest.filter(|greatest| *greatest <= max_return).ok_or(Refusal::ReturnLimit)?;
        // Every line of the greatest return pays at least its stake, so this cannot overflow.
        ticket.stake = Minor(ticket.unit.0 * line_count(ticket.legs.len(), &ticket.sizes, ticket.each_way) as i64);
        if let Some(booking) = &mut self.booking {
            booking.multiples = booking.risks(ticket)[0].risk.multiples;
        }
        Ok(())
    }

    pub fn is_accepted(&self) -> bool {
        !matches!(self.ticket.status, TicketStatus::Waiting | TicketStatus::Refused)
    }
}

impl Tickets {
    pub fn by_reference(&self, account: AccountId, reference: &Reference) -> Option<&LiveTicket> {
        self.live.get(self.holders.get(&account)?.live.get(reference)?)
    }

    pub fn insert(&mut self, live: LiveTicket) {
        let Ticket { ticket: id, account, reference, legs, .. } = &live.ticket;
        self.holders.get_or_default(*account).live.insert(reference.clone(), *id);
        for market in legs.iter().flat_map(|leg| leg.markets()) {
            Arc::make_mut(&mut self.watches.get_or_default(market).tickets).insert(*id);
        }
        self.live.insert(*id, live);
    }

    /// Also forgets the ticket's reference, and the markets that no other ticket needs.
    pub fn remove(&mut self, id: TicketId) -> Option<Ticket> {
        let ticket = self.live.remove(&id)?.ticket;
        self.holders.get_or_default(ticket.account).live.remove(&ticket.reference);
        for market in ticket.legs.iter().flat_map(|leg| leg.markets()) {
            let Some(watch) = self.watches.get_mut(&market) else { continue };
            Arc::make_mut(&mut watch.tickets).remove(&id);
            if watch.tickets.is_empty() {
                self.watches.remove(&market);
            }
        }
        Some(ticket)
    }

    pub fn outcome(&self, market: MarketId) -> &Outcome {
        &self.watches.get(&market).expect("the markets of a live ticket are watched").outcome
    }

    /// Brings an accepted ticket's legs up to the latest outcomes.
    pub fn update_legs(&self, live: &mut LiveTicket) {
        for (at, (leg, before)) in live.ticket.legs.iter_mut().zip(live.reserved.iter().flatten()).enumerate() {
            let outcome = self.outcome(leg.market);
            // This cell may not have been told of the removals before the reservation.
            leg.deduction = outcome.deducted.saturating_sub(*before).min(DEDUCTION_MAX.into()) as u8;
            leg.win =
                if live.void_legs >> at & 1 == 1 { Some(LegResult::Void) } else { result_of(outcome, leg.runner) };
            leg.place = leg.each_way.and_then(|terms| match leg.win {
                Some(LegResult::Void) => leg.win,
                _ => result_of(self.outcome(terms.place_market), leg.runner),
            });
        }
        for (leg, terms) in live.ticket.legs.iter_mut().zip(live.booking.iter().flat_map(Booking::terms)) {
            terms.update(leg, &self.watches.get(&leg.market).expect("it was read above").race);
        }
    }
}

/// `None` while it is unknown.
fn result_of(outcome: &Outcome, runner: RunnerId) -> Option<LegResult> {
    if outcome.removed.contains(&runner) {
        return Some(LegResult::Void);
    }
    let MarketResult::Fractions(shares) = outcome.result.as_ref()? else { return Some(LegResult::Void) };
    // A result names every runner that was not removed.
    shares.iter().find(|(id, _)| *id == runner).map(|(_, share)| LegResult::Ran(*share))
}
