//! Routes for matches, and for all markets of an event.

use hyper::Method;
use stakehold_actors::{
    api::Request,
    domain::matches::{MatchAction, MatchCall},
};

use super::{Input, Problem, Route, call};
use crate::protocol::json::{Empty, markets, matches};

fn on_event(input: &Input<'_>, action: MatchAction) -> Result<Request, Problem> {
    with_result(input, action, false)
}

fn with_result(input: &Input<'_>, action: MatchAction, is_confirmed: bool) -> Result<Request, Problem> {
    let call = Box::new(MatchCall { event: input.event()?, action });
    Ok(if is_confirmed { Request::ConfirmedMatch(call) } else { Request::Match(call) })
}

pub(super) const SHOW: Route = call(
    Method::GET,
    "/v1/matches/{event}",
    "match",
    "Get an event's markets, and its score if it is a match",
    |input| Ok(Request::GetMatch { event: input.event()? }),
)
.answer::<matches::Match>();

pub(super) const PUT: Route = call(
    Method::PUT,
    "/v1/matches/{event}",
    "put_match",
    "Create a match, or add the markets that it lacks",
    |input| {
        let fixture = input.json::<matches::PutMatch>()?.into_fixture(input.event()?);
        on_event(input, MatchAction::Create(Box::new(fixture)))
    },
)
.operator()
.body::<matches::PutMatch>()
.answer::<matches::Match>();

pub(super) const SCORE: Route = call(
    Method::POST,
    "/v1/matches/{event}/score",
    "score",
    "Report a score; a final one settles or corrects markets",
    |input| {
        let body = input.json::<matches::ReportScore>()?;
        let (is_confirmed, (report, reference)) = (body.confirmed, body.into_parts());
        with_result(input, MatchAction::Score { report, reference: input.reference(reference) }, is_confirmed)
    },
)
.operator()
.body::<matches::ReportScore>()
.answer::<matches::Match>();

pub(super) const OPEN: Route = call(
    Method::POST,
    "/v1/matches/{event}/open",
    "open_event",
    "Open or reopen every market that can open",
    |input| {
        input.json::<Empty>()?;
        on_event(input, MatchAction::Open)
    },
)
.operator()
.body::<Empty>()
.answer::<matches::Match>();

pub(super) const SUSPEND: Route =
    call(Method::POST, "/v1/matches/{event}/suspend", "suspend_event", "Suspend all markets of an event", |input| {
        input.json::<Empty>()?;
        on_event(input, MatchAction::Suspend)
    })
    .operator()
    .body::<Empty>()
    .answer::<matches::Match>();

pub(super) const IN_PLAY: Route = call(
    Method::POST,
    "/v1/matches/{event}/in-play",
    "event_in_play",
    "Turn all markets of an event in-play",
    |input| {
        let bet_delay_s = input.json::<markets::TurnInPlay>()?.bet_delay_s;
        on_event(input, MatchAction::TurnInPlay { bet_delay_s })
    },
)
.operator()
.body::<markets::TurnInPlay>()
.answer::<matches::Match>();

pub(super) const POSTPONE: Route = call(
    Method::POST,
    "/v1/matches/{event}/postpone",
    "postpone_event",
    "Move an event's start, or leave it without one",
    |input| {
        let matches::Postpone { start, reference } = input.json()?;
        let reference = input.reference(reference);
        on_event(input, MatchAction::Schedule { start, reference })
    },
)
.operator()
.body::<matches::Postpone>()
.answer::<matches::Match>();

pub(super) const VOID: Route = call(
    Method::POST,
    "/v1/matches/{event}/void",
    "void_event",
    "Void all markets of an event that have no result",
    |input| {
        let reference = input.json::<markets::OnlyReference>()?.reference;
        let reference = input.reference(reference);
        on_event(input, MatchAction::Void { reference })
    },
)
.operator()
.body::<markets::OnlyReference>()
.answer::<matches::Match>();

pub(super) const ABANDON: Route = call(
    Method::POST,
    "/v1/matches/{event}/abandon",
    "abandon",
    "Settle what the present score has decided, and void the rest",
    |input| {
        let matches::Abandon { confirmed, reference } = input.json()?;
        with_result(input, MatchAction::Abandon { reference: input.reference(reference) }, confirmed)
    },
)
.operator()
.body::<matches::Abandon>()
.answer::<matches::Match>();

pub(super) const TEAMS: Route = call(
    Method::POST,
    "/v1/matches/{event}/teams",
    "set_teams",
    "Rename a match's teams, and its runners with them",
    |input| {
        let matches::SetTeams { home, away, reference } = input.json()?;
        on_event(input, MatchAction::Rename { home, away, reference: input.reference(reference) })
    },
)
.operator()
.body::<matches::SetTeams>()
.answer::<matches::Match>();

pub(super) const KEEP: Route = call(
    Method::POST,
    "/v1/matches/{event}/keep",
    "keep_match",
    "Let the bets stand on a match that has moved by more than three days",
    |input| {
        let reference = input.json::<markets::OnlyReference>()?.reference;
        on_event(input, MatchAction::Keep { reference: input.reference(reference) })
    },
)
.operator()
.body::<markets::OnlyReference>()
.answer::<matches::Match>();

pub(super) const COMMISSION: Route = call(
    Method::POST,
    "/v1/matches/{event}/commission",
    "set_commission",
    "Change the commission in an event's markets that have no order",
    |input| {
        let matches::SetCommission { commission_bp, markets, reference } = input.json()?;
        on_event(input, MatchAction::SetCommission { commission_bp, markets, reference: input.reference(reference) })
    },
)
.operator()
.body::<matches::SetCommission>()
.answer::<matches::Match>();
