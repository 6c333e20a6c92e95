//! Reads of the sportsbook.

use stakehold_raft::machine::Stamp;

use super::{
    HouseTerms, HouseTotals, OddsView, OfferView, Sportsbook, Ticket, TicketSearch, Withheld, board::Board,
    booking::Stage, listing::Listing,
};
use crate::domain::{
    base::Base,
    containers::paging::Paged,
    market::Market,
    ordering::batch::BatchRefusal,
    types::{AccountId, MarketId, MarketStatus, RunnerId, TicketId},
};

impl Sportsbook {
    pub(crate) fn odds(&self, base: &Base, now: Stamp, id: MarketId) -> Option<OddsView> {
        let (market, listing) = (base.markets.get(id)?, self.listings.get(&id));
        let runners = market.definition().runners.iter().map(|runner| runner.id);
        let (live, removed): (Vec<_>, _) = runners.partition(|runner| market.require_runner(*runner).is_ok());
        let board = listing.map(|listing| self.board(base, now, listing, market));
        let quoting = listing.filter(|_| board.is_some_and(|board| board.has_quotes));
        let quote = |runner| (runner, quoting.and_then(|listing| quote(base, now, listing, market, runner)));
        Some(OddsView {
            market: id,
            status: market.status(),
            epoch: market.epoch(),
            sequence: listing.and_then(|listing| listing.current_feed(market)).map_or(0, |feed| feed.sequence),
            bet_delay_ms: market.bet_delay_ms(),
            each_way: board.and_then(|board| board.each_way),
            quotes: live.into_iter().map(quote).collect(),
            removed,
        })
    }

    pub(crate) fn offered_odds(
        &self,
        base: &Base,
        now: Stamp,
        after: Option<MarketId>,
        limit: u32,
    ) -> Paged<OddsView, MarketId> {
        let listings = self.listings.after(after);
        let offered = listings.filter(|(_, listing)| listing.offer.is_some() && listing.outcome.result.is_none());
        Paged::scan(offered.map(|(id, _)| *id), limit, |id| self.odds(base, now, id))
    }

    pub(super) fn board(&self, base: &Base, now: Stamp, listing: &Listing, market: &Market) -> Board {
        let terms = listing.offer.as_ref().and_then(|offer| offer.each_way);
        let place = terms.and_then(|terms| base.markets.get(terms.place_market));
        if base.rules.book_safeguards {
            let ids = base.markets.by_event.get(&market.definition().event).into_iter().flatten();
            return listing.board(
                now,
                market,
                place,
                ids.filter_map(|id| self.listings.get(id).zip(base.markets.get(*id))),
                base.matches.ruled_out(market),
            );
        }
        let each_way = terms.filter(|_| place.is_some_and(|place| place.status() == MarketStatus::Open));
        Board { has_quotes: true, each_way, withheld: None }
    }

    pub(crate) fn withheld(&self, base: &Base, now: Stamp, id: MarketId) -> Option<Withheld> {
        self.board(base, now, self.listings.get(&id)?, base.markets.unsettled_market(id).ok()?).withheld
    }

    pub(crate) fn withheld_offers(&self, base: &Base, now: Stamp) -> u64 {
        let is_open = |id| base.markets.get(id).is_some_and(|market| market.status() == MarketStatus::Open);
        self.listings.iter().filter(|(id, _)| is_open(**id) && self.withheld(base, now, **id).is_some()).count() as u64
    }

    /// Whether a waiting ticket is past the reservation that comes before its bet delay.
    pub(crate) fn is_in_delay(&self, id: TicketId) -> bool {
        let booking = self.tickets.live.get(&id).and_then(|live| live.booking.as_ref());
        booking.is_none_or(|booking| booking.stage != Stage::Reserving)
    }

    pub(crate) fn offer(&self, base: &Base, market: MarketId) -> Option<OfferView> {
        base.markets.get(market)?;
        let Listing { offer, risks, .. } = self.listings.get(&market).cloned().unwrap_or_default();
        Some(OfferView { market, offer, risks: risks.into_iter().collect() })
    }

    pub fn house_terms(&self) -> HouseTerms {
        self.house.terms
    }

    pub fn house_totals(&self) -> HouseTotals {
        self.house.totals
    }

    /// The same at an audit's cut.
    pub fn house_totals_at(&self, audit: u64) -> HouseTotals {
        self.house.at_cuts.get(&audit).copied().unwrap_or_default()
    }

    /// A ticket that is not final, or the reason of a recent refusal.
    pub fn ticket(&self, id: TicketId) -> Option<Result<&Ticket, BatchRefusal>> {
        self.tickets.live.get(&id).map(|live| live.refusal.map_or(Ok(&live.ticket), Err))
    }

    /// The account's accepted tickets that are not final, newest first. The cursor is a ticket's id.
    pub fn tickets(&self, account: AccountId, before: Option<u64>, limit: u32) -> Paged<Ticket, u64> {
        let tickets = &self.tickets;
        let ids = tickets.holders.get(&account).into_iter().flat_map(|holder| holder.live.values());
        let mut ids: Vec<u64> = ids.map(|id| id.0).filter(|id| before.is_none_or(|before| *id < before)).collect();
        ids.sort_unstable();
        let accepted = |id| tickets.live.get(&TicketId(id)).filter(|live| live.is_accepted());
        Paged::scan(ids.into_iter().rev(), limit, |id| accepted(id).map(|live| live.ticket.clone()))
    }

    /// Starts a page of the account's final tickets, latest first. `None` if it has never had a ticket.
    pub fn final_tickets(&self, account: AccountId, before: Option<u64>, limit: u32) -> Option<TicketSearch> {
        Some(self.tickets.holders.get(&account)?.filed.page(before, limit))
    }

    /// As [`Self::final_tickets`], for one ticket.
    pub fn final_ticket(&self, account: AccountId, id: TicketId) -> Option<TicketSearch> {
        Some(self.tickets.holders.get(&account)?.filed.find(id))
    }

    /// Whether a matched bet or a ticket depends on the market.
    pub(crate) fn has_stakes(&self, market: &Market) -> bool {
        let listing = self.listings.get(&market.id());
        listing.is_some_and(|listing| !listing.subscribers.is_empty()) || market.at_stake().is_positive()
    }
}

/// The runner's price, if the market's [`Board`] has quotes.
pub(super) fn quote(base: &Base, now: Stamp, listing: &Listing, market: &Market, runner: RunnerId) -> Option<u32> {
    listing.quote(now, market, runner).filter(|_| !base.matches.ruled_out(market)(runner))
}
