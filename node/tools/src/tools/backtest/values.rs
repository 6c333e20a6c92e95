//! Parses the times and counts of a CSV file. A spelling with two possible meanings is refused.

use jiff::{
    civil::DateTime,
    fmt::{rfc2822, strtime, temporal::Pieces},
    tz::Offset,
};

use crate::forecast::Minute;

pub const TIME_FORMS: &str = "a time such as 2030-06-01 15:30";
/// The largest load of a minute.
const COUNT_MAX: u64 = 1_000_000_000_000;

/// Formats beside ISO 8601. Day and month with slashes are absent, because their order depends on the country.
const DATES: [&str; 9] =
    ["%Y-%m-%d", "%Y/%m/%d", "%Y.%m.%d", "%d.%m.%Y", "%d %b %Y", "%d %B %Y", "%d-%b-%Y", "%b %d, %Y", "%B %d, %Y"];
const CLOCKS: [&str; 4] = ["%H:%M:%S%.f", "%H:%M", "%I:%M:%S %p", "%I:%M %p"];

/// The minute of a date with a time, or of a Unix time.
pub fn time(text: &str) -> Option<Minute> {
    written_time(text).or_else(|| unix_time(text))
}

/// The minute of a date with a time, from 1970 on. It is in UTC unless it has an offset.
pub fn written_time(text: &str) -> Option<Minute> {
    let text = [" UTC", " GMT"].iter().find_map(|zone| text.strip_suffix(zone)).unwrap_or(text);
    let seconds = iso(text)
        .or_else(|| Some(rfc2822::parse(text).ok()?.timestamp().as_second()))
        .or_else(|| seconds(spreadsheet(text)?, Offset::UTC))?;
    (seconds >= 0).then_some(seconds / 60)
}

fn iso(text: &str) -> Option<i64> {
    // Some programs write a space before the offset.
    let joined = text.replace(" +", "+").replace(" -", "-");
    let pieces = Pieces::parse(&joined).ok()?;
    // The name of a zone gives no offset.
    let offset = pieces.to_numeric_offset().or(pieces.time_zone_annotation().is_none().then_some(Offset::UTC))?;
    seconds(pieces.date().to_datetime(pieces.time()?), offset)
}

fn spreadsheet(text: &str) -> Option<DateTime> {
    let mut formats = DATES.iter().flat_map(|date| CLOCKS.iter().map(move |clock| format!("{date} {clock}")));
    formats.find_map(|format| strtime::parse(format, text).ok()?.to_datetime().ok().filter(|time| time.year() >= 1970))
}

fn seconds(local: DateTime, offset: Offset) -> Option<i64> {
    offset.to_timestamp(local).ok().map(jiff::Timestamp::as_second)
}

/// Seconds or milliseconds, from 1973 to 2286. In those years the number of digits tells the unit.
fn unix_time(text: &str) -> Option<Minute> {
    match text.parse().ok()? {
        seconds @ 100_000_000..10_000_000_000 => Some(seconds / 60),
        ms @ 100_000_000_000..10_000_000_000_000 => Some(ms / 60_000),
        _ => None,
    }
}

/// A whole number. It may end in `.0` or `.00`, have an exponent, or have spaces or apostrophes between its thousands.
/// `1,000` and `1.000` are refused, because either can mean one or a thousand.
pub fn count(text: &str) -> Result<u64, String> {
    let whole = [".0", ".00", ",0", ",00"].iter().find_map(|zeros| text.strip_suffix(zeros)).unwrap_or(text);
    let groups: Vec<&str> = whole.split([' ', '\u{a0}', '\u{202f}', '\'', '’']).collect();
    let count = if text.contains(['e', 'E']) {
        text.parse().ok().filter(|count: &f64| *count >= 0.0 && count.fract() == 0.0).map(|count| count as u64)
    } else {
        groups.concat().parse().ok().filter(|_| groups[1..].iter().all(|group| group.len() == 3))
    };
    count.filter(|count| *count <= COUNT_MAX).ok_or_else(|| format!("a count such as 1200, from 0 to {COUNT_MAX}"))
}
