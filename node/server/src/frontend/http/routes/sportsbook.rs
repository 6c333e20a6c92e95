//! Routes for tickets, fixed odds and the house's terms.

use hyper::Method;
use stakehold_actors::{
    api::sportsbook::BookRequest,
    domain::types::{MarketId, TicketId},
};

use super::{AFTER, Act, ROWS_LIMIT, Route, Special, call, route};
use crate::protocol::{
    json::{
        all,
        sportsbook::{
            AllOdds, MarketOffer, Odds, Offer, OfferWithheld, SetMatchOdds, SetOdds, SetSportsbookTerms, Sportsbook,
        },
        tickets::{PlaceTicket, Ticket, Tickets},
    },
    problem::Problem,
};

pub(super) const PLACE: Route = call(
    Method::POST,
    "/v1/tickets",
    "place_ticket",
    "Place a single, an accumulator or a system bet at fixed odds, whole or not at all",
    |input| {
        let mut body: PlaceTicket = input.json()?;
        let (account, reference) = (input.acting(body.account)?, input.reference(body.reference.take()));
        Ok(BookRequest::Place(body.into_request(account, reference).map_err(Problem::invalid)?).into())
    },
)
.body::<PlaceTicket>()
.answer::<Ticket>();

pub(super) const TICKETS: Route = call(
    Method::GET,
    "/v1/accounts/{account}/tickets",
    "tickets",
    "List an account's tickets, newest first",
    |input| {
        let (account, query) = (input.account()?, input.query);
        let (finalised, before, limit) = (query.flag("final"), query.get("before"), query.limit());
        Ok(BookRequest::Tickets { account, finalised, before, limit }.into())
    },
)
.query(&[
    ("final", "Lists the final tickets, instead of those that are open or can still be corrected."),
    ("before", "The previous page's `next`."),
    ROWS_LIMIT,
])
.answer::<Tickets>();

pub(super) const TICKET: Route =
    call(Method::GET, "/v1/accounts/{account}/tickets/{ticket}", "ticket", "Get a ticket", |input| {
        Ok(BookRequest::Ticket { account: input.account()?, ticket: TicketId(input.number("ticket")?) }.into())
    })
    .answer::<Ticket>();

pub(super) const ALL_ODDS: Route = call(
    Method::GET,
    "/v1/sportsbook/odds",
    "all_odds",
    "List the fixed odds of all unsettled markets that the sportsbook offers",
    |input| {
        Ok(BookRequest::AllOdds { after: input.query.get("after").map(MarketId), limit: input.query.limit() }.into())
    },
)
.query(&[AFTER, ROWS_LIMIT])
.answer::<AllOdds>();

pub(super) const ODDS: Route =
    call(Method::GET, "/v1/markets/{market}/odds", "odds", "Get a market's fixed odds", |input| {
        Ok(BookRequest::Odds { market: input.market()? }.into())
    })
    .answer::<Odds>();

pub(super) const SET_ODDS: Route =
    call(Method::PUT, "/v1/markets/{market}/odds", "set_odds", "Feed a market's fixed odds", |input| {
        Ok(BookRequest::SetOdds { market: input.market()?, odds: input.json::<SetOdds>()?.into() }.into())
    })
    .operator()
    .body::<SetOdds>()
    .answer::<Odds>();

pub(super) const SET_MATCH_ODDS: Route = call(
    Method::PUT,
    "/v1/matches/{event}/odds",
    "set_match_odds",
    "Feed the fixed odds of several markets of an event",
    |input| {
        Ok(BookRequest::SetMatchOdds { event: input.event()?, odds: all(input.json::<SetMatchOdds>()?.markets) }.into())
    },
)
.operator()
.body::<SetMatchOdds>()
.answer::<AllOdds>();

pub(super) const OFFER: Route =
    call(Method::GET, "/v1/markets/{market}/offer", "offer", "Get a market's offer and the house's risk", |input| {
        Ok(BookRequest::Offer { market: input.market()? }.into())
    })
    .operator()
    .answer::<MarketOffer>();

pub(super) const SET_OFFER: Route =
    call(Method::PUT, "/v1/markets/{market}/offer", "set_offer", "Offer a market at fixed odds", |input| {
        let (market, offer) = (input.market()?, input.json::<Offer>()?);
        if offer.each_way.as_ref().is_some_and(|terms| terms.place_market.0 == 0 || offer.standard_each_way.is_some()) {
            return Err(Problem::invalid("`each_way` needs a place market, and excludes `standard_each_way`."));
        }
        Ok(BookRequest::SetOffer { market, offer: Some(offer.into()) }.into())
    })
    .operator()
    .body::<Offer>()
    .answer::<MarketOffer>();

pub(super) const END_OFFER: Route = call(
    Method::DELETE,
    "/v1/markets/{market}/offer",
    "end_offer",
    "Stop taking tickets in a market. Accepted tickets stand",
    |input| Ok(BookRequest::SetOffer { market: input.market()?, offer: None }.into()),
)
.operator()
.answer::<MarketOffer>();

pub(super) const WITHHELD: Route = call(
    Method::GET,
    "/v1/markets/{market}/offer/withheld",
    "withheld",
    "Learn why a market's offer is not quoted in full",
    |input| Ok(BookRequest::Withheld { market: input.market()? }.into()),
)
.operator()
.answer::<OfferWithheld>();

pub(super) const HOUSE: Route = route(
    Method::GET,
    "/v1/sportsbook",
    "sportsbook",
    "Get the sportsbook's terms, risk and result",
    Act::Special(Special::House),
)
.operator()
.answer::<Sportsbook>();

pub(super) const SET_TERMS: Route = route(
    Method::PUT,
    "/v1/sportsbook",
    "set_sportsbook",
    "Set the bankroll and the limits of a ticket",
    Act::Special(Special::SetHouseTerms),
)
.operator()
.body::<SetSportsbookTerms>()
.answer::<Sportsbook>();
