//! The market's side of the sportsbook: offers, odds, reservations and outcomes.

use stakehold_raft::{CellId, machine::Stamp};

use crate::domain::{
    cell::{Cell, apply_context::ApplyContext},
    market::Market,
    sportsbook::{BookMessage, Exposure, FeedOdds, OddsSource, Offer, Reservation, listing::Listing},
    types::{MarketId, MarketStatus, Minor, Refusal, RunnerId},
};

impl Cell {
    pub(super) fn set_offer(&mut self, id: MarketId, offer: Option<Offer>) -> Result<(), Refusal> {
        let market = self.unsettled_market(id)?;
        if let Some(offer) = &offer {
            offer.validate().map_err(|_| Refusal::InvalidDefinition)?;
            if let OddsSource::Derived(derivation) = &offer.source {
                require_runners(market, &derivation.ceilings)?;
            }
            if let Some(terms) = offer.each_way {
                let fits = |place: &Market| {
                    let (win, place) = (market.definition(), place.definition());
                    place.event == win.event && place.winners > win.winners
                };
                self.market(terms.place_market).filter(|place| fits(place)).ok_or(Refusal::InvalidPlaceMarket)?;
            }
        }
        let listing = self.listing_mut(id);
        // Prices from before a pause or another source must not come back.
        if offer.as_ref().is_none_or(|offer| offer.source != OddsSource::Feed) {
            listing.feed.iter_mut().for_each(|feed| feed.prices.clear());
        }
        listing.offer = offer;
        Ok(())
    }

    pub(super) fn set_odds(&mut self, id: MarketId, odds: FeedOdds) -> Result<(), Refusal> {
        let market = self.unsettled_market(id)?;
        let has_feed =
            |listing: &&Listing| listing.offer.as_ref().is_some_and(|offer| offer.source == OddsSource::Feed);
        let listing = self.sportsbook.listings.get(&id).filter(has_feed).ok_or(Refusal::NoOddsFeed)?;
        odds.validate().map_err(|_| Refusal::InvalidOdds)?;
        require_runners(market, &odds.prices)?;
        if odds.epoch != market.epoch() {
            return Err(Refusal::MarketChanged);
        }
        if listing.current_feed(market).is_none_or(|latest| odds.sequence > latest.sequence) {
            self.listing_mut(id).feed = Some(odds);
        }
        Ok(())
    }

    fn unsettled_market(&self, id: MarketId) -> Result<&Market, Refusal> {
        let market = self.market(id).ok_or(Refusal::UnknownMarket)?;
        if market.status() == MarketStatus::Closed { Err(Refusal::MarketClosed) } else { Ok(market) }
    }

    /// The market must exist.
    fn listing_mut(&mut self, id: MarketId) -> &mut Listing {
        if self.sportsbook.listings.get(&id).is_none() {
            let outcome = self.market(id).expect("the caller has found it").outcome();
            self.sportsbook.listings.insert(id, Listing { outcome, ..Listing::default() });
        }
        self.sportsbook.listings.get_or_default(id)
    }

    pub(super) fn reserve_leg(&mut self, ctx: &mut ApplyContext<'_>, from: CellId, reservation: Reservation) {
        let Reservation { ticket, leg, .. } = reservation;
        let answer = self.try_reserve(ctx.stamp, from, reservation);
        self.send_to_book(ctx, from, answer.unwrap_or_else(|refusal| BookMessage::Declined { ticket, leg, refusal }));
    }

    fn try_reserve(&mut self, now: Stamp, from: CellId, reservation: Reservation) -> Result<BookMessage, Refusal> {
        let Reservation { ticket, leg, exposure, terms, good_until } = reservation;
        let market = self.market(exposure.market).ok_or(Refusal::UnknownMarket)?;
        if now > good_until {
            return Err(Refusal::Expired);
        }
        market.status().require_open()?;
        if market.epoch() != terms.epoch {
            return Err(Refusal::MarketChanged);
        }
        market.require_runner(exposure.runner)?;
        let listing = self.sportsbook.listings.get(&exposure.market).ok_or(Refusal::NotOffered)?;
        if listing.quote(now, market, exposure.runner).ok_or(Refusal::NotOffered)? < terms.price {
            return Err(Refusal::PriceChanged);
        }
        if let Some(each_way) = terms.each_way {
            let has_runner = |place: &Market| place.require_runner(exposure.runner).is_ok();
            if self.each_way_terms(listing) != Some(each_way)
                || !self.market(each_way.place_market).is_some_and(has_runner)
            {
                return Err(Refusal::EachWayNotOffered);
            }
        }
        let related = listing.related(market);

        let listing = self.listing_mut(exposure.market);
        listing.reserve(exposure)?;
        listing.subscribers.insert(from);
        let (deducted, risk_peak) = (listing.outcome.deducted, listing.risk_peak);
        if let Some(each_way) = terms.each_way {
            let place = self.listing_mut(each_way.place_market);
            place.subscribers.insert(from);
            place.risk_peak = place.risk_peak.max(risk_peak);
        }
        Ok(BookMessage::Reserved { ticket, leg, exposure, related, deducted })
    }

    pub(super) fn release_risk(&mut self, exposures: Vec<Exposure>) {
        for exposure in exposures {
            if let Some(listing) = self.sportsbook.listings.get_mut(&exposure.market) {
                listing.release(exposure);
            }
        }
    }

    /// Tells each subscribing cell of a removal, result or finalisation. Must follow every transition of a market.
    pub(in crate::domain::cell) fn publish_outcome(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId) {
        let Some((listing, market)) = self.sportsbook.listings.get(&id).zip(self.market(id)) else { return };
        let outcome = market.outcome();
        if outcome == listing.outcome {
            return;
        }
        let subscribers = listing.subscribers.clone();
        if outcome.is_final {
            self.sportsbook.listings.remove(&id);
        } else {
            let listing = self.listing_mut(id);
            if outcome.result.is_some() {
                listing.risks.clear();
            }
            listing.outcome = outcome.clone();
        }
        for cell in subscribers {
            self.send_to_book(ctx, cell, BookMessage::Outcome(id, outcome.clone()));
        }
    }

    /// The highest risk of tickets that has depended on the market.
    pub(in crate::domain::cell) fn ticket_risk_peak(&self, id: MarketId) -> Minor {
        self.sportsbook.listings.get(&id).map_or(Minor::ZERO, |listing| listing.risk_peak)
    }
}

/// A removed runner is accepted, since a feed may not know of the removal. It is never quoted.
fn require_runners(market: &Market, prices: &[(RunnerId, u32)]) -> Result<(), Refusal> {
    let is_unknown = |(runner, _): &(RunnerId, u32)| market.require_runner(*runner) == Err(Refusal::InvalidRunner);
    if prices.iter().any(is_unknown) { Err(Refusal::InvalidRunner) } else { Ok(()) }
}
