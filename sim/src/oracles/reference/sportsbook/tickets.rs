//! The account's side of the reference sportsbook: a ticket from its command to its last correction.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    ordering::batch::BatchRefusal,
    sportsbook::{
        Exposure, HouseTotals, Leg, LegResult, LegRisk, PricePolicy, PricedLeg, PricedTicket, Reservation, SpanLegs,
        Ticket, TicketRequest, TicketStatus,
    },
    types::{MarketId, Minor, Reference, Refusal, RunnerId, TicketId},
};
use stakehold_raft::{CellId, machine::Stamp};

use super::{
    super::cell::{Cell, Due, MONEY_SAFEGUARDS, SAFEGUARDS},
    Book, Note, Standing,
    booking::{ANSWER_MS_MAX, Booking, exposures},
    returns,
};

const TICKETS_MAX: usize = 10_000;
const REFUSAL_KEPT_MS: u64 = 60_000;

/// A ticket that is not final.
#[derive(Clone, Debug)]
pub struct Slip {
    pub ticket: Ticket,
    pub request: TicketRequest,
    pub good_until: Stamp,
    /// During its bet delay.
    is_held: bool,
    /// By leg, once it is reserved: the runners that were removed by then.
    pub earlier: BTreeMap<usize, Vec<(RunnerId, u32)>>,
    /// The reserved legs' keys, in the order of the answers.
    keys: Vec<(Reference, usize)>,
    pub refusal: Option<BatchRefusal>,
    /// From the taking of the stake to the refusal or the first decision.
    pub holds_stake: bool,
    pub booking: Option<Booking>,
    /// By corrections.
    void_legs: Vec<usize>,
}

impl Slip {
    pub fn exposure(&self, leg: usize) -> (TicketId, Exposure) {
        let Ticket { ticket, ref legs, stake, max_return, .. } = self.ticket;
        let Leg { market, runner, .. } = legs[leg];
        (ticket, Exposure { market, runner, is_single: legs.len() == 1, risk: max_return - stake })
    }

    /// What the legs' markets have reserved.
    pub fn exposures(&self) -> Vec<(TicketId, Exposure)> {
        let Some(booking) = &self.booking else { return self.earlier.keys().map(|leg| self.exposure(*leg)).collect() };
        let legs = booking.charged.iter().map(|(at, risk)| (self.ticket.legs[*at], *risk));
        let legs = legs.flat_map(|(Leg { market, runner, .. }, risk)| exposures(LegRisk { market, runner, risk }));
        legs.map(|exposure| (self.ticket.ticket, exposure)).collect()
    }

    /// The risk that counts against the bankroll's share for multiples.
    pub fn multiples(&self) -> Minor {
        match &self.booking {
            Some(booking) => booking.multiples,
            None if self.ticket.legs.len() > 1 => self.ticket.max_return - self.ticket.stake,
            None => Minor::ZERO,
        }
    }

    /// Notes a reserved leg. Returns the later of two related legs.
    pub fn note_leg(&mut self, leg: usize, keys: Vec<Reference>, removed: Vec<(RunnerId, u32)>) -> Option<usize> {
        self.earlier.insert(leg, removed);
        let event_of = |key: &Reference| key.as_str().split('-').take(2).collect::<Vec<_>>().join("-");
        let is_part = |part: &Reference, whole: &Reference| {
            self.booking.is_some() && whole.as_str().starts_with("event-") && event_of(part) == whole.as_str()
        };
        let relates = |key: &Reference| keys.iter().any(|own| own == key || is_part(own, key) || is_part(key, own));
        let related = self.keys.iter().find(|(key, _)| relates(key)).map(|(_, other)| leg.max(*other));
        self.keys.extend(keys.into_iter().map(|key| (key, leg)));
        related
    }

    /// The ticket with its legs brought up to date.
    pub fn judged(&self, standing: impl Fn(MarketId) -> Standing + Copy) -> Ticket {
        let mut ticket = self.ticket.clone();
        for (at, leg) in ticket.legs.iter_mut().enumerate() {
            let terms = self.booking.as_ref().map(|booking| booking.terms[&at]);
            returns::deduct(leg, &self.earlier[&at], terms, &standing(leg.market));
            returns::judge(leg, standing);
            if self.void_legs.contains(&at) {
                (leg.win, leg.place) = (Some(LegResult::Void), leg.each_way.map(|_| LegResult::Void));
            }
        }
        ticket
    }

