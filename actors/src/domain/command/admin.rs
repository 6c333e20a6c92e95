//! Administrative commands. Each travels inside [`Command::By`], which names its [`Actor`].

use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, Cells, ids::kind};

use super::Command;
use crate::domain::{
    acts::Deed,
    customers::{
        cases::{CaseId, Review},
        credentials::{Digest, UserName},
        keys::Grant,
        login::Holder,
        person::{Gates, Identity},
        restrictions::Standing,
    },
    rules::Rules,
    staff::{Allowance, Claim, Policy, Safeguards},
    types::{AccountId, Actor, ApprovalId, HOME, MarketId, Minor, Reference, Role, Roles, StaffId},
};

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

    /// Whether a cell with these rules has this command.
    pub(crate) fn is_allowed(&self, rules: &Rules) -> bool {
        match self {
            Self::AddServiceKey { .. } | Self::RevokeServiceKey { .. } | Self::FeedHeartbeat { .. } => {
                rules.service_keys
            }
            Self::SetIdentity { .. } => rules.people,
            Self::SetRules(..) | Self::AddCountedKey(..) | Self::Claim(_) | Self::Allow(..) => rules.staff_safeguards,
            Self::DismissNews { .. } => rules.known_outcomes,
            Self::DismissLostWithdrawal { .. } => rules.paid_once,
            Self::ConfirmResult { .. } => rules.results_rest,
            _ => rules.admin,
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

impl AdminCommand {
    pub(crate) fn deed(&self, money: fn(&Minor) -> String) -> Deed {
        let of_staff = |action, staff: &StaffId| Deed::new(action).for_staff(*staff);
        match self {
            Self::AddStaff { staff, roles, .. } => of_staff("add_staff", staff).with(roles.to_string()),
            Self::SetRoles { staff, roles } => of_staff("set_roles", staff).with(roles.to_string()),
            Self::DisableStaff { staff } => of_staff("disable_staff", staff),
            Self::Reset { holder, .. } => holder.named_in(Deed::new("reset_login")),
            Self::SetStanding { account, standing } => {
                Deed::new("set_standing").for_account(*account).with(standing.name().into())
            }
            Self::ReleaseHold { account } => Deed::new("release_hold").for_account(*account),
            Self::SetPolicy(policy) => policy.deed(Safeguards::default(), money),
            Self::SetRules(policy, safeguards) => policy.deed(*safeguards, money),
            Self::AddCountedKey(key, threshold) => {
                let deed = key.deed(money);
                let threshold = threshold.map(|amount| format!(", daily threshold {}", money(&amount)));
                Deed { detail: deed.detail + &threshold.unwrap_or_default(), ..deed }
            }
            Self::Claim(_) | Self::Allow(..) => Deed::new("count"),
            Self::DismissNews { market } => Deed { market: Some(*market), ..Deed::new("dismiss_news") },
            Self::ConfirmResult { market } => Deed { market: Some(*market), ..Deed::new("confirm_result") },
            Self::DismissLostWithdrawal { account, reference } => {
                Deed::new("dismiss_lost_withdrawal").for_account(*account).with(reference.to_string())
            }
            Self::ReviewCase { case, review } => {
                Deed::new(if review.confirms { "confirm_case" } else { "dismiss_case" }).with(format!("case {case}"))
            }
            Self::ReopenLog { cell, epoch, abandoned } => {
                let abandoned = abandoned.as_deref().unwrap_or("not known");
                Deed::new("reopen_log").with(format!("{cell}, epoch {epoch}, abandoned checkpoint: {abandoned}"))
            }
            Self::AddServiceKey { key, roles, .. } => of_staff("add_service_key", key).with(roles.to_string()),
            Self::RevokeServiceKey { key } => of_staff("revoke_service_key", key),
            Self::SetIdentity { account, identity, gates, .. } => {
                let gates = gates.map(|gates| format!(", required for {:?}", gates.list())).unwrap_or_default();
                Deed::new("set_identity").for_account(*account).with(format!("{identity:?}{gates}").to_lowercase())
            }
            Self::FeedHeartbeat { .. } => Deed::new("feed_heartbeat"),
            Self::Note(deed) => deed.clone(),
        }
    }
}
