//! Reads of the sportsbook.

use stakehold_raft::machine::Stamp;

use crate::domain::{
    cell::Cell,
    containers::paging::Paged,
    market::Market,
    ordering::batch::BatchRefusal,
    sportsbook::{
        HouseTerms, HouseTotals, OddsView, OfferView, Ticket, TicketSearch, Withheld, board::Board, booking::Stage,
        listing::Listing,
    },
    types::{AccountId, MarketId, MarketStatus, RunnerId, TicketId},
};

impl Cell {
    /// A market's fixed odds, or `None` for an unknown market. One without an offer has no prices.
    pub fn odds(&self, now: Stamp, id: MarketId) -> Option<OddsView> {
        let (market, listing) = (self.market(id)?, self.sportsbook.listings.get(&id));
        let runners = market.definition().runners.iter().map(|runner| runner.id);
        let (live, removed): (Vec<_>, _) = runners.partition(|runner| market.require_runner(*runner).is_ok());
        let board = listing.map(|listing| self.board(now, listing, market));
        let quoting = listing.filter(|_| board.is_some_and(|board| board.has_quotes));
        let quote = |runner| (runner, quoting.and_then(|listing| self.quote(now, listing, market, runner)));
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

    /// The odds of the unsettled markets that have an offer, by ascending id.
    pub fn offered_odds(&self, now: Stamp, after: Option<MarketId>, limit: u32) -> Paged<OddsView, MarketId> {
        let listings = self.sportsbook.listings.after(after);
        let offered = listings.filter(|(_, listing)| listing.offer.is_some() && listing.outcome.result.is_none());
        Paged::scan(offered.map(|(id, _)| *id), limit, |id| self.odds(now, id))
    }

    /// The runner's price, if the market's [`Board`] has quotes.
    pub(super) fn quote(&self, now: Stamp, listing: &Listing, market: &Market, runner: RunnerId) -> Option<u32> {
        listing.quote(now, market, runner).filter(|_| !self.ruled_out(market)(runner))
    }

    pub(super) fn board(&self, now: Stamp, listing: &Listing, market: &Market) -> Board {
        let terms = listing.offer.as_ref().and_then(|offer| offer.each_way);
        let place = terms.and_then(|terms| self.market(terms.place_market));
        if self.rules.book_safeguards {
            let ids = self.head.events.get(&market.definition().event).into_iter().flatten();
            return listing.board(
                now,
                market,
                place,
                ids.filter_map(|id| self.sportsbook.listings.get(id).zip(self.market(*id))),
                self.ruled_out(market),
            );
        }
        let each_way = terms.filter(|_| place.is_some_and(|place| place.status() == MarketStatus::Open));
        Board { has_quotes: true, each_way, withheld: None }
    }

    /// Why the market's offer takes fewer bets than it names, if it does.
    pub fn withheld(&self, now: Stamp, id: MarketId) -> Option<Withheld> {
        self.board(now, self.sportsbook.listings.get(&id)?, self.unsettled_market(id).ok()?).withheld
    }

    /// The number of open markets of which that is so.
    pub(crate) fn withheld_offers(&self, now: Stamp) -> u64 {
        let is_open = |id| self.market(id).is_some_and(|market| market.status() == MarketStatus::Open);
        self.sportsbook.listings.iter().filter(|(id, _)| is_open(**id) && self.withheld(now, **id).is_some()).count()
            as u64
    }

    /// Whether a waiting ticket is past the reservation that comes before its bet delay.
    pub(crate) fn is_in_delay(&self, id: TicketId) -> bool {
        let booking = self.sportsbook.tickets.live.get(&id).and_then(|live| live.booking.as_ref());
        booking.is_none_or(|booking| booking.stage != Stage::Reserving)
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
