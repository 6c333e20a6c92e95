//! Administrative acts and approvals as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    acts::{self, Act, ActKey, ActOutcome},
    command,
    types::{Actor, Role},
};
use stakehold_raft::CellId;
use utoipa::ToSchema;

use super::named;
use crate::protocol::problem::code_of;

/// The request header that explains an act.
pub const REASON: &str = "stakehold-reason";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum ActActor {
    Operator,
    Account { account: u64 },
    Staff { staff: u64 },
}

impl From<Actor> for ActActor {
    fn from(actor: Actor) -> Self {
        match actor {
            Actor::Operator => Self::Operator,
            Actor::Account(account) => Self::Account { account: account.0 },
            Actor::Staff(staff) => Self::Staff { staff: staff.0 },
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
#[non_exhaustive]
pub enum ActStatus {
    Done,
    Refused,
    Proposed,
    Rejected,
    Expired,
}

fn status_and_refusal(outcome: ActOutcome) -> (ActStatus, Option<String>) {
    match outcome {
        ActOutcome::Done => (ActStatus::Done, None),
        ActOutcome::Refused(refusal) => (ActStatus::Refused, Some(code_of(refusal))),
        ActOutcome::Proposed => (ActStatus::Proposed, None),
        ActOutcome::Rejected => (ActStatus::Rejected, None),
        ActOutcome::Expired => (ActStatus::Expired, None),
    }
}

/// What a command does, and to whom.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Deed {
    /// Such as `deposit`, `settle` or `set_roles`.
    pub action: String,
    pub account: Option<u64>,
    pub market: Option<u64>,
    pub staff: Option<u64>,
    pub amount: Option<i64>,
    pub reference: Option<String>,
    /// The other arguments, in words.
    pub detail: String,
}

impl From<acts::Deed> for Deed {
    fn from(acts::Deed { action, account, market, staff, amount, reference, detail }: acts::Deed) -> Self {
        Self {
            action,
            account: account.map(|account| account.0),
            market: market.map(|market| market.0),
            staff: staff.map(|staff| staff.0),
            amount: amount.map(|amount| amount.0),
            reference: reference.map(|reference| reference.as_str().into()),
            detail,
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ActRecord {
    pub at: u64,
    pub cell: u16,
    /// Counts from 1 within the cell.
    pub number: u64,
    /// Who gave or proposed the command.
    pub actor: ActActor,
    pub reason: String,
    pub deed: Deed,
    pub status: ActStatus,
    /// The error code, if the status is `REFUSED`.
    pub refusal: Option<String>,
    pub approval: Option<u64>,
    /// Who approved or rejected it.
    pub decider: Option<ActActor>,
    pub decider_reason: Option<String>,
}

impl From<Act> for ActRecord {
    fn from(Act { key, actor, reason, deed, outcome, approval, decider }: Act) -> Self {
        let (status, refusal) = status_and_refusal(outcome);
        let (decider, decider_reason) = decider.map(|(decider, reason)| (decider.into(), reason)).unzip();
        let (ActKey { at, cell: CellId(cell), number }, approval) = (key, approval.map(|id| id.0));
        let (actor, deed) = (actor.into(), deed.into());
        Self { at, cell, number, actor, reason, deed, status, refusal, approval, decider, decider_reason }
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Acts {
    /// Newest first.
    pub acts: Vec<ActRecord>,
    /// The cursor of the next page.
    pub next: Option<String>,
    /// False if a cell did not answer.
    pub complete: bool,
}

pub fn cursor(ActKey { at, cell, number }: ActKey) -> String {
    format!("{at}.{}.{number}", cell.0)
}

pub fn parse_cursor(text: &str) -> Option<ActKey> {
    let (at, rest) = text.trim().split_once('.')?;
    let (cell, number) = rest.split_once('.')?;
    Some(ActKey { at: at.parse().ok()?, cell: CellId(cell.parse().ok()?), number: number.parse().ok()? })
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Approval {
    pub approval: u64,
    pub proposer: ActActor,
    pub reason: String,
    pub deed: Deed,
    /// The user name that the command would create or reset, or the name of the service key that it would make.
    pub user: Option<String>,
    /// The role that may decide.
    #[schema(value_type = named::Role)]
    pub role: Role,
    pub proposed: u64,
    /// When it expires or, with `runs_unopposed`, takes effect.
    pub due: u64,
    pub runs_unopposed: bool,
    /// `PROPOSED` while it waits. An approved command is `DONE`, or `REFUSED` by the exchange's rules.
    pub status: ActStatus,
    pub refusal: Option<String>,
    pub decider: Option<ActActor>,
    /// Whether it waits, and the caller may approve it.
    #[serde(default)]
    pub can_approve: bool,
    /// If it is a correction: the body with which to preview it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub correction: Option<super::corrections::Correction>,
}

impl From<command::Approval> for Approval {
    fn from(approval: command::Approval) -> Self {
        let (status, refusal) = status_and_refusal(approval.outcome);
        Self {
            approval: approval.id.0,
            proposer: approval.proposer.into(),
            correction: approval.correction().cloned().map(Into::into),
            user: approval.user().map(|user| user.as_str()).or(approval.key_name()).map(Into::into),
            reason: approval.reason,
            deed: approval.deed.into(),
            role: approval.role,
            proposed: approval.proposed,
            due: approval.due,
            runs_unopposed: approval.runs_unopposed,
            status,
            refusal,
            decider: approval.decider.map(Into::into),
            can_approve: false,
        }
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Approvals {
    /// Newest first.
    pub approvals: Vec<Approval>,
    /// False if a cell did not answer.
    pub complete: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ApproveAll {
    /// They run in this order, each by itself.
    #[schema(min_items = 1, max_items = 200)]
    pub approvals: Vec<u64>,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ApprovedAll {
    pub approvals: Vec<Approval>,
    /// Those that got an error instead of a decision.
    pub failed: Vec<FailedApproval>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct FailedApproval {
    pub approval: u64,
    pub code: String,
    pub message: String,
}
