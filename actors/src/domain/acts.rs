//! The record of an administrative act. The journal has all of them, and each cell keeps its latest for queries.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, machine::Stamp};

use crate::domain::{
    retries::references::Key,
    types::{
        AccountId, Actor, ApprovalId, MarketId, Minor, Reference, Refusal, StaffId,
        validation::{self, InvalidField},
    },
};

/// Acts that a cell keeps outside its journal.
pub const ACTS_KEPT: usize = 1_000;
pub const REASON_CHARS_MAX: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Act {
    pub key: ActKey,
    /// Who gave or proposed the command.
    pub actor: Actor,
    pub reason: String,
    pub deed: Deed,
    pub outcome: ActOutcome,
    pub approval: Option<ApprovalId>,
    /// Who approved or rejected it, and why.
    pub decider: Option<(Actor, String)>,
}

/// Orders the acts of all cells.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ActKey {
    pub at: Stamp,
    pub cell: CellId,
    /// Counts from 1 within the cell.
    pub number: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActOutcome {
    Done,
    Refused(Refusal),
    /// It waits for approval.
    Proposed,
    Rejected,
    Expired,
}

impl<T> From<&Result<T, Refusal>> for ActOutcome {
    fn from(result: &Result<T, Refusal>) -> Self {
        result.as_ref().map_or_else(|refusal| Self::Refused(*refusal), |_| Self::Done)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActQuery {
    pub before: Option<ActKey>,
    pub limit: u32,
    /// Acts by, decided by or about this person.
    pub staff: Option<StaffId>,
    pub account: Option<AccountId>,
    pub market: Option<MarketId>,
}

impl ActQuery {
    fn selects(&self, act: &Act) -> bool {
        let involves = |staff| {
            let decider = act.decider.as_ref().map(|(decider, _)| *decider);
            [Some(act.actor), decider].contains(&Some(Actor::Staff(staff))) || act.deed.staff == Some(staff)
        };
        self.before.is_none_or(|before| act.key < before)
            && self.staff.is_none_or(involves)
            && self.account.is_none_or(|account| act.deed.account == Some(account))
            && self.market.is_none_or(|market| act.deed.market == Some(market))
    }
}

/// A cell's latest acts, oldest first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Acts(VecDeque<Act>);

impl Acts {
    pub fn count(&self) -> u64 {
        self.0.back().map_or(0, |act| act.key.number)
    }

    pub fn push(&mut self, act: Act) {
        if self.0.len() >= ACTS_KEPT {
            self.0.pop_front();
        }
        self.0.push_back(act);
    }

    pub fn find(&self, query: &ActQuery) -> Vec<Act> {
        self.0.iter().rev().filter(|act| query.selects(act)).take(query.limit as usize).cloned().collect()
    }
}

/// # Errors
/// If the reason is not one short line.
pub fn validate_reason(reason: &str) -> Result<(), InvalidField> {
    validation::require(!reason.contains(char::is_control), "reason", "must not contain control characters")?;
    validation::length("reason", reason, REASON_CHARS_MAX)
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deed {
    /// Such as `deposit`.
    pub action: String,
    pub account: Option<AccountId>,
    pub market: Option<MarketId>,
    pub staff: Option<StaffId>,
    pub amount: Option<Minor>,
    pub reference: Option<Reference>,
    /// The other arguments, in words.
    pub detail: String,
}

impl Deed {
    pub fn new(action: &str) -> Self {
        Self { action: action.into(), ..Self::default() }
    }

    #[must_use]
    pub fn for_account(self, account: AccountId) -> Self {
        Self { account: Some(account), ..self }
    }

    #[must_use]
    pub fn for_staff(self, staff: StaffId) -> Self {
        Self { staff: Some(staff), ..self }
    }

    #[must_use]
    pub fn with(self, detail: String) -> Self {
        Self { detail, ..self }
    }

    pub(crate) fn under(self, reference: &Reference) -> Self {
        Self { reference: Some(reference.clone()), ..self }
    }

    /// Where the cell stores the command's verdict, if it does.
    pub(crate) fn key(&self) -> Option<Key> {
        let reference = self.reference.as_ref()?;
        Some(self.account.map_or_else(|| Key::operator(reference), |account| Key::wallet(account, reference)))
    }
}
