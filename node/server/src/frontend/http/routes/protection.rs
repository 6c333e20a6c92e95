//! Routes for an account's limits, time-out and self-exclusion.

use hyper::Method;
use stakehold_actors::{
    api::Request,
    domain::customers::protection::{LimitKey, ProtectionChange},
};

use super::{Input, Route, call};
use crate::protocol::{
    json::{
        Empty,
        protection::{Exclude, Protection, SetLimit, TimeOut},
    },
    problem::Problem,
};

fn protect(input: &Input<'_>, change: ProtectionChange) -> Result<Request, Problem> {
    Ok(Request::Protect { account: input.account()?, change })
}

pub(super) const LIMITS: Route = call(
    Method::GET,
    "/v1/accounts/{account}/limits",
    "limits",
    "Get an account's limits, time-out and self-exclusion",
    |input| Ok(Request::GetProtection { account: input.account()? }),
)
.answer::<Protection>();

pub(super) const SET_LIMIT: Route = call(
    Method::PUT,
    "/v1/accounts/{account}/limits",
    "set_limit",
    "Set or lower a limit at once, or ask to raise or remove it",
    |input| {
        let SetLimit { kind, period, amount } = input.json()?;
        protect(input, ProtectionChange::SetLimit { key: LimitKey { kind, period }, amount })
    },
)
.body::<SetLimit>()
.answer::<Protection>();

pub(super) const CONFIRM_LIMITS: Route = call(
    Method::POST,
    "/v1/accounts/{account}/limits/confirm",
    "confirm_limits",
    "Confirm the increases that were requested between 24 hours and 7 days ago",
    |input| input.json::<Empty>().and_then(|_| protect(input, ProtectionChange::ConfirmLimits)),
)
.body::<Empty>()
.answer::<Protection>();

pub(super) const TIME_OUT: Route = call(
    Method::POST,
    "/v1/accounts/{account}/time-out",
    "time_out",
    "Stop deposits and orders for 24 hours to 6 weeks. This cannot be undone",
    |input| protect(input, ProtectionChange::TimeOut { hours: input.json::<TimeOut>()?.hours }),
)
.body::<TimeOut>()
.answer::<Protection>();

pub(super) const EXCLUDE: Route = call(
    Method::POST,
    "/v1/accounts/{account}/exclusion",
    "exclude",
    "Stop deposits and orders for at least 6 months. This cannot be undone",
    |input| protect(input, ProtectionChange::Exclude { months: input.json::<Exclude>()?.months }),
)
.body::<Exclude>()
.answer::<Protection>();

pub(super) const REQUEST_RETURN: Route = call(
    Method::POST,
    "/v1/accounts/{account}/exclusion/return",
    "request_return",
    "After its term, end a self-exclusion in 24 hours",
    |input| input.json::<Empty>().and_then(|_| protect(input, ProtectionChange::RequestReturn)),
)
.body::<Empty>()
.answer::<Protection>();
