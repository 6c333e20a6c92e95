//! A command that waits for a second person.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{AdminCommand, Command};
use crate::domain::{
    acts::{ActOutcome, Deed},
    corrections::Correction,
    customers::credentials::UserName,
    types::{Actor, ApprovalId, MarketId, Role},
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

    /// The market whose result, correction or non-runner this is.
    pub(crate) fn decided_market(&self) -> Option<MarketId> {
        self.deed.market.filter(|_| !matches!(self.command, Command::Sportsbook(_)))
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
