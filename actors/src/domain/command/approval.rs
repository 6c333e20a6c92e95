//! The commands that wait for a second person.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, machine::Stamp};

use super::{AdminCommand, Command};
use crate::domain::{
    acts::{ActOutcome, Deed},
    corrections::{Correction, Fix},
    customers::credentials::UserName,
    lifecycle::{Proposal, Proposals, Proposed},
    sportsbook::BookCommand,
    types::{Actor, ApprovalId, Role},
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approval {
    pub id: ApprovalId,
    pub proposer: Actor,
    pub reason: String,
    pub command: Command,
    pub deed: Deed,
    /// The role that may decide.
    pub role: Role,
    pub proposed: Stamp,
    pub due: Stamp,
    /// Whether it takes effect when it is due, instead of expiring.
    pub runs_unopposed: bool,
    /// `Proposed` while it is pending.
    pub outcome: ActOutcome,
    pub decider: Option<Actor>,
}

impl Approval {
    pub fn is_pending(&self) -> bool {
        self.outcome == ActOutcome::Proposed
    }

    pub(crate) fn proposal(&self) -> Proposal<'_> {
        let act = match &self.command {
            Command::Settle { market, result, .. } => Proposed::Result(*market, result),
            Command::RemoveRunner { market, runner, .. } => Proposed::Removal(*market, *runner),
            Command::Match { call, .. } => Proposed::Match(call),
            Command::Correct(correction) if let Fix::VoidSpan { event, .. } = correction.fix => Proposed::Span(event),
            _ => Proposed::Other,
        };
        Proposal { market: self.deed.market.filter(|_| !matches!(self.command, Command::Sportsbook(_))), act }
    }

    pub fn correction(&self) -> Option<&Correction> {
        if let Command::Correct(correction) = &self.command { Some(correction) } else { None }
    }

    /// The name of the service key that the command would make.
    pub fn key_name(&self) -> Option<&str> {
        let Command::Admin(command) = &self.command else { return None };
        let command = if let AdminCommand::AddCountedKey(key, _) = &**command { key } else { command };
        if let AdminCommand::AddServiceKey { name, .. } = &**command { Some(name) } else { None }
    }

    /// The user name that the command would create or reset. Its deed has no names.
    pub fn user(&self) -> Option<&UserName> {
        let Command::Admin(command) = &self.command else { return None };
        match &**command {
            AdminCommand::AddStaff { user, .. } | AdminCommand::Reset { user, .. } => Some(user),
            _ => None,
        }
    }
}

/// How long a proposal can be approved.
pub const APPROVAL_MS: u64 = 24 * 3_600_000;
/// After this time, the operator's change of staff takes effect unless it was rejected.
pub const UNOPPOSED_MS: u64 = 72 * 3_600_000;

/// Per cell and class. Customers' proposals and those for admins count apart from the rest, so none crowds another out.
const PENDING_MAX: usize = 1_000;
const PENDING_PER_ACCOUNT_MAX: usize = 4;
const PENDING_PER_STAFF_MAX: usize = 100;
const DECIDED_KEPT: usize = 256;

/// A cell's pending approvals, and the latest decided ones.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Approvals {
    count: u64,
    pending: BTreeMap<ApprovalId, Approval>,
    /// Oldest decision first.
    decided: Vec<Approval>,
}

impl Approvals {
    /// The number of ids used.
    pub fn count(&self) -> u64 {
        self.count
    }

    pub fn get(&self, id: ApprovalId) -> Option<&Approval> {
        self.pending.get(&id).or_else(|| self.decided.iter().find(|approval| approval.id == id))
    }

    pub fn pending(&self) -> impl ExactSizeIterator<Item = &Approval> {
        self.pending.values()
    }

    /// The sportsbook's command that this one is, or approves.
    pub fn book_command<'a>(&'a self, command: &'a Command) -> Option<&'a BookCommand> {
        match command.bare() {
            Command::Sportsbook(command) => Some(command),
            Command::Decide(decision) if decision.approves => {
                self.book_command(&self.pending.get(&decision.approval)?.command)
            }
            _ => None,
        }
    }

    pub fn all(&self) -> impl Iterator<Item = &Approval> {
        self.pending().chain(&self.decided)
    }

    pub(crate) fn has_room_for(&self, proposer: Actor, role: Role) -> bool {
        let class = |actor, role| (matches!(actor, Actor::Account(_)), role == Role::Admin);
        let alike = || self.pending().filter(|other| class(other.proposer, other.role) == class(proposer, role));
        let own_max = match proposer {
            Actor::Account(_) => PENDING_PER_ACCOUNT_MAX,
            Actor::Staff(_) => PENDING_PER_STAFF_MAX,
            Actor::Operator if role == Role::Admin => PENDING_PER_STAFF_MAX,
            Actor::Operator => PENDING_MAX,
        };
        alike().count() < PENDING_MAX && alike().filter(|other| other.proposer == proposer).count() < own_max
    }

    pub fn next_id(&mut self, cell: CellId) -> ApprovalId {
        self.count += 1;
        ApprovalId(self.count * ApprovalId::STRIDE + u64::from(cell.0))
    }

    pub(crate) fn take_pending(&mut self, id: ApprovalId) -> Option<Approval> {
        self.pending.remove(&id)
    }

    pub fn insert(&mut self, approval: Approval) {
        if approval.is_pending() {
            self.pending.insert(approval.id, approval);
            return;
        }
        if self.decided.len() >= DECIDED_KEPT {
            self.decided.remove(0);
        }
        self.decided.push(approval);
    }

    /// Makes sure that no id of a `later` state, or of what followed it, is used again.
    pub(crate) fn skip_ids(&mut self, later: &Self, margin: u64) {
        self.count = self.count.max(later.count) + margin;
    }
}

impl Proposals for Approvals {
    fn waiting(&self) -> impl Iterator<Item = Proposal<'_>> {
        self.pending().map(Approval::proposal)
    }
}
