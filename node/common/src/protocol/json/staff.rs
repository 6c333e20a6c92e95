//! Staff, service keys and the four-eyes policy as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    command::AdminCommand,
    staff::{self, PAYOUT_REST_S, Policy as ApiPolicy, Safeguards, StaffView},
    types::{Minor, Role},
};
use utoipa::ToSchema;

use super::{acts::ActActor, logins::network_texts, named, time};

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

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ServiceKeys {
    pub keys: Vec<ServiceKey>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ServiceKey {
    /// Acts and approvals name it as the member of staff with this number.
    pub key: u64,
    pub name: String,
    #[schema(value_type = Vec<named::Role>)]
    pub roles: Vec<Role>,
    pub maker: Option<ActActor>,
    pub created: u64,
    pub revoked: bool,
    /// The networks that may use it. Empty allows all.
    pub networks: Vec<String>,
    pub expires: Option<u64>,
    /// Absent if the policy's thresholds apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub daily_threshold: Option<Minor>,
}

impl From<staff::ServiceKey> for ServiceKey {
    fn from(staff::ServiceKey { key, name, roles, created, grant }: staff::ServiceKey) -> Self {
        let (maker, revoked) = (key.maker().map(Into::into), grant.is_none());
        let (networks, expires) =
            grant.map(|grant| (network_texts(&grant.networks), grant.expires)).unwrap_or_default();
        Self {
            key: key.0,
            name,
            roles: roles.list(),
            maker,
            created,
            revoked,
            networks,
            expires,
            daily_threshold: None,
        }
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddServiceKey {
    #[schema(max_length = 100)]
    pub name: String,
    /// Any but `admin`.
    #[schema(value_type = Vec<named::Role>)]
    pub roles: Vec<Role>,
    /// The addresses or networks that may use it. By default all may.
    pub networks: Option<Vec<String>>,
    #[serde(default, deserialize_with = "time::optional")]
    #[schema(value_type = Option<named::Time>)]
    pub expires: Option<u64>,
    /// What the key may pay, or put at stake in markets, in 24 hours without approval. It replaces both thresholds of the
    /// policy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>, minimum = 0)]
    pub daily_threshold: Option<Minor>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AddedServiceKey {
    pub key: u64,
    /// The bearer token. It is shown only once.
    pub token: String,
    /// If set, the key works only after this approval.
    pub approval: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FeedHeartbeat {
    /// The key's events in play are suspended unless another heartbeat arrives within this many milliseconds: 500 to
    /// 86,400,000 (one day). 0 disarms the heartbeat.
    #[schema(example = 10_000, maximum = 86_400_000)]
    pub timeout_ms: u64,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct FeedHeartbeatReport {
    /// When the heartbeat last expired.
    pub expired_at: Option<u64>,
    /// False if a cell did not answer in time.
    pub complete: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    /// Whether everyone's large and corrective acts wait for a second person.
    pub four_eyes: bool,
    /// Whether those of staff and service keys wait even without `four_eyes`. The operator's token then approves too.
    /// If it is left out, it stays as it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub four_eyes_for_staff: Option<bool>,
    /// An account's deposits in 24 hours may add up to this without approval, and so may its withdrawals.
    #[schema(value_type = i64, minimum = 0)]
    pub payment_threshold: Minor,
    /// A market whose stakes, liabilities and ticket risk exceed this needs approval for a result or a non-runner.
    #[schema(value_type = i64, minimum = 0)]
    pub market_threshold: Minor,
    /// Seconds for which winnings cannot be withdrawn. Until it is set, 120 applies to the withdrawals that a provider
    /// or staff pay. If it is left out, it stays as it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 3600)]
    pub rest_s: Option<u32>,
}

impl Policy {
    pub fn new(policy: ApiPolicy, safeguards: Option<Safeguards>) -> Self {
        let ApiPolicy { four_eyes, payment_threshold, market_threshold, rest_s } = policy;
        let is_default_rest = rest_s == 0 && safeguards.is_some_and(|safeguards| safeguards.rests_payouts);
        let rest_s = Some(if is_default_rest { PAYOUT_REST_S } else { rest_s });
        let four_eyes_for_staff = safeguards.map(|safeguards| safeguards.binds_staff);
        Self { four_eyes, four_eyes_for_staff, payment_threshold, market_threshold, rest_s }
    }

    /// The command that writes this over the present state.
    ///
    /// # Errors
    /// If it asks for what the cells' format lacks.
    pub fn command(self, old: ApiPolicy, safeguards: Option<Safeguards>) -> Result<AdminCommand, &'static str> {
        let Self { four_eyes, four_eyes_for_staff, payment_threshold, market_threshold, rest_s } = self;
        let policy = ApiPolicy { four_eyes, payment_threshold, market_threshold, rest_s: rest_s.unwrap_or(old.rest_s) };
        let Some(old) = safeguards else {
            let too_old =
                "`four_eyes_for_staff` needs format 13; upgrade every node and remove `format` from its configuration.";
            return if four_eyes_for_staff == Some(true) { Err(too_old) } else { Ok(AdminCommand::SetPolicy(policy)) };
        };
        let safeguards = Safeguards {
            binds_staff: four_eyes_for_staff.unwrap_or(old.binds_staff),
            rests_payouts: old.rests_payouts && rest_s.is_none(),
            is_inherited: old.is_inherited && four_eyes_for_staff.is_none() && !four_eyes,
        };
        Ok(AdminCommand::SetRules(policy, safeguards))
    }
}
