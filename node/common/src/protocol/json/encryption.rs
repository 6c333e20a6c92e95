//! A node's encryption at rest as JSON.

use serde::{Deserialize, Serialize};
use stakehold_raft::seal::{FileCounts, KeyId, KeyUsage};
use utoipa::ToSchema;

/// The keys that a node's files need.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Encryption {
    /// The id of the key of new files. Null if the node does not encrypt.
    #[schema(value_type = Option<String>)]
    pub key: Option<KeyId>,
    /// Number of files that are still to be rewritten under that key.
    pub pending: u64,
    pub files: Vec<KeyFiles>,
}

/// The numbers of a node's files that need one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct KeyFiles {
    /// The key's id. Null for files that are not encrypted.
    #[schema(value_type = Option<String>)]
    pub key: Option<KeyId>,
    /// Segments of the log. One that was written under several keys counts for each.
    pub segments: u64,
    pub snapshots: u64,
    pub volumes: u64,
}

impl From<KeyUsage> for Encryption {
    fn from(usage: KeyUsage) -> Self {
        let files =
            |(&key, &FileCounts { segments, snapshots, volumes })| KeyFiles { key, segments, snapshots, volumes };
        Self { key: usage.current, pending: usage.pending(), files: usage.files.iter().map(files).collect() }
    }
}

/// A key's id, or `none` for data in the clear.
pub fn key_name(key: Option<KeyId>) -> String {
    key.map_or_else(|| "none".into(), |key| key.to_string())
}