    pub fn is_accepted(&self) -> bool {
        matches!(self.ticket.status, TicketStatus::Open | TicketStatus::Settled)
    }

    fn depends_on(&self, market: MarketId) -> bool {
        self.refusal.is_none() && self.ticket.legs.iter().any(|leg| markets(leg).contains(&market))
    }
}

/// The stake of the lines that have only void legs.
fn void_stake(ticket: &Ticket) -> i64 {
    let void = ticket.legs.iter().filter(|leg| leg.win == Some(LegResult::Void)).count();
    let lines = (0..1_u32 << void).filter(|legs| ticket.sizes.contains(&(legs.count_ones() as u8))).count();
    ticket.unit.0 * lines as i64 * (1 + i64::from(ticket.each_way))
}

fn markets(leg: &Leg) -> Vec<MarketId> {
    [leg.market].into_iter().chain(leg.each_way.map(|terms| terms.place_market)).collect()
}

impl Book {
    pub(super) fn totals(&self) -> HouseTotals {
        let mut totals = HouseTotals { result: self.result.into(), ..HouseTotals::default() };
        for Slip { ticket, .. } in self.slips.values().filter(|slip| slip.holds_stake) {
            totals.open_tickets += 1;
            totals.stakes += i128::from(ticket.stake.0);
            totals.risk += i128::from(ticket.max_return.0 - ticket.stake.0);
        }
        totals
    }

    pub(super) fn waiting(&self, id: TicketId) -> Option<Slip> {
        self.slips.get(&id).filter(|slip| slip.ticket.status == TicketStatus::Waiting).cloned()
    }

    pub(super) fn store(&mut self, slip: Slip) {
        self.tickets_touched.insert(slip.ticket.ticket);
        self.slips.insert(slip.ticket.ticket, slip);
    }

    fn known(&self, market: MarketId) -> Standing {
        self.known.get(&market).cloned().unwrap_or_default()
    }
}

impl Cell {
    /// The ticket that has the request's reference.
    fn first_ticket(&mut self, PricedTicket { request, legs, .. }: &PricedTicket) -> Result<Option<Slip>, Refusal> {
        self.wallet(request.account)?;
        let has_reference =
            |slip: &&Slip| (slip.request.account, &slip.request.reference) == (request.account, &request.reference);
        let first = self.book.slips.values().find(has_reference);
        if first.is_some_and(|first| first.request != *request) {
            return Err(Refusal::ReferenceReused);
        }
        if request.validate().is_err() || legs.as_ref().is_ok_and(|prices| !are_for(request, prices)) {
            return Err(Refusal::InvalidDefinition);
        }
        Ok(first.cloned())
    }

    pub(super) fn place_ticket(
        &mut self,
        priced: &PricedTicket,
        is_held: bool,
        busy: bool,
    ) -> Result<TicketId, Refusal> {
        if let Some(first) = self.first_ticket(priced)? {
            return Ok(first.ticket.ticket);
        }
        let PricedTicket { request, legs: prices, good_until } = priced.clone();
        if self.book.slips.values().filter(|slip| slip.request.account == request.account).count() >= TICKETS_MAX {
            return Err(Refusal::TooManyTickets);
        }
        if busy {
            return Err(Refusal::Busy);
        }
        self.book.count += 1;
        let id = TicketId(((u64::from(self.id.0) + 1) << 40) + self.book.count);
        let ticket = draft(id, self.stamp, &request, prices.as_deref().unwrap_or_default());
        let (earlier, keys) = Default::default();
        let booking = prices.as_deref().ok().filter(|_| self.format >= SAFEGUARDS).map(Booking::new);
        let (good_until, is_held) =
            if booking.is_some() { (good_until.min(self.stamp + ANSWER_MS_MAX), false) } else { (good_until, is_held) };
        let mut slip = Slip {
            ticket,
            request,
            good_until,
            is_held,
            earlier,
            keys,
            refusal: None,
            holds_stake: false,
            booking,
            void_legs: Vec::new(),
        };
        let admitted = prices.and_then(|prices| {
            self.check_legs(&mut slip)?;
            self.check_funds(&slip.ticket)?;
            let multiples = slip.booking.as_ref().map(|booking| booking.multiples).unwrap_or_default();
            self.check_bankroll(slip.ticket.max_return - slip.ticket.stake, multiples).map(|()| prices)
        });
        match admitted {
            Err(refusal) => self.keep_refused(slip, refusal),
            Ok(prices) => {
                self.move_money(&slip.ticket, "fund", slip.ticket.stake);
                self.hold_stake(&mut slip, true);
                self.wait_for_legs(slip, &prices);
            }
        }
        Ok(id)
    }

