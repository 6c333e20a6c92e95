//! Placing a ticket: its reference, its checks, its stake, and its new prices after a bet delay.

use stakehold_raft::machine::Stamp;

use super::{
    Host, Leg, LegRequest, LiveTicket, PRICES, PricedLeg, PricedTicket, Sportsbook, TICKETS_MAX, Ticket, TicketRequest,
    TicketStatus, booking::Booking, stages::ANSWER_MS_MAX,
};
use crate::domain::{
    base::Base,
    customers::Customers,
    deadlines::Deadline,
    ordering::batch::BatchRefusal,
    types::{Minor, Refusal, TicketId, content::content},
};

impl Sportsbook {
    pub(super) fn place_ticket(
        &mut self,
        turn: &mut impl Host,
        customers: &Customers,
        priced: PricedTicket,
        is_held: bool,
    ) -> Result<TicketId, Refusal> {
        if let Some(known) = self.known_ticket(turn, &priced)? {
            return Ok(known.ticket.ticket);
        }
        let PricedTicket { request, legs: prices, good_until } = priced;
        if self.tickets.holders.get(&request.account).is_some_and(|holder| holder.live.len() >= TICKETS_MAX) {
            return Err(Refusal::TooManyTickets);
        }
        if request.legs.iter().filter_map(|leg| turn.market_cell(leg.market)).any(|cell| turn.congested(cell)) {
            return Err(Refusal::Busy);
        }

        self.house.last_ticket += 1;
        let id = self.newest_ticket(turn);
        let has_booking = turn.rules.book_safeguards;
        let is_held = is_held && !has_booking;
        let good_until =
            if has_booking { good_until.min(turn.now().saturating_add(ANSWER_MS_MAX)) } else { good_until };
        let mut live = LiveTicket {
            ticket: draft(id, turn.now(), &request, prices.as_deref().unwrap_or_default()),
            content: content(&request),
            good_until,
            is_held,
            reserved: vec![None; request.legs.len()],
            related: Vec::new(),
            refusal: None,
            is_at_risk: false,
            void_legs: 0,
            booking: prices.as_ref().ok().filter(|_| has_booking).map(|prices| Booking::new(&request, prices)),
        };
        let checked = prices.and_then(|prices| {
            self.check_ticket(turn, customers, turn.now(), &mut live)?;
            self.check_stake(turn, customers, turn.now(), &live.ticket)?;
            self.check_bankroll(&live, None)?;
            Ok(prices)
        });
        match checked {
            Ok(prices) => {
                self.take_stake(turn, &mut live);
                turn.deadlines.set(good_until.saturating_add(1), Deadline::Ticket(id));
                self.tickets.insert(live);
                if has_booking {
                    self.book_legs(turn, id);
                } else if !is_held {
                    self.reserve_legs(turn, id, &prices);
                }
            }
            Err(refusal) => self.keep_refused(turn, live, refusal),
        }
        Ok(id)
    }

    /// The stake is not checked again, so that the customer cannot get out by changing a limit.
    pub(super) fn confirm_ticket(
        &mut self,
        turn: &mut impl Host,
        customers: &Customers,
        priced: PricedTicket,
    ) -> Result<TicketId, Refusal> {
        let held = self.known_ticket(turn, &priced)?.ok_or(Refusal::Expired)?.clone();
        let id = held.ticket.ticket;
        if !held.is_held {
            return Ok(id);
        }
        let repriced = priced.legs.and_then(|prices| {
            let ticket = draft(id, held.ticket.placed, &priced.request, &prices);
            let good_until = held.good_until.min(priced.good_until);
            let mut live = LiveTicket { ticket, good_until, is_held: false, ..held.clone() };
            self.check_ticket(turn, customers, turn.now(), &mut live)?;
            if live.ticket.risk() > held.ticket.risk() {
                self.check_bankroll(&live, Some(&held))?;
            }
            Ok((live, prices))
        });
        match repriced {
            Ok((live, prices)) => {
                self.count(&held, -1);
                self.count(&live, 1);
                turn.deadlines.clear(held.good_until.saturating_add(1), Deadline::Ticket(id));
                turn.deadlines.set(live.good_until.saturating_add(1), Deadline::Ticket(id));
                // The place markets that the ticket watches may have changed.
                self.tickets.remove(id);
                self.tickets.insert(live);
                self.reserve_legs(turn, id, &prices);
            }
            Err(BatchRefusal { refusal, index }) => self.refuse_ticket(turn, id, refusal, index.map(|leg| leg as u8)),
        }
        Ok(id)
    }

