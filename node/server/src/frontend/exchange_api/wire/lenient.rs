//! Reads a request into plain derived types. What `serde_json` rejects is read again in [`Dialect::Betfair`].

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::protocol::json::lenient::{Dialect, read};
pub(super) use crate::protocol::json::lenient::{bare, mismatch};

/// Parses one JSON value. The error names the field and the cause.
pub fn parse<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T, String> {
    serde_json::from_str(text).or_else(|_| {
        let raw: &RawValue = serde_json::from_str(text).map_err(|error| format!("not JSON: {error}"))?;
        read(raw.get(), Dialect::Betfair).map_err(|error| error.to_string())
    })
}
