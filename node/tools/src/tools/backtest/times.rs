//! Finds the time of each row of a table. It may be spread over columns for the day, the clock and the zone.

use jiff::tz::TimeZone;

use super::{
    table::{Defect, Row},
    values::{self, DateOrder, TIME_FORMS},
};
use crate::forecast::Minute;

/// Usual names of a column of times, with or without their day.
pub const TIME_NAMES: [&str; 11] = [
    "time",
    "timestamp",
    "minute",
    "period",
    "start",
    "start_utc",
    "start time",
    "start_time",
    "kickoff",
    "kick-off",
    "kick off",
];
const ZONE_NAMES: [&str; 6] = ["timezone", "time zone", "time_zone", "tz", "utc offset", "utc_offset"];
/// These name a time zone only if the first row has one there.
const VAGUE_ZONE_NAMES: [&str; 2] = ["zone", "offset"];
/// Words in the title of a column of times which say that they are not in UTC.
const UNCLEAR_ZONES: [&str; 24] = [
    "local", "bst", "cet", "cest", "eet", "eest", "mez", "mesz", "msk", "ist", "jst", "aest", "aedt", "brt", "et",
    "est", "edt", "ct", "cst", "cdt", "mst", "pt", "pst", "pdt",
];

/// The zone at the end of a title such as `start (UTC+2)` or `start_utc`.
fn zone_in(title: &str) -> Option<TimeZone> {
    let title = title.trim_end_matches([')', ']']);
    title.match_indices([' ', '(', '[', '_']).find_map(|(at, _)| values::zone(&title[at + 1..]))
}

#[derive(Debug, Default)]
pub struct TimeColumns {
    /// The whole time, or only the day if there is a `clock`.
    main: usize,
    clock: Option<usize>,
    zone: Option<usize>,
    /// The zone that the header gives the times. It overrides a column of zones.
    title_zone: Option<TimeZone>,
    order: Option<DateOrder>,
}

impl TimeColumns {
    /// `rows` is not empty. `order` decides between day and month where the dates do not.
    pub fn find(header: &[String], rows: &[Row], order: Option<DateOrder>) -> Result<Self, Defect> {
        let first = &rows[0];
        let holding = |fits: fn(&str) -> bool| Vec::from_iter((0..first.width()).filter(|at| fits(first.get(*at))));
        let has_name = |at: &usize, names: &[&str]| header.get(*at).is_some_and(|name| names.contains(&name.as_str()));
        let only = |columns: &[usize], names: &[&str]| match columns {
            [column] => Ok(*column),
            _ => columns.iter().copied().find(|at| has_name(at, names)).ok_or_else(|| {
                first.defect(&format!("several columns hold a time; name the right one `{}` in the header", names[0]))
            }),
        };
        let (written, days, clocks) =
            (holding(values::has_written_time), holding(values::is_day), holding(values::is_clock));
        // A spreadsheet writes a day with its midnight.
        let is_only_day =
            |at: &usize| rows.iter().all(|row| values::is_day(row.get(*at)) || !values::has_written_time(row.get(*at)));
        let days = Vec::from_iter(days.into_iter().filter(is_only_day));
        let has_whole = written.iter().any(|at| !days.contains(at));
        let named =
            (0..header.len()).find(|at| has_name(at, &TIME_NAMES) && !days.contains(at) && !written.contains(at));
        let (main, clock) = if !has_whole && !days.is_empty() && (!clocks.is_empty() || named.is_some()) {
            (
                only(&days, &["date", "day"])?,
                Some(named.filter(|_| clocks.is_empty()).map_or_else(|| only(&clocks, &TIME_NAMES), Ok)?),
            )
        } else if let Some(clock) = clocks.iter().find(|at| has_name(at, &TIME_NAMES)) {
            return Err(first.expected(*clock, "a whole time, and no other column holds only the day"));
        } else {
            // A written time takes precedence, because a large count looks like a Unix time.
            let whole = if written.is_empty() { holding(|text| values::time(text).is_some()) } else { written };
            if whole.is_empty() {
                return Err(
                    first.expected(first.fields().position(|field| field.contains(':')).unwrap_or(0), TIME_FORMS)
                );
            }
            (only(&whole, &TIME_NAMES)?, None)
        };
        let is_zone = |at: &usize| {
            has_name(at, &ZONE_NAMES) || (has_name(at, &VAGUE_ZONE_NAMES) && values::zone(first.get(*at)).is_some())
        };
        // A score or a signed count is no offset.
        let is_clear = |text: &str| {
            let is_offset = text.starts_with(['+', '-']) && text.contains(':');
            (is_offset || text.contains('/') || text.starts_with("UTC") || text.starts_with("GMT"))
                && values::zone(text).is_some()
        };
        let holds_zones = |at: &usize| rows.iter().all(|row| is_clear(row.get(*at)));
        let zone = (0..header.len()).find(is_zone).or_else(|| (0..first.width()).find(holds_zones));
        let titles = || [clock, Some(main)].into_iter().flatten().filter_map(|at| header.get(at));
        let title_zone = titles().find_map(|title| zone_in(title));
        let mut words = titles().flat_map(|title| title.split(|c: char| !c.is_alphabetic()));
        if let (None, None, Some(word)) = (zone, &title_zone, words.find(|word| UNCLEAR_ZONES.contains(word))) {
            return Err(
                first.defect(&format!("`{word}` in the header is not a time zone such as UTC+2 or Europe/London"))
            );
        }
        let order = order.or_else(|| rows.iter().find_map(|row| DateOrder::shown_by(row.get(main))));
        Ok(Self { main, clock, zone, title_zone, order })
    }

    pub fn contains(&self, column: usize) -> bool {
        [Some(self.main), self.clock, self.zone].contains(&Some(column))
    }

    pub fn read(&self, row: &Row) -> Result<Minute, Defect> {
        let zone = self.zone.filter(|_| self.title_zone.is_none());
        let zone = zone.map_or_else(
            || Ok(self.title_zone.clone().unwrap_or(TimeZone::UTC)),
            |at| {
                values::zone(row.get(at))
                    .ok_or_else(|| row.expected(at, "a time zone such as UTC, +02:00 or Europe/London"))
            },
        )?;
        let main = values::with_year_first(row.get(self.main), self.order)
            .ok_or_else(|| row.expected(self.main, "clear about day and month; give --date-order dmy or mdy"))?;
        let text = match self.clock {
            Some(at) if !values::is_clock(row.get(at)) => return Err(row.expected(at, "a time of day such as 15:30")),
            Some(at) => format!(
                "{} {}",
                values::day(&main).ok_or_else(|| row.expected(self.main, "a day such as 2030-06-01"))?,
                row.get(at)
            ),
            None => main,
        };
        values::time_in(&text, &zone).ok_or_else(|| match values::time(&text) {
            Some(_) => row.defect("its time zone skips or repeats this time; give an offset instead"),
            None => row.expected(self.main, TIME_FORMS),
        })
    }
}
