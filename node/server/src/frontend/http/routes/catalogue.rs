//! Routes for sporting events, and for finding and renaming markets.

use hyper::Method;
use stakehold_actors::{
    api::Request,
    domain::{
        listing::{browse::Browse, filters::EventFilter},
        types::EventId,
    },
};

use super::{AFTER, Act, CURSOR, Parameter, ROWS_LIMIT, Route, Special, call, route};
use crate::protocol::{
    json::{browse, catalogue, lenient, markets},
    problem::Problem,
};

const SPORTS: Parameter = ("sports", "Comma-separated ids of sports.");
const COMPETITIONS: Parameter = ("competitions", "Comma-separated ids of competitions.");
const STATUSES: Parameter = ("statuses", "Comma-separated statuses: `INACTIVE`, `OPEN`, `SUSPENDED`, `CLOSED`.");
const IN_PLAY: Parameter = ("in_play", "Only markets that are in play, or only those that are not.");

pub(super) const BROWSE: Route = call(
    Method::GET,
    "/v1/catalogue/markets",
    "browse_markets",
    "Find markets that are not final: those in play, and then by time",
    |input| {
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
    },
)
.query(&[
    ("text", "Up to 8 words, each part of the name of the market, a runner, the event, its competition or its venue."),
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
.answer::<browse::FoundMarkets>();

pub(super) const EVENTS: Route =
    call(Method::GET, "/v1/catalogue/events", "catalogue_events", "List sporting events by id", |input| {
        let query = input.query;
        let filter = Box::new(EventFilter {
            sports: query.ids("sports")?,
            competitions: query.ids("competitions")?,
            countries: query.list("countries"),
            text: query.text("text"),
            open_date: query.range(),
        });
        Ok(Request::ListEvents { filter, after: query.get("after").map(EventId), limit: query.limit() })
    })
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
    .answer::<catalogue::CatalogueEvents>();

pub(super) const EVENT: Route =
    call(Method::GET, "/v1/catalogue/events/{event}", "catalogue_event", "Get a sporting event", |input| {
        Ok(Request::GetEvent { event: input.event()? })
    })
    .answer::<catalogue::CatalogueEvent>();

pub(super) const PUT_EVENT: Route = call(
    Method::PUT,
    "/v1/catalogue/events/{event}",
    "put_catalogue_event",
    "Create or replace a sporting event",
    |input| {
        let mut body = input.json::<catalogue::PutEvent>()?;
        let reference = input.reference(body.reference.take());
        let event = Box::new(body.into_event(input.event()?).map_err(Problem::invalid)?);
        Ok(Request::PutEvent { event, reference })
    },
)
.operator()
.body::<catalogue::PutEvent>()
.answer::<catalogue::CatalogueEvent>();

pub(super) const MARKETS: Route = route(
    Method::GET,
    "/v1/markets",
    "markets",
    "List the markets that are not final; with any parameter, search page by page",
    Act::Special(Special::ListMarkets),
)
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
.answer::<markets::Markets>();

pub(super) const UPDATE_MARKET: Route =
    call(Method::POST, "/v1/markets/{market}/update", "update_market", "Change a market's names and times", |input| {
        let mut body = input.json::<catalogue::UpdateMarket>()?;
        let reference = input.reference(body.reference.take());
        let update = Box::new(body.into_update().map_err(Problem::invalid)?);
        Ok(Request::UpdateMarket { market: input.market()?, update, reference })
    })
    .operator()
    .body::<catalogue::UpdateMarket>()
    .answer::<markets::Market>();
