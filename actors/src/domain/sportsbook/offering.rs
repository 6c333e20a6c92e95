//! The market's side of the sportsbook: offers, odds and outcomes.

use std::sync::Arc;

use super::{BookMessage, FeedOdds, Host, OddsSource, Offer, Sportsbook, listing::Listing, standard_terms};
use crate::domain::{
    base::Base,
    market::Market,
    types::{EventId, MarketId, MarketResult, Minor, Refusal, RunnerId},
};

impl Sportsbook {
    pub(super) fn set_offer(&mut self, base: &Base, id: MarketId, offer: Option<Offer>) -> Result<(), Refusal> {
        let market = base.markets.unsettled_market(id)?;
        offer.iter().try_for_each(|offer| check_offer(base, id, offer))?;
        let epoch = base.rules.book_safeguards.then_some(market.trading_epoch());
        let is_raised =
            offer.as_ref().is_some_and(|new| self.offer_in(id).is_none_or(|old| new.raises_a_limit_of(old)));
        let ends_feed = is_raised && base.rules.bounded_acts;
        let listing = self.listing_mut(base, id);
        listing.supplement.ceilings_epoch = epoch.unwrap_or_default();
        // The approver of a limit does not see the prices that were given under a smaller one.
        listing.feed.take_if(|_| ends_feed);
        // Prices from before a pause or another source must not come back.
        if offer.as_ref().is_none_or(|offer| offer.source != OddsSource::Feed) {
            listing.feed.iter_mut().for_each(|feed| feed.prices.clear());
        }
        listing.offer = offer;
        Ok(())
    }

    pub(crate) fn offer_in(&self, id: MarketId) -> Option<&Offer> {
        self.listings.get(&id)?.offer.as_ref()
    }

    /// Whether the odds would replace the market's, or be ignored.
    pub(super) fn are_newer(&self, base: &Base, id: MarketId, odds: &FeedOdds) -> Result<bool, Refusal> {
        let market = base.markets.unsettled_market(id)?;
        let has_feed =
            |listing: &&Listing| listing.offer.as_ref().is_some_and(|offer| offer.source == OddsSource::Feed);
        let listing = self.listings.get(&id).filter(has_feed).ok_or(Refusal::NoOddsFeed)?;
        odds.validate().map_err(|_| Refusal::InvalidOdds)?;
        require_runners(market, &odds.prices)?;
        if odds.epoch != market.epoch() {
            return Err(Refusal::MarketChanged);
        }
        Ok(listing.current_feed(market).is_none_or(|latest| odds.sequence > latest.sequence))
    }

    pub(super) fn set_odds(&mut self, base: &Base, id: MarketId, odds: FeedOdds) -> Result<(), Refusal> {
        if self.are_newer(base, id, &odds)? {
            self.listing_mut(base, id).feed = Some(odds);
        }
        Ok(())
    }

    pub(super) fn set_match_odds(
        &mut self,
        base: &Base,
        event: EventId,
        odds: Vec<(MarketId, FeedOdds)>,
    ) -> Result<(), Refusal> {
        if !base.rules.consistent_prices {
            return Err(Refusal::WrongState);
        }
        FeedOdds::validate_all(&odds).map_err(|_| Refusal::InvalidOdds)?;
        for (id, odds) in &odds {
            base.markets.get(*id).filter(|market| market.definition().event == event).ok_or(Refusal::UnknownMarket)?;
            self.are_newer(base, *id, odds)?;
        }
        odds.into_iter().try_for_each(|(id, odds)| self.set_odds(base, id, odds))
    }