    /// A held ticket gets its prices after the bet delay. Its stake is not checked again.
    pub(super) fn confirm_ticket(&mut self, priced: &PricedTicket) -> Result<TicketId, Refusal> {
        let held = self.first_ticket(priced)?.ok_or(Refusal::Expired)?;
        let id = held.ticket.ticket;
        if !held.is_held {
            return Ok(id);
        }
        let ticket = draft(id, held.ticket.placed, &held.request, priced.legs.as_deref().unwrap_or_default());
        let good_until = held.good_until.min(priced.good_until);
        let mut slip = Slip { ticket, good_until, is_held: false, ..held.clone() };
        let admitted = priced.legs.clone().and_then(|prices| {
            self.check_legs(&mut slip)?;
            let more = slip.ticket.max_return - held.ticket.max_return;
            if more.is_positive() { self.check_bankroll(more, Minor::ZERO).map(|()| prices) } else { Ok(prices) }
        });
        match admitted {
            // The position of a leg is stored in a byte.
            Err(BatchRefusal { refusal, index }) => {
                self.refuse_ticket(id, refusal, index.map(|leg| usize::from(leg % 256)))
            }
            Ok(prices) => {
                self.due.remove(&(held.good_until.saturating_add(1), Due::Ticket(id)));
                self.book.slips.remove(&id);
                // The review of a market without tickets starts again.
                for (market, last) in &mut self.book.to_review {
                    *last = last.filter(|_| self.book.slips.values().any(|other| other.depends_on(*market)));
                }
                self.wait_for_legs(slip, &prices);
            }
        }
        Ok(id)
    }

    /// Sets the ticket's deadline and, unless it is held, asks for its legs.
    fn wait_for_legs(&mut self, slip: Slip, prices: &[PricedLeg]) {
        let (id, good_until) = (slip.ticket.ticket, slip.good_until);
        self.due.insert((good_until.saturating_add(1), Due::Ticket(id)));
        self.book.store(slip.clone());
        if slip.booking.is_some() {
            return self.book_legs(slip);
        }
        for (leg, &terms) in prices.iter().enumerate().filter(|_| !slip.is_held) {
            let (_, exposure) = slip.exposure(leg);
            // A leg in this cell may have refused the ticket already.
            if let Some(to) = self.book.waiting(id).and(self.market_cell(exposure.market)) {
                let reservation = Reservation { ticket: id, leg: leg as u8, exposure, terms, good_until };
                self.send_note(to, Note::Reserve(reservation));
            }
        }
    }

    /// Also sets the stake and the greatest return.
    fn check_legs(&self, slip: &mut Slip) -> Result<(), BatchRefusal> {
        require(self.stamp <= slip.good_until, Refusal::Expired, None)?;
        let mut used = Vec::new();
        for (leg, index) in slip.ticket.legs.iter().zip(0..) {
            require(self.market_cell(leg.market).is_some(), Refusal::UnknownMarket, Some(index))?;
            require(markets(leg).iter().all(|market| !used.contains(market)), Refusal::RelatedLegs, Some(index))?;
            used.extend(markets(leg));
        }
        require(slip.assess(self.book.terms.max_return), Refusal::ReturnLimit, None)?;
        let ticket = &mut slip.ticket;
        ticket.stake = returns::lines(ticket).iter().map(|_| ticket.unit).sum();
        Ok(())
    }

