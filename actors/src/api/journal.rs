//! Reads of a cell's journal. They carry no principal: the front end decides which records a caller sees.

use serde::{Deserialize, Serialize};
use stakehold_raft::journal::{Position, PositionError};

/// A page ends with the record that reaches this many bytes.
pub const PAGE_BYTES: usize = 32 << 10;

/// What to read. All but [`Self::After`] return an empty page that gives a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JournalRead {
    /// The position before the oldest retained record.
    Start,
    /// The position after the newest record.
    End,
    /// The same position, if it is valid.
    Check(Position),
    /// The next records. Waits up to a second for some, and then returns an empty page.
    After(Position),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JournalError {
    Position(PositionError),
    /// The cell's format has no journal.
    NotUpgraded,
    /// No current replica could supply the records.
    Unavailable,
}

impl From<PositionError> for JournalError {
    fn from(error: PositionError) -> Self {
        Self::Position(error)
    }
}
