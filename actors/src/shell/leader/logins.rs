//! Serves a [`LoginRequest`].

use stakehold_raft::{CellId, Cells};

use super::{
    Leaders,
    admin::COMMON_ACTOR,
    cell::CellLeader,
    direct::{Direct, Repeat},
    formats,
};
use crate::{
    api::ApiError,
    domain::{
        command::{Command, Verdict},
        customers::login::{Holder, LoginAction, LoginOutcome, LoginRequest},
    },
    shell::{
        failure::Failure,
        router::rpc::{PeerRequest, PeerResponse},
    },
};

impl Direct for LoginRequest {
    type Outcome = LoginOutcome;

    fn target(&self, cells: Cells) -> Result<CellId, Failure> {
        Ok(self.cell(cells))
    }

    fn repeat(&self) -> Repeat {
        let Self::Change(command) = self else { return Repeat::Read };
        match command.action {
            LoginAction::SetPassword { .. } | LoginAction::SetProfile(_) | LoginAction::SetRecoveryCodes(_) => {
                Repeat::Never
            }
            _ => Repeat::Idempotent,
        }
    }

    fn to_peer(&self) -> PeerRequest {
        PeerRequest::Login(self.clone())
    }

    fn outcome(response: PeerResponse) -> Option<LoginOutcome> {
        if let PeerResponse::Login(outcome) = response { Some(outcome) } else { None }
    }

    async fn execute(&self, _: &Leaders, leader: &CellLeader) -> Result<LoginOutcome, Failure> {
        let replica = &leader.replica;
        match self {
            Self::Change(command) => {
                if let LoginAction::Person(action) = &command.action {
                    formats::require(replica, |rules| action.is_allowed(rules), "This call").await?;
                }
                let actor = if let Holder::Account(account) = command.holder { account } else { COMMON_ACTOR };
                match leader.wallet_command(actor, Command::Login(command.clone())).await? {
                    Verdict::Login(outcome) => Ok(outcome),
                    Verdict::Refused(refusal) => Err(refusal.into()),
                    Verdict::Forbidden => Err(ApiError::Forbidden.into()),
                    other => unreachable!("a login was answered with {other:?}"),
                }
            }
            Self::Read(query) => {
                replica.read_barrier().await?;
                Ok(replica.read(|cell| cell.query_login(*query))?)
            }
        }
    }
}
