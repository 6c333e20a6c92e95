//! Routes for markets: books, feeds and the life cycle.

use hyper::Method;
use stakehold_actors::{api::Request, domain::types::MarketResult};

use super::{Act, Route, Special, call, route};
use crate::protocol::json::{Empty, books, market_data, markets};

pub(super) const BOOK: Route =
    route(Method::GET, "/v1/markets/{market}/book", "book", "Get a market's order book", Act::Special(Special::Book))
        .query(&[
            ("depth", "Price levels on each side. Defaults to all."),
            ("traded", "Adds the traded volume by price."),
            ("virtual", "Includes the virtual offers of a market with cross-matching."),
            ("cached", "Answers from this node's feed, which may lag, and adds `age_ms`. Excludes `traded`."),
        ])
        .answer::<market_data::BookDepth>();

pub(super) const FEED: Route = route(
    Method::GET,
    "/v1/markets/{market}/feed",
    "feed",
    "A market's book as server-sent events: `image` (a Book), then `delta` (a Delta) with its sequence as id; \
     `Last-Event-ID` resumes",
    Act::Special(Special::Feed),
)
.headers(&[("Last-Event-ID", "The id of the last event received. The feed resumes after it.")])
.query(&[("after", "As `Last-Event-ID`, which overrides it."), super::streams::TICKET])
.events::<books::FeedEvent>();

pub(super) const MARKET: Route =
    call(Method::GET, "/v1/markets/{market}", "market", "Get a market's definition and state", |input| {
        Ok(Request::GetMarket { market: input.market()? })
    })
    .answer::<markets::Market>();

pub(super) const CREATE_MARKET: Route =
    call(Method::POST, "/v1/markets", "create_market", "Create a market", |input| {
        let body = input.json::<markets::CreateMarket>()?;
        let (options, (definition, reference)) = (body.options(), body.into_parts());
        Ok(Request::create_market(definition, options, input.reference(reference)))
    })
    .operator()
    .body::<markets::CreateMarket>()
    .created::<markets::Market>();

pub(super) const OPEN: Route =
    call(Method::POST, "/v1/markets/{market}/open", "open", "Open or reopen a market", |input| {
        input.json::<Empty>()?;
        Ok(Request::OpenMarket { market: input.market()? })
    })
    .operator()
    .body::<Empty>()
    .answer::<markets::Market>();

pub(super) const SUSPEND: Route =
    call(Method::POST, "/v1/markets/{market}/suspend", "suspend", "Suspend a market", |input| {
        input.json::<Empty>()?;
        Ok(Request::SuspendMarket { market: input.market()? })
    })
    .operator()
    .body::<Empty>()
    .answer::<markets::Market>();

pub(super) const IN_PLAY: Route = route(
    Method::POST,
    "/v1/markets/{market}/in-play",
    "in_play",
    "Turn a market in-play, which cancels its LAPSE orders",
    Act::Special(Special::TurnInPlay),
)
.operator()
.body::<markets::TurnInPlay>()
.answer::<markets::Market>();

pub(super) const DELAY_RULES: Route = call(
    Method::GET,
    "/v1/markets/{market}/delay-rules",
    "delay_rules",
    "Get a market's rules for its bet delay",
    |input| Ok(Request::GetDelayRules { market: input.market()? }),
)
.answer::<markets::MarketDelayRules>();

pub(super) const SET_DELAY_RULES: Route = call(
    Method::PUT,
    "/v1/markets/{market}/delay-rules",
    "set_delay_rules",
    "Set a market's rules for its bet delay",
    |input| {
        Ok(Request::SetDelayRules { market: input.market()?, rules: input.json::<markets::MarketDelayRules>()?.into() })
    },
)
.operator()
.body::<markets::MarketDelayRules>()
.answer::<markets::MarketDelayRules>();

pub(super) const RECONCILE: Route = call(
    Method::POST,
    "/v1/markets/{market}/reconcile",
    "reconcile",
    "Suspend, and fix the starting prices",
    |input| {
        input.json::<Empty>()?;
        Ok(Request::Reconcile { market: input.market()? })
    },
)
.operator()
.body::<Empty>()
.answer::<markets::Market>();

pub(super) const SETTLE: Route = route(
    Method::POST,
    "/v1/markets/{market}/settle",
    "settle",
    "Settle a market with its result",
    Act::Special(Special::Settle),
)
.operator()
.body::<markets::Settle>()
.answer::<markets::Market>();

pub(super) const RESETTLE: Route = route(
    Method::POST,
    "/v1/markets/{market}/resettle",
    "resettle",
    "Correct a settlement that is not final",
    Act::Special(Special::Resettle),
)
.operator()
.body::<markets::Settle>()
.answer::<markets::Market>();

pub(super) const VOID: Route =
    call(Method::POST, "/v1/markets/{market}/void", "void", "Void a market and refund all bets", |input| {
        let reference = input.json::<markets::OnlyReference>()?.reference;
        let result = MarketResult::Void;
        Ok(Request::Settle { market: input.market()?, result, reference: input.reference(reference) })
    })
    .operator()
    .body::<markets::OnlyReference>()
    .answer::<markets::Market>();

pub(super) const FINALISE: Route =
    call(Method::POST, "/v1/markets/{market}/finalise", "finalise", "Make a settlement final", |input| {
        input.json::<Empty>()?;
        Ok(Request::Finalise { market: input.market()? })
    })
    .operator()
    .body::<Empty>()
    .answer::<markets::Market>();

pub(super) const REMOVE_RUNNER: Route = route(
    Method::POST,
    "/v1/markets/{market}/remove-runner",
    "remove_runner",
    "Remove a non-runner",
    Act::Special(Special::RemoveRunner),
)
.operator()
.body::<markets::RemoveRunner>()
.answer::<markets::Market>();
