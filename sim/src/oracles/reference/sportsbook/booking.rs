//! A ticket that reserves its legs, waits for the bet delay in its cell, and then asks the delayed legs for their prices.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    sportsbook::{Exposure, LegQuestion, LegRisk, LegTerms, PricePolicy, PricedLeg, RunnerRisk, Ticket, TicketStatus},
    types::{Minor, Reference, Refusal, RunnerId, TicketId},
};

use super::{
    super::{
        cell::{Cell, Due},
        delay::LATENESS_MS_MAX,
    },
    Note, returns,
    tickets::Slip,
};

pub const ANSWER_MS_MAX: u64 = 5_000;

#[derive(Clone, Debug, Default)]
pub struct Booking {
    pub priced: Vec<PricedLeg>,
    /// This and the next two are by leg.
    pub terms: BTreeMap<usize, LegTerms>,
    pub charged: BTreeMap<usize, RunnerRisk>,
    quotes: BTreeMap<usize, u32>,
    pub is_delayed: bool,
    /// Nothing can refuse the ticket any more.
    pub stands: bool,
    pub multiples: Minor,
}

impl Booking {
    pub fn new(priced: &[PricedLeg]) -> Self {
        Self { priced: priced.to_vec(), ..Self::default() }
    }

    fn delay_ms(&self) -> u64 {
        self.terms.values().map(|terms| terms.delay_ms).max().unwrap_or(0)
    }
}

pub fn exposures(LegRisk { market, runner, risk }: LegRisk) -> impl Iterator<Item = Exposure> {
    let both = [(true, risk.singles), (false, risk.multiples)];
    both.into_iter().filter(|(_, risk)| risk.0 > 0).map(move |(is_single, risk)| Exposure {
        market,
        runner,
        is_single,
        risk,
    })
}

fn minus(a: RunnerRisk, b: RunnerRisk) -> RunnerRisk {
    RunnerRisk {
        singles: Minor((a.singles - b.singles).0.max(0)),
        multiples: Minor((a.multiples - b.multiples).0.max(0)),
    }
}

impl Slip {
    fn book(&mut self) -> &mut Booking {
        self.booking.as_mut().expect("it has asked")
    }

    /// The ticket with win-only terms wherever the field can still fall to them.
    fn dearest(&self) -> Ticket {
        let mut ticket = self.ticket.clone();
        for (at, leg) in ticket.legs.iter_mut().enumerate() {
            let shrinks = self.booking.as_ref().is_some_and(|b| b.terms.get(&at).is_none_or(|terms| terms.may_shrink));
            if let Some(terms) = leg.each_way.as_mut().filter(|terms| shrinks && terms.place_market == leg.market) {
                terms.divisor = 1;
            }
        }
        ticket
    }

    /// Sets the greatest return and the risk of the multiples. Returns whether the return is within the limit.
    pub fn assess(&mut self, max_return: Minor) -> bool {
        self.ticket.max_return = returns::greatest(&self.dearest()).unwrap_or(Minor(i64::MAX));
        let fits = self.ticket.max_return <= max_return;
        if fits && self.booking.is_some() {
            self.book().multiples = self.needed(0).risk.multiples;
        }
        fits
    }

    fn needed(&self, at: usize) -> LegRisk {
        let ticket = self.dearest();
        let risk = |legs, is_single: bool| {
            let sizes = ticket.sizes.iter().copied().filter(|size| (*size == 1) == is_single).collect();
            let part = Ticket { legs, sizes, ..ticket.clone() };
            returns::greatest(&part).expect("less than the whole")
                - returns::lines(&part).iter().map(|_| part.unit).sum()
        };
        let (singles, multiples) = (risk(vec![ticket.legs[at]], true), risk(ticket.legs.clone(), false));
        LegRisk {
            market: ticket.legs[at].market,
            runner: ticket.legs[at].runner,
            risk: RunnerRisk { singles, multiples },
        }
    }

    /// The legs whose markets have reserved too little, and how much.
    fn missing(&self) -> Vec<(usize, LegRisk)> {
        let charged = |at| self.booking.as_ref().and_then(|b| b.charged.get(&at).copied()).unwrap_or_default();
        let legs = (0..self.ticket.legs.len()).map(|at| (at, self.needed(at)));
        let legs = legs.map(|(at, leg)| (at, LegRisk { risk: minus(leg.risk, charged(at)), ..leg }));
        legs.filter(|(_, leg)| leg.risk != RunnerRisk::default()).collect()
    }

    fn at_prices(mut self, choose: fn(u32, u32) -> u32) -> Self {
        for (at, quote) in self.book().quotes.clone() {
            self.ticket.legs[at].price = choose(self.ticket.legs[at].price, quote);
        }
        self
    }
}

impl Cell {
    pub(super) fn book_legs(&mut self, mut slip: Slip) {
        for (at, terms) in slip.book().priced.clone().into_iter().enumerate() {
            self.ask(
                slip.ticket.ticket,
                at,
                slip.needed(at),
                LegQuestion::Reserve { terms, good_until: slip.good_until },
            );
        }
    }

    fn ask(&mut self, id: TicketId, leg: usize, risk: LegRisk, question: LegQuestion) {
        if let Some(to) = self.book.waiting(id).and(self.market_cell(risk.market)) {
            self.send_note(to, Note::Ask(id, leg as u8, risk, question));
        }
    }

