//! What a node asks of a cell about its administration, and the answers.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, Cells, machine::Stamp};

use crate::domain::{
    acts::{Act, ActQuery},
    command::{AdminCommand, Approval, Decision},
    containers::paging::Paged,
    corrections::{Aftermath, Corrected, Correction, CorrectionId, PayoutKey},
    customers::cases::{Case, CaseId, CaseQuery, Finding},
    lifecycle::{PendingResult, WrongResult},
    matches::{RuleKind, WaitingMatch},
    reads::corrections::Preview,
    sportsbook::{SpanLegs, VoidedTicket},
    staff::{Allowance, Policy, Safeguards, ServiceKey, StaffView},
    types::{AccountId, Actor, MarketId, Minor, Reference, Refusal, StaffId},
    wallet::debts::Debt,
};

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
    /// The kind of a ruled market that has [selection ids](crate::domain::rules::Rules::selection_ids) of its own.
    NewRule(Result<Option<RuleKind>, Refusal>),
}
