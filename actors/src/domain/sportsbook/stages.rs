//! Takes a ticket through its [stages](Stage).
//!
//! Everything that a customer or an accomplice can influence is settled before the bet delay: the stake, the bankroll and
//! every leg's limit. After it, only the delayed legs' own markets can refuse the ticket. Anything else would let the
//! customer wait out the delay and then choose.

use stakehold_raft::machine::Stamp;

use super::{
    BookMessage, Host, LegQuestion, LegRisk, LegTerms, LiveTicket, RunnerRisk, Sportsbook,
    booking::{BookedLeg, Booking, Stage},
};
use crate::domain::{
    customers::Customers,
    deadlines::Deadline,
    ordering::delay::LATENESS_MS_MAX,
    types::{Minor, Reference, Refusal, TicketId},
};

/// How long a ticket waits for its legs' cells at each stage.
pub(super) const ANSWER_MS_MAX: u64 = 5_000;

impl LiveTicket {
    fn booked(&self) -> &Booking {
        self.booking.as_ref().expect("only a ticket with a booking asks such questions")
    }

    fn booked_mut(&mut self) -> &mut Booking {
        self.booking.as_mut().expect("only a ticket with a booking asks such questions")
    }

    /// By leg, the risk that its market has not reserved.
    fn shortfalls(&self) -> impl Iterator<Item = LegRisk> {
        let legs = self.booked().risks(&self.ticket).into_iter().zip(&self.booked().legs);
        legs.map(|(needed, leg)| LegRisk { risk: needed.risk.beyond(leg.charged), ..needed })
    }

    /// The ticket with each leg at the price that `choose` picks from its own and the quote.
    fn repriced(&self, choose: fn(u32, u32) -> u32, max_return: Minor) -> Result<Self, Refusal> {
        let mut live = self.clone();
        for (leg, booked) in live.ticket.legs.iter_mut().zip(&self.booked().legs) {
            leg.price = booked.quote.map_or(leg.price, |quote| choose(leg.price, quote));
        }
        live.assess(max_return).map(|()| live)
    }
}

impl Sportsbook {
    pub(super) fn book_legs(&mut self, turn: &mut impl Host, id: TicketId) {
        let Some(live) = self.waiting_ticket(id) else { return };
        let reserve = |(risk, leg): (LegRisk, &BookedLeg)| {
            Some((risk, LegQuestion::Reserve { terms: leg.priced, good_until: live.good_until }))
        };
        let questions = live.shortfalls().zip(&live.booked().legs).map(reserve).collect();
        self.ask_legs(turn, id, questions);
    }

    fn ask_legs(&mut self, turn: &mut impl Host, ticket: TicketId, questions: Vec<Option<(LegRisk, LegQuestion)>>) {
        for (asked, leg) in questions.into_iter().zip(0..) {
            // A leg in this cell answers at once, and may have decided the ticket.
            if let Some((risk, question)) = asked.filter(|_| self.waiting_ticket(ticket).is_some()) {
                let to = turn.market_cell(risk.market).expect("the legs were checked");
                self.send_to_book(turn, to, BookMessage::Ask { ticket, leg, risk, question });
            }
        }
    }

    /// Counts what a leg's market has reserved, or releases it if the ticket has stopped waiting.
    fn charge_leg(&mut self, turn: &mut impl Host, id: TicketId, leg: u8, more: LegRisk) -> Option<&mut BookedLeg> {
        if self.waiting_ticket(id).is_none() {
            self.release_legs(turn, more.exposures().collect());
            return None;
        }
        let booked = &mut self.tickets.live.get_mut(&id)?.booked_mut().legs[usize::from(leg)];
        booked.charged.singles += more.risk.singles;
        booked.charged.multiples += more.risk.multiples;
        Some(booked)
    }

    pub(super) fn leg_booked(
        &mut self,
        turn: &mut impl Host,
        id: TicketId,
        leg: u8,
        risk: LegRisk,
        keys: Vec<Reference>,
        terms: LegTerms,
    ) {
        let Some(booked) = self.charge_leg(turn, id, leg, risk) else { return };
        booked.terms = Some(terms);
        booked.quote = (terms.delay_ms == 0).then_some(booked.priced.price);
        if !self.note_reserved(turn, id, leg, keys, 0) {
            return;
        }
        let booking = self.waiting_ticket(id).expect("it was not refused").booked();
        // An accomplice could empty the book behind a derived price, and so undo the firm legs.
        let derived = booking.terms().position(|terms| terms.delay_ms > 0 && !terms.is_fed);
        if let Some(leg) = derived.filter(|_| booking.is_firm()) {
            return self.refuse_ticket(turn, id, Refusal::NotOffered, Some(leg as u8));
        }
        match booking.delay_ms() {
            0 => self.accept_ticket(turn, id),
            // A deadline fires just after its ticket's `good_until`.
            delay_ms => _ = self.enter_stage(turn, id, Stage::Delayed, turn.now().saturating_add(delay_ms - 1)),
        }
    }

