//! The sportsbook's requests and responses over HTTP.

use stakehold_actors::{
    api::{
        ApiError,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{containers::paging::Paged, ordering::batch::BatchRefusal, sportsbook::HouseTerms, types::Refusal},
};

use super::{ClientError, Decoded, Outgoing, failure, read};
use crate::protocol::{
    endpoints::sportsbook::{self, SetMatchOdds},
    json::{
        ErrorBody, all,
        sportsbook::{AllOdds, MarketOffer, Odds, SetSportsbookTerms, Sportsbook},
        tickets::{Ticket, Tickets},
    },
};

pub(super) fn outgoing(request: BookRequest) -> Outgoing {
    match request {
        BookRequest::Place(request) => sportsbook::PLACE.with(&request.into()).reading(ticket),
        BookRequest::Ticket { account, ticket: id } => sportsbook::TICKET.at((account, id)).reading(ticket),
        BookRequest::Tickets { account, finalised, before, limit } => {
            let list = sportsbook::TICKETS.at(account).query("final", finalised);
            list.each("before", before).query("limit", limit).reading(tickets)
        }
        BookRequest::Odds { market } => sportsbook::ODDS.at(market).reading(odds),
        BookRequest::SetOdds { market, odds: fed } => sportsbook::SET_ODDS.at(market).with(&fed.into()).reading(odds),
        BookRequest::Offer { market } => sportsbook::OFFER.at(market).reading(offer),
        BookRequest::SetOffer { market, offer: Some(terms) } => {
            sportsbook::SET_OFFER.at(market).with(&terms.into()).reading(offer)
        }
        BookRequest::SetOffer { market, offer: None } => sportsbook::END_OFFER.at(market).reading(offer),
        BookRequest::Withheld { market } => sportsbook::WITHHELD
            .at(market)
            .reading(|answer| Ok(BookResponse::Withheld(answer.withheld.map(|reason| reason.code)).into())),
        BookRequest::House => sportsbook::HOUSE.at(()).reading(house),
        BookRequest::SetTerms(HouseTerms { bankroll, min_stake, max_return }) => {
            let body = SetSportsbookTerms { total_bankroll: None, bankroll: Some(bankroll), min_stake, max_return };
            sportsbook::SET_TERMS.with(&body).reading(house)
        }
        BookRequest::AllOdds { after, limit } => {
            sportsbook::ALL_ODDS.each("after", after).query("limit", limit).reading(all_odds)
        }
        BookRequest::SetMatchOdds { event, odds } => {
            sportsbook::SET_MATCH_ODDS.at(event).with(&SetMatchOdds { markets: all(odds) }).reading(all_odds)
        }
    }
}

/// A ticket's refusal has an error status over HTTP, but is a [`BookResponse`]. The exceptions are not verdicts.
pub fn ticket_refusal(status: u16, bytes: &[u8]) -> Decoded {
    match failure(status, bytes) {
        ClientError::Api(ApiError::Refused(refusal))
            if !matches!(refusal, Refusal::ReferenceReused | Refusal::UnknownAccount | Refusal::TooManyTickets) =>
        {
            Ok(BookResponse::Refused(BatchRefusal { refusal, index: read::<ErrorBody>(bytes)?.error.index }).into())
        }
        error => Err(error),
    }
}

fn ticket(ticket: Ticket) -> Decoded {
    Ok(BookResponse::Ticket(ticket.into()).into())
}

fn tickets(Tickets { tickets, next }: Tickets) -> Decoded {
    Ok(BookResponse::Tickets(Paged { items: all(tickets), next }).into())
}

fn odds(odds: Odds) -> Decoded {
    Ok(BookResponse::Odds(odds.into()).into())
}

fn all_odds(AllOdds { markets, next }: AllOdds) -> Decoded {
    Ok(BookResponse::AllOdds(Paged { items: all(markets), next }).into())
}

fn offer(offer: MarketOffer) -> Decoded {
    Ok(BookResponse::Offer(offer.into()).into())
}

fn house(Sportsbook { terms, totals, .. }: Sportsbook) -> Decoded {
    Ok(BookResponse::House(terms.into(), totals.into()).into())
}