    /// Whether the ticket still waits. Otherwise the risk is released.
    pub(super) fn charge(&mut self, id: TicketId, leg: usize, more: LegRisk) -> bool {
        let Some(mut slip) = self.book.waiting(id) else {
            self.release_legs(exposures(more).map(|exposure| (id, exposure)).collect());
            return false;
        };
        let charged = slip.book().charged.entry(leg).or_default();
        (charged.singles, charged.multiples) =
            (charged.singles + more.risk.singles, charged.multiples + more.risk.multiples);
        self.book.store(slip);
        true
    }

    pub(super) fn leg_booked(
        &mut self,
        id: TicketId,
        leg: usize,
        keys: Vec<Reference>,
        terms: LegTerms,
        removed: Vec<(RunnerId, u32)>,
    ) {
        let mut slip = self.book.slips[&id].clone();
        slip.book().terms.insert(leg, terms);
        let related = slip.note_leg(leg, keys, removed);
        self.book.store(slip.clone());
        let terms = slip.book().terms.clone();
        let derived = terms.iter().find(|(_, terms)| terms.delay_ms > 0 && !terms.is_fed).map(|(leg, _)| *leg);
        if related.is_some() {
            self.refuse_ticket(id, Refusal::RelatedLegs, related);
        } else if terms.len() == slip.ticket.legs.len()
            && derived.is_some()
            && terms.values().any(|terms| terms.is_firm)
        {
            self.refuse_ticket(id, Refusal::NotOffered, derived);
        } else if slip.earlier.len() == slip.ticket.legs.len() {
            slip.book().is_delayed = true;
            match slip.book().delay_ms() {
                0 => self.accept(id),
                delay_ms => self.wait_until(slip, self.stamp + delay_ms - 1),
            }
        }
    }

    fn wait_until(&mut self, mut slip: Slip, good_until: u64) {
        self.due.remove(&(slip.good_until + 1, Due::Ticket(slip.ticket.ticket)));
        self.due.insert((good_until + 1, Due::Ticket(slip.ticket.ticket)));
        slip.good_until = good_until;
        self.book.store(slip);
    }

    pub(super) fn requote(&mut self, mut slip: Slip) {
        if self.stamp > slip.good_until + 1 + LATENESS_MS_MAX {
            return self.refuse_ticket(slip.ticket.ticket, Refusal::Expired, None);
        }
        slip.book().is_delayed = false;
        self.wait_until(slip.clone(), self.stamp + ANSWER_MS_MAX);
        let booking = slip.book().clone();
        for (&at, _) in booking.terms.iter().filter(|(_, terms)| terms.delay_ms > 0) {
            let question = LegQuestion::Quote { terms: booking.priced[at], delay_ms: booking.delay_ms() };
            self.ask(slip.ticket.ticket, at, slip.needed(at), question);
        }
    }

    pub(super) fn leg_quoted(&mut self, id: TicketId, leg: usize, price: u32) {
        let Some(mut slip) = self.book.waiting(id) else { return };
        let (asked, policy) = (slip.request.legs[leg].price, slip.request.price_changes);
        if (policy == PricePolicy::Exact && price != asked) || (policy == PricePolicy::Better && price < asked) {
            return self.refuse_ticket(id, Refusal::PriceChanged, Some(leg));
        }
        let booking = slip.book();
        booking.quotes.insert(leg, price);
        booking.stands = booking.quotes.len() == booking.terms.values().filter(|terms| terms.delay_ms > 0).count();
        if !booking.stands {
            return self.book.store(slip);
        }
        self.wait_until(slip, self.stamp + ANSWER_MS_MAX);
        let missing = self.missing_risk(id);
        if missing.is_empty() {
            self.accept(id);
        }
        for (at, risk) in missing {
            self.ask(id, at, risk, LegQuestion::Raise);
        }
    }

    /// The ticket at its quotes, if the house's terms allow that.
    fn quoted(&self, id: TicketId) -> Option<Slip> {
        let before = self.book.waiting(id)?;
        let mut slip = before.clone().at_prices(|_, quote| quote);
        let fits = slip.assess(self.book.terms.max_return);
        let (more, multiples) =
            (slip.ticket.max_return - before.ticket.max_return, slip.multiples() - before.multiples());
        (fits && (more.0 <= 0 || self.check_bankroll(more, multiples).is_ok())).then_some(slip)
    }

    pub(super) fn missing_risk(&self, id: TicketId) -> Vec<(usize, LegRisk)> {
        self.quoted(id).map_or(vec![], |slip| slip.missing())
    }

    pub(super) fn give_up(&mut self, id: TicketId, refusal: Refusal, leg: Option<usize>) {
        let stands = self.book.waiting(id).and_then(|slip| slip.booking).is_some_and(|booking| booking.stands);
        if stands { self.accept(id) } else { self.refuse_ticket(id, refusal, leg) }
    }

    pub(super) fn accept(&mut self, id: TicketId) {
        let quoted = self.quoted(id).filter(|slip| slip.missing().is_empty());
        let mut slip = quoted.unwrap_or_else(|| self.book.slips[&id].clone().at_prices(u32::min));
        slip.assess(Minor(i64::MAX));
        let mut excess = vec![];
        for at in 0..slip.ticket.legs.len() {
            let needed = slip.needed(at);
            let charged = slip.book().charged.insert(at, needed.risk).unwrap_or_default();
            excess.extend(exposures(LegRisk { risk: minus(charged, needed.risk), ..needed }).map(|leg| (id, leg)));
        }
        slip.ticket.status = TicketStatus::Open;
        self.due.remove(&(slip.good_until + 1, Due::Ticket(id)));
        self.book.store(slip);
        self.release_legs(excess);
        self.review(&[id]);
    }
}
