//! Attributes administrative commands to their actor, and serves an [`AdminRequest`].

use futures::future::BoxFuture;
use stakehold_raft::{CellId, Cells};

use super::{
    Leaders,
    cell::CellLeader,
    direct::{self, Direct, Repeat},
    formats, sportsbook, verdicts,
};
use crate::{
    domain::{
        command::{AdminCommand, Attributed, Command, Verdict},
        oversight::{AdminOutcome, AdminQuery, AdminRequest},
        types::{AccountId, Actor, Refusal},
    },
    shell::{
        failure::Failure,
        router::rpc::{PeerRequest, PeerResponse},
    },
};

/// The key of the wallet actor that proposes commands without an account. No account has this number.
pub const COMMON_ACTOR: AccountId = AccountId(0);

pub async fn attribute(
    leaders: &Leaders,
    leader: &CellLeader,
    actor: Actor,
    reason: &str,
    command: Command,
) -> Result<Command, Failure> {
    if matches!(actor, Actor::Staff(_)) && !matches!(command, Command::Admin(_)) {
        count_elsewhere(leaders, leader, actor, &command).await?;
    }
    Ok(by(actor, reason, command))
}

fn by(actor: Actor, reason: &str, command: Command) -> Command {
    Command::By(Box::new(Attributed { actor, reason: reason.into(), command }))
}

/// Has the home cell count an act towards its actor's threshold, and tells this cell what the others have counted.
/// Boxed, because the home cell's leader attributes the claim.
fn count_elsewhere<'a>(
    leaders: &'a Leaders,
    leader: &'a CellLeader,
    actor: Actor,
    command: &'a Command,
) -> BoxFuture<'a, Result<(), Failure>> {
    Box::pin(async move {
        let claim_of = || leader.replica.read(|cell| cell.claim_of(leaders.router.now_ms(), actor, command));
        // A new leader's replica may lack the market or the policy.
        leader.replica.read_barrier().await?;
        let Some(claim) = claim_of() else { return Ok(()) };
        let request = AdminRequest::Change { actor, reason: String::new(), command: AdminCommand::Claim(claim).into() };
        let Ok(AdminOutcome::Allowance(allowance)) = direct::request(leaders, &request).await else {
            return Err(Failure::UNAVAILABLE);
        };
        let allow = by(actor, "", Command::Admin(AdminCommand::Allow(claim, allowance).into()));
        verdicts::plain(leader.wallet_command(COMMON_ACTOR, allow).await?).map(drop)
    })
}

impl Direct for AdminRequest {
    type Outcome = AdminOutcome;

    fn target(&self, cells: Cells) -> Result<CellId, Failure> {
        Ok(self.cell(cells).ok_or(match self {
            Self::Decide(_) => Refusal::UnknownApproval,
            Self::OpenCase { .. } | Self::Correct { .. } => Refusal::UnknownMarket,
            Self::Change { command, .. }
                if matches!(**command, AdminCommand::DismissNews { .. } | AdminCommand::ConfirmResult { .. }) =>
            {
                Refusal::UnknownMarket
            }
            Self::Change { .. } | Self::Read(..) => Refusal::UnknownCase,
        })?)
    }

    fn repeat(&self) -> Repeat {
        match self {
            Self::Read(..) => Repeat::Read,
            Self::Decide(_) | Self::OpenCase { .. } | Self::Correct { .. } => Repeat::Idempotent,
            Self::Change { command, .. } => match **command {
                AdminCommand::Note(_)
                | AdminCommand::Claim(_)
                | AdminCommand::ConfirmResult { .. }
                | AdminCommand::RevokeServiceKey { .. }
                | AdminCommand::FeedHeartbeat { .. } => Repeat::Idempotent,
                _ => Repeat::Never,
            },
        }
    }

    fn to_peer(&self) -> PeerRequest {
        PeerRequest::Admin(self.clone())
    }

    fn outcome(response: PeerResponse) -> Option<AdminOutcome> {
        if let PeerResponse::Admin(outcome) = response { Some(outcome) } else { None }
    }

    async fn execute(&self, leaders: &Leaders, leader: &CellLeader) -> Result<AdminOutcome, Failure> {
        let command = match self {
            Self::Read(_, query) => {
                if let AdminQuery::Preview(correction) = query {
                    formats::require(&leader.replica, |rules| correction.fix.is_allowed(rules), "A correction").await?;
                }
                leader.replica.read_barrier().await?;
                return Ok(leader.replica.read(|cell| cell.query_admin(query)));
            }
            Self::Change { actor, reason, command } => {
                formats::require(&leader.replica, |rules| command.is_allowed(rules), "This call").await?;
                attribute(leaders, leader, *actor, reason, Command::Admin(command.clone())).await?
            }
            Self::Correct { actor, reason, correction } => {
                formats::require(&leader.replica, |rules| correction.fix.is_allowed(rules), "A correction").await?;
                attribute(leaders, leader, *actor, reason, Command::Correct(correction.clone())).await?
            }
            Self::Decide(decision) => Command::Decide(decision.clone()),
            Self::OpenCase { actor, finding } => Command::OpenCase { actor: *actor, finding: finding.clone() },
        };
        match sportsbook::propose_tested(leaders, leader, command).await? {
            Verdict::Decided(approval) => Ok(AdminOutcome::Decided(approval)),
            Verdict::Heartbeat { expired_at } => Ok(AdminOutcome::FeedHeartbeat(expired_at)),
            Verdict::Case(case) => Ok(AdminOutcome::Cases(vec![*case])),
            verdict => verdicts::plain(verdict).map(|_| match self {
                Self::Change { command, .. } if let AdminCommand::Claim(claim) = **command => AdminOutcome::Allowance(
                    leader.replica.read(|cell| cell.staff().allowance_for(leaders.router.now_ms(), claim)),
                ),
                _ => AdminOutcome::Done,
            }),
        }
    }
}
