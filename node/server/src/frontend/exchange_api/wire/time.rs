//! Times and time ranges.

use jiff::civil;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _, ser};
use serde_json::value::RawValue;
use stakehold_actors::domain::types::validation::TIME_MAX;

use super::{
    lenient::{bare, mismatch},
    numbers::fill_digits,
};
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
        let ms = self.0.min(TIME_MAX);
        let (year, month, day) = date(ms / 86_400_000);
        let (hour, minute, second) = (ms / 3_600_000 % 24, ms / 60_000 % 60, ms / 1_000 % 60);
        let mut text = *b"0000-00-00T00:00:00.000Z";
        for (field, value) in [
            (0..4, year),
            (5..7, month),
            (8..10, day),
            (11..13, hour),
            (14..16, minute),
            (17..19, second),
            (20..23, ms),
        ] {
            fill_digits(&mut text[field], value);
        }
        serializer.serialize_str(str::from_utf8(&text).map_err(ser::Error::custom)?)
    }
}

/// The year, month and day of a day since the Unix epoch, by Hinnant's `civil_from_days`. Every bet's report has a
/// time, and the `release` profile does not optimise `jiff`.
fn date(days: u64) -> (u64, u64, u64) {
    // Eras of 400 years count from 1 March of the year 0, so a leap day ends its year.
    let days = days + 719_468;
    let (era, day_of_era) = (days / 146_097, days % 146_097);
    let year = (day_of_era - day_of_era / 1_460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year + year / 4 - year / 100);
    let month = (5 * day_of_year + 2) / 153;
    (400 * era + year + month / 10, (month + 2) % 12 + 1, day_of_year - (153 * month + 2) / 5 + 1)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_written_as_jiff_writes_it() {
        // Every day until after 2100, which is no leap year.
        for ms in (0..50_000).map(|step| step * 86_398_273).chain([TIME_MAX, u64::MAX]) {
            let since_epoch = jiff::SignedDuration::from_millis(TIME_MAX.min(ms).cast_signed());
            let time = civil::datetime(1970, 1, 1, 0, 0, 0, 0).saturating_add(since_epoch);
            assert_eq!(serde_json::to_value(Time(ms)).unwrap(), format!("{time:.3}Z"));
        }
    }
}
