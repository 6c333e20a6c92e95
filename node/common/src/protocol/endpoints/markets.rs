//! Endpoints for markets: books, feeds and the life cycle.

use stakehold_actors::{
    api::Request,
    domain::types::{
        MarketId, MarketResult,
        Refusal::{self, *},
    },
};

use super::{
    Endpoint, Events, NoBody, Special,
    description::{get, post, put},
    errors::{APPROVAL, HELD, OPENING, PROPOSAL, UNKNOWN_MARKET},
    streams::TICKET,
};
use crate::protocol::{
    json::{
        Empty,
        books::FeedEvent,
        market_data::BookDepth,
        markets::{CreateMarket, Market, MarketDelayRules, OnlyReference, RemoveRunner, Settle, TurnInPlay},
    },
    rule_texts::{self, MINIMUM_STAKE},
};

const SETTLEMENT: &[Refusal] = &[UnknownMarket, WrongState, ReferenceReused, ApprovalRejected, TooManyApprovals];
const NON_RUNNER: &[Refusal] = &[RemovalNotAllowed, InvalidRunner, RunnerRemoved, InvalidFactor, Reconciling];

endpoints!(
    pub const BOOK: Endpoint<MarketId, NoBody, BookDepth> =
        get("/v1/markets/{market}/book", "book", "Get a market's order book")
            .query(&[
                ("depth", "Price levels on each side. Defaults to all."),
                ("traded", "Adds the traded volume by price."),
                ("virtual", "Includes the virtual offers of a market with cross-matching."),
                ("cached", "Answers from this node's feed, which may lag, and adds `age_ms`. Excludes `traded`."),
            ])
            .refusals(&[UNKNOWN_MARKET])
            .special(Special::Book);

    pub const FEED: Endpoint<MarketId, NoBody, Events<FeedEvent>> = get(
        "/v1/markets/{market}/feed",
        "feed",
        "A market's book as server-sent events: `image` (a Book), then `delta` (a Delta) with its sequence as id; \
     `Last-Event-ID` resumes",
    )
    .headers(&[("Last-Event-ID", "The id of the last event received. The feed resumes after it.")])
    .query(&[("after", "As `Last-Event-ID`, which overrides it."), TICKET])
    .refusals(&[UNKNOWN_MARKET])
    .special(Special::Feed);

    pub const MARKET: Endpoint<MarketId, NoBody, Market> =
        get("/v1/markets/{market}", "market", "Get a market's definition and state")
            .refusals(&[UNKNOWN_MARKET])
            .call(|_, market, _| Ok(Request::GetMarket { market }));

    pub const CREATE_MARKET: Endpoint<(), CreateMarket, Market> =
        post("/v1/markets", "create_market", "Create a market")
            .operator()
            .status(201)
            .notes(&[MINIMUM_STAKE])
            .refusals(&[&[InvalidDefinition, ReferenceReused]])
            .call(|input, (), body| {
                let (options, (definition, reference)) = (body.options(), body.into_parts());
                Ok(Request::create_market(definition, options, input.reference(reference)))
            });

    pub const OPEN: Endpoint<MarketId, Empty, Market> =
        post("/v1/markets/{market}/open", "open", "Open or reopen a market")
            .operator()
            .refusals(&[UNKNOWN_MARKET, OPENING])
            .errors(&[APPROVAL])
            .call(|_, market, _| Ok(Request::OpenMarket { market }));

    pub const SUSPEND: Endpoint<MarketId, Empty, Market> =
        post("/v1/markets/{market}/suspend", "suspend", "Suspend a market")
            .operator()
            .refusals(&[UNKNOWN_MARKET, &[MarketNotOpen, MarketClosed]])
            .call(|_, market, _| Ok(Request::SuspendMarket { market }));

    pub const IN_PLAY: Endpoint<MarketId, TurnInPlay, Market> =
        post("/v1/markets/{market}/in-play", "in_play", "Turn a market in-play, which cancels its LAPSE orders")
            .operator()
            .refusals(&[
                UNKNOWN_MARKET,
                &[
                    MarketNotOpen,
                    MarketClosed,
                    InvalidDefinition,
                    InPlayNotAllowed,
                    ApprovalPending,
                    ResultPending,
                    TooManyApprovals,
                ],
            ])
            .errors(&[APPROVAL])
            .special(Special::TurnInPlay);

    pub const DELAY_RULES: Endpoint<MarketId, NoBody, MarketDelayRules> =
        get("/v1/markets/{market}/delay-rules", "delay_rules", "Get a market's rules for its bet delay")
            .refusals(&[UNKNOWN_MARKET])
            .call(|_, market, _| Ok(Request::GetDelayRules { market }));

    pub const SET_DELAY_RULES: Endpoint<MarketId, MarketDelayRules, MarketDelayRules> =
        put("/v1/markets/{market}/delay-rules", "set_delay_rules", "Set a market's rules for its bet delay")
            .operator()
            .refusals(&[UNKNOWN_MARKET, &[MarketClosed, WrongState, TooManyApprovals]])
            .errors(&[APPROVAL])
            .call(|_, market, rules| Ok(Request::SetDelayRules { market, rules: rules.into() }));

    pub const RECONCILE: Endpoint<MarketId, Empty, Market> =
        post("/v1/markets/{market}/reconcile", "reconcile", "Suspend, and fix the starting prices")
            .operator()
            .refusals(&[
                UNKNOWN_MARKET,
                &[MarketNotOpen, MarketClosed, StartingPriceNotAvailable, ResultPending, TooManyApprovals],
            ])
            .errors(&[APPROVAL])
            .call(|_, market, _| Ok(Request::Reconcile { market }));

    pub const SETTLE: Endpoint<MarketId, Settle, Market> =
        post("/v1/markets/{market}/settle", "settle", "Settle a market with its result")
            .operator()
            .refusals(&[SETTLEMENT, &[InvalidResult, FinishingOrderRequired, InvalidRunner, NotReconciled]])
            .errors(&[HELD, APPROVAL])
            .special(Special::Settle);

    pub const RESETTLE: Endpoint<MarketId, Settle, Market> =
        post("/v1/markets/{market}/resettle", "resettle", "Correct a settlement that is not final")
            .operator()
            .refusals(&[SETTLEMENT, &[InvalidResult, FinishingOrderRequired, InvalidRunner]])
            .errors(&[HELD, APPROVAL])
            .special(Special::Resettle);

    pub const VOID: Endpoint<MarketId, OnlyReference, Market> =
        post("/v1/markets/{market}/void", "void", "Void a market and refund all bets")
            .operator()
            .refusals(&[SETTLEMENT])
            .errors(&[HELD, APPROVAL])
            .call(|input, market, body| {
                Ok(Request::Settle { market, result: MarketResult::Void, reference: input.reference(body.reference) })
            });

    pub const FINALISE: Endpoint<MarketId, Empty, Market> =
        post("/v1/markets/{market}/finalise", "finalise", "Make a settlement final")
            .operator()
            .refusals(&[UNKNOWN_MARKET, &[WrongState, ApprovalPending, CorrectionUnpaid, TooManyApprovals]])
            .errors(&[HELD, APPROVAL])
            .call(|_, market, _| Ok(Request::Finalise { market }));

    pub const REMOVE_RUNNER: Endpoint<MarketId, RemoveRunner, Market> =
        post("/v1/markets/{market}/remove-runner", "remove_runner", "Remove a non-runner")
            .operator()
            .notes(&[rule_texts::REMOVAL])
            .refusals(&[UNKNOWN_MARKET, NON_RUNNER, PROPOSAL, &[MarketClosed, InvalidResult, ReferenceReused]])
            .errors(&[APPROVAL])
            .special(Special::RemoveRunner);
);