    fn check_funds(&self, ticket: &Ticket) -> Result<(), BatchRefusal> {
        let (wallet, stake) = (&self.wallets[&ticket.account], ticket.stake.0);
        require(stake >= self.book.terms.min_stake.0, Refusal::StakeTooSmall, None)?;
        require(wallet.cap.is_none_or(|cap| wallet.in_markets() + stake <= cap), Refusal::AccountCap, None)?;
        require(wallet.available >= stake, Refusal::InsufficientFunds, None)
    }

    pub(super) fn check_bankroll(&self, more_risk: Minor, more_multiples: Minor) -> Result<(), BatchRefusal> {
        let multiples: Minor = self.book.slips.values().filter(|slip| slip.holds_stake).map(Slip::multiples).sum();
        let fits = 2 * (multiples + more_multiples).0 <= self.book.terms.bankroll.0 + self.book.result;
        require(fits || more_multiples.0 <= 0, Refusal::LiabilityLimit, None)?;
        let (bankroll, risk) = (self.book.terms.bankroll.0, self.book.totals().risk + i128::from(more_risk.0));
        require(bankroll > 0 && risk <= i128::from(bankroll + self.book.result), Refusal::LiabilityLimit, None)
    }

    pub(super) fn leg_reserved(&mut self, answer: Reservation, keys: Vec<Reference>, removed: Vec<(RunnerId, u32)>) {
        let (id, leg) = (answer.ticket, usize::from(answer.leg));
        let Some(mut slip) = self.book.waiting(id) else { return self.release_legs(vec![(id, answer.exposure)]) };
        let related = slip.note_leg(leg, keys, removed);
        let is_accepted = related.is_none() && slip.earlier.len() == slip.ticket.legs.len();
        if is_accepted {
            slip.ticket.status = TicketStatus::Open;
            self.due.remove(&(slip.good_until.saturating_add(1), Due::Ticket(id)));
        }
        self.book.store(slip);
        if is_accepted {
            self.review(&[id]);
        } else if related.is_some() {
            self.refuse_ticket(id, Refusal::RelatedLegs, related);
        }
    }

    pub(super) fn refuse_ticket(&mut self, id: TicketId, refusal: Refusal, leg: Option<usize>) {
        let Some(mut slip) = self.book.waiting(id) else { return };
        self.due.remove(&(slip.good_until.saturating_add(1), Due::Ticket(id)));
        self.hold_stake(&mut slip, false);
        self.move_money(&slip.ticket, "return", slip.ticket.stake);
        let reserved = slip.exposures();
        self.keep_refused(slip, BatchRefusal { refusal, index: leg.map(|leg| leg as u16) });
        self.release_legs(reserved);
    }

    fn keep_refused(&mut self, mut slip: Slip, refusal: BatchRefusal) {
        (slip.ticket.status, slip.refusal, slip.is_held) = (TicketStatus::Refused, Some(refusal), false);
        let until = self.stamp + REFUSAL_KEPT_MS;
        self.due.insert((until - until % 1_000, Due::Ticket(slip.ticket.ticket)));
        self.book.store(slip);
    }

    /// A waiting ticket expires, and a refused one is forgotten.
    pub(in super::super) fn ticket_due(&mut self, id: TicketId) {
        if let Some(slip) = self.book.waiting(id) {
            if slip.booking.as_ref().is_some_and(|booking| booking.is_delayed) {
                return self.requote(slip);
            }
            let silent = (0..slip.ticket.legs.len()).find(|leg| !slip.is_held && !slip.earlier.contains_key(leg));
            self.give_up(id, Refusal::Expired, silent);
        } else {
            self.book.slips.remove(&id);
            self.book.tickets_touched.insert(id);
        }
    }

    pub(super) fn release_legs(&mut self, legs: Vec<(TicketId, Exposure)>) {
        let mut by_cell: BTreeMap<CellId, Vec<_>> = BTreeMap::new();
        for leg in legs {
            by_cell.entry(self.market_cell(leg.1.market).expect("it was reserved there")).or_default().push(leg);
        }
        for (cell, legs) in by_cell {
            self.send_note(cell, Note::Release(legs));
        }
    }

