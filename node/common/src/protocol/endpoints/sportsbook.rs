//! Endpoints for tickets, fixed odds and the house's terms.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::sportsbook::BookRequest,
    domain::types::{
        AccountId, EventId, MarketId,
        Refusal::{self, *},
        TicketId,
    },
};
use utoipa::ToSchema;

use super::{
    AFTER, Endpoint, NoBody, ROWS_LIMIT, Special,
    description::{delete, get, post, put},
    errors::{APPROVAL, DISK_FULL, UNKNOWN_ACCOUNT, UNKNOWN_MARKET},
};
use crate::protocol::{
    json::{
        all,
        sportsbook::{
            AllOdds, MarketOdds, MarketOffer, Odds, Offer, OfferWithheld, SetOdds, SetSportsbookTerms, Sportsbook,
        },
        tickets::{PlaceTicket, Ticket, Tickets},
    },
    problem::Problem,
};

const NEW_TICKET: &[Refusal] = &[
    UnknownAccount,
    UnknownMarket,
    MarketNotOpen,
    MarketSuspended,
    MarketClosed,
    MarketChanged,
    InvalidRunner,
    RunnerRemoved,
    NotOffered,
    PriceChanged,
    EachWayNotOffered,
    RelatedLegs,
    LiabilityLimit,
    ReturnLimit,
    StakeTooSmall,
    TooManyTickets,
    Expired,
    ReferenceReused,
    InsufficientFunds,
    AccountCap,
    AccountBlocked,
    AccountClosed,
    StakeLimit,
    LossLimit,
    Excluded,
    NotVerified,
];

endpoints!(
    pub const PLACE: Endpoint<(), PlaceTicket, Ticket> = post(
        "/v1/tickets",
        "place_ticket",
        "Place a single, an accumulator or a system bet at fixed odds, whole or not at all",
    )
    .refusals(&[NEW_TICKET])
    .errors(&[DISK_FULL])
    .call(|input, (), mut body| {
        let (account, reference) = (input.acting(body.account)?, input.reference(body.reference.take()));
        Ok(BookRequest::Place(body.into_request(account, reference).map_err(Problem::invalid)?).into())
    });

    pub const ODDS: Endpoint<MarketId, NoBody, Odds> =
        get("/v1/markets/{market}/odds", "odds", "Get a market's fixed odds")
            .refusals(&[UNKNOWN_MARKET])
            .call(|_, market, _| Ok(BookRequest::Odds { market }.into()));

    pub const SET_ODDS: Endpoint<MarketId, SetOdds, Odds> =
        put("/v1/markets/{market}/odds", "set_odds", "Feed a market's fixed odds")
            .operator()
            .refusals(&[UNKNOWN_MARKET, &[MarketClosed, MarketChanged, InvalidRunner, NoOddsFeed, TooManyApprovals]])
            .errors(&[APPROVAL])
            .call(|_, market, odds| Ok(BookRequest::SetOdds { market, odds: odds.into() }.into()));

    pub const SET_MATCH_ODDS: Endpoint<EventId, SetMatchOdds, AllOdds> =
        put("/v1/matches/{event}/odds", "set_match_odds", "Feed the fixed odds of several markets of an event")
            .operator()
            .refusals(&[UNKNOWN_MARKET, &[MarketClosed, MarketChanged, InvalidRunner, NoOddsFeed, TooManyApprovals]])
            .errors(&[APPROVAL])
            .call(|_, event, body| Ok(BookRequest::SetMatchOdds { event, odds: all(body.markets) }.into()));

    pub const ALL_ODDS: Endpoint<(), NoBody, AllOdds> = get(
        "/v1/sportsbook/odds",
        "all_odds",
        "List the fixed odds of all unsettled markets that the sportsbook offers",
    )
    .query(&[AFTER, ROWS_LIMIT])
    .call(|input, (), _| {
        Ok(BookRequest::AllOdds { after: input.query.get("after").map(MarketId), limit: input.query.limit() }.into())
    });

    pub const TICKETS: Endpoint<AccountId, NoBody, Tickets> =
        get("/v1/accounts/{account}/tickets", "tickets", "List an account's tickets, newest first")
            .query(&[
                ("final", "Lists the final tickets, instead of those that are open or can still be corrected."),
                ("before", "The previous page's `next`."),
                ROWS_LIMIT,
            ])
            .refusals(&[UNKNOWN_ACCOUNT])
            .call(|input, account, _| {
                let (finalised, before, limit) =
                    (input.query.flag("final"), input.query.get("before"), input.query.limit());
                Ok(BookRequest::Tickets { account, finalised, before, limit }.into())
            });

    pub const TICKET: Endpoint<(AccountId, TicketId), NoBody, Ticket> =
        get("/v1/accounts/{account}/tickets/{ticket}", "ticket", "Get a ticket")
            .refusals(&[&[UnknownTicket]])
            .call(|_, (account, ticket), _| Ok(BookRequest::Ticket { account, ticket }.into()));

    pub const OFFER: Endpoint<MarketId, NoBody, MarketOffer> =
        get("/v1/markets/{market}/offer", "offer", "Get a market's offer and the house's risk")
            .operator()
            .refusals(&[UNKNOWN_MARKET])
            .call(|_, market, _| Ok(BookRequest::Offer { market }.into()));

    pub const SET_OFFER: Endpoint<MarketId, Offer, MarketOffer> =
        put("/v1/markets/{market}/offer", "set_offer", "Offer a market at fixed odds")
            .operator()
            .refusals(&[UNKNOWN_MARKET, &[MarketClosed, InvalidRunner, InvalidPlaceMarket, TooManyApprovals]])
            .errors(&[APPROVAL])
            .call(|_, market, offer| {
                let has_standard = offer.standard_each_way.is_some();
                if offer.each_way.as_ref().is_some_and(|terms| terms.place_market.0 == 0 || has_standard) {
                    return Err(Problem::invalid("`each_way` needs a place market, and excludes `standard_each_way`."));
                }
                Ok(BookRequest::SetOffer { market, offer: Some(offer.into()) }.into())
            });

    pub const END_OFFER: Endpoint<MarketId, NoBody, MarketOffer> =
        delete("/v1/markets/{market}/offer", "end_offer", "Stop taking tickets in a market. Accepted tickets stand")
            .operator()
            .refusals(&[UNKNOWN_MARKET, &[MarketClosed]])
            .call(|_, market, _| Ok(BookRequest::SetOffer { market, offer: None }.into()));

    pub const WITHHELD: Endpoint<MarketId, NoBody, OfferWithheld> =
        get("/v1/markets/{market}/offer/withheld", "withheld", "Learn why a market's offer is not quoted in full")
            .operator()
            .refusals(&[UNKNOWN_MARKET])
            .call(|_, market, _| Ok(BookRequest::Withheld { market }.into()));

    pub const HOUSE: Endpoint<(), NoBody, Sportsbook> =
        get("/v1/sportsbook", "sportsbook", "Get the sportsbook's terms, risk and result")
            .operator()
            .special(Special::House);

    pub const SET_TERMS: Endpoint<(), SetSportsbookTerms, Sportsbook> =
        put("/v1/sportsbook", "set_sportsbook", "Set the bankroll and the limits of a ticket")
            .operator()
            .refusals(&[&[TooManyApprovals]])
            .errors(&[APPROVAL])
            .special(Special::SetHouseTerms);
);

/// A feed's prices for several markets of an event.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetMatchOdds {
    #[schema(min_items = 1, max_items = 64)]
    pub markets: Vec<MarketOdds>,
}
