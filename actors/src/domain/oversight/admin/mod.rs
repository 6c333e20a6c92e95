//! Administration: staff, the four-eyes policy, approvals, the record of acts, and restrictions on accounts.
//!
//! An administrative command travels inside [`Command::By`], which names its [`Actor`]. The cell either runs it and
//! writes its [`Act`] in the same apply, or stores it as an [`Approval`] if the [`Policy`] asks for a second person.
//!
//! | State | Cell |
//! |---|---|
//! | Staff, and acts that change no cell | [`HOME`] |
//! | The policy | [`HOME`], which sends it to all others |
//! | An account's [`Standing`] | The account's, which sends it to all others |
//! | Approvals and acts | The one where the command takes effect |

mod act;
mod approval;
mod deed;
mod restrictions;
mod safeguards;
mod service_keys;
mod solo;
mod staff;
mod state;

use std::collections::BTreeSet;

use crate::domain::matches::{RuleKind, WaitingMatch};
use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, Cells, ids::kind, machine::Stamp};

pub use self::{
    act::{ACTS_KEPT, Act, ActKey, ActOutcome, ActQuery, REASON_CHARS_MAX, validate_reason},
    approval::{APPROVAL_MS, Approval, ApprovalId, Policy, UNOPPOSED_MS},
    deed::Deed,
    restrictions::{Direction, HOLD_MS, Standing},
    safeguards::{Allowance, Claim, PAYOUT_REST_S, Safeguards},
    service_keys::{SERVICE_KEYS_MAX, ServiceKey},
    solo::Movement,
    staff::{Actor, Role, Roles, STAFF_MAX, Staff, StaffId},
};
pub(in crate::domain) use self::{safeguards::Tallies, solo::add_capped, state::AdminState};
use super::{
    cases::{Case, CaseId, CaseQuery, Finding, Review},
    corrections::{Aftermath, Corrected, Correction, CorrectionId, Debt, Preview, SpanLegs, VoidedTicket},
    login::{Digest, Grant, Holder, UserName},
    person::{Gates, Identity},
    results::{PendingResult, WrongResult},
};
use crate::domain::{
    command::Command,
    containers::paging::Paged,
    format,
    sportsbook::TicketId,
    types::{AccountId, MarketId, Minor, Reference, Refusal},
};

/// The cell that holds the staff and the policy.
pub const HOME: CellId = CellId(0);

/// A command, with who gave it and why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attributed {
    pub actor: Actor,
    /// May be empty.
    pub reason: String,
    /// One that has a [`Deed`].
    pub command: Command,
}

/// Valid only inside [`Command::By`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdminCommand {
    /// `code` is the hash of the one-time code with which the person sets a password.
    AddStaff {
        staff: StaffId,
        user: UserName,
        name: String,
        roles: Roles,
        code: Digest,
    },
    SetRoles {
        staff: StaffId,
        roles: Roles,
    },
    /// Removes the roles and the login. The record stays, because acts refer to it.
    DisableStaff {
        staff: StaffId,
    },
    /// Removes the password, factors, sessions and keys, and stores the hash of a one-time code.
    Reset {
        holder: Holder,
        user: UserName,
        code: Digest,
    },
    /// Every cell must have format 11, as for `SetPolicy`.
    SetStanding {
        account: AccountId,
        standing: Standing,
    },
    ReleaseHold {
        account: AccountId,
    },
    SetPolicy(Policy),
    /// Only records an act, whose effect lies outside the cells.
    Note(Deed),
    /// Confirming makes the case's hold permanent, and dismissing ends it. A later review replaces an earlier one.
    ReviewCase {
        case: CaseId,
        review: Review,
    },
    /// Lets the cell's ledger log continue under a higher epoch. Any other epoch gives `WRONG_STATE`.
    ReopenLog {
        cell: CellId,
        epoch: u32,
        /// The last known checkpoint of the old history, on one line.
        abandoned: Option<String>,
    },
    /// `key` is one of [`StaffId::keys_of`] the actor.
    AddServiceKey {
        key: StaffId,
        name: String,
        roles: Roles,
        hash: Digest,
        grant: Grant,
    },
    RevokeServiceKey {
        key: StaffId,
    },
    /// Arms or renews the heartbeat of the service key that gives it, or disarms it with 0. It is not recorded as an act.
    FeedHeartbeat {
        cell: CellId,
        timeout_ms: u64,
    },
    /// Without `gates` they stay as they are. A provider's decision has its `check`, and applies only while that is pending.
    SetIdentity {
        account: AccountId,
        identity: Identity,
        gates: Option<Gates>,
        check: Option<u32>,
    },
    /// As `SetPolicy`, which leaves the safeguards as they are.
    SetRules(Policy, Safeguards),
    /// As `AddServiceKey`, which it holds. The key's acts add up over all cells, to this or else to the policy's thresholds.
    AddCountedKey(Box<Self>, Option<Minor>),
    /// This and the next are not recorded as acts.
    Claim(Claim),
    Allow(Claim, Allowance),
    /// Lets a market open in spite of a non-runner or a result in a related one.
    DismissNews {
        market: MarketId,
    },
    /// Says that a withdrawal which a restore has lost is not to be booked.
    DismissLostWithdrawal {
        account: AccountId,
        reference: Reference,
    },
    /// Pays the result that rests in the market. It needs the operator, or another person than the one who gave it.
    ConfirmResult {
        market: MarketId,
    },
}

