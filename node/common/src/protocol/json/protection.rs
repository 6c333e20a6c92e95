//! An account's limits, time-out and self-exclusion as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    customers::protection::{
        COOLING_OFF_MS, Exclusion as ApiExclusion, LimitKey, LimitKind, LimitView, PendingIncrease, Period,
        ProtectionEvent, ProtectionView,
    },
    types::{AccountId, Minor},
};
use utoipa::ToSchema;

use super::{all, mirror, named};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Protection {
    #[schema(value_type = u64)]
    pub account: AccountId,
    pub limits: Vec<Limit>,
    /// The end of a running time-out.
    pub time_out_ends: Option<u64>,
    /// A running self-exclusion.
    pub exclusion: Option<Exclusion>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Limit {
    #[schema(value_type = named::LimitKind)]
    pub kind: LimitKind,
    #[schema(value_type = named::Period)]
    pub period: Period,
    #[schema(value_type = i64)]
    pub amount: Minor,
    /// It can exceed `amount` after a decrease, a correction or a non-runner.
    #[schema(value_type = i64)]
    pub used: Minor,
    pub pending: Option<PendingLimit>,
}

/// An increase or removal that waits for the customer's confirmation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PendingLimit {
    /// `null` removes the limit.
    #[schema(value_type = Option<i64>)]
    pub amount: Option<Minor>,
    pub confirm_from: u64,
    pub lapses: u64,
}

mirror! {
    Exclusion = ApiExclusion {
        /// The earliest time at which the customer can ask to return.
        term_ends: u64,
        /// The end of the exclusion, once the customer has asked.
        ends: Option<u64>,
    }
}

/// A change of an account's limits, time-out or exclusion.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct LimitEvent {
    pub account: u64,
    pub change: LimitChange,
    #[schema(value_type = Option<named::LimitKind>)]
    pub kind: Option<LimitKind>,
    #[schema(value_type = Option<named::Period>)]
    pub period: Option<Period>,
    /// With a `kind`, `null` stands for a removal.
    pub amount: Option<i64>,
    /// The end of the time-out, of the exclusion's term, or of the wait after a request to return.
    pub until: Option<u64>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[non_exhaustive]
pub enum LimitChange {
    LimitSet,
    IncreaseRequested,
    TimedOut,
    Excluded,
    ReturnRequested,
}

impl LimitEvent {
    pub(super) fn new(account: AccountId, event: ProtectionEvent) -> Self {
        let (change, key, amount, until) = match event {
            ProtectionEvent::LimitSet { key, amount } => (LimitChange::LimitSet, Some(key), amount, None),
            ProtectionEvent::IncreaseRequested { key, amount } => {
                (LimitChange::IncreaseRequested, Some(key), amount, None)
            }
            ProtectionEvent::TimedOut { ends } => (LimitChange::TimedOut, None, None, Some(ends)),
            ProtectionEvent::Excluded { term_ends } => (LimitChange::Excluded, None, None, Some(term_ends)),
            ProtectionEvent::ReturnRequested { ends } => (LimitChange::ReturnRequested, None, None, Some(ends)),
        };
        let (kind, period) = key.map(|key| (key.kind, key.period)).unzip();
        Self { account: account.0, change, kind, period, amount: amount.map(|amount| amount.0), until }
    }
}

impl From<ProtectionView> for Protection {
    fn from(ProtectionView { account, limits, time_out_ends, exclusion }: ProtectionView) -> Self {
        Self { account, limits: all(limits), time_out_ends, exclusion: exclusion.map(Into::into) }
    }
}

impl From<Protection> for ProtectionView {
    fn from(Protection { account, limits, time_out_ends, exclusion }: Protection) -> Self {
        Self { account, limits: all(limits), time_out_ends, exclusion: exclusion.map(Into::into) }
    }
}

impl From<LimitView> for Limit {
    fn from(LimitView { key: LimitKey { kind, period }, amount, used, pending }: LimitView) -> Self {
        let pending = pending.map(|pending| PendingLimit {
            amount: pending.amount,
            confirm_from: pending.confirm_from(),
            lapses: pending.lapses(),
        });
        Self { kind, period, amount, used, pending }
    }
}

impl From<Limit> for LimitView {
    fn from(Limit { kind, period, amount, used, pending }: Limit) -> Self {
        let pending = pending.map(|PendingLimit { amount, confirm_from, .. }| PendingIncrease {
            amount,
            requested: confirm_from.saturating_sub(COOLING_OFF_MS),
        });
        Self { key: LimitKey { kind, period }, amount, used, pending }
    }
}
