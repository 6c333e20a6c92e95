//! Endpoints for an account's limits, time-out and self-exclusion.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::Request,
    domain::{
        customers::protection::{LimitKey, LimitKind, Period, ProtectionChange},
        types::{AccountId, Minor, Refusal::*},
    },
};
use utoipa::ToSchema;

use super::{
    Endpoint, NoBody,
    description::{get, post, put},
    errors::{APPROVAL, UNKNOWN_ACCOUNT},
};
use crate::protocol::json::{Empty, named, protection::Protection};

endpoints!(
    pub const LIMITS: Endpoint<AccountId, NoBody, Protection> =
        get("/v1/accounts/{account}/limits", "limits", "Get an account's limits, time-out and self-exclusion")
            .refusals(&[UNKNOWN_ACCOUNT])
            .call(|_, account, _| Ok(Request::GetProtection { account }));

    pub const SET_LIMIT: Endpoint<AccountId, SetLimit, Protection> =
        put("/v1/accounts/{account}/limits", "set_limit", "Set or lower a limit at once, or ask to raise or remove it")
            .refusals(&[UNKNOWN_ACCOUNT])
            .call(|_, account, SetLimit { kind, period, amount }| {
                let change = ProtectionChange::SetLimit { key: LimitKey { kind, period }, amount };
                Ok(Request::Protect { account, change })
            });

    pub const CONFIRM_LIMITS: Endpoint<AccountId, Empty, Protection> = post(
        "/v1/accounts/{account}/limits/confirm",
        "confirm_limits",
        "Confirm the increases that were requested between 24 hours and 7 days ago",
    )
    .refusals(&[UNKNOWN_ACCOUNT, &[CoolingOff, NoPendingIncrease]])
    .call(|_, account, _| Ok(Request::Protect { account, change: ProtectionChange::ConfirmLimits }));

    pub const TIME_OUT: Endpoint<AccountId, TimeOut, Protection> = post(
        "/v1/accounts/{account}/time-out",
        "time_out",
        "Stop deposits and orders for 24 hours to 6 weeks. This cannot be undone",
    )
    .refusals(&[UNKNOWN_ACCOUNT, &[TooManyApprovals]])
    .errors(&[APPROVAL])
    .call(|_, account, TimeOut { hours }| {
        Ok(Request::Protect { account, change: ProtectionChange::TimeOut { hours } })
    });

    pub const EXCLUDE: Endpoint<AccountId, Exclude, Protection> = post(
        "/v1/accounts/{account}/exclusion",
        "exclude",
        "Stop deposits and orders for at least 6 months. This cannot be undone",
    )
    .refusals(&[UNKNOWN_ACCOUNT, &[TooManyApprovals]])
    .errors(&[APPROVAL])
    .call(|_, account, Exclude { months }| {
        Ok(Request::Protect { account, change: ProtectionChange::Exclude { months } })
    });

    pub const REQUEST_RETURN: Endpoint<AccountId, Empty, Protection> = post(
        "/v1/accounts/{account}/exclusion/return",
        "request_return",
        "After its term, end a self-exclusion in 24 hours",
    )
    .refusals(&[UNKNOWN_ACCOUNT, &[NotExcluded, ExclusionRunning]])
    .call(|_, account, _| Ok(Request::Protect { account, change: ProtectionChange::RequestReturn }));
);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetLimit {
    #[schema(value_type = named::LimitKind)]
    pub kind: LimitKind,
    #[schema(value_type = named::Period)]
    pub period: Period,
    /// In minor units. `null` asks to remove the limit.
    #[serde(default)]
    #[schema(value_type = Option<i64>, minimum = 0)]
    pub amount: Option<Minor>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TimeOut {
    #[schema(minimum = 24, maximum = 1008)]
    pub hours: u32,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Exclude {
    /// A month is 31 days.
    #[schema(minimum = 6, maximum = 1200)]
    pub months: u32,
}