    /// Checks that a result decides the place part of every leg on standard terms.
    pub(crate) fn check_finishing_order(
        &self,
        base: &Base,
        id: MarketId,
        result: &MarketResult,
    ) -> Result<(), Refusal> {
        let named = match result {
            MarketResult::Void | MarketResult::Score(_) => return Ok(()),
            MarketResult::Fractions(_) => 1,
            MarketResult::FinishingOrder(_) if !base.rules.market_safeguards => {
                return Err(Refusal::InvalidResult);
            }
            MarketResult::FinishingOrder(order) if order.last().is_some_and(Vec::is_empty) => return Ok(()),
            MarketResult::FinishingOrder(order) => order.iter().map(Vec::len).sum(),
        };
        let is_handicap = self.listings.get(&id).and_then(|listing| listing.supplement.standard_terms);
        let Some((market, is_handicap)) = base.markets.get(id).zip(is_handicap) else { return Ok(()) };
        let (places, _) = standard_terms(market.live_runners().count(), is_handicap);
        if named < places { Err(Refusal::FinishingOrderRequired) } else { Ok(()) }
    }

    /// The market must exist.
    pub(crate) fn listing_mut(&mut self, base: &Base, id: MarketId) -> &mut Listing {
        if self.listings.get(&id).is_none() {
            let outcome = base.markets.get(id).expect("the caller has found it").outcome();
            self.listings.insert(id, Listing { outcome, ..Listing::default() });
        }
        self.listings.get_or_default(id)
    }

    /// Tells each subscribing cell of a removal, result or finalisation. Must follow every transition of a market.
    pub(crate) fn publish_outcome(&mut self, turn: &mut impl Host, id: MarketId) {
        let Some((listing, market)) = self.listings.get(&id).zip(turn.markets.get(id)) else { return };
        if market.outcome() != listing.outcome || market.race().order != listing.supplement.order {
            self.send_outcome(turn, id);
        }
    }

    pub(crate) fn send_outcome(&mut self, turn: &mut impl Host, id: MarketId) {
        let Some((listing, market)) = self.listings.get(&id).zip(turn.markets.get(id)) else { return };
        let (outcome, race) = (market.outcome(), market.race());
        let subscribers = listing.subscribers.clone();
        if outcome.is_final {
            self.listings.remove(&id);
            Arc::make_mut(&mut self.ticket_stakes).remove(&id);
        } else {
            let listing = self.listing_mut(turn, id);
            if outcome.result.is_some() {
                listing.risks.clear();
            }
            (listing.outcome, listing.supplement.order) = (outcome.clone(), race.order.clone());
        }
        let message = if turn.rules.book_safeguards {
            BookMessage::OutcomeWith(id, outcome, race)
        } else {
            BookMessage::Outcome(id, outcome)
        };
        for cell in subscribers {
            self.send_to_book(turn, cell, message.clone());
        }
    }

    /// The highest risk of tickets that has depended on the market.
    pub(crate) fn ticket_risk_peak(&self, id: MarketId) -> Minor {
        self.listings.get(&id).map_or(Minor::ZERO, |listing| listing.risk_peak)
    }
}

pub(super) fn check_offer(base: &Base, id: MarketId, offer: &Offer) -> Result<(), Refusal> {
    let market = base.markets.unsettled_market(id)?;
    offer.validate().map_err(|_| Refusal::InvalidDefinition)?;
    if let OddsSource::Derived(derivation) = &offer.source {
        require_runners(market, &derivation.ceilings)?;
    }
    let is_race = market.definition().winners == 1 && market.definition().complete;
    let has_places = is_race && base.rules.book_safeguards;
    if let Some(terms) = offer.each_way.filter(|terms| !(terms.is_standard() && has_places)) {
        let fits = |place: &Market| {
            let (win, place) = (market.definition(), place.definition());
            place.event == win.event && place.winners > win.winners && !win.has_lines()
        };
        base.markets.get(terms.place_market).filter(|place| fits(place)).ok_or(Refusal::InvalidPlaceMarket)?;
    }
    Ok(())
}

/// A removed runner is accepted, since a feed may not know of the removal. It is never quoted.
fn require_runners(market: &Market, prices: &[(RunnerId, u32)]) -> Result<(), Refusal> {
    let is_unknown = |(runner, _): &(RunnerId, u32)| market.require_runner(*runner) == Err(Refusal::InvalidRunner);
    if prices.iter().any(is_unknown) { Err(Refusal::InvalidRunner) } else { Ok(()) }
}
