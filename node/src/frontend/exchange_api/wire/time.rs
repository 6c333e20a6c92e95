//! Times and time ranges.

use jiff::{SignedDuration, civil};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use serde_json::value::RawValue;
use stakehold_actors::domain::validation::TIME_MAX;

use super::lenient::{bare, mismatch};
use crate::protocol::json::time::{BOUND_FORMS, bound};

/// Milliseconds since the Unix epoch, written as `"2030-06-01T15:00:00.000Z"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Time(pub u64);

/// Includes both ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Closed", deny_unknown_fields)]
pub struct TimeRange {
    pub from: Option<Time>,
    pub to: Option<Time>,
}

impl TimeRange {
    pub fn contains(self, at: u64) -> bool {
        !self.starts_after(at) && self.to.is_none_or(|to| at <= to.0)
    }

    pub fn starts_after(self, at: u64) -> bool {
        self.from > Some(Time(at))
    }
}

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let since_epoch = SignedDuration::from_millis(self.0.min(TIME_MAX).cast_signed());
        let time = civil::datetime(1970, 1, 1, 0, 0, 0, 0).saturating_add(since_epoch);
        serializer.collect_str(&format_args!("{time:.3}Z"))
    }
}

impl<'de> Deserialize<'de> for Time {
    /// A time without an offset is in UTC. One before 1970, which some clients send for an open end, is the epoch.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let raw = <&RawValue>::deserialize(deserializer)?;
        // .NET escapes the `+` of an offset.
        let text = String::deserialize(raw).unwrap_or_else(|_| bare(raw).to_owned());
        let text = text.trim();
        let is_early =
            || text.get(..10).and_then(|date| date.parse::<civil::Date>().ok()).filter(|date| date.year() < 1970);
        let time = bound(text).or_else(|| bound(&format!("{text}Z"))).or_else(|| is_early().map(|_| 0));
        time.map(Self).ok_or_else(|| D::Error::custom(mismatch(BOUND_FORMS, raw)))
    }
}
