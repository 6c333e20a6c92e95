//! Reads of the sportsbook.

use stakehold_raft::machine::Stamp;

use crate::domain::{
    cell::Cell,
    containers::paging::Paged,
    ordering::batch::BatchRefusal,
    sportsbook::{
        EachWay, HouseTerms, HouseTotals, OddsView, OfferView, Ticket, TicketId, TicketSearch, listing::Listing,
    },
    types::{AccountId, MarketId, MarketStatus},
};

impl Cell {
    /// A market's fixed odds, or `None` for an unknown market. One without an offer has no prices.
    pub fn odds(&self, now: Stamp, id: MarketId) -> Option<OddsView> {
        let (market, listing) = (self.market(id)?, self.sportsbook.listings.get(&id));
        let runners = market.definition().runners.iter().map(|runner| runner.id);
        let (live, removed): (Vec<_>, _) = runners.partition(|runner| market.require_runner(*runner).is_ok());
        let quote = |runner| (runner, listing.and_then(|listing| listing.quote(now, market, runner)));
        Some(OddsView {
            market: id,
            status: market.status(),
            epoch: market.epoch(),
            sequence: listing.and_then(|listing| listing.current_feed(market)).map_or(0, |feed| feed.sequence),
            bet_delay_ms: market.bet_delay_ms(),
            each_way: listing.and_then(|listing| self.each_way_terms(listing)),
            quotes: live.into_iter().map(quote).collect(),
            removed,
        })
    }

    /// The odds of the unsettled markets that have an offer, by ascending id.
    pub fn offered_odds(&self, now: Stamp, after: Option<MarketId>, limit: u32) -> Paged<OddsView, MarketId> {
        let listings = self.sportsbook.listings.after(after);
        let offered = listings.filter(|(_, listing)| listing.offer.is_some() && listing.outcome.result.is_none());
        Paged::scan(offered.map(|(id, _)| *id), limit, |id| self.odds(now, id))
    }

    /// Each-way terms apply only while the place market is open.
    pub(super) fn each_way_terms(&self, listing: &Listing) -> Option<EachWay> {
        let terms = listing.offer.as_ref()?.each_way?;
        (self.market(terms.place_market)?.status() == MarketStatus::Open).then_some(terms)
    }

    /// `None` for an unknown market.
    pub fn offer(&self, market: MarketId) -> Option<OfferView> {
        self.market(market)?;
        let Listing { offer, risks, .. } = self.sportsbook.listings.get(&market).cloned().unwrap_or_default();
        Some(OfferView { market, offer, risks: risks.into_iter().collect() })
    }

    pub fn house_terms(&self) -> HouseTerms {
        self.sportsbook.house.terms
    }

    pub fn house_totals(&self) -> HouseTotals {
        self.sportsbook.house.totals
    }

    /// The same at an audit's cut.
    pub fn house_totals_at(&self, audit: u64) -> HouseTotals {
        self.sportsbook.house.at_cuts.get(&audit).copied().unwrap_or_default()
    }

    /// A ticket that is not final, or the reason of a recent refusal.
    pub fn ticket(&self, id: TicketId) -> Option<Result<&Ticket, BatchRefusal>> {
        self.sportsbook.tickets.live.get(&id).map(|live| live.refusal.map_or(Ok(&live.ticket), Err))
    }

    /// The account's accepted tickets that are not final, newest first. The cursor is a ticket's id.
    pub fn tickets(&self, account: AccountId, before: Option<u64>, limit: u32) -> Paged<Ticket, u64> {
        let tickets = &self.sportsbook.tickets;
        let ids = tickets.holders.get(&account).into_iter().flat_map(|holder| holder.live.values());
        let mut ids: Vec<u64> = ids.map(|id| id.0).filter(|id| before.is_none_or(|before| *id < before)).collect();
        ids.sort_unstable();
        let accepted = |id| tickets.live.get(&TicketId(id)).filter(|live| live.is_accepted());
        Paged::scan(ids.into_iter().rev(), limit, |id| accepted(id).map(|live| live.ticket.clone()))
    }

    /// Starts a page of the account's final tickets, latest first. `None` if it has never had a ticket.
    pub fn final_tickets(&self, account: AccountId, before: Option<u64>, limit: u32) -> Option<TicketSearch> {
        Some(self.sportsbook.tickets.holders.get(&account)?.filed.page(before, limit))
    }

    /// As [`Cell::final_tickets`], for one ticket.
    pub fn final_ticket(&self, account: AccountId, id: TicketId) -> Option<TicketSearch> {
        Some(self.sportsbook.tickets.holders.get(&account)?.filed.find(id))
    }
}
