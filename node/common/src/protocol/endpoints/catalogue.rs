//! Endpoints for sporting events, and for finding and renaming markets.

use stakehold_actors::{
    api::Request,
    domain::{
        listing::{browse::Browse, filters::EventFilter},
        types::{EventId, MarketId, Refusal::*},
    },
};

use super::{
    AFTER, CURSOR, Endpoint, NoBody, Parameter, ROWS_LIMIT, Special,
    description::{get, post, put},
    errors::{APPROVAL, PROPOSAL, UNKNOWN_MARKET},
};
use crate::protocol::{
    json::{
        browse::{self, FoundMarkets},
        catalogue::{CatalogueEvent, CatalogueEvents, PutEvent, UpdateMarket},
        lenient,
        markets::{Market, Markets},
    },
    problem::Problem,
};

const SPORTS: Parameter = ("sports", "Comma-separated ids of sports.");
const COMPETITIONS: Parameter = ("competitions", "Comma-separated ids of competitions.");
const STATUSES: Parameter = ("statuses", "Comma-separated statuses: `INACTIVE`, `OPEN`, `SUSPENDED`, `CLOSED`.");
const IN_PLAY: Parameter = ("in_play", "Only markets that are in play, or only those that are not.");

endpoints!(
    pub const MARKETS: Endpoint<(), NoBody, Markets> =
        get("/v1/markets", "markets", "List the markets that are not final; with any parameter, search page by page")
            .query(&[
                ("events", "Comma-separated ids of events."),
                SPORTS,
                COMPETITIONS,
                ("market_types", "Comma-separated market types, such as `WIN,PLACE`."),
                STATUSES,
                IN_PLAY,
                ("text", "Part of the name of the market, its event, competition or venue."),
                ("from", "Only markets whose market time is this time or later."),
                ("to", "Only markets whose market time is before this time."),
                ("include_final", "Includes final markets."),
                AFTER,
                ROWS_LIMIT,
            ])
            .special(Special::ListMarkets);

    pub const BROWSE: Endpoint<(), NoBody, FoundMarkets> = get(
        "/v1/catalogue/markets",
        "browse_markets",
        "Find markets that are not final: those in play, and then by time",
    )
    .query(&[
        (
            "text",
            "Up to 8 words, each part of the name of the market, a runner, the event, its competition or its venue.",
        ),
        ("sport", "Only this sport. 0 also selects the events without one."),
        ("competition", "Only this competition."),
        ("event", "Only this event."),
        STATUSES,
        IN_PLAY,
        ("offered", "Only markets that the sportsbook offers."),
        ("per_event", "Only the first market of each event."),
        CURSOR,
        ROWS_LIMIT,
    ])
    .call(|input, (), _| {
        let query = input.query;
        Ok(Request::Browse(Box::new(Browse {
            sport: query.get("sport"),
            competition: query.get("competition"),
            event: query.get("event").map(EventId),
            statuses: query.items("statuses", lenient::word)?,
            in_play: query.get("in_play").map(|flag| flag == 1),
            offered: query.flag("offered"),
            text: query.text("text").unwrap_or_default(),
            per_event: query.flag("per_event"),
            after: query.cursor(browse::parse_cursor)?,
            limit: query.limit(),
        })))
    });

    pub const EVENTS: Endpoint<(), NoBody, CatalogueEvents> =
        get("/v1/catalogue/events", "catalogue_events", "List sporting events by id")
            .query(&[
                SPORTS,
                COMPETITIONS,
                ("countries", "Comma-separated country codes."),
                ("text", "Part of the name of the event, its competition or its venue."),
                ("from", "Only events whose open date is this time or later."),
                ("to", "Only events whose open date is before this time."),
                AFTER,
                ROWS_LIMIT,
            ])
            .call(|input, (), _| {
                let query = input.query;
                let filter = Box::new(EventFilter {
                    sports: query.ids("sports")?,
                    competitions: query.ids("competitions")?,
                    countries: query.list("countries"),
                    text: query.text("text"),
                    open_date: query.range(),
                });
                Ok(Request::ListEvents { filter, after: query.get("after").map(EventId), limit: query.limit() })
            });

    pub const EVENT: Endpoint<EventId, NoBody, CatalogueEvent> =
        get("/v1/catalogue/events/{event}", "catalogue_event", "Get a sporting event")
            .refusals(&[&[UnknownEvent]])
            .call(|_, event, _| Ok(Request::GetEvent { event }));

    pub const PUT_EVENT: Endpoint<EventId, PutEvent, CatalogueEvent> =
        put("/v1/catalogue/events/{event}", "put_catalogue_event", "Create or replace a sporting event")
            .operator()
            .refusals(&[PROPOSAL, &[ReferenceReused]])
            .errors(&[APPROVAL])
            .call(|input, event, mut body| {
                let reference = input.reference(body.reference.take());
                Ok(Request::PutEvent { event: Box::new(body.into_event(event).map_err(Problem::invalid)?), reference })
            });

    pub const UPDATE_MARKET: Endpoint<MarketId, UpdateMarket, Market> =
        post("/v1/markets/{market}/update", "update_market", "Change a market's names and times")
            .operator()
            .refusals(&[
                UNKNOWN_MARKET,
                &[MarketClosed, InvalidRunner, InvalidDefinition, NamedByRule, ReferenceReused],
                PROPOSAL,
            ])
            .errors(&[APPROVAL])
            .call(|input, market, mut body| {
                let reference = input.reference(body.reference.take());
                Ok(Request::UpdateMarket {
                    market,
                    update: Box::new(body.into_update().map_err(Problem::invalid)?),
                    reference,
                })
            });
);
