//! The three measures of a cluster's load.

use serde::{Deserialize, Serialize};

/// The load of one minute. The meta cell stores it as postcard, so its fields are fixed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Load {
    /// Orders and other writes.
    pub commands: u64,
    pub requests: u64,
    /// The most that were open at once.
    pub connections: u64,
}

impl Load {
    pub fn plus(self, other: Self) -> Self {
        self.combine(other, u64::saturating_add)
    }

    /// The larger value of each measure.
    pub fn max(self, other: Self) -> Self {
        self.combine(other, u64::max)
    }

    fn combine(self, other: Self, with: fn(u64, u64) -> u64) -> Self {
        Self {
            commands: with(self.commands, other.commands),
            requests: with(self.requests, other.requests),
            connections: with(self.connections, other.connections),
        }
    }
}
