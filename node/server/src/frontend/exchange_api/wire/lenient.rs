//! Reads a request into plain derived types. What `serde_json` rejects is read again in [`Dialect::Betfair`].

use serde::Deserialize;

use crate::protocol::json::lenient::{Dialect, Lenient};
pub(super) use crate::protocol::json::lenient::{bare, mismatch};

/// Parses one JSON value. The error names the field and the cause.
pub fn parse<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T, String> {
    serde_json::from_str(text).or_else(|_| {
        let raw = serde_json::from_str(text).map_err(|error| format!("not JSON: {error}"))?;
        serde_path_to_error::deserialize(Lenient(raw, Dialect::Betfair)).map_err(|error| error.to_string())
    })
}
