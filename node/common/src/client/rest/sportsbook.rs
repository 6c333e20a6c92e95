//! The sportsbook's requests and responses over HTTP.

use hyper::Method;
use stakehold_actors::{
    api::{
        ApiError, Response,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{containers::paging::Paged, ordering::batch::BatchRefusal, types::Refusal},
};

use super::{ClientError, Outgoing, Url, failure, get, post, read, send};
use crate::protocol::json::{
    ErrorBody, all,
    sportsbook::{
        AllOdds, MarketOffer, Odds, Offer, OfferWithheld, SetMatchOdds, SetOdds, Sportsbook, SportsbookTerms,
    },
    tickets::{PlaceTicket, Ticket, Tickets},
};

pub(super) fn outgoing(request: BookRequest) -> Outgoing {
    match request {
        BookRequest::Place(request) => post("/v1/tickets".into(), &PlaceTicket::from(request), ticket),
        BookRequest::Ticket { account, ticket: id } => get(format!("/v1/accounts/{account}/tickets/{id}"), ticket),
        BookRequest::Tickets { account, finalised, before, limit } => {
            let url = Url::new(format!("/v1/accounts/{account}/tickets")).with("final", finalised);
            url.each("before", before).with("limit", limit).get(|bytes| {
                let Tickets { tickets, next } = read(bytes)?;
                Ok(BookResponse::Tickets(Paged { items: all(tickets), next }).into())
            })
        }
        BookRequest::Odds { market } => get(format!("/v1/markets/{market}/odds"), odds),
        BookRequest::SetOdds { market, odds: fed } => {
            send(Method::PUT, format!("/v1/markets/{market}/odds"), &SetOdds::from(fed), odds)
        }
        BookRequest::Offer { market } => get(format!("/v1/markets/{market}/offer"), offer),
        BookRequest::SetOffer { market, offer: terms } => {
            let path = format!("/v1/markets/{market}/offer");
            match terms {
                Some(terms) => send(Method::PUT, path, &Offer::from(terms), offer),
                None => Outgoing { method: Method::DELETE, ..get(path, offer) },
            }
        }
        BookRequest::Withheld { market } => get(format!("/v1/markets/{market}/offer/withheld"), |bytes| {
            Ok(BookResponse::Withheld(read::<OfferWithheld>(bytes)?.withheld.map(|reason| reason.code)).into())
        }),
        BookRequest::House => get("/v1/sportsbook".into(), house),
        BookRequest::SetTerms(terms) => {
            send(Method::PUT, "/v1/sportsbook".into(), &SportsbookTerms::from(terms), house)
        }
        BookRequest::AllOdds { after, limit } => {
            Url::new("/v1/sportsbook/odds").each("after", after).with("limit", limit).get(all_odds)
        }
        BookRequest::SetMatchOdds { event, odds } => {
            send(Method::PUT, format!("/v1/matches/{event}/odds"), &SetMatchOdds { markets: all(odds) }, all_odds)
        }
    }
}

fn all_odds(bytes: &[u8]) -> Result<Response, ClientError> {
    let AllOdds { markets, next } = read(bytes)?;
    Ok(BookResponse::AllOdds(Paged { items: all(markets), next }).into())
}

/// A ticket's refusal has an error status over HTTP, but is a [`BookResponse`]. The exceptions are not verdicts.
pub fn ticket_refusal(status: u16, bytes: &[u8]) -> Result<Response, ClientError> {
    match failure(status, bytes) {
        ClientError::Api(ApiError::Refused(refusal))
            if !matches!(refusal, Refusal::ReferenceReused | Refusal::UnknownAccount | Refusal::TooManyTickets) =>
        {
            Ok(BookResponse::Refused(BatchRefusal { refusal, index: read::<ErrorBody>(bytes)?.error.index }).into())
        }
        error => Err(error),
    }
}

fn ticket(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(BookResponse::Ticket(read::<Ticket>(bytes)?.into()).into())
}

fn odds(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(BookResponse::Odds(read::<Odds>(bytes)?.into()).into())
}

fn offer(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(BookResponse::Offer(read::<MarketOffer>(bytes)?.into()).into())
}

fn house(bytes: &[u8]) -> Result<Response, ClientError> {
    let Sportsbook { terms, totals, .. } = read(bytes)?;
    Ok(BookResponse::House(terms.into(), totals.into()).into())
}