impl AdminCommand {
    pub fn cell(&self, cells: Cells) -> CellId {
        match self {
            Self::Reset { holder, .. } => holder.cell(cells),
            Self::ReopenLog { cell, .. } | Self::FeedHeartbeat { cell, .. } => *cell,
            Self::Allow(claim, _) => claim.cell,
            Self::DismissNews { market } | Self::ConfirmResult { market } => CellId(market.cell().unwrap_or(u16::MAX)),
            Self::SetStanding { account, .. }
            | Self::ReleaseHold { account }
            | Self::SetIdentity { account, .. }
            | Self::DismissLostWithdrawal { account, .. } => cells.cell_of(kind::ACCOUNT, account.0),
            Self::ReviewCase { case, .. } => case.cell(),
            Self::AddStaff { .. }
            | Self::SetRoles { .. }
            | Self::DisableStaff { .. }
            | Self::AddServiceKey { .. }
            | Self::RevokeServiceKey { .. }
            | Self::SetPolicy(_)
            | Self::SetRules(..)
            | Self::AddCountedKey(..)
            | Self::Claim(_)
            | Self::Note(_) => HOME,
        }
    }

    /// The role that may give this command and approve it. Anyone's act can be noted.
    pub fn role(&self) -> Option<Role> {
        match self {
            Self::AddStaff { .. }
            | Self::SetRoles { .. }
            | Self::DisableStaff { .. }
            | Self::Reset { holder: Holder::Staff(_), .. }
            | Self::ReopenLog { .. }
            | Self::AddServiceKey { .. }
            | Self::RevokeServiceKey { .. }
            | Self::AddCountedKey(..)
            | Self::SetRules(..)
            | Self::SetPolicy(_) => Some(Role::Admin),
            Self::FeedHeartbeat { .. } | Self::DismissNews { .. } | Self::ConfirmResult { .. } => Some(Role::Trader),
            Self::Reset { holder: Holder::Account(_), .. } => Some(Role::Support),
            Self::SetStanding { .. }
            | Self::ReleaseHold { .. }
            | Self::ReviewCase { .. }
            | Self::DismissLostWithdrawal { .. }
            | Self::SetIdentity { .. } => Some(Role::Risk),
            Self::Note(_) | Self::Claim(_) | Self::Allow(..) => None,
        }
    }

    /// The first format that has this command.
    pub(crate) fn format(&self) -> u16 {
        match self {
            Self::AddServiceKey { .. } | Self::RevokeServiceKey { .. } | Self::FeedHeartbeat { .. } => {
                format::SERVICE_KEYS
            }
            Self::SetIdentity { .. } => format::PEOPLE,
            Self::SetRules(..) | Self::AddCountedKey(..) | Self::Claim(_) | Self::Allow(..) => format::STAFF_SAFEGUARDS,
            Self::DismissNews { .. } => format::KNOWN_OUTCOMES,
            Self::DismissLostWithdrawal { .. } => format::PAID_ONCE,
            Self::ConfirmResult { .. } => format::RESULTS_REST,
            _ => format::ADMIN,
        }
    }
}

/// Approves or rejects a proposal. Repeating it has no further effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    pub approval: ApprovalId,
    pub actor: Actor,
    /// The actor's, as the gateway knows them.
    pub roles: Roles,
    pub approves: bool,
    pub reason: String,
}

