//! Counts of a node's files by the key that they need.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::KeyId;

/// Which keys a node's data needs. `None` stands for data in the clear. Nodes exchange this as postcard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyUsage {
    /// The key of new files.
    pub current: Option<KeyId>,
    /// A log segment that was written under several keys counts for each.
    pub files: BTreeMap<Option<KeyId>, FileCounts>,
}

impl KeyUsage {
    /// Number of files that are still to be rewritten under the current key.
    pub fn pending(&self) -> u64 {
        self.files.iter().filter(|(key, _)| **key != self.current).map(|(_, counts)| counts.total()).sum()
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileCounts {
    pub segments: u64,
    pub snapshots: u64,
    pub volumes: u64,
}

impl FileCounts {
    pub fn total(&self) -> u64 {
        self.segments + self.snapshots + self.volumes
    }
}
