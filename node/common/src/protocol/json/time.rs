//! Times in requests: milliseconds since the Unix epoch, or RFC 3339 text.

use std::{fmt, ops::Range};

use jiff::{civil, fmt::temporal::Pieces};
use serde::{
    Deserializer,
    de::{Error, Visitor},
};

/// From 2001-09-09 to the end of 9999. A present-day time in seconds is below this range, in microseconds above.
pub const PLAUSIBLE_MS: Range<u64> = 1_000_000_000_000..253_402_300_800_000;

/// Milliseconds since the Unix epoch of a date with a time and a UTC offset. The seconds are optional.
pub fn parse(text: &str) -> Option<u64> {
    // `jiff::Timestamp` excludes 9999-12-31, a common placeholder.
    let pieces = Pieces::parse(text.trim()).ok()?;
    let local = pieces.date().to_datetime(pieces.time()?).duration_since(civil::datetime(1970, 1, 1, 0, 0, 0, 0));
    u64::try_from(local.as_millis() - i128::from(pieces.to_numeric_offset()?.seconds()) * 1000).ok()
}

/// The spellings that [`bound`] accepts.
pub const BOUND_FORMS: &str =
    "a date such as 2030-06-01, a time such as 2030-06-01T15:00Z, or milliseconds since the Unix epoch";

/// One end of a time range. A date alone is its midnight in UTC.
pub fn bound(text: &str) -> Option<u64> {
    let text = text.trim();
    match text.parse() {
        Ok(ms) => (ms == 0 || PLAUSIBLE_MS.contains(&ms)).then_some(ms),
        Err(_) => parse(text).or_else(|| parse(&format!("{text}T00:00Z"))),
    }
}

pub(in crate::protocol) fn optional<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    deserializer.deserialize_option(Time)
}

pub(super) fn required<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    optional(deserializer)?.ok_or_else(|| D::Error::custom("expected a time"))
}

struct Time;

impl<'de> Visitor<'de> for Time {
    type Value = Option<u64>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a time")
    }

    fn visit_none<E: Error>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    /// A `null` inside a tagged enum.
    fn visit_unit<E: Error>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_any(self)
    }

    fn visit_u64<E: Error>(self, ms: u64) -> Result<Self::Value, E> {
        Ok(Some(ms))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        let error = || E::custom(format_args!("{text:?} is not a date since 1970 with a time and a UTC offset"));
        parse(text).map(Some).ok_or_else(error)
    }
}
