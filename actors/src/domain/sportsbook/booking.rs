//! What a ticket's cell knows of its legs' markets, and how far the ticket's acceptance has come.
//!
//! Only tickets from [`book_safeguards`](crate::domain::rules::Rules::book_safeguards) on have a booking.

use serde::{Deserialize, Serialize};

use super::{
    Leg, LegResult, LegRisk, LegTerms, PricePolicy, PricedLeg, RunnerRisk, Ticket, TicketRequest, each_way::WIN_ONLY,
    standard_terms,
};
use crate::domain::{
    listing::options::NonRunners,
    market::Market,
    reads::outcome::Race,
    trading::{deductions::deductions, settlement::share_of_places},
    types::Minor,
};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Booking {
    pub stage: Stage,
    pub policy: PricePolicy,
    pub legs: Vec<BookedLeg>,
    /// The risk of the lines with several legs.
    pub multiples: Minor,
}

/// The stages of a waiting ticket, in order. One without a bet delay has only the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stage {
    Reserving,
    Delayed,
    /// The delayed legs' markets are asked for their prices.
    Requoting,
    /// The ticket stands. It gets the prices that have risen if its legs' markets take the further risk.
    Raising,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct BookedLeg {
    /// The price that the customer saw.
    pub asked: u32,
    pub priced: PricedLeg,
    /// What the leg's market has reserved.
    pub charged: RunnerRisk,
    /// `None` until the leg is reserved.
    pub terms: Option<LegTerms>,
    /// The price at the end of the delay, once it is known.
    pub quote: Option<u32>,
}

impl Booking {
    pub fn new(request: &TicketRequest, prices: &[PricedLeg]) -> Self {
        let legs = request.legs.iter().zip(prices).map(|(leg, &priced)| BookedLeg {
            asked: leg.price,
            priced,
            charged: RunnerRisk::default(),
            terms: None,
            quote: None,
        });
        Self { stage: Stage::Reserving, policy: request.price_changes, legs: legs.collect(), multiples: Minor::ZERO }
    }

    pub fn terms(&self) -> impl Iterator<Item = LegTerms> {
        self.legs.iter().filter_map(|leg| leg.terms)
    }

    pub fn is_firm(&self) -> bool {
        self.terms().any(|terms| terms.is_firm)
    }

    pub fn delay_ms(&self) -> u64 {
        self.terms().map(|terms| terms.delay_ms).max().unwrap_or(0)
    }

    /// A waiting ticket at the dearest each-way terms that its legs can still get. Those are win only, unless the field
    /// cannot shrink.
    pub fn dearest(&self, ticket: &Ticket) -> Ticket {
        let mut ticket = ticket.clone();
        for (leg, booked) in ticket.legs.iter_mut().zip(&self.legs) {
            let may_shrink = leg.has_standard_terms() && booked.terms.is_none_or(|terms| terms.may_shrink);
            leg.each_way.iter_mut().filter(|_| may_shrink).for_each(|terms| terms.divisor = WIN_ONLY);
        }
        ticket
    }

    /// What each leg's market must reserve for a waiting ticket whose greatest return is within the limit.
    pub fn risks(&self, ticket: &Ticket) -> Vec<LegRisk> {
        let ticket = self.dearest(ticket);
        let (singles, multiples) = ticket.sizes.split_at(usize::from(ticket.sizes.first() == Some(&1)));
        let multiples = ticket.risk_of(&ticket.legs, multiples);
        let risk = |leg: &Leg| RunnerRisk { singles: ticket.risk_of(&[*leg], singles), multiples };
        ticket.legs.iter().map(|leg| LegRisk { market: leg.market, runner: leg.runner, risk: risk(leg) }).collect()
    }
}

impl LegTerms {
    /// Applies the removals since the leg was reserved, and the finishing order. The leg has its win result.
    pub(super) fn update(self, leg: &mut Leg, race: &Race) {
        // The ticket's cell may not have been told of the earlier removals.
        let later = race.factors.get(self.removals.into()..).unwrap_or_default();
        leg.deduction = deductions(later);
        if leg.has_standard_terms() {
            let (places, divisor) = standard_terms(usize::from(self.runners) - later.len(), self.is_handicap);
            leg.each_way.iter_mut().for_each(|terms| terms.divisor = divisor);
            if places > 1 && matches!(leg.win, Some(LegResult::Ran(_))) {
                leg.place = Some(LegResult::Ran(share_of_places(&race.order, places, leg.runner)));
            }
        }
    }
}

impl LegTerms {
    pub(crate) fn of(market: &Market, is_handicap: bool, is_fed: bool) -> Self {
        let runners = market.live_runners().count() as u16;
        Self {
            removals: market.definition().runners.len() as u16 - runners,
            runners,
            may_shrink: market.non_runners() != NonRunners::None,
            is_handicap,
            is_fed,
            delay_ms: market.bet_delay_ms(),
            is_firm: market.has_firm_delay(),
        }
    }
}
