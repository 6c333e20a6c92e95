//! The market's side of the reference sportsbook: offers, prices, and a list of the reserved legs.

use std::collections::BTreeSet;

use stakehold_actors::domain::{
    sportsbook::{Derivation, EachWay, Exposure, FeedOdds, OddsSource, Offer, Reservation, TicketId},
    types::{MarketId, MarketStatus, Minor, Reference, Refusal, RunnerId, Side},
};
use stakehold_raft::CellId;

use super::{
    super::{cell::Cell, market::Market, rules::ticks},
    Note, Standing,
};

#[derive(Debug, Default)]
pub struct Listing {
    pub offer: Option<Offer>,
    pub feed: Option<FeedOdds>,
    pub reserved: Vec<(TicketId, Exposure)>,
    subscribers: BTreeSet<CellId>,
}

impl Cell {
    fn listing(&mut self, market: MarketId) -> &mut Listing {
        self.book.listings_touched.insert(market);
        self.book.listings.entry(market).or_default()
    }

    fn offer(&self, market: MarketId) -> Option<&Offer> {
        self.book.listings.get(&market)?.offer.as_ref()
    }

    /// The latest odds of the market's epoch.
    pub(super) fn feed(&self, market: &Market) -> Option<&FeedOdds> {
        self.book.listings.get(&market.id)?.feed.as_ref().filter(|feed| feed.epoch == market.epoch)
    }

    fn unsettled(&self, id: MarketId) -> Result<&Market, Refusal> {
        match self.markets.get(&id) {
            None => Err(Refusal::UnknownMarket),
            Some(market) if market.status == MarketStatus::Closed => Err(Refusal::MarketClosed),
            Some(market) => Ok(market),
        }
    }

    pub(super) fn set_offer(&mut self, id: MarketId, offer: Option<&Offer>) -> Result<(), Refusal> {
        let market = self.unsettled(id)?;
        if let Some(offer) = offer {
            offer.validate().map_err(|_| Refusal::InvalidDefinition)?;
            if let OddsSource::Derived(derivation) = &offer.source {
                has_runners(market, &derivation.ceilings)?;
            }
            if let Some(terms) = offer.each_way {
                let (win, place) = (&market.definition, self.markets.get(&terms.place_market).map(|m| &m.definition));
                place.filter(|p| p.event == win.event && p.winners > win.winners).ok_or(Refusal::InvalidPlaceMarket)?;
            }
        }
        let listing = self.listing(id);
        listing.offer = offer.cloned();
        if let Some(feed) = listing.feed.as_mut().filter(|_| !offer.is_some_and(is_fed)) {
            feed.prices.clear();
        }
        Ok(())
    }

    pub(super) fn set_odds(&mut self, id: MarketId, odds: &FeedOdds) -> Result<(), Refusal> {
        let market = self.unsettled(id)?;
        self.offer(id).filter(|offer| is_fed(offer)).ok_or(Refusal::NoOddsFeed)?;
        odds.validate().map_err(|_| Refusal::InvalidOdds)?;
        has_runners(market, &odds.prices)?;
        if odds.epoch != market.epoch {
            return Err(Refusal::MarketChanged);
        }
        if odds.sequence > self.feed(market).map_or(0, |feed| feed.sequence) {
            self.listing(id).feed = Some(odds.clone());
        }
        Ok(())
    }

    pub(super) fn quote(&self, market: &Market, runner: RunnerId) -> Option<u32> {
        match &self.offer(market.id).filter(|_| market.status == MarketStatus::Open)?.source {
            OddsSource::Feed => price(&self.feed(market).filter(|feed| self.stamp < feed.valid_until)?.prices, runner),
            OddsSource::Derived(derivation) => derived(market, runner, derivation),
        }
    }

    pub(super) fn each_way(&self, market: MarketId) -> Option<EachWay> {
        let terms = self.offer(market)?.each_way?;
        (self.markets[&terms.place_market].status == MarketStatus::Open).then_some(terms)
    }

