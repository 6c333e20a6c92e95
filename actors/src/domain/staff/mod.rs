//! Staff and service keys, their roles, and the policy that binds them.
//!
//! The [home cell](super::types::HOME) has the staff, and sends the policy to all other cells.

mod members;
mod policy;
mod safeguards;
mod service_keys;
mod solo;
mod tallies;

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

pub use self::{
    policy::Policy,
    safeguards::{Allowance, Claim, PAYOUT_REST_S, Safeguards},
    service_keys::ServiceKey,
    solo::Movement,
};
pub(crate) use self::{
    safeguards::Tallies,
    solo::{SoloTotals, add_capped},
    tallies::{Scrutiny, supervised_staff},
};
use crate::domain::{
    base::Turn,
    customers::credentials::UserName,
    types::{
        Roles, StaffId,
        validation::{self, InvalidField},
    },
};

/// Each part is copied on its first write after a freeze.
#[derive(Clone, Debug, Default)]
pub struct AdminState {
    pub(crate) staff: Arc<BTreeMap<StaffId, Staff>>,
    pub(crate) policy: Policy,
    pub(crate) safeguards: Safeguards,
    pub(crate) solo: Arc<SoloTotals>,
    pub(crate) tallies: Arc<Tallies>,
}

/// What the rules for staff need from their cell.
pub(crate) trait Host: Turn {
    /// Tells all other cells.
    fn broadcast_policy(&mut self, policy: Policy, safeguards: Option<Safeguards>);

    /// Tells the home cell what has run of a claim.
    fn send_claim(&mut self, claim: Claim);
}

/// Includes disabled staff.
pub const STAFF_MAX: usize = 1_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Staff {
    pub user: UserName,
    pub name: String,
    /// They take effect once the person has a second factor.
    pub roles: Roles,
    pub created: Stamp,
}

impl Staff {
    /// # Errors
    /// If the name is not one short line.
    pub fn validate_name(name: &str) -> Result<(), InvalidField> {
        validation::name("name", name)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StaffView {
    pub id: StaffId,
    pub staff: Staff,
    pub has_password: bool,
    pub has_factor: bool,
}
