//! The requests and responses of the [sportsbook](crate::domain::sportsbook). The writes need format 11.

use serde::{Deserialize, Serialize};

use super::{Access, Kind, Request, Response, Retry, RoutingKey, spec::HEAVY_COST};
use crate::domain::{
    containers::paging::{Paged, ROWS_MAX},
    ordering::batch::BatchRefusal,
    sportsbook::{FeedOdds, HouseTerms, HouseTotals, OddsView, Offer, OfferView, Ticket, TicketRequest, Withheld},
    types::{
        AccountId, EventId, MarketId, Reference, TicketId,
        validation::{InvalidField, within},
    },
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
    /// The parts of [`Request::spec`].
    pub(super) fn properties(&self) -> (RoutingKey, Access, Kind, Retry, Option<&Reference>, usize) {
        use Access::{AnyAccount, Operator, Owner};
        use Kind::{Bet, Read, ReducesRisk, Write};
        use Retry::{Idempotent, Overwrites};
        use RoutingKey::{Account, Cluster, Event, Market};

        match *self {
            Self::Place(TicketRequest { account, ref reference, ref legs, .. }) => {
                (Account(account), Owner(account), Bet, Idempotent, Some(reference), legs.len())
            }
            Self::Ticket { account, .. } => (Account(account), Owner(account), Read, Idempotent, None, HEAVY_COST),
            Self::Tickets { account, limit, .. } => {
                (Account(account), Owner(account), Read, Idempotent, None, limit as usize / TICKETS_PER_REQUEST)
            }
            Self::Odds { market } => (Market(market), AnyAccount, Read, Idempotent, None, 1),
            Self::SetOdds { market, .. } => (Market(market), Operator, Write, Idempotent, None, 1),
            Self::SetMatchOdds { event, ref odds } => (Event(event), Operator, Write, Idempotent, None, odds.len()),
            Self::Offer { market } | Self::Withheld { market } => (Market(market), Operator, Read, Idempotent, None, 1),
            Self::SetOffer { market, offer: None } => (Market(market), Operator, ReducesRisk, Overwrites, None, 1),
            Self::SetOffer { market, .. } => (Market(market), Operator, Write, Overwrites, None, 1),
            Self::House => (Cluster, Operator, Read, Idempotent, None, HEAVY_COST),
            Self::SetTerms(_) => (Cluster, Operator, Write, Overwrites, None, HEAVY_COST),
            Self::AllOdds { .. } => (Cluster, AnyAccount, Read, Idempotent, None, HEAVY_COST),
        }
    }

    pub(super) fn reference_mut(&mut self) -> Option<&mut Reference> {
        if let Self::Place(ticket) = self { Some(&mut ticket.reference) } else { None }
    }

    pub(super) fn validate(&self) -> Result<(), InvalidField> {
        match self {
            Self::Place(ticket) => ticket.validate(),
            Self::Tickets { limit, .. } | Self::AllOdds { limit, .. } => within("limit", *limit, 1..=ROWS_MAX),
            Self::SetOdds { odds, .. } => odds.validate(),
            Self::SetMatchOdds { odds, .. } => FeedOdds::validate_all(odds),
            Self::SetOffer { offer, .. } => offer.iter().try_for_each(Offer::validate),
            Self::SetTerms(terms) => terms.validate(),
            Self::Ticket { .. } | Self::Odds { .. } | Self::Offer { .. } | Self::Withheld { .. } | Self::House => {
                Ok(())
            }
        }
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
