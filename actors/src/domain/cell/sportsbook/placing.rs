//! Placing a ticket. Its cell takes the stake, asks each leg's cell for a reservation, and opens the ticket once all
//! have agreed. A decline, a related leg or the deadline returns the stake.

use std::collections::BTreeMap;

use stakehold_raft::{CellId, machine::Stamp};

use crate::domain::{
    batch::BatchRefusal,
    cell::{Cell, apply_context::ApplyContext},
    content::content,
    deadlines::Deadline,
    sportsbook::{
        BookMessage, Exposure, Leg, LegRequest, PRICES, PricedLeg, PricedTicket, Reservation, TICKETS_MAX, Ticket,
        TicketId, TicketRequest, TicketStatus, line_count, tickets::LiveTicket,
    },
    statement::LineKind,
    types::{Minor, Reference, Refusal},
};

/// How long a refused ticket answers retries of its reference.
const REFUSAL_KEPT_MS: u64 = 60_000;

impl Cell {
    pub(super) fn place_ticket(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        priced: PricedTicket,
    ) -> Result<TicketId, Refusal> {
        let PricedTicket { request, legs: prices, good_until } = priced;
        let (account, content) = (request.account, content(&request));
        self.wallets.get(account).ok_or(Refusal::UnknownAccount)?;
        let tickets = &self.sportsbook.tickets;
        if let Some(known) = tickets.by_reference(account, &request.reference) {
            return if known.content == content { Ok(known.ticket.ticket) } else { Err(Refusal::ReferenceReused) };
        }
        if request.validate().is_err() || prices.as_ref().is_ok_and(|prices| !fit(&request, prices)) {
            return Err(Refusal::InvalidDefinition);
        }
        if tickets.holders.get(&account).is_some_and(|holder| holder.live.len() >= TICKETS_MAX) {
            return Err(Refusal::TooManyTickets);
        }
        if request.legs.iter().filter_map(|leg| self.market_cell(leg.market)).any(|cell| ctx.congested(cell)) {
            return Err(Refusal::Busy);
        }

        self.sportsbook.house.last_ticket += 1;
        let id = self.newest_ticket();
        let mut live = LiveTicket {
            ticket: draft(id, ctx.stamp, &request, prices.as_deref().unwrap_or_default()),
            content,
            good_until,
            reserved: vec![None; request.legs.len()],
            related: Vec::new(),
            refusal: None,
            is_at_risk: false,
        };
        match prices.and_then(|prices| self.check_ticket(ctx.stamp, &mut live).map(|()| prices)) {
            Ok(prices) => self.start_reserving(ctx, live, &prices),
            Err(refusal) => self.keep_refused(ctx.stamp, live, refusal),
        }
        Ok(id)
    }

    pub(super) fn newest_ticket(&self) -> TicketId {
        TicketId::new(self.head.id.0, self.sportsbook.house.last_ticket)
    }

    /// Also sets the ticket's stake and greatest return.
    fn check_ticket(&self, now: Stamp, live: &mut LiveTicket) -> Result<(), BatchRefusal> {
        let (ticket, house) = (&mut live.ticket, &self.sportsbook.house);
        if now > live.good_until {
            return Err(Refusal::Expired.into());
        }
        self.admin.standing(ticket.account).require_active()?;
        for (index, leg) in ticket.legs.iter().enumerate() {
            let at_leg = |refusal| BatchRefusal { refusal, index: Some(index as u16) };
            self.market_cell(leg.market).ok_or(at_leg(Refusal::UnknownMarket))?;
            if ticket.legs[..index].iter().flat_map(Leg::markets).any(|earlier| leg.markets().any(|own| own == earlier))
            {
                return Err(at_leg(Refusal::RelatedLegs));
            }
        }
        let greatest = ticket.greatest_return().filter(|greatest| *greatest <= house.terms.max_return);
        ticket.max_return = greatest.ok_or(Refusal::ReturnLimit)?;
        // Every line of the greatest return pays at least its stake, so this cannot overflow.
        ticket.stake = Minor(ticket.unit.0 * line_count(ticket.legs.len(), &ticket.sizes, ticket.each_way) as i64);
        if ticket.stake < house.terms.min_stake {
            return Err(Refusal::StakeTooSmall.into());
        }
        self.check_funding(now, ticket.account, ticket.stake)?;
        let wallet = self.wallets.get(ticket.account).ok_or(Refusal::UnknownAccount)?;
        if wallet.cap.is_some_and(|cap| wallet.in_markets() + ticket.stake > cap) {
            return Err(Refusal::AccountCap.into());
        }
        if wallet.available() < ticket.stake {
            return Err(Refusal::InsufficientFunds.into());
        }
        let means = i128::from(house.terms.bankroll.0) + house.totals.result;
        if house.terms.bankroll == Minor::ZERO || house.totals.risk + i128::from(ticket.risk().0) > means {
            return Err(Refusal::LiabilityLimit.into());
        }
        Ok(())
    }