    pub(super) fn reserve_leg(&mut self, from: CellId, reservation: Reservation) -> Result<Note, Refusal> {
        let Reservation { ticket, exposure, terms, good_until, .. } = reservation;
        let Exposure { market: id, runner, is_single, risk } = exposure;
        let market = self.markets.get(&id).ok_or(Refusal::UnknownMarket)?;
        match market.status {
            _ if self.stamp > good_until => return Err(Refusal::Expired),
            MarketStatus::Inactive => return Err(Refusal::MarketNotOpen),
            MarketStatus::Suspended => return Err(Refusal::MarketSuspended),
            MarketStatus::Closed => return Err(Refusal::MarketClosed),
            MarketStatus::Open if market.epoch != terms.epoch => return Err(Refusal::MarketChanged),
            MarketStatus::Open => market.runs(runner)?,
        }
        let (offer, quote) = self.offer(id).zip(self.quote(market, runner)).ok_or(Refusal::NotOffered)?;
        if quote < terms.price {
            return Err(Refusal::PriceChanged);
        }
        if let Some(asked) = terms.each_way
            && (self.each_way(id) != Some(asked) || self.markets[&asked.place_market].runs(runner).is_err())
        {
            return Err(Refusal::EachWayNotOffered);
        }
        let others = self.book.listings[&id].reserved.iter().map(|(_, other)| other);
        let others = others.filter(|other| (other.runner, other.is_single) == (runner, is_single));
        let limit = if is_single { offer.singles_limit } else { offer.multiples_limit };
        if others.map(|other| other.risk).sum::<Minor>() + risk > limit {
            return Err(Refusal::LiabilityLimit);
        }
        let mut related = offer.related.clone();
        if related.is_empty() {
            related.extend(Reference::new(&format!("event-{}", market.definition.event.0)));
        }
        let removed = Standing::of(market).removed;
        self.listing(id).reserved.push((ticket, exposure));
        for market in [id].into_iter().chain(terms.each_way.map(|terms| terms.place_market)) {
            self.listing(market).subscribers.insert(from);
        }
        Ok(Note::Reserved { reservation, related, removed })
    }

    pub(super) fn release_risk(&mut self, legs: &[(TicketId, Exposure)]) {
        for leg in legs {
            self.listing(leg.1.market).reserved.retain(|reserved| reserved != leg);
        }
    }

    /// A market's standing before an operator's command, if the sportsbook has to do with it.
    pub(in super::super) fn standing(&self, market: MarketId) -> Option<Standing> {
        self.book.listings.get(&market).and(self.markets.get(&market)).map(Standing::of)
    }

    /// Tells the subscribers if the standing has changed.
    pub(in super::super) fn publish(&mut self, market: MarketId, before: Option<Standing>) {
        let Some(standing) = self.standing(market).filter(|now| before.as_ref() != Some(now)) else { return };
        let listing = self.listing(market);
        let subscribers = listing.subscribers.clone();
        if standing.is_final {
            *listing = Listing::default();
        } else if standing.result.is_some() {
            listing.reserved.clear();
        }
        for cell in subscribers {
            self.send_note(cell, Note::Outcome(market, standing.clone()));
        }
    }
}

fn is_fed(offer: &Offer) -> bool {
    offer.source == OddsSource::Feed
}

fn has_runners(market: &Market, prices: &[(RunnerId, u32)]) -> Result<(), Refusal> {
    let is_defined = |(id, _): &(RunnerId, u32)| market.definition.runners.iter().any(|runner| runner.id == *id);
    if prices.iter().all(is_defined) { Ok(()) } else { Err(Refusal::InvalidRunner) }
}

fn price(prices: &[(RunnerId, u32)], runner: RunnerId) -> Option<u32> {
    prices.iter().find(|(id, _)| *id == runner).map(|(_, price)| *price)
}

fn derived(market: &Market, runner: RunnerId, derivation: &Derivation) -> Option<u32> {
    // The price of the resting order that completes the depth.
    let worst = |resting: Side| {
        let orders = market.open.get(&runner)?.iter().map(|at| &market.orders[*at]);
        let mut orders: Vec<_> = orders.filter(|order| order.side == resting && order.sp.is_none()).collect();
        orders.sort_by_key(|order| order.priority());
        let mut missing = derivation.depth.0;
        orders.into_iter().find_map(|order| {
            missing -= order.remaining();
            (missing <= 0).then_some(order.price)
        })
    };
    let (to_back, to_lay) = (worst(Side::Lay)?, worst(Side::Back)?);
    let spread = ticks().filter(|tick| (to_back.min(to_lay)..to_back.max(to_lay)).contains(tick)).count();
    let quote = 100 + (to_back - 100) * (10_000 - derivation.margin_bp) / 10_000;
    let quote = quote.min(price(&derivation.ceilings, runner)?);
    (spread <= derivation.max_spread.into() && quote > 100).then_some(quote)
}
