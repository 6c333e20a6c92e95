//! The market's side of the reference sportsbook: offers, prices, and a list of the reserved legs.

use std::collections::BTreeSet;

use stakehold_actors::domain::{
    listing::options::NonRunners,
    sportsbook::{
        Derivation, EachWay, Exposure, FeedOdds, LegQuestion, LegRisk, LegTerms, OddsSource, Offer, PricedLeg,
        Reservation, RunnerRisk,
    },
    types::{EventId, MarketId, MarketStatus, Minor, Reference, Refusal, RunnerId, Side, TicketId},
};
use stakehold_raft::CellId;

use super::{
    super::{
        cell::{Cell, MONEY_SAFEGUARDS, SAFEGUARDS},
        market::Market,
        rules::ticks,
    },
    Note, Standing,
    board::next_epoch,
    booking::exposures,
};

#[derive(Debug, Default)]
pub struct Listing {
    pub offer: Option<Offer>,
    pub feed: Option<FeedOdds>,
    pub reserved: Vec<(TicketId, Exposure)>,
    subscribers: BTreeSet<CellId>,
    /// The epoch for which the ceilings hold.
    pub epoch: u64,
    /// For the legs that have had standard terms: whether those were a handicap's.
    pub standard_legs: BTreeSet<bool>,
}

impl Cell {
    fn listing(&mut self, market: MarketId) -> &mut Listing {
        self.book.listings_touched.insert(market);
        self.book.listings.entry(market).or_default()
    }