    fn enter_stage(&mut self, turn: &mut impl Host, id: TicketId, stage: Stage, good_until: Stamp) -> LiveTicket {
        let live = self.tickets.live.get_mut(&id).expect("it waits");
        turn.deadlines.clear(live.good_until.saturating_add(1), Deadline::Ticket(id));
        turn.deadlines.set(good_until.saturating_add(1), Deadline::Ticket(id));
        (live.good_until, live.booked_mut().stage) = (good_until, stage);
        live.clone()
    }

    pub(super) fn end_ticket_delay(&mut self, turn: &mut impl Host, customers: &Customers, id: TicketId) {
        // After an outage the fed prices are stale, and the operator could not suspend.
        if self.waiting_ticket(id).is_some_and(|live| turn.now() > live.good_until.saturating_add(1 + LATENESS_MS_MAX))
        {
            return self.refuse_ticket(turn, id, Refusal::Expired, None);
        }
        let live = self.enter_stage(turn, id, Stage::Requoting, turn.now().saturating_add(ANSWER_MS_MAX));
        let (booking, account) = (live.booked(), live.ticket.account);
        // Under a firm delay, a time-out must not be a way out.
        if !booking.is_firm()
            && let Err(refusal) =
                customers.standing(account).require_active().and(customers.require_may_bet(turn.now(), account))
        {
            return self.refuse_ticket(turn, id, refusal, None);
        }
        let quote = |(risk, leg): (LegRisk, &BookedLeg)| {
            leg.quote
                .is_none()
                .then_some((risk, LegQuestion::Quote { terms: leg.priced, delay_ms: booking.delay_ms() }))
        };
        self.ask_legs(turn, id, booking.risks(&live.ticket).into_iter().zip(&booking.legs).map(quote).collect());
    }

    pub(super) fn leg_quoted(&mut self, turn: &mut impl Host, id: TicketId, leg: u8, price: u32) {
        if self.waiting_ticket(id).is_none() {
            return;
        }
        let booking = self.tickets.live.get_mut(&id).expect("it waits").booked_mut();
        let booked = &mut booking.legs[usize::from(leg)];
        booked.quote = Some(price);
        if !booking.policy.accepts(booked.asked, price) {
            return self.refuse_ticket(turn, id, Refusal::PriceChanged, Some(leg));
        }
        if booking.legs.iter().any(|leg| leg.quote.is_none()) {
            return;
        }
        self.enter_stage(turn, id, Stage::Raising, turn.now().saturating_add(ANSWER_MS_MAX));
        let shortfalls = self.at_quotes(id).map(|raised| raised.shortfalls().collect::<Vec<_>>()).unwrap_or_default();
        let raise = |leg: LegRisk| (leg.risk != RunnerRisk::default()).then_some((leg, LegQuestion::Raise));
        let questions: Vec<_> = shortfalls.into_iter().map(raise).collect();
        if questions.iter().all(Option::is_none) {
            self.accept_ticket(turn, id)
        } else {
            self.ask_legs(turn, id, questions)
        }
    }

    pub(super) fn leg_raised(&mut self, turn: &mut impl Host, id: TicketId, leg: u8, risk: LegRisk) {
        if self.charge_leg(turn, id, leg, risk).is_some() && self.at_quotes(id).as_ref().is_none_or(is_covered) {
            self.accept_ticket(turn, id);
        }
    }

    /// A leg's market has declined, or not answered in time. That refuses a waiting ticket, unless it stands already.
    pub(super) fn leg_failed(&mut self, turn: &mut impl Host, id: TicketId, refusal: Refusal, leg: Option<u8>) {
        match self.waiting_ticket(id).and_then(|live| live.booking.as_ref()).map(|booking| booking.stage) {
            Some(Stage::Raising) => self.accept_ticket(turn, id),
            _ => self.refuse_ticket(turn, id, refusal, leg),
        }
    }

    /// The waiting ticket at its latest quotes, unless that needs more than the house's terms allow.
    fn at_quotes(&self, id: TicketId) -> Option<LiveTicket> {
        let live = self.waiting_ticket(id)?;
        let raised = live.repriced(|_, quote| quote, self.house.terms.max_return).ok()?;
        (raised.ticket.risk() <= live.ticket.risk() || self.check_bankroll(&raised, Some(live)).is_ok())
            .then_some(raised)
    }

    /// Opens the ticket at its quotes if their risk is reserved. Otherwise no leg gets more than its first price.
    fn accept_ticket(&mut self, turn: &mut impl Host, id: TicketId) {
        let Some(before) = self.waiting_ticket(id).cloned() else { return };
        let lower = || before.repriced(u32::min, before.ticket.max_return).expect("lower prices return less");
        let mut live = self.at_quotes(id).filter(is_covered).unwrap_or_else(lower);
        let mut excess = Vec::new();
        for (needed, leg) in live.booked().risks(&live.ticket).into_iter().zip(&mut live.booked_mut().legs) {
            excess.extend(LegRisk { risk: leg.charged.beyond(needed.risk), ..needed }.exposures());
            leg.charged = needed.risk;
        }
        self.count(&before, -1);
        self.count(&live, 1);
        self.tickets.live.insert(id, live);
        self.release_legs(turn, excess);
        self.open_ticket(turn, id);
    }
}

fn is_covered(live: &LiveTicket) -> bool {
    live.shortfalls().all(|leg| leg.risk == RunnerRisk::default())
}
