//! Takes a [`LoginRequest`] to its cell's leader, and serves it there.

use std::{pin::pin, time::Duration};

use stakehold_raft::{CellId, NodeId};

use super::{Leaders, formats};
use crate::{
    domain::{
        command::{Command, Verdict},
        format::LOGINS,
        login::{LoginAction, LoginOutcome, LoginRequest},
        types::Refusal,
    },
    shell::{
        failure::Failure,
        router::{
            RETRY_PAUSE,
            budget::RetryBudget,
            retry::{Operation, at_leader},
            rpc::{PeerRequest, PeerResponse},
        },
    },
};

/// The gateway's side.
pub async fn request(leaders: &Leaders, request: &LoginRequest) -> Result<LoginOutcome, Failure> {
    let router = &leaders.router;
    let (cell, deadline) = (request.cell(router.cells), router.default_deadline());
    at_leader(router, cell, LoginCall { leaders, cell, request, deadline, in_doubt: false }).await
}

/// The leader's side.
pub async fn serve(leaders: &Leaders, request: &LoginRequest) -> Result<LoginOutcome, Failure> {
    leaders.router.with_deadline(leaders.router.default_deadline(), pin!(execute(leaders, request))).await
}

async fn execute(leaders: &Leaders, request: &LoginRequest) -> Result<LoginOutcome, Failure> {
    let leader = &leaders.local.live(request.cell(leaders.router.cells))?;
    let replica = &leader.replica;
    match request {
        LoginRequest::Change(command) => {
            formats::require(replica, LOGINS, "A login").await?;
            match leader.wallet_command(command.account, Command::Login(command.clone())).await? {
                Verdict::Login(outcome) => Ok(outcome),
                Verdict::Refused(refusal) => Err(refusal.into()),
                other => unreachable!("a login was answered with {other:?}"),
            }
        }
        LoginRequest::Owner(name) => {
            replica.read_barrier().await?;
            Ok(LoginOutcome::Owner(replica.read(|cell| cell.owner_of(*name))))
        }
        LoginRequest::View(account) => {
            replica.read_barrier().await?;
            Ok(LoginOutcome::View(Box::new(replica.read(|cell| cell.login(*account)).ok_or(Refusal::UnknownAccount)?)))
        }
    }
}

struct LoginCall<'a> {
    leaders: &'a Leaders,
    cell: CellId,
    request: &'a LoginRequest,
    deadline: u64,
    /// An earlier attempt may have taken effect.
    in_doubt: bool,
}

impl Operation for LoginCall<'_> {
    type Output = LoginOutcome;

    async fn attempt(&self, leader: NodeId) -> Result<LoginOutcome, Failure> {
        let router = &self.leaders.router;
        if leader == router.world.node {
            return serve(self.leaders, self.request).await;
        }
        let request = PeerRequest::Login(self.request.clone());
        match router.while_leading(self.cell, leader, pin!(router.request(leader, &request, self.deadline))).await? {
            PeerResponse::Login(outcome) => Ok(outcome),
            _ => Err(Failure::UNAVAILABLE),
        }
    }

    fn on_failure(&mut self, failure: Failure, _: &mut RetryBudget<'_>) -> Result<Duration, Failure> {
        if failure != Failure::UNKNOWN {
            return Err(failure.or_unknown_if(self.in_doubt));
        }
        if let LoginRequest::Change(command) = self.request {
            // A late repeat could undo a newer change, and restore a password that has been withdrawn.
            if matches!(command.action, LoginAction::SetPassword { .. } | LoginAction::SetProfile(_)) {
                return Err(failure);
            }
            self.in_doubt = true;
        }
        Ok(RETRY_PAUSE)
    }

    fn before_retry(&mut self, budget: &mut RetryBudget<'_>) -> Result<(), Failure> {
        let is_over = self.leaders.router.now_ms() >= self.deadline || budget.is_exhausted();
        if is_over { Err(Failure::UNAVAILABLE.or_unknown_if(self.in_doubt)) } else { Ok(()) }
    }
}
