//! Staff and the four-eyes policy as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    admin::{Policy as ApiPolicy, Role, StaffView},
    types::Minor,
};
use utoipa::ToSchema;

use super::{mirror, named};

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StaffList {
    pub staff: Vec<StaffMember>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StaffMember {
    pub staff: u64,
    pub user: String,
    pub name: String,
    /// They take effect once the person has a second factor.
    #[schema(value_type = Vec<named::Role>)]
    pub roles: Vec<Role>,
    pub has_password: bool,
    pub has_factor: bool,
    pub created: u64,
}

impl From<StaffView> for StaffMember {
    fn from(StaffView { id, staff, has_password, has_factor }: StaffView) -> Self {
        let (user, roles) = (staff.user.as_str().into(), staff.roles.list());
        Self { staff: id.0, user, name: staff.name, roles, has_password, has_factor, created: staff.created }
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddStaff {
    /// ASCII letters, digits and `._@+-`, in any case.
    #[schema(max_length = 100)]
    pub user: String,
    /// Defaults to `user`.
    #[schema(max_length = 100)]
    pub name: Option<String>,
    #[schema(value_type = Vec<named::Role>)]
    pub roles: Vec<Role>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetRoles {
    #[schema(value_type = Vec<named::Role>)]
    pub roles: Vec<Role>,
}

mirror! {
    #[serde(deny_unknown_fields)]
    Policy = ApiPolicy {
        /// Whether large and corrective acts wait for a second person.
        four_eyes: bool,
        /// An account's deposits in 24 hours may add up to this without approval, and so may its withdrawals.
        #[schema(value_type = i64, minimum = 0)]
        payment_threshold: Minor,
        /// A market whose stakes, liabilities and ticket risk exceed this needs approval for a result or a non-runner.
        #[schema(value_type = i64, minimum = 0)]
        market_threshold: Minor,
        /// Seconds for which winnings cannot be withdrawn.
        #[serde(default)]
        #[schema(maximum = 3600)]
        rest_s: u32,
    }
}
