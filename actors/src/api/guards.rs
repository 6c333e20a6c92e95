//! What guards a request besides its [`Access`](super::Access): roles, key scope, approval and the restore hold.

use crate::domain::{
    customers::keys::Scope,
    types::{
        Role::{Auditor, Payments, Risk, Support, Trader},
        Roles,
    },
};

/// The roles that may read customers' data.
pub const ACCOUNT_READERS: Roles = Roles::of(&[Payments, Support, Risk, Auditor]);
pub(super) const TRADER: Roles = Roles::of(&[Trader]);
pub(super) const PAYMENTS: Roles = Roles::of(&[Payments]);
pub(super) const RISK: Roles = Roles::of(&[Risk]);

/// A part of a request's [`Spec`](super::Spec).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Guards {
    /// The staff who may send the request.
    pub staff: Roles,
    /// What an API key needs, if its account may send the request.
    pub scope: Scope,
    /// Whether the request is recorded as an act. The cell applies the four-eyes policy only to acts.
    pub is_act: bool,
    /// Whether a restored exchange refuses the request until it is resumed, because the exchange that was backed up
    /// may have moved the same money.
    pub is_held_after_restore: bool,
}

impl Guards {
    /// A customer's own instruction, which no member of staff may send.
    pub(super) const TRADE: Self =
        Self { staff: Roles::NONE, scope: Scope::Trade, is_act: false, is_held_after_restore: false };

    pub(super) const fn read(staff: Roles) -> Self {
        Self { staff, scope: Scope::Read, is_act: false, is_held_after_restore: false }
    }

    pub(super) const fn act(staff: Roles) -> Self {
        Self { staff, scope: Scope::Trade, is_act: true, is_held_after_restore: false }
    }

    pub(super) const fn payout(staff: Roles, scope: Scope) -> Self {
        Self { staff, scope, is_act: true, is_held_after_restore: true }
    }
}
