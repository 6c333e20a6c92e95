//! Player protection: an account's limits on deposits, stakes and losses, its time-out and its self-exclusion.
//!
//! The account's cell holds the state. A stake or loss limit only lowers the money that the wallet may have in markets.
//! An order that needs no money never passes the wallet, so every other cell also learns how long an account is barred.

mod account;
mod hourly;
mod state;

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

pub(crate) use self::state::Protections;
use crate::domain::{
    acts::Deed,
    types::{
        AccountId, Minor, Refusal,
        validation::{InvalidField, within},
    },
};

pub const HOUR_MS: u64 = 3_600_000;
/// The wait before an increase can be confirmed, and before an account returns from an exclusion.
pub const COOLING_OFF_MS: u64 = 24 * HOUR_MS;
/// An increase that is not confirmed within this time of its request lapses.
pub const CONFIRMATION_MS: u64 = 7 * 24 * HOUR_MS;
pub(crate) const TIME_OUT_HOURS: std::ops::RangeInclusive<u32> = 24..=6 * 7 * 24;
pub(crate) const EXCLUSION_MONTHS: std::ops::RangeInclusive<u32> = 6..=1_200;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum LimitKind {
    /// The sum of deposits. Withdrawals do not offset it.
    Deposit,
    /// Money in markets, plus what was at risk in the markets that were settled.
    Stake,
    /// Money in markets, plus the losses that no later win has cancelled.
    Loss,
}

impl LimitKind {
    pub fn name(self) -> &'static str {
        match self {
            Self::Deposit => "deposit",
            Self::Stake => "stake",
            Self::Loss => "loss",
        }
    }

    fn refusal(self) -> Refusal {
        match self {
            Self::Deposit => Refusal::DepositLimit,
            Self::Stake => Refusal::StakeLimit,
            Self::Loss => Refusal::LossLimit,
        }
    }
}

/// A rolling period. An amount counts until one period after the end of its hour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Period {
    Day,
    Week,
    Month,
}

impl Period {
    pub fn name(self) -> &'static str {
        match self {
            Self::Day => "day",
            Self::Week => "week",
            Self::Month => "month",
        }
    }

    pub fn hours(self) -> u64 {
        match self {
            Self::Day => 24,
            Self::Week => 7 * 24,
            Self::Month => 31 * 24,
        }
    }
}

/// Identifies one of an account's nine possible limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LimitKey {
    pub kind: LimitKind,
    pub period: Period,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProtectionChange {
    /// A decrease acts at once, and drops any pending increase. An increase, or a removal with `None`, is only stored.
    SetLimit { key: LimitKey, amount: Option<Minor> },
    /// Applies every pending increase whose cooling-off is over.
    ConfirmLimits,
    /// Never shortens a running time-out.
    TimeOut { hours: u32 },
    /// Never shortens a running term, and withdraws a request to return.
    Exclude { months: u32 },
    /// After the term, ends the exclusion in [`COOLING_OFF_MS`].
    RequestReturn,
}

impl ProtectionChange {
    /// # Errors
    /// If an amount or a duration is out of range.
    pub fn validate(&self) -> Result<(), InvalidField> {
        match *self {
            Self::SetLimit { amount: Some(amount), .. } => within("amount", amount.0, 0..=Minor::MAX_AMOUNT.0),
            Self::TimeOut { hours } => within("hours", hours, TIME_OUT_HOURS),
            Self::Exclude { months } => within("months", months, EXCLUSION_MONTHS),
            Self::SetLimit { amount: None, .. } | Self::ConfirmLimits | Self::RequestReturn => Ok(()),
        }
    }
}

/// An increase or removal of a limit that waits for the customer's confirmation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingIncrease {
    pub amount: Option<Minor>,
    pub requested: Stamp,
}

impl PendingIncrease {
    pub fn confirm_from(&self) -> Stamp {
        self.requested.saturating_add(COOLING_OFF_MS)
    }

    pub fn lapses(&self) -> Stamp {
        self.requested.saturating_add(CONFIRMATION_MS)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exclusion {
    /// The earliest time at which the customer can ask to return.
    pub term_ends: Stamp,
    /// Set once the customer has asked.
    pub ends: Option<Stamp>,
}

/// An account's protection at one moment, without what has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProtectionView {
    pub account: AccountId,
    pub limits: Vec<LimitView>,
    pub time_out_ends: Option<Stamp>,
    pub exclusion: Option<Exclusion>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LimitView {
    pub key: LimitKey,
    pub amount: Minor,
    /// It can exceed `amount` after a decrease, a correction or a non-runner.
    pub used: Minor,
    pub pending: Option<PendingIncrease>,
}

/// A change that took effect, for the journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProtectionEvent {
    /// `None` removes the limit.
    LimitSet {
        key: LimitKey,
        amount: Option<Minor>,
    },
    IncreaseRequested {
        key: LimitKey,
        amount: Option<Minor>,
    },
    TimedOut {
        ends: Stamp,
    },
    Excluded {
        term_ends: Stamp,
    },
    ReturnRequested {
        ends: Stamp,
    },
}

impl ProtectionChange {
    pub(crate) fn deed(self) -> Deed {
        match self {
            Self::SetLimit { key, amount } => {
                Deed { amount, ..Deed::new("set_limit") }.with(format!("{} per {}", key.kind.name(), key.period.name()))
            }
            Self::ConfirmLimits => Deed::new("confirm_limits"),
            Self::TimeOut { hours } => Deed::new("time_out").with(format!("{hours} hours")),
            Self::Exclude { months } => Deed::new("exclude").with(format!("{months} months")),
            Self::RequestReturn => Deed::new("request_return"),
        }
    }
}