    /// The ticket that has the request's reference. The errors are not stored.
    fn known_ticket(
        &self,
        base: &Base,
        PricedTicket { request, legs, .. }: &PricedTicket,
    ) -> Result<Option<&LiveTicket>, Refusal> {
        base.wallets.get(request.account).ok_or(Refusal::UnknownAccount)?;
        let known = self.tickets.by_reference(request.account, &request.reference);
        if known.is_some_and(|known| known.content != content(request)) {
            return Err(Refusal::ReferenceReused);
        }
        if request.validate().is_err() || legs.as_ref().is_ok_and(|prices| !fit(request, prices)) {
            return Err(Refusal::InvalidDefinition);
        }
        Ok(known)
    }

    pub(super) fn newest_ticket(&self, base: &Base) -> TicketId {
        TicketId::new(base.id.0, self.house.last_ticket)
    }

    /// Also sets the ticket's stake and greatest return.
    fn check_ticket(
        &self,
        base: &Base,
        customers: &Customers,
        now: Stamp,
        live: &mut LiveTicket,
    ) -> Result<(), BatchRefusal> {
        let ticket = &live.ticket;
        if now > live.good_until {
            return Err(Refusal::Expired.into());
        }
        customers.standing(ticket.account).require_active()?;
        customers.require_may_bet(now, ticket.account)?;
        for (index, leg) in ticket.legs.iter().enumerate() {
            let at_leg = |refusal| BatchRefusal { refusal, index: Some(index as u16) };
            base.market_cell(leg.market).ok_or(at_leg(Refusal::UnknownMarket))?;
            if ticket.legs[..index].iter().flat_map(Leg::markets).any(|earlier| leg.markets().any(|own| own == earlier))
            {
                return Err(at_leg(Refusal::RelatedLegs));
            }
        }
        Ok(live.assess(self.house.terms.max_return)?)
    }

    fn check_stake(&self, base: &Base, customers: &Customers, now: Stamp, ticket: &Ticket) -> Result<(), Refusal> {
        if ticket.stake < self.house.terms.min_stake {
            return Err(Refusal::StakeTooSmall);
        }
        customers.check_funding(base, now, ticket.account, ticket.stake)?;
        let wallet = base.wallets.get(ticket.account).ok_or(Refusal::UnknownAccount)?;
        if wallet.cap.is_some_and(|cap| wallet.in_markets() + ticket.stake > cap) {
            return Err(Refusal::AccountCap);
        }
        if wallet.available() < ticket.stake { Err(Refusal::InsufficientFunds) } else { Ok(()) }
    }

    /// `counted` is the same ticket at the prices with which the totals have it.
    pub(super) fn check_bankroll(&self, live: &LiveTicket, counted: Option<&LiveTicket>) -> Result<(), Refusal> {
        let more = |risk: fn(&LiveTicket) -> Minor| i128::from((risk(live) - counted.map(risk).unwrap_or_default()).0);
        let (bankroll, totals) = (self.house.terms.bankroll, self.house.totals);
        let (room, multiples) = (i128::from(bankroll.0) + totals.result, more(LiveTicket::multiples_risk));
        // Half is kept for singles, since a multiple's risk costs its holder almost nothing.
        let crowds_singles = live.booking.is_some() && multiples > 0 && 2 * (self.multiples_risk + multiples) > room;
        let fits = totals.risk + more(|live| live.ticket.risk()) <= room && !crowds_singles;
        if fits && bankroll.is_positive() { Ok(()) } else { Err(Refusal::LiabilityLimit) }
    }
}

/// Whether the gateway's prices belong to the request.
fn fit(request: &TicketRequest, prices: &[PricedLeg]) -> bool {
    let fits = |(leg, priced): (&LegRequest, &PricedLeg)| {
        PRICES.contains(&priced.price)
            && request.price_changes.accepts(leg.price, priced.price)
            && priced.each_way.map_or(!request.each_way, |terms| request.each_way && terms.divisor > 0)
    };
    prices.len() == request.legs.len() && request.legs.iter().zip(prices).all(fits)
}

fn draft(id: TicketId, now: Stamp, request: &TicketRequest, prices: &[PricedLeg]) -> Ticket {
    let leg = |(&LegRequest { market, runner, .. }, &PricedLeg { price, each_way, .. })| Leg {
        market,
        runner,
        price,
        each_way,
        deduction: 0,
        win: None,
        place: None,
    };
    Ticket {
        ticket: id,
        account: request.account,
        reference: request.reference.clone(),
        status: TicketStatus::Waiting,
        legs: request.legs.iter().zip(prices).map(leg).collect(),
        unit: request.unit,
        sizes: request.sizes.clone(),
        each_way: request.each_way,
        stake: Minor::ZERO,
        max_return: Minor::ZERO,
        paid: Minor::ZERO,
        placed: now,
        settled: None,
    }
}
