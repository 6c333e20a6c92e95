//! Keeps the prices in a match's markets from adding up to a sure profit.

use stakehold_raft::machine::Stamp;

use crate::domain::{
    cell::{Cell, apply_context::ApplyContext},
    command::Command,
    matches::Scoreboard,
    sportsbook::{BookCommand, OddsSource, PriceSheet, PriceTest, Withheld, match_prices::Priced},
    types::{MarketId, MarketStatus, RunnerId, content::content},
};

type Prices<'a> = &'a [(RunnerId, u32)];
/// A match's score, and its markets' highest prices with the time at which each ends. The new ones come first.
type Offered<'a> = (Scoreboard, Vec<(MarketId, Prices<'a>, Stamp)>);

impl Cell {
    /// The highest prices that the command would put in force.
    pub(in crate::domain::cell) fn new_prices<'a>(&self, command: &'a BookCommand) -> Vec<(MarketId, Prices<'a>)> {
        if let BookCommand::SetOffer { market, offer: Some(offer) } = command
            && let OddsSource::Derived(derivation) = &offer.source
        {
            return Vec::from_iter(self.check_offer(*market, offer).ok().map(|()| (*market, &derivation.ceilings[..])));
        }
        let is_open = |id| self.market(id).is_some_and(|market| market.status() == MarketStatus::Open);
        let newer = command.odds().filter(|(id, odds)| self.are_newer(*id, odds) == Ok(true) && is_open(*id));
        newer.map(|(id, odds)| (id, &odds.prices[..])).collect()
    }

    /// Fed prices end when their market opens, and ceilings can wait for that.
    fn standing_prices(&self, id: MarketId) -> Option<(MarketId, Prices<'_>, Stamp)> {
        let (market, listing) = (self.unsettled_market(id).ok()?, self.sportsbook.listings.get(&id)?);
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
    fn offered_after<'a>(&'a self, command: &'a BookCommand) -> Option<Offered<'a>> {
        let mut new = self.new_prices(command);
        new.retain(|(id, _)| self.market(*id).is_some_and(|market| self.scored(market).is_some()));
        let first = self.market(new.first()?.0).filter(|_| self.rules.consistent_prices)?;
        let known = self.matches.get(&first.definition().event)?;
        let others = known.markets.iter().filter(|scored| new.iter().all(|(id, _)| *id != scored.market));
        let others = others.filter_map(|scored| self.standing_prices(scored.market));
        Some((known.board, new.iter().map(|&(id, prices)| (id, prices, Stamp::MAX)).chain(others).collect()))
    }

    fn offered_after_any<'a>(&'a self, command: &'a Command) -> Option<Offered<'a>> {
        match command.bare() {
            Command::Sportsbook(command) => self.offered_after(command),
            Command::Decide(decision) if decision.approves => self
                .offered_after_any(&self.approval(decision.approval).filter(|approval| approval.is_pending())?.command),
            _ => None,
        }
    }

    /// What must be [tested](Command::Tested) for the command, if it prices a match or approves such prices.
    pub fn price_sheet(&self, now: Stamp, command: &Command) -> Option<PriceSheet> {
        let offered = self.offered_after_any(command)?;
        let priced = |&(id, prices, _): &(MarketId, Prices<'_>, Stamp)| {
            let market = self.market(id)?;
            let is_out = self.ruled_out(market);
            let prices = prices.iter().copied().filter(|(runner, _)| !is_out(*runner)).collect();
            Some(Priced {
                id,
                rule: self.scored(market)?.rule.clone(),
                definition: market.definition().clone(),
                prices,
            })
        };
        let markets =
            offered.1.iter().filter(|(_, prices, until)| now < *until && !prices.is_empty()).filter_map(priced);
        Some(PriceSheet { state: content(&offered), board: offered.0, markets: markets.collect() })
    }

    pub(in crate::domain::cell) fn is_outdated(&self, test: &PriceTest, command: &Command) -> bool {
        self.offered_after_any(command).is_some_and(|offered| content(&offered) != test.state)
    }

    /// The markets whose prices must end if the command succeeds.
    pub(super) fn conflicts_of(&self, ctx: &mut ApplyContext<'_>, command: &BookCommand) -> Vec<MarketId> {
        let Some((_, offered)) = self.offered_after(command) else { return Vec::new() };
        ctx.mandate.conflicts.take().unwrap_or_else(|| offered[1..].iter().map(|(id, ..)| *id).collect())
    }

    /// Prices that are a sure profit by themselves are not quoted anyway, and keep that reason.
    pub(super) fn end_conflict(&mut self, now: Stamp, id: MarketId) {
        if self.withheld(now, id) != Some(Withheld::SureProfit) {
            self.end_prices(id);
        }
    }

    /// The feed's sequence stays, so older odds cannot come back.
    pub(in crate::domain::cell) fn end_prices(&mut self, id: MarketId) {
        if let Some(listing) = self.sportsbook.listings.get_mut(&id) {
            listing.feed.iter_mut().for_each(|feed| feed.valid_until = 0);
            listing.supplement.ceilings_epoch = 0;
        }
    }
}