    pub(super) fn offer(&self, market: MarketId) -> Option<&Offer> {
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
            let may_be_standard =
                self.format >= SAFEGUARDS && market.definition.winners == 1 && market.definition.complete;
            if let Some(terms) = offer.each_way.filter(|terms| !may_be_standard || terms.place_market.0 != 0) {
                let (win, place) = (&market.definition, self.markets.get(&terms.place_market).map(|m| &m.definition));
                place
                    .filter(|p| p.event == win.event && (1..p.winners).contains(&win.winners))
                    .ok_or(Refusal::InvalidPlaceMarket)?;
            }
        }
        let epoch = next_epoch(market);
        let is_raised = offer.is_some_and(|new| {
            self.offer(id)
                .is_none_or(|old| new.singles_limit > old.singles_limit || new.multiples_limit > old.multiples_limit)
        });
        let ends_feed = is_raised && self.format >= MONEY_SAFEGUARDS;
        let listing = self.listing(id);
        listing.feed.take_if(|_| ends_feed);
        (listing.offer, listing.epoch) = (offer.cloned(), epoch);
        if let Some(feed) = listing.feed.as_mut().filter(|_| !offer.is_some_and(is_fed)) {
            feed.prices.clear();
        }
        self.end_conflicts(&Vec::from_iter(offer.filter(|offer| !is_fed(offer)).map(|_| id)));
        Ok(())
    }

    /// All or none. With an event, the markets must be its own.
    pub(super) fn set_odds(&mut self, event: Option<EventId>, all: &[(MarketId, FeedOdds)]) -> Result<(), Refusal> {
        for (id, odds) in all {
            let is_own = |market: &&Market| event.is_none_or(|event| market.definition.event == event);
            let market = self.markets.get(id).filter(is_own).ok_or(Refusal::UnknownMarket).and(self.unsettled(*id))?;
            self.offer(*id).filter(|offer| is_fed(offer)).ok_or(Refusal::NoOddsFeed)?;
            odds.validate().map_err(|_| Refusal::InvalidOdds)?;
            has_runners(market, &odds.prices)?;
            if odds.epoch != market.epoch {
                return Err(Refusal::MarketChanged);
            }
        }
        let mut priced = Vec::new();
        for (id, odds) in all {
            if odds.sequence > self.feed(&self.markets[id]).map_or(0, |feed| feed.sequence) {
                self.listing(*id).feed = Some(odds.clone());
                priced.extend((self.markets[id].status == MarketStatus::Open).then_some(*id));
            }
        }
        self.end_conflicts(&priced);
        Ok(())
    }

    /// Without a test, only the first market that has new prices keeps any in its match.
    fn end_conflicts(&mut self, priced: &[MarketId]) {
        let ruled = priced.first().map(|id| self.ruled_markets(self.markets[id].definition.event)).unwrap_or_default();
        if let Some(first) = priced.iter().find(|id| ruled.contains(id) && self.format >= MONEY_SAFEGUARDS) {
            let conflicts =
                self.conflicts.take().unwrap_or_else(|| ruled.into_iter().filter(|id| id != first).collect());
            conflicts.into_iter().for_each(|id| self.end_prices(id));
        }
    }

    pub(in super::super) fn end_prices(&mut self, id: MarketId) {
        if self.book.listings.contains_key(&id) {
            let listing = self.listing(id);
            listing.feed.iter_mut().for_each(|feed| feed.valid_until = 0);
            listing.epoch = 0;
        }
    }

    /// The cells that have had a leg in the market.
    pub(in super::super) fn subscribers(&self, id: MarketId) -> BTreeSet<CellId> {
        self.book.listings.get(&id).map(|listing| listing.subscribers.clone()).unwrap_or_default()
    }

    pub(super) fn quote(&self, market: &Market, runner: RunnerId) -> Option<u32> {
        let is_quoted = || self.has_quotes(market) && !self.is_ruled_out(market, runner);
        match &self.offer(market.id).filter(|_| market.status == MarketStatus::Open && is_quoted())?.source {
            OddsSource::Feed => price(&self.feed(market).filter(|feed| self.stamp < feed.valid_until)?.prices, runner),
            OddsSource::Derived(derivation) => derived(market, runner, derivation),
        }
    }

    /// The quote, if the market would take the leg on these terms.
    fn check_leg(&self, leg: LegRisk, terms: PricedLeg, good_until: u64, is_multiple: bool) -> Result<u32, Refusal> {
        let market = self.markets.get(&leg.market).ok_or(Refusal::UnknownMarket)?;
        match market.status {
            _ if self.stamp > good_until => return Err(Refusal::Expired),
            MarketStatus::Inactive => return Err(Refusal::MarketNotOpen),
            MarketStatus::Suspended => return Err(Refusal::MarketSuspended),
            MarketStatus::Closed => return Err(Refusal::MarketClosed),
            MarketStatus::Open if market.epoch != terms.epoch => return Err(Refusal::MarketChanged),
            MarketStatus::Open => market.runs(leg.runner)?,
        }
        let quote = self.quote(market, leg.runner).ok_or(Refusal::NotOffered)?;
        if quote < terms.price {
            return Err(Refusal::PriceChanged);
        }
        if let Some(asked) = terms.each_way
            && (self.each_way(leg.market, is_multiple) != Some(asked)
                || self.markets[&asked.place_market].runs(leg.runner).is_err())
        {
            return Err(Refusal::EachWayNotOffered);
        }
        Ok(quote)
    }

    /// Reserves all or nothing.
    fn reserve(&mut self, ticket: TicketId, id: MarketId, exposures: Vec<Exposure>) -> Result<(), Refusal> {
        let offer = self.offer(id).ok_or(Refusal::NotOffered)?;
        for &Exposure { runner, is_single, risk, .. } in &exposures {
            let others = self.book.listings[&id].reserved.iter().map(|(_, other)| other);
            let others = others.filter(|other| (other.runner, other.is_single) == (runner, is_single));
            let limit = if is_single { offer.singles_limit } else { offer.multiples_limit };
            if others.map(|other| other.risk).sum::<Minor>() + risk > limit {
                return Err(Refusal::LiabilityLimit);
            }
        }
        self.listing(id).reserved.extend(exposures.into_iter().map(|exposure| (ticket, exposure)));
        Ok(())
    }

    /// Returns the market's related keys and its removed runners.
    fn subscribe(
        &mut self,
        from: CellId,
        id: MarketId,
        each_way: Option<EachWay>,
    ) -> (Vec<Reference>, Vec<(RunnerId, u32)>) {
        for market in [id].into_iter().chain(each_way.map(|terms| terms.place_market)) {
            self.listing(market).subscribers.insert(from);
        }
        let (market, mut related) = (&self.markets[&id], self.offer(id).map_or(vec![], |offer| offer.related.clone()));
        let event = format!("event-{}", market.definition.event.0);
        let replaces =
            |key: &Reference| self.format < SAFEGUARDS || format!("{key}-").starts_with(&format!("{event}-"));
        if !related.iter().any(replaces) {
            related.extend(Reference::new(&event));
        }
        (related, Standing::of(market).removed)
    }

    pub(super) fn reserve_leg(&mut self, from: CellId, reservation: Reservation) -> Result<Note, Refusal> {
        let Reservation { ticket, exposure, terms, good_until, .. } = reservation;
        let Exposure { market, runner, is_single, .. } = exposure;
        self.check_leg(LegRisk { market, runner, risk: RunnerRisk::default() }, terms, good_until, !is_single)?;
        if terms.each_way.is_some_and(|terms| terms.place_market == market) {
            return Err(Refusal::EachWayNotOffered);
        }
        self.reserve(ticket, market, vec![exposure])?;
        let (related, removed) = self.subscribe(from, market, terms.each_way);
        Ok(Note::Reserved { reservation, related, removed })
    }

    pub(super) fn answer(
        &mut self,
        from: CellId,
        ticket: TicketId,
        leg: u8,
        risk: LegRisk,
        question: LegQuestion,
    ) -> Result<Note, Refusal> {
        let (id, is_multiple) = (risk.market, risk.risk.multiples.0 > 0);
        match question {
            LegQuestion::Reserve { terms: priced, good_until } => {
                self.check_leg(risk, priced, good_until, is_multiple)?;
                self.reserve(ticket, id, exposures(risk).collect())?;
                let (related, removed) = self.subscribe(from, id, priced.each_way);
                let market = &self.markets[&id];
                let terms = LegTerms {
                    removals: removed.len() as u16,
                    runners: market.live.len() as u16,
                    may_shrink: market.non_runners != NonRunners::None,
                    is_handicap: self.offer(id).and_then(|offer| offer.each_way) == Some(EachWay::HANDICAP),
                    is_fed: self.offer(id).is_some_and(|offer| offer.source == OddsSource::Feed),
                    delay_ms: market.delay_ms(),
                    is_firm: market.is_firm(),
                };
                let is_standard = priced.each_way.is_some_and(|terms| terms.place_market == id);
                self.listing(id).standard_legs.extend(is_standard.then_some(terms.is_handicap));
                Ok(Note::Booked { ticket, leg, risk, related, terms, removed })
            }
            LegQuestion::Quote { terms, delay_ms } => {
                let quote = self.check_leg(risk, PricedLeg { price: 0, ..terms }, u64::MAX, is_multiple)?;
                if self.markets[&id].delay_ms() > delay_ms {
                    Err(Refusal::MarketChanged)
                } else {
                    Ok(Note::Quoted(ticket, leg, quote))
                }
            }
            LegQuestion::Raise => {
                self.unsettled(id)?;
                self.reserve(ticket, id, exposures(risk).collect()).map(|()| Note::Raised(ticket, leg, risk))
            }
        }
    }

    pub(super) fn release_risk(&mut self, legs: &[(TicketId, Exposure)]) {
        for &(ticket, leg) in legs {
            let reserved = &mut self.listing(leg.market).reserved;
            let own = reserved.extract_if(.., |(id, other)| (*id, other.is_single) == (ticket, leg.is_single));
            let risk = own.map(|(_, other)| other.risk).sum::<Minor>() - leg.risk;
            reserved.extend(risk.is_positive().then_some((ticket, Exposure { risk, ..leg })));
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
            self.send_note(cell, Note::Outcome(market, standing.clone(), self.format));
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