    fn start_reserving(&mut self, ctx: &mut ApplyContext<'_>, mut live: LiveTicket, prices: &[PricedLeg]) {
        let (id, good_until) = (live.ticket.ticket, live.good_until);
        self.take_stake(ctx, &mut live);
        self.head.deadlines.set(good_until.saturating_add(1), Deadline::Ticket(id));
        let exposures: Vec<_> = (0..prices.len()).map(|leg| live.exposure(leg)).collect();
        self.sportsbook.tickets.insert(live);
        for ((exposure, &terms), leg) in exposures.into_iter().zip(prices).zip(0..) {
            // A leg in this cell answers at once, and may have refused the ticket.
            if self.waiting_ticket(id).is_some() {
                let to = self.market_cell(exposure.market).expect("the legs were checked");
                let reservation = Reservation { ticket: id, leg, exposure, terms, good_until };
                self.send_to_book(ctx, to, BookMessage::Reserve(reservation));
            }
        }
    }

    fn waiting_ticket(&self, id: TicketId) -> Option<&LiveTicket> {
        self.sportsbook.tickets.live.get(&id).filter(|live| live.ticket.status == TicketStatus::Waiting)
    }

    pub(super) fn leg_reserved(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        id: TicketId,
        leg: u8,
        exposure: Exposure,
        keys: Vec<Reference>,
        deducted: u32,
    ) {
        let live = self.sportsbook.tickets.live.get_mut(&id);
        let Some(live) = live.filter(|live| live.ticket.status == TicketStatus::Waiting) else {
            return self.release_legs(ctx, vec![exposure]);
        };
        live.reserved[usize::from(leg)] = Some(deducted);
        if let Some(&(_, other)) = live.related.iter().find(|(key, _)| keys.contains(key)) {
            return self.refuse_ticket(ctx, id, Refusal::RelatedLegs, Some(leg.max(other)));
        }
        live.related.extend(keys.into_iter().map(|key| (key, leg)));
        if live.reserved.contains(&None) {
            return;
        }
        (live.ticket.status, live.related) = (TicketStatus::Open, Vec::new());
        self.head.deadlines.clear(live.good_until.saturating_add(1), Deadline::Ticket(id));
        let ticket = live.ticket.clone();
        self.record_ticket(ctx.stamp, ticket);
        // An outcome may have come while the ticket waited.
        self.review_tickets(ctx, &[id]);
    }

    /// Does nothing unless the ticket is waiting.
    pub(super) fn refuse_ticket(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        id: TicketId,
        refusal: Refusal,
        leg: Option<u8>,
    ) {
        let Some(mut live) = self.waiting_ticket(id).cloned() else { return };
        self.head.deadlines.clear(live.good_until.saturating_add(1), Deadline::Ticket(id));
        let reserved = (0..live.reserved.len()).filter(|leg| live.reserved[*leg].is_some());
        let exposures = reserved.map(|leg| live.exposure(leg)).collect();
        self.end_risk(&mut live);
        self.pay_ticket(ctx, &live.ticket, live.ticket.stake_account(), LineKind::Return, live.ticket.stake);
        live.ticket.status = TicketStatus::Refused;
        self.record_ticket(ctx.stamp, live.ticket.clone());
        self.sportsbook.tickets.remove(id);
        self.keep_refused(ctx.stamp, live, BatchRefusal { refusal, index: leg.map(u16::from) });
        self.release_legs(ctx, exposures);
    }

    fn keep_refused(&mut self, now: Stamp, mut live: LiveTicket, refusal: BatchRefusal) {
        // Whole seconds, so that a flood of refusals adds few ticks to the log.
        let due = now.saturating_add(REFUSAL_KEPT_MS) / 1_000 * 1_000;
        self.head.deadlines.set(due, Deadline::Ticket(live.ticket.ticket));
        (live.ticket.status, live.refusal) = (TicketStatus::Refused, Some(refusal));
        (live.ticket.legs, live.reserved, live.related) = Default::default();
        self.sportsbook.tickets.insert(live);
    }

    /// Refuses a ticket that still waits, or forgets a refused one.
    pub(in crate::domain::cell) fn ticket_due(&mut self, ctx: &mut ApplyContext<'_>, id: TicketId) {
        let Some(live) = self.sportsbook.tickets.live.get(&id) else { return };
        if live.refusal.is_some() {
            self.sportsbook.tickets.remove(id);
        } else {
            let silent = live.reserved.iter().position(Option::is_none).map(|leg| leg as u8);
            self.refuse_ticket(ctx, id, Refusal::Expired, silent);
        }
    }

    /// Sends one message to each cell, with one sum for each limit.
    pub(super) fn release_legs(&mut self, ctx: &mut ApplyContext<'_>, mut exposures: Vec<Exposure>) {
        let limit = |exposure: &Exposure| (exposure.market, exposure.runner, exposure.is_single);
        exposures.sort_by_key(limit);
        let mut by_cell: BTreeMap<CellId, Vec<Exposure>> = BTreeMap::new();
        for same in exposures.chunk_by(|a, b| limit(a) == limit(b)) {
            let cell = self.market_cell(same[0].market).expect("the leg was reserved there");
            by_cell.entry(cell).or_default().push(Exposure { risk: same.iter().map(|one| one.risk).sum(), ..same[0] });
        }
        for (cell, exposures) in by_cell {
            self.send_to_book(ctx, cell, BookMessage::Release(exposures));
        }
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
