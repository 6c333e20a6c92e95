//! Writes and reads the values that a snapshot concatenates.

use serde::Serialize;
use stakehold_raft::plain::{self, ReadError};

pub fn encode(value: &impl Serialize) -> Vec<u8> {
    plain::write(value, Vec::new())
}

/// Decodes the next value, and advances `bytes` past it.
pub fn take<T: serde::de::DeserializeOwned>(bytes: &mut &[u8]) -> Result<T, ReadError> {
    let value;
    (value, *bytes) = postcard::take_from_bytes(bytes)?;
    Ok(value)
}
