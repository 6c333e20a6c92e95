//! The state of the backup, and the hold after a restore.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::types::{AccountId, Minor, Reference};
use utoipa::ToSchema;

use super::named;

/// The last restorable point that `stakehold backup run` has reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupStatus {
    /// Milliseconds since the Unix epoch.
    pub restorable_at: u64,
    /// On the answering node's clock.
    pub age_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BackupReport {
    /// Milliseconds since the Unix epoch.
    pub restorable_at: u64,
}

/// A restored exchange that holds withdrawals, settlement and finalising until it is resumed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RestoreHold {
    /// The id of the cluster that was backed up.
    pub cluster: String,
    /// The time to which it was restored, in milliseconds since the Unix epoch.
    pub restored_to: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Resume {
    /// The id of the cluster that was backed up. Naming it confirms that it has stopped for good.
    pub stopped: String,
    /// Resume although the payments are not reconciled. A withdrawal may then be paid twice.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Resumed {
    /// False if there was no hold to end.
    pub was_held: bool,
}

/// The instant withdrawals that a restore has lost. Each holds its account's withdrawals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LostWithdrawals {
    pub withdrawals: Vec<LostWithdrawal>,
    /// False if a cell did not answer.
    pub complete: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LostWithdrawal {
    #[schema(value_type = u64)]
    pub account: AccountId,
    #[schema(value_type = named::Reference)]
    pub reference: Reference,
    #[schema(value_type = named::Amount)]
    pub amount: Minor,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DismissLostWithdrawal {
    /// The lost withdrawal's.
    #[schema(value_type = named::Reference)]
    pub reference: Reference,
}