    // -- results --

    pub(super) fn learn(&mut self, market: MarketId, standing: Standing) {
        self.book.known.insert(market, standing);
        if self.book.slips.values().any(|slip| slip.depends_on(market)) {
            self.book.to_review.insert(market, None);
            self.due.insert((self.stamp + 1, Due::Review));
        }
    }

    /// Reviews at most `step` tickets, market by market.
    pub(in super::super) fn review_step(&mut self, step: usize) {
        let mut queue = Vec::new();
        for (market, last) in &self.book.to_review {
            let unseen = self.book.slips.iter().filter(|(id, slip)| Some(**id) > *last && slip.depends_on(*market));
            queue.extend(unseen.map(|(id, _)| (*market, *id)));
        }
        let (now, later) = queue.split_at(step.min(queue.len()));
        self.book.to_review.extend(now.iter().map(|(market, id)| (*market, Some(*id))));
        self.book.to_review.retain(|market, _| later.first().is_some_and(|(next, _)| market >= next));
        if !later.is_empty() {
            self.go_on_later(Due::Review);
        }
        self.review(&now.iter().map(|(_, id)| *id).collect::<Vec<_>>());
    }

    pub(super) fn review(&mut self, ids: &[TicketId]) {
        let mut released = Vec::new();
        for id in ids {
            let Some(mut slip) = self.book.slips.get(id).filter(|slip| slip.is_accepted()).cloned() else { continue };
            slip.ticket = slip.judged(|market| self.book.known(market));
            let due = returns::due(&slip.ticket);
            let (status, paid) = due.map_or((TicketStatus::Open, Minor::ZERO), |due| (TicketStatus::Settled, due));
            let change = paid - slip.ticket.paid;
            if slip.holds_stake && due.is_some() {
                let legs = slip.exposures().into_iter();
                released.extend(legs.filter(|(_, leg)| self.book.known(leg.market).result.is_none()));
                self.hold_stake(&mut slip, false);
                self.book.result += slip.ticket.stake.0;
                self.move_money(&slip.ticket, "settle", paid);
                let returned = if self.format >= MONEY_SAFEGUARDS { void_stake(&slip.ticket).min(paid.0) } else { 0 };
                self.played(slip.ticket.account, slip.ticket.stake.0 - returned, paid.0 - returned);
                self.rest(slip.ticket.account, paid.0 - returned);
            } else if change.is_positive() {
                self.move_money(&slip.ticket, "correct", change);
                self.rest(slip.ticket.account, change.0);
            } else if change.is_negative() {
                self.move_money(&slip.ticket, "collect", -change);
            }
            self.book.result -= change.0;
            let ticket = &mut slip.ticket;
            if (ticket.status, ticket.paid) != (status, paid) {
                (ticket.status, ticket.paid, ticket.settled) = (status, paid, due.map(|_| self.stamp));
            }
            let is_final = ticket.legs.iter().flat_map(markets).all(|market| self.book.known(market).is_final);
            self.book.store(slip);
            if is_final && let Some(slip) = self.book.slips.remove(id) {
                self.book.void_legs.extend(slip.void_legs.iter().map(|leg| (*id, *leg)));
                self.book.filed.push(Ticket { status: TicketStatus::Final, ..slip.ticket });
            }
        }
        self.release_legs(released);
    }

