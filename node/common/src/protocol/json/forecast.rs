//! The traffic forecast and its calendar as JSON.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{mirror, time};
use crate::{
    forecast::{MINUTE_MS, load::Load, peak::EVENT_AFTER_MINUTES},
    protocol::bounds,
};

/// Past minutes in a response: the default, and the limit.
pub const MINUTES_DEFAULT: u64 = 180;
pub const MINUTES_MAX: u64 = 7 * 24 * 60;

const DAY_MS: u64 = 24 * 60 * MINUTE_MS;
const ENTRY_DAYS_MAX: u64 = 7;
const ENTRY_AHEAD_DAYS_MAX: u64 = 366;
const PEAK_MAX: u64 = 1_000_000_000_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Forecast {
    pub storage: NodeCounts,
    pub edge: NodeCounts,
    /// Seconds until a new node is usable.
    pub lead_s: u64,
    /// What one node carries: commands on a storage node, requests and connections on an edge.
    pub capacity: MinuteLoad,
    /// The highest load expected within the lead time. `null` while the recent load is unknown.
    pub peak: Option<MinuteLoad>,
    /// Oldest first and without gaps, up to one lead time ahead.
    pub minutes: Vec<ForecastMinute>,
    /// The operator's entries that have not ended, by start.
    pub entries: Vec<CalendarEntry>,
    /// The next start times of markets, by event.
    pub events: Vec<UpcomingEvent>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeCounts {
    pub desired: u32,
    pub current: u32,
}

mirror! {
    /// Load in one minute.
    #[derive(Copy, Default, Eq)]
    MinuteLoad = Load {
        /// Orders and other writes.
        commands: u64,
        requests: u64,
        /// The most that are open at once.
        connections: u64,
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ForecastMinute {
    /// The minute's start.
    pub at: u64,
    /// `null` until the minute has ended, or if no node reported it.
    pub actual: Option<MinuteLoad>,
    /// The `peak` of one lead time earlier, which decided the nodes for this minute.
    pub forecast: Option<MinuteLoad>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CalendarEntry {
    pub entry: u64,
    pub name: String,
    pub start: u64,
    pub end: u64,
    pub peak: MinuteLoad,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UpcomingEvent {
    pub event: u64,
    pub name: String,
    pub start: u64,
}

/// An expected peak of the whole cluster's load. It replaces an entry with the same name and start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewCalendarEntry {
    pub name: String,
    /// Up to 366 days ahead.
    #[serde(deserialize_with = "time::required")]
    pub start: u64,
    /// Up to 7 days after the start. Defaults to 150 minutes after it.
    #[serde(default, deserialize_with = "time::optional", skip_serializing_if = "Option::is_none")]
    pub end: Option<u64>,
    pub peak: ExpectedPeak,
}

/// At least one measure must be above zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ExpectedPeak {
    /// Orders and other writes in a minute.
    pub commands: Option<u64>,
    /// Requests in a minute.
    pub requests: Option<u64>,
    /// Open connections.
    pub connections: Option<u64>,
}

impl NewCalendarEntry {
    /// Checks the limits. The entry's number derives from its name and start, which makes a repeated request harmless.
    pub fn into_entry(self, now_ms: u64) -> Result<CalendarEntry, String> {
        let Self { name, start, end, peak: ExpectedPeak { commands, requests, connections } } = self;
        let name = name.trim().to_owned();
        bounds::name("name", &name)?;
        if name.is_empty() {
            return Err("`name` must not be blank.".into());
        }
        if start < time::PLAUSIBLE_MS.start || start > now_ms + ENTRY_AHEAD_DAYS_MAX * DAY_MS {
            return Err(format!("`start` must be a time in milliseconds, at most {ENTRY_AHEAD_DAYS_MAX} days ahead."));
        }
        let end = end.unwrap_or(start + EVENT_AFTER_MINUTES.cast_unsigned() * MINUTE_MS);
        if end <= start || end - start > ENTRY_DAYS_MAX * DAY_MS {
            return Err(format!("`end` must be after `start`, by at most {ENTRY_DAYS_MAX} days."));
        }
        if end <= now_ms {
            return Err("The entry has ended already; give a later `start` or `end`.".into());
        }
        let [commands, requests, connections] = [commands, requests, connections].map(Option::unwrap_or_default);
        if !(1..=PEAK_MAX).contains(&commands.max(requests).max(connections)) {
            return Err(format!("`peak` needs `commands`, `requests` or `connections` from 1 to {PEAK_MAX}."));
        }
        let hash = xxhash_rust::xxh3::xxh3_64_with_seed(name.as_bytes(), start);
        let entry = 1_000_000_000 + hash % 9_000_000_000;
        Ok(CalendarEntry { entry, name, start, end, peak: MinuteLoad { commands, requests, connections } })
    }
}
