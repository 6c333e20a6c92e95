//! Endpoints for matches, and for all markets of an event.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::Request,
    domain::{
        matches::{MatchAction, MatchCall},
        types::{
            EventId, MarketId, Reference,
            Refusal::{self, *},
        },
    },
};
use utoipa::ToSchema;

use super::{
    Endpoint, NoBody,
    description::{get, post, put},
    errors::{APPROVAL, HELD, OPENING, PROPOSAL, UNKNOWN_MARKET},
};
use crate::protocol::{
    json::{
        Empty,
        markets::{OnlyReference, TurnInPlay},
        matches::{Match, PutMatch, ReportScore},
        named, time,
    },
    problem::Problem,
};

const WHOLE_EVENT: &[Refusal] = &[UnknownEvent, EventTooLarge];

endpoints!(
    pub const SHOW: Endpoint<EventId, NoBody, Match> =
        get("/v1/matches/{event}", "match", "Get an event's markets, and its score if it is a match")
            .refusals(&[WHOLE_EVENT])
            .call(|_, event, _| Ok(Request::GetMatch { event }));

    pub const PUT: Endpoint<EventId, PutMatch, Match> =
        put("/v1/matches/{event}", "put_match", "Create a match, or add the markets that it lacks")
            .operator()
            .refusals(&[&[InvalidDefinition, OtherTeams, EventTooLarge]])
            .call(|_, event, body| on_event(event, MatchAction::Create(Box::new(body.into_fixture(event)))));

    pub const SCORE: Endpoint<EventId, ReportScore, Match> =
        post("/v1/matches/{event}/score", "score", "Report a score; a final one settles or corrects markets")
            .operator()
            .refusals(&[WHOLE_EVENT, PROPOSAL, &[NotAMatch, MatchMoved, ScoreConflict, Busy, ReferenceReused]])
            .errors(&[HELD, APPROVAL])
            .call(|input, event, body| {
                let (is_confirmed, (report, reference)) = (body.confirmed, body.into_parts());
                with_result(event, MatchAction::Score { report, reference: input.reference(reference) }, is_confirmed)
            });

    pub const OPEN: Endpoint<EventId, Empty, Match> =
        post("/v1/matches/{event}/open", "open_event", "Open or reopen every market that can open")
            .operator()
            .refusals(&[WHOLE_EVENT, OPENING])
            .errors(&[APPROVAL])
            .call(|_, event, _| on_event(event, MatchAction::Open));

    pub const SUSPEND: Endpoint<EventId, Empty, Match> =
        post("/v1/matches/{event}/suspend", "suspend_event", "Suspend all markets of an event")
            .operator()
            .refusals(&[WHOLE_EVENT])
            .call(|_, event, _| on_event(event, MatchAction::Suspend));

    pub const IN_PLAY: Endpoint<EventId, TurnInPlay, Match> =
        post("/v1/matches/{event}/in-play", "event_in_play", "Turn all markets of an event in-play")
            .operator()
            .refusals(&[WHOLE_EVENT, &[TooManyApprovals]])
            .errors(&[APPROVAL])
            .call(|_, event, body| on_event(event, MatchAction::TurnInPlay { bet_delay_s: body.bet_delay_s }));

    pub const POSTPONE: Endpoint<EventId, Postpone, Match> =
        post("/v1/matches/{event}/postpone", "postpone_event", "Move an event's start, or leave it without one")
            .operator()
            .refusals(&[WHOLE_EVENT, PROPOSAL, &[ReferenceReused]])
            .errors(&[APPROVAL])
            .call(|input, event, Postpone { start, reference }| {
                on_event(event, MatchAction::Schedule { start, reference: input.reference(reference) })
            });

    pub const VOID: Endpoint<EventId, OnlyReference, Match> =
        post("/v1/matches/{event}/void", "void_event", "Void all markets of an event that have no result")
            .operator()
            .refusals(&[WHOLE_EVENT, PROPOSAL, &[ReferenceReused]])
            .errors(&[HELD, APPROVAL])
            .call(|input, event, body| {
                on_event(event, MatchAction::Void { reference: input.reference(body.reference) })
            });

    pub const ABANDON: Endpoint<EventId, Abandon, Match> =
        post("/v1/matches/{event}/abandon", "abandon", "Settle what the present score has decided, and void the rest")
            .operator()
            .refusals(&[WHOLE_EVENT, PROPOSAL, &[NotAMatch, MatchMoved, ScoreConflict, Busy, ReferenceReused]])
            .errors(&[HELD, APPROVAL])
            .call(|input, event, Abandon { confirmed, reference }| {
                with_result(event, MatchAction::Abandon { reference: input.reference(reference) }, confirmed)
            });

    pub const TEAMS: Endpoint<EventId, SetTeams, Match> =
        post("/v1/matches/{event}/teams", "set_teams", "Rename a match's teams, and its runners with them")
            .operator()
            .refusals(&[WHOLE_EVENT, PROPOSAL, &[NotAMatch, MarketClosed, HasOrders, ReferenceReused]])
            .errors(&[APPROVAL])
            .call(|input, event, SetTeams { home, away, reference }| {
                on_event(event, MatchAction::Rename { home, away, reference: input.reference(reference) })
            });

    pub const KEEP: Endpoint<EventId, OnlyReference, Match> = post(
        "/v1/matches/{event}/keep",
        "keep_match",
        "Let the bets stand on a match that has moved by more than three days",
    )
    .operator()
    .refusals(&[WHOLE_EVENT, PROPOSAL, &[ReferenceReused]])
    .errors(&[APPROVAL])
    .call(|input, event, body| on_event(event, MatchAction::Keep { reference: input.reference(body.reference) }));

    pub const COMMISSION: Endpoint<EventId, SetCommission, Match> = post(
        "/v1/matches/{event}/commission",
        "set_commission",
        "Change the commission in an event's markets that have no order",
    )
    .operator()
    .refusals(&[WHOLE_EVENT, UNKNOWN_MARKET, PROPOSAL, &[HasOrders, ReferenceReused]])
    .errors(&[APPROVAL])
    .call(|input, event, SetCommission { commission_bp, markets, reference }| {
        let reference = input.reference(reference);
        on_event(event, MatchAction::SetCommission { commission_bp, markets, reference })
    });
);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Postpone {
    /// The new start. Without one, the event is suspended, and a match cannot open until it has one.
    #[serde(default, deserialize_with = "time::optional", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Time>)]
    pub start: Option<u64>,
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Abandon {
    /// Pays at once, without the rest. Only the operator's token may say so.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirmed: bool,
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

/// The teams' new names. The event is then called `HOME v AWAY`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetTeams {
    #[schema(max_length = 48, example = "Arsenal")]
    pub home: String,
    #[schema(max_length = 48, example = "Chelsea")]
    pub away: String,
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetCommission {
    #[schema(maximum = 10_000, example = 200)]
    pub commission_bp: u32,
    /// Defaults to all of the event. Those that have an order or are in play keep their commission.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<u64>, max_items = 1_000)]
    pub markets: Vec<MarketId>,
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

fn on_event(event: EventId, action: MatchAction) -> Result<Request, Problem> {
    with_result(event, action, false)
}

fn with_result(event: EventId, action: MatchAction, is_confirmed: bool) -> Result<Request, Problem> {
    let call = Box::new(MatchCall { event, action });
    Ok(if is_confirmed { Request::ConfirmedMatch(call) } else { Request::Match(call) })
}
