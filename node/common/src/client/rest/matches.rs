//! The routes of matches.

use hyper::Method;
use stakehold_actors::{
    api::Response,
    domain::matches::{MatchAction, MatchCall},
};

use super::{ClientError, Outgoing, post, read, send};
use crate::protocol::json::{Empty, markets, matches};

pub(super) fn outgoing(MatchCall { event, action }: MatchCall, confirmed: bool) -> Outgoing {
    let path = |verb| format!("/v1/matches/{event}{verb}");
    match action {
        MatchAction::Create(fixture) => send(Method::PUT, path(""), &matches::PutMatch::from(*fixture), view),
        MatchAction::Open => post(path("/open"), &Empty {}, view),
        MatchAction::Suspend => post(path("/suspend"), &Empty {}, view),
        MatchAction::TurnInPlay { bet_delay_s } => post(path("/in-play"), &markets::TurnInPlay { bet_delay_s }, view),
        MatchAction::Schedule { start, reference } => {
            post(path("/postpone"), &matches::Postpone { start, reference: Some(reference) }, view)
        }
        MatchAction::Score { report, reference } => {
            post(path("/score"), &matches::ReportScore::new(report, confirmed, reference), view)
        }
        MatchAction::Abandon { reference } => {
            post(path("/abandon"), &matches::Abandon { confirmed, reference: Some(reference) }, view)
        }
        MatchAction::Rename { home, away, reference } => {
            post(path("/teams"), &matches::SetTeams { home, away, reference: Some(reference) }, view)
        }
        MatchAction::Keep { reference } => {
            post(path("/keep"), &markets::OnlyReference { reference: Some(reference) }, view)
        }
        MatchAction::SetCommission { commission_bp, markets, reference } => post(
            path("/commission"),
            &matches::SetCommission { commission_bp, markets, reference: Some(reference) },
            view,
        ),
        MatchAction::Void { reference } => {
            post(path("/void"), &markets::OnlyReference { reference: Some(reference) }, view)
        }
    }
}

pub(super) fn view(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::Match(Box::new(read::<matches::Match>(bytes)?.into())))
}
