//! The requests and responses of the [sportsbook](crate::domain::sportsbook). The writes need format 11.

use serde::{Deserialize, Serialize};

use super::{
    Access, Bounds, Kind, Request, Response, Retry, RoutingKey, Spec,
    guards::{Guards, RISK, TRADER},
    spec::{Cost, HEAVY, ONE, act, bet, open_read, own_read, read, spec},
};
use crate::domain::{
    containers::paging::Paged,
    ordering::batch::BatchRefusal,
    sportsbook::{FeedOdds, HouseTerms, HouseTotals, OddsView, Offer, OfferView, Ticket, TicketRequest, Withheld},
    types::{AccountId, EventId, MarketId, Reference, Role, Roles, TicketId},
};

/// Tickets in a page that cost as much as one request.
const TICKETS_PER_REQUEST: usize = 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BookRequest {
    /// Returns [`BookResponse::Ticket`] or [`BookResponse::Refused`], after the longest bet delay of the legs.
    Place(TicketRequest),
    /// Returns [`BookResponse::Ticket`].
    Ticket {
        account: AccountId,
        ticket: TicketId,
    },
    /// Returns [`BookResponse::Tickets`], newest first: those that are final, or all other accepted ones.
    Tickets {
        account: AccountId,
        finalised: bool,
        before: Option<u64>,
        limit: u32,
    },
    /// This and the next return [`BookResponse::Odds`].
    Odds {
        market: MarketId,
    },
    SetOdds {
        market: MarketId,
        odds: FeedOdds,
    },
    /// This and the next return [`BookResponse::Offer`].
    Offer {
        market: MarketId,
    },
    /// `None` stops new legs. Accepted tickets stand.
    SetOffer {
        market: MarketId,
        offer: Option<Offer>,
    },
    /// This and the next return [`BookResponse::House`].
    House,
    SetTerms(HouseTerms),
    /// Returns [`BookResponse::AllOdds`]: the unsettled markets that have an offer, by ascending id.
    AllOdds {
        after: Option<MarketId>,
        limit: u32,
    },
    /// Returns [`BookResponse::Withheld`].
    Withheld {
        market: MarketId,
    },
    /// Prices several markets of an event, all or none. Returns [`BookResponse::AllOdds`] with those markets.
    SetMatchOdds {
        event: EventId,
        odds: Vec<(MarketId, FeedOdds)>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BookResponse {
    Ticket(Ticket),
    /// The whole ticket was refused. The index names the leg, if one is the cause.
    Refused(BatchRefusal),
    Tickets(Paged<Ticket, u64>),
    Odds(OddsView),
    Offer(OfferView),
    /// The totals are the sum over all cells.
    House(HouseTerms, HouseTotals),
    AllOdds(Paged<OddsView, MarketId>),
    /// Why the offer takes fewer bets than it names, if it does.
    Withheld(Option<Withheld>),
}

impl BookRequest {
    pub(super) fn spec(&self) -> Spec<'_> {
        use Access::Operator;
        use Bounds::{Rows, Unbounded};
        use Cost::Fixed;
        use Kind::{ReducesRisk, Write};
        use Retry::{Idempotent, Overwrites};
        use RoutingKey::{Account, Cluster, Event, Market};
        const HOUSE_READERS: Roles = Roles::of(&[Role::Trader, Role::Risk, Role::Auditor, Role::Odds]);
        // The market's leader asks a service key for `odds`.
        const FEEDS: Guards = Guards::act(Roles::of(&[Role::Trader, Role::Odds]));

        match *self {
            Self::Place(ref ticket @ TicketRequest { account, ref reference, .. }) => {
                bet(Account(account), account, reference, Fixed(ticket.legs.len()), Bounds::Ticket(ticket))
            }
            Self::Ticket { account, .. } => own_read(Account(account), account, HEAVY, Unbounded),
            Self::Tickets { account, limit, .. } => {
                own_read(Account(account), account, Fixed(limit as usize / TICKETS_PER_REQUEST), Rows(limit))
            }
            Self::Odds { market } => open_read(Market(market), ONE, Unbounded),
            Self::AllOdds { limit, .. } => open_read(Cluster, HEAVY, Rows(limit)),
            Self::SetOdds { market, ref odds } => act(Market(market), FEEDS, Write, Idempotent, Bounds::Odds(odds)),
            Self::SetMatchOdds { event, ref odds } => {
                spec(Event(event), Operator, FEEDS, Write, Idempotent, Fixed(odds.len()), Bounds::MatchOdds(odds))
            }
            Self::Offer { market } | Self::Withheld { market } => {
                read(Market(market), Operator, HOUSE_READERS, ONE, Unbounded)
            }
            Self::SetOffer { market, offer: None } => {
                act(Market(market), Guards::act(TRADER), ReducesRisk, Overwrites, Unbounded)
            }
            Self::SetOffer { market, offer: Some(ref offer) } => {
                act(Market(market), Guards::act(TRADER), Write, Overwrites, Bounds::Offer(offer))
            }
            Self::House => read(Cluster, Operator, HOUSE_READERS, HEAVY, Unbounded),
            Self::SetTerms(ref terms) => {
                spec(Cluster, Operator, Guards::act(RISK), Write, Overwrites, HEAVY, Bounds::Terms(terms))
            }
        }
    }

    pub(super) fn reference_mut(&mut self) -> Option<&mut Reference> {
        if let Self::Place(ticket) = self { Some(&mut ticket.reference) } else { None }
    }
}

impl From<BookRequest> for Request {
    fn from(request: BookRequest) -> Self {
        Self::Sportsbook(Box::new(request))
    }
}

impl From<BookResponse> for Response {
    fn from(response: BookResponse) -> Self {
        Self::Sportsbook(Box::new(response))
    }
}
