//! Staff, their roles, and the actors that an act can name.

mod policy;
mod safeguards;
mod service_keys;
mod solo;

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
    service_keys::Heartbeats,
    solo::{SoloTotals, add_capped},
};
use crate::domain::{
    customers::credentials::UserName,
    types::{
        Roles, StaffId,
        validation::{self, InvalidField},
    },
};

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
