//! A market's answers to the tickets that have a leg in it.

use stakehold_raft::{CellId, machine::Stamp};

use super::{
    BookMessage, EachWay, Exposure, Host, LegQuestion, LegRisk, LegTerms, OddsSource, PricedLeg, Reservation,
    Sportsbook, Withheld, listing::Listing, views::quote,
};
use crate::domain::{
    base::Base,
    market::Market,
    types::{MarketId, Reference, Refusal, RunnerId, TicketId},
};

/// A leg that its market would take.
struct Offered<'a> {
    market: &'a Market,
    listing: &'a Listing,
    price: u32,
}

impl Sportsbook {
    pub(super) fn answer_leg(
        &mut self,
        turn: &impl Host,
        from: CellId,
        ticket: TicketId,
        leg: u8,
        risk: LegRisk,
        question: LegQuestion,
    ) -> Result<BookMessage, Refusal> {
        let now = turn.now();
        let LegRisk { market: id, runner, .. } = risk;
        let is_multiple = risk.risk.multiples.is_positive();
        match question {
            LegQuestion::Reserve { terms: priced, good_until } => {
                let Offered { market, listing, .. } =
                    self.check_leg(turn, good_until, id, runner, priced, is_multiple)?;
                let is_handicap = listing.offer.as_ref().is_some_and(|offer| offer.each_way == Some(EachWay::HANDICAP));
                let is_fed = listing.offer.as_ref().is_some_and(|offer| offer.source == OddsSource::Feed);
                let (related, terms) = (related_keys(turn, listing, market), LegTerms::of(market, is_handicap, is_fed));
                let listing = self.listing_mut(turn, id);
                listing.reserve_both(risk)?;
                if priced.each_way.is_some_and(|terms| terms.place_market == id) {
                    *listing.supplement.standard_terms.get_or_insert_default() |= is_handicap;
                }
                self.subscribe(turn, from, id, priced.each_way);
                Ok(BookMessage::Booked { ticket, leg, risk, related, terms })
            }
            LegQuestion::Quote { terms, delay_ms } => {
                // The ticket's policy decides about a lower price.
                let any_price = PricedLeg { price: 0, ..terms };
                let Offered { market, price, .. } = self.check_leg(turn, now, id, runner, any_price, is_multiple)?;
                if market.bet_delay_ms() > delay_ms {
                    return Err(Refusal::MarketChanged);
                }
                Ok(BookMessage::Quoted { ticket, leg, price })
            }
            LegQuestion::Raise => {
                turn.markets.unsettled_market(id)?;
                let listing = self.listing_mut(turn, id);
                listing.reserve_both(risk)?;
                let each_way = listing.offer.as_ref().and_then(|offer| offer.each_way);
                self.share_risk_peak(turn, id, each_way);
                Ok(BookMessage::Raised { ticket, leg, risk })
            }
        }
    }

    /// For a ticket without a booking.
    pub(super) fn reserve_leg(&mut self, turn: &mut impl Host, from: CellId, reservation: Reservation) {
        let Reservation { ticket, leg, .. } = reservation;
        let answer = self.try_reserve(turn, from, reservation);
        self.send_to_book(turn, from, answer.unwrap_or_else(|refusal| BookMessage::Declined { ticket, leg, refusal }));
    }

    fn try_reserve(
        &mut self,
        turn: &impl Host,
        from: CellId,
        reservation: Reservation,
    ) -> Result<BookMessage, Refusal> {
        let Reservation { ticket, leg, exposure, terms, good_until } = reservation;
        let Exposure { market: id, runner, is_single, .. } = exposure;
        let Offered { market, listing, .. } = self.check_leg(turn, good_until, id, runner, terms, !is_single)?;
        // Only a booking can follow standard terms.
        if terms.each_way.is_some_and(|terms| terms.place_market == id) {
            return Err(Refusal::EachWayNotOffered);
        }
        let related = related_keys(turn, listing, market);
        let listing = self.listing_mut(turn, id);
        listing.reserve(exposure)?;
        let deducted = listing.outcome.deducted;
        self.subscribe(turn, from, id, terms.each_way);
        Ok(BookMessage::Reserved { ticket, leg, exposure, related, deducted })
    }

    /// Checks that the market has the leg's epoch and each-way terms, and at least its price.
    fn check_leg<'a>(
        &'a self,
        turn: &'a impl Host,
        good_until: Stamp,
        id: MarketId,
        runner: RunnerId,
        terms: PricedLeg,
        is_multiple: bool,
    ) -> Result<Offered<'a>, Refusal> {
        let now = turn.now();
        let market = turn.markets.get(id).ok_or(Refusal::UnknownMarket)?;
        if now > good_until {
            return Err(Refusal::Expired);
        }
        market.status().require_open()?;
        if market.epoch() != terms.epoch {
            return Err(Refusal::MarketChanged);
        }
        market.require_runner(runner)?;
        let listing = self.listings.get(&id).ok_or(Refusal::NotOffered)?;
        let board = self.board(turn, now, listing, market);
        let price =
            quote(turn, now, listing, market, runner).filter(|_| board.has_quotes).ok_or(Refusal::NotOffered)?;
        if price < terms.price {
            return Err(Refusal::PriceChanged);
        }
        if let Some(each_way) = terms.each_way {
            let has_runner = |place: &Market| place.require_runner(runner).is_ok();
            if board.each_way != Some(each_way)
                || !turn.markets.get(each_way.place_market).is_some_and(has_runner)
                || (is_multiple && board.withheld == Some(Withheld::EachWayMultiples))
            {
                return Err(Refusal::EachWayNotOffered);
            }
        }
        Ok(Offered { market, listing, price })
    }

    fn subscribe(&mut self, base: &Base, from: CellId, id: MarketId, each_way: Option<EachWay>) {
        for market in std::iter::once(id).chain(each_way.map(|terms| terms.place_market)) {
            self.listing_mut(base, market).subscribers.insert(from);
        }
        self.share_risk_peak(base, id, each_way);
    }

    /// The place market's result moves the risk that is reserved in the win market.
    fn share_risk_peak(&mut self, base: &Base, id: MarketId, each_way: Option<EachWay>) {
        if let Some(terms) =
            each_way.filter(|terms| base.markets.get(terms.place_market).is_some_and(|place| !place.finalised()))
        {
            let risk_peak = self.listing_mut(base, id).risk_peak;
            let place = self.listing_mut(base, terms.place_market);
            place.risk_peak = place.risk_peak.max(risk_peak);
        }
    }

    pub(super) fn release_risk(&mut self, exposures: Vec<Exposure>) {
        for exposure in exposures {
            if let Some(listing) = self.listings.get_mut(&exposure.market) {
                listing.release(exposure);
            }
        }
    }
}

fn related_keys(base: &Base, listing: &Listing, market: &Market) -> Vec<Reference> {
    if base.rules.book_safeguards { listing.related_with_event(market) } else { listing.related(market) }
}