/// What a node asks of a cell about its administration. Clients cannot send these.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdminRequest {
    /// Returns [`AdminOutcome::Done`].
    Change {
        actor: Actor,
        reason: String,
        command: Box<AdminCommand>,
    },
    /// Returns [`AdminOutcome::Decided`].
    Decide(Box<Decision>),
    Read(CellId, AdminQuery),
    /// Returns [`AdminOutcome::Cases`], with the one case.
    OpenCase {
        actor: Actor,
        finding: Box<Finding>,
    },
    /// Returns [`AdminOutcome::Done`].
    Correct {
        actor: Actor,
        reason: String,
        correction: Box<Correction>,
    },
}

impl AdminRequest {
    /// `None` for an approval, a case or a market of a cell that does not exist.
    pub fn cell(&self, cells: Cells) -> Option<CellId> {
        let cell = match self {
            Self::Change { command, .. } => command.cell(cells),
            Self::Decide(decision) => decision.approval.cell(),
            Self::Read(cell, _) => *cell,
            Self::OpenCase { finding, .. } => finding.subject.cell(cells)?,
            Self::Correct { correction, .. } => correction.fix.cell(cells)?,
        };
        (cell.0 < cells.count()).then_some(cell)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdminQuery {
    Staff,
    Policy,
    Approvals,
    Acts(ActQuery),
    Cases(CaseQuery),
    /// Returns [`AdminOutcome::Cases`], which is empty for an unknown case.
    Case(CaseId),
    /// A page of the payouts that a correction could take back. An account can have several.
    Payouts(Option<PayoutKey>),
    /// The available balances of these accounts, which are the cell's own.
    Available(Vec<AccountId>),
    ServiceKeys,
    PendingIdentities,
    Preview(Box<Correction>),
    /// Those with these ids, or without any, the latest.
    Corrections(Vec<CorrectionId>),
    Debts,
    UnpaidWithdrawals,
    Rules,
    KeyThresholds,
    LostWithdrawals,
    /// Those of all markets, or of one.
    PendingResults(Option<MarketId>),
    WrongResults,
    /// With the accounts that the correction would leave in debt.
    Aftermath(Box<Correction>, BTreeSet<AccountId>),
    /// The cell's tickets that have such legs.
    VoidedTickets(SpanLegs),
    /// At this time.
    WaitingMatches(Stamp),
    NewRule(MarketId),
}

/// Orders a cell's payouts: its markets' accounts by their index, and then its tickets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PayoutKey {
    Market(MarketId, u32),
    Ticket(TicketId),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdminOutcome {
    Done,
    Decided(Box<Approval>),
    Staff(Vec<StaffView>),
    Policy(Policy),
    Approvals(Vec<Approval>),
    /// Newest first.
    Acts(Vec<Act>),
    /// Newest first.
    Cases(Vec<Case>),
    Payouts(Paged<(AccountId, Minor), PayoutKey>),
    Available(Vec<Minor>),
    ServiceKeys(Vec<ServiceKey>),
    /// For [`AdminCommand::FeedHeartbeat`]: when it last expired.
    FeedHeartbeat(Option<Stamp>),
    /// Since when each has waited.
    PendingIdentities(Vec<(Stamp, AccountId)>),
    Preview(Result<Preview, Refusal>),
    Corrections(Vec<Corrected>),
    Debts(Vec<Debt>),
    /// Whether the cell has any, or `None` if its format does not say.
    UnpaidWithdrawals(Option<bool>),
    /// Without safeguards if the cell's format has none.
    Rules(Policy, Option<Safeguards>),
    /// For [`AdminCommand::Claim`].
    Allowance(Allowance),
    KeyThresholds(Vec<(StaffId, Minor)>),
    LostWithdrawals(Vec<(AccountId, Reference, Minor)>),
    PendingResults(Vec<PendingResult>),
    WrongResults(Vec<WrongResult>),
    Aftermath(Aftermath),
    /// The first of them, and the number of the others.
    VoidedTickets(Vec<VoidedTicket>, u64),
    WaitingMatches(Vec<WaitingMatch>),
    /// The kind of a ruled market that has [selection ids](crate::domain::format::SELECTION_IDS) of its own.
    NewRule(Result<Option<RuleKind>, Refusal>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StaffView {
    pub id: StaffId,
    pub staff: Staff,
    pub has_password: bool,
    pub has_factor: bool,
}
