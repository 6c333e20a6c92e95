//! The ledger log: its state, receipts, and reopening after a restore.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LogStatus {
    pub cells: Vec<CellLog>,
}

/// One cell's log, as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CellLog {
    pub cell: u16,
    pub state: LogState,
    /// Rises when the log is reopened.
    pub epoch: u32,
    /// The records in the cell's journal.
    pub records: u64,
    /// The records that the published checkpoint covers.
    pub published: u64,
    /// The witnesses that have cosigned that checkpoint.
    pub cosigners: Vec<String>,
    /// The verifier key of the log's signature. Get it from a source that you trust before you rely on it.
    pub key: Option<String>,
    /// Why no newer checkpoint is published, if something is wrong.
    pub problem: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum LogState {
    Off,
    Open,
    Restored,
    Unavailable,
}

/// Proofs that an order and its fills are in the ledger log. `stakehold verify receipt` checks them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OrderReceipt {
    /// Up to 200 texts in the format C2SP `tlog-proof`, oldest first. The line `extra` of each is its leaf, in base64.
    pub proofs: Vec<String>,
    /// If there are more proofs, the value of `after` for them.
    pub next: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReopenLog {
    /// Must exceed every epoch in which the cell has signed.
    pub epoch: u32,
    /// The last checkpoint of the old history, for the record of acts.
    #[serde(default)]
    pub abandoned: Option<String>,
}
