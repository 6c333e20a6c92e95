//! The HTTP form of requests about matches.

use stakehold_actors::{
    api::Response,
    domain::{
        matches::{MatchAction, MatchCall},
        types::EventId,
    },
};

use super::{Decoded, Outgoing};
use crate::protocol::{
    endpoints::matches::{self, Abandon, Postpone, SetCommission, SetTeams},
    json::{
        Empty,
        markets::{OnlyReference, TurnInPlay},
        matches::{Match, ReportScore},
    },
};

pub(super) fn show(event: EventId) -> Outgoing {
    matches::SHOW.at(event).reading(view)
}

pub(super) fn outgoing(MatchCall { event, action }: MatchCall, confirmed: bool) -> Outgoing {
    let request = match action {
        MatchAction::Create(fixture) => matches::PUT.at(event).with(&(*fixture).into()),
        MatchAction::Open => matches::OPEN.at(event).with(&Empty {}),
        MatchAction::Suspend => matches::SUSPEND.at(event).with(&Empty {}),
        MatchAction::TurnInPlay { bet_delay_s } => matches::IN_PLAY.at(event).with(&TurnInPlay { bet_delay_s }),
        MatchAction::Schedule { start, reference } => {
            matches::POSTPONE.at(event).with(&Postpone { start, reference: Some(reference) })
        }
        MatchAction::Score { report, reference } => {
            matches::SCORE.at(event).with(&ReportScore::new(report, confirmed, reference))
        }
        MatchAction::Abandon { reference } => {
            matches::ABANDON.at(event).with(&Abandon { confirmed, reference: Some(reference) })
        }
        MatchAction::Rename { home, away, reference } => {
            matches::TEAMS.at(event).with(&SetTeams { home, away, reference: Some(reference) })
        }
        MatchAction::Keep { reference } => matches::KEEP.at(event).with(&OnlyReference { reference: Some(reference) }),
        MatchAction::SetCommission { commission_bp, markets, reference } => {
            matches::COMMISSION.at(event).with(&SetCommission { commission_bp, markets, reference: Some(reference) })
        }
        MatchAction::Void { reference } => matches::VOID.at(event).with(&OnlyReference { reference: Some(reference) }),
    };
    request.reading(view)
}

fn view(view: Match) -> Decoded {
    Ok(Response::Match(Box::new(view.into())))
}