    /// Reprices a leg, or without a price voids one or all.
    pub(in super::super) fn amend_ticket(
        &mut self,
        id: TicketId,
        leg: Option<u8>,
        price: Option<u32>,
    ) -> Result<(), Refusal> {
        let mut slip =
            self.book.slips.get(&id).filter(|slip| slip.is_accepted()).ok_or(Refusal::NothingToCorrect)?.clone();
        let mut legs =
            Vec::from_iter((0..slip.ticket.legs.len()).filter(|at| leg.is_none_or(|leg| *at == usize::from(leg))));
        legs.retain(|at| !slip.void_legs.contains(at) && price != Some(slip.ticket.legs[*at].price));
        match (legs.first(), price) {
            (None, _) => return Err(Refusal::NothingToCorrect),
            (_, None) => slip.void_legs.extend(legs),
            (Some(at), Some(price)) => {
                slip.ticket.legs[*at].price = price;
                slip.ticket.legs.iter_mut().for_each(|leg| leg.deduction = 0);
                if !slip.assess(self.book.terms.max_return.max(slip.ticket.max_return)) {
                    return Err(Refusal::ReturnLimit);
                }
            }
        }
        let correction = self.next_correction();
        self.announce(slip.ticket.account, correction, None, 0);
        self.book.store(slip);
        self.review(&[id]);
        Ok(())
    }

    pub(in super::super) fn void_legs(&mut self, correction: u64, SpanLegs { markets, account, span }: &SpanLegs) {
        for mut slip in Vec::from_iter(self.book.slips.values().filter(|slip| slip.is_accepted()).cloned()) {
            let Ticket { ticket: id, account: own, placed, ref legs, .. } = slip.ticket;
            let is_named = |at: &usize| markets.contains(&legs[*at].market) && !slip.void_legs.contains(at);
            let named = Vec::from_iter((0..legs.len()).filter(is_named));
            if !named.is_empty() && span.0 <= placed && placed <= span.1 && account.is_none_or(|account| account == own)
            {
                slip.void_legs.extend(named);
                self.announce(own, correction, None, 0);
                self.book.store(slip);
                self.review(&[id]);
            }
        }
    }

    // -- money --

    fn hold_stake(&mut self, slip: &mut Slip, holds: bool) {
        slip.holds_stake = holds;
        let wallet = self.wallet(slip.ticket.account).expect("a ticket has a wallet");
        wallet.in_tickets += if holds { slip.ticket.stake.0 } else { -slip.ticket.stake.0 };
    }

    /// `kind` is that of the statement's line.
    fn move_money(&mut self, ticket: &Ticket, kind: &str, amount: Minor) {
        let (stamp, reference) = (self.stamp, Reference::new(&format!("ticket-{}", ticket.ticket.0)).ok());
        let wallet = self.wallet(ticket.account).expect("a ticket has a wallet");
        match kind {
            "fund" | "collect" => wallet.collect(amount.0),
            _ => wallet.credit(amount.0),
        }
        wallet.note(stamp, kind, amount.0, None, reference.as_ref());
    }
}

fn require(holds: bool, refusal: Refusal, index: Option<u16>) -> Result<(), BatchRefusal> {
    if holds { Ok(()) } else { Err(BatchRefusal { refusal, index }) }
}

/// Whether a gateway can have fixed these prices for the request.
fn are_for(request: &TicketRequest, prices: &[PricedLeg]) -> bool {
    prices.len() == request.legs.len()
        && request.legs.iter().zip(prices).all(|(leg, priced)| {
            let is_taken = match request.price_changes {
                PricePolicy::Exact => priced.price == leg.price,
                PricePolicy::Better => priced.price >= leg.price,
                PricePolicy::Any => true,
            };
            is_taken
                && (101..=100_000).contains(&priced.price)
                && priced.each_way.is_some() == request.each_way
                && priced.each_way.is_none_or(|terms| terms.divisor > 0)
        })
}

fn draft(id: TicketId, placed: Stamp, request: &TicketRequest, prices: &[PricedLeg]) -> Ticket {
    let TicketRequest { account, reference, legs, unit, sizes, each_way, .. } = request.clone();
    let legs = legs.iter().zip(prices).map(|(leg, &PricedLeg { price, each_way, .. })| Leg {
        market: leg.market,
        runner: leg.runner,
        price,
        each_way,
        deduction: 0,
        win: None,
        place: None,
    });
    let (status, legs, [stake, max_return, paid]) = (TicketStatus::Waiting, legs.collect(), [Minor::ZERO; 3]);
    Ticket {
        ticket: id,
        account,
        reference,
        status,
        legs,
        unit,
        sizes,
        each_way,
        stake,
        max_return,
        paid,
        placed,
        settled: None,
    }
}
