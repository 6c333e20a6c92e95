//! Keeps the prices in a match's markets from adding up to a sure profit.

use stakehold_raft::machine::Stamp;

use super::{
    BookCommand, Host, OddsSource, PriceSheet, PriceTest, Sportsbook, Withheld, match_prices::Priced,
    offering::check_offer,
};
use crate::domain::{
    base::Base,
    matches::Scoreboard,
    types::{MarketId, MarketStatus, RunnerId, content::content},
};

type Prices<'a> = &'a [(RunnerId, u32)];
/// A match's score, and its markets' highest prices with the time at which each ends. The new ones come first.
type Offered<'a> = (Scoreboard, Vec<(MarketId, Prices<'a>, Stamp)>);

impl Sportsbook {
    /// The highest prices that the command would put in force.
    pub(crate) fn new_prices<'a>(&self, base: &Base, command: &'a BookCommand) -> Vec<(MarketId, Prices<'a>)> {
        if let BookCommand::SetOffer { market, offer: Some(offer) } = command
            && let OddsSource::Derived(derivation) = &offer.source
        {
            return Vec::from_iter(
                check_offer(base, *market, offer).ok().map(|()| (*market, &derivation.ceilings[..])),
            );
        }
        let is_open = |id| base.markets.get(id).is_some_and(|market| market.status() == MarketStatus::Open);
        let newer = command.odds().filter(|(id, odds)| self.are_newer(base, *id, odds) == Ok(true) && is_open(*id));
        newer.map(|(id, odds)| (id, &odds.prices[..])).collect()
    }

    /// Fed prices end when their market opens, and ceilings can wait for that.
    fn standing_prices(&self, base: &Base, id: MarketId) -> Option<(MarketId, Prices<'_>, Stamp)> {
        let (market, listing) = (base.markets.unsettled_market(id).ok()?, self.listings.get(&id)?);
        match &listing.offer.as_ref()?.source {
            OddsSource::Feed => {
                let feed = listing.current_feed(market).filter(|_| market.status() == MarketStatus::Open)?;
                Some((id, &feed.prices, feed.valid_until))
            }
            OddsSource::Derived(derivation) => (listing.supplement.ceilings_epoch == market.trading_epoch())
                .then_some((id, &derivation.ceilings, Stamp::MAX)),
        }
    }

    /// `None` unless the command prices a market that has a rule.
    fn offered_after<'a>(&'a self, base: &Base, command: &'a BookCommand) -> Option<Offered<'a>> {
        let mut new = self.new_prices(base, command);
        new.retain(|(id, _)| base.markets.get(*id).is_some_and(|market| base.matches.scored(market).is_some()));
        let first = base.markets.get(new.first()?.0).filter(|_| base.rules.consistent_prices)?;
        let known = base.matches.known.get(&first.definition().event)?;
        let others = known.markets.iter().filter(|scored| new.iter().all(|(id, _)| *id != scored.market));
        let others = others.filter_map(|scored| self.standing_prices(base, scored.market));
        Some((known.board, new.iter().map(|&(id, prices)| (id, prices, Stamp::MAX)).chain(others).collect()))
    }

    /// What must be tested for the command, if it prices a match.
    pub(crate) fn price_sheet(&self, base: &Base, now: Stamp, command: &BookCommand) -> Option<PriceSheet> {
        let offered = self.offered_after(base, command)?;
        let priced = |&(id, prices, _): &(MarketId, Prices<'_>, Stamp)| {
            let market = base.markets.get(id)?;
            let is_out = base.matches.ruled_out(market);
            let prices = prices.iter().copied().filter(|(runner, _)| !is_out(*runner)).collect();
            Some(Priced {
                id,
                rule: base.matches.scored(market)?.rule.clone(),
                definition: market.definition().clone(),
                prices,
            })
        };
        let markets =
            offered.1.iter().filter(|(_, prices, until)| now < *until && !prices.is_empty()).filter_map(priced);
        Some(PriceSheet { state: content(&offered), board: offered.0, markets: markets.collect() })
    }

    pub(crate) fn is_outdated(&self, base: &Base, test: &PriceTest, command: &BookCommand) -> bool {
        self.offered_after(base, command).is_some_and(|offered| content(&offered) != test.state)
    }

    /// The markets whose prices must end if the command succeeds.
    pub(super) fn conflicts_of(&self, turn: &mut impl Host, command: &BookCommand) -> Vec<MarketId> {
        let Some((_, offered)) = self.offered_after(turn, command) else { return Vec::new() };
        turn.mandate().conflicts.clone().unwrap_or_else(|| offered[1..].iter().map(|(id, ..)| *id).collect())
    }

    /// Prices that are a sure profit by themselves are not quoted anyway, and keep that reason.
    pub(super) fn end_conflict(&mut self, base: &Base, now: Stamp, id: MarketId) {
        if self.withheld(base, now, id) != Some(Withheld::SureProfit) {
            self.end_prices(id);
        }
    }

    /// The feed's sequence stays, so older odds cannot come back.
    pub(crate) fn end_prices(&mut self, id: MarketId) {
        if let Some(listing) = self.listings.get_mut(&id) {
            listing.feed.iter_mut().for_each(|feed| feed.valid_until = 0);
            listing.supplement.ceilings_epoch = 0;
        }
    }
}
