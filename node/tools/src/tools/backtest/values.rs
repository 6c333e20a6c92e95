//! Parses the times and counts of a CSV file. A spelling with two possible meanings is refused.

use jiff::{
    civil::{Date, DateTime, Time},
    fmt::{rfc2822, strtime, temporal::Pieces},
    tz::{Offset, TimeZone},
};

use crate::forecast::Minute;

pub const TIME_FORMS: &str = "a time such as 2030-06-01 15:30";
/// The largest load of a minute.
const COUNT_MAX: u64 = 1_000_000_000_000;

/// Formats beside ISO 8601 and those with a [`DateOrder`].
const DATES: [&str; 9] =
    ["%Y-%m-%d", "%Y/%m/%d", "%Y.%m.%d", "%d.%m.%Y", "%d %b %Y", "%d %B %Y", "%d-%b-%Y", "%b %d, %Y", "%B %d, %Y"];
const CLOCKS: [&str; 4] = ["%H:%M:%S%.f", "%H:%M", "%I:%M:%S %p", "%I:%M %p"];

/// The order of day and month in a date such as `01/06/2030`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum DateOrder {
    Dmy,
    Mdy,
}

impl DateOrder {
    /// The only order in which the date can be read.
    pub(crate) fn shown_by(text: &str) -> Option<Self> {
        match slashed(text)?.0 {
            [13..=31, 1..=12, _] => Some(Self::Dmy),
            [1..=12, 13..=31, _] => Some(Self::Mdy),
            _ => None,
        }
    }
}

/// The numbers of a date with slashes and the year last, and the rest of the text.
fn slashed(text: &str) -> Option<([u16; 3], &str)> {
    let (date, rest) = text.split_at(text.find([' ', ',']).unwrap_or(text.len()));
    let [one, other, year] = *Vec::from_iter(date.split('/')) else { return None };
    // No date here is before 1970.
    let century = [(2, if year < "70" { 2_000 } else { 1_900 }), (4, 0)]
        .into_iter()
        .find(|(digits, _)| year.len() == *digits && one.len() <= 2)?
        .1;
    Some(([one.parse().ok()?, other.parse().ok()?, year.parse::<u16>().ok()? + century], rest.trim_start_matches(',')))
}

/// Rewrites a date with slashes, and leaves other text as it is. `None` if that needs an order and none is given.
pub fn with_year_first(text: &str, order: Option<DateOrder>) -> Option<String> {
    let Some(([one, other, year], rest)) = slashed(text) else { return Some(text.into()) };
    let order = order.or((one == other).then_some(DateOrder::Dmy))?;
    let (day, month) = if order == DateOrder::Dmy { (one, other) } else { (other, one) };
    Some(format!("{year}-{month:02}-{day:02}{rest}"))
}

fn in_any_order(text: &str) -> String {
    with_year_first(text, DateOrder::shown_by(text).or(Some(DateOrder::Dmy))).unwrap_or_default()
}

pub fn has_written_time(text: &str) -> bool {
    written_time(&in_any_order(text), &TimeZone::UTC).is_some()
}

pub fn is_day(text: &str) -> bool {
    day(&in_any_order(text)).is_some()
}

/// A date, alone or with its midnight.
pub fn day(text: &str) -> Option<Date> {
    let bare = || DATES.iter().find_map(|format| strtime::parse(format, text).ok()?.to_date().ok());
    let midnight = || local_time(text).map(|(time, _)| time).filter(|time| time.time() == Time::midnight());
    bare().or_else(|| midnight().map(DateTime::date)).filter(|date| date.year() >= 1970)
}

/// A time of day. Two digits of minutes tell it from most scores.
pub fn is_clock(text: &str) -> bool {
    let has_minutes =
        text.split(':').nth(1).is_some_and(|rest| rest.bytes().take_while(u8::is_ascii_digit).count() == 2);
    has_minutes && local_time(&format!("2000-01-01 {text}")).is_some()
}

/// UTC, an offset, or a place. Abbreviations are refused, because several places share them.
pub fn zone(text: &str) -> Option<TimeZone> {
    if text.contains('/') {
        return TimeZone::get(text).ok();
    }
    let upper = text.to_ascii_uppercase().replace(' ', "");
    let offset = ["UTC", "GMT", "Z"].iter().find_map(|name| upper.strip_prefix(name));
    let offset = match offset.unwrap_or(&upper).as_bytes() {
        [] if offset.is_some() => "Z".into(),
        [sign @ (b'+' | b'-'), rest @ ..] if matches!(rest, [_] | [_, b':', ..]) => {
            format!("{}0{}", char::from(*sign), String::from_utf8_lossy(rest))
        }
        _ => offset.unwrap_or(&upper).to_owned(),
    };
    Pieces::parse(&format!("2000-01-01T00:00{offset}")).ok()?.to_numeric_offset().map(TimeZone::fixed)
}

/// As [`time_in`] UTC.
pub fn time(text: &str) -> Option<Minute> {
    time_in(text, &TimeZone::UTC)
}

/// The minute of a date with a time, from 1970 on, or of a Unix time. Its own offset overrides `zone`.
pub fn time_in(text: &str, zone: &TimeZone) -> Option<Minute> {
    written_time(text, zone).or_else(|| unix_time(text))
}

fn written_time(text: &str, zone: &TimeZone) -> Option<Minute> {
    let (local, offset) = local_time(text)?;
    let stamp = offset.map_or_else(|| zone.to_ambiguous_timestamp(local).unambiguous(), |own| own.to_timestamp(local));
    Some(stamp.ok()?.as_second()).filter(|seconds| *seconds >= 0).map(|seconds| seconds / 60)
}

fn local_time(text: &str) -> Option<(DateTime, Option<Offset>)> {
    let in_utc = [" UTC", " GMT"].iter().find_map(|zone| text.strip_suffix(zone));
    // The searches below are slow, and most fields are no times.
    let plain = Some(in_utc.unwrap_or(text)).filter(|text| text.len() > 10)?;
    let (local, offset) = iso(plain)
        .or_else(|| rfc2822::parse(text).ok().map(|time| (time.datetime(), Some(time.offset()))))
        .or_else(|| Some((spreadsheet(plain)?, None)))?;
    Some((local, offset.or(in_utc.map(|_| Offset::UTC))))
}

fn iso(text: &str) -> Option<(DateTime, Option<Offset>)> {
    // Some programs write a space before the offset.
    let joined = text.replace(" +", "+").replace(" -", "-");
    let pieces = Pieces::parse(&joined).ok()?;
    let (local, offset) = (pieces.date().to_datetime(pieces.time()?), pieces.to_numeric_offset());
    // The name of a zone gives no offset.
    (offset.is_some() || pieces.time_zone_annotation().is_none()).then_some((local, offset))
}

fn spreadsheet(text: &str) -> Option<DateTime> {
    let mut formats = DATES.iter().flat_map(|date| CLOCKS.iter().map(move |clock| format!("{date} {clock}")));
    formats.find_map(|format| strtime::parse(format, text).ok()?.to_datetime().ok().filter(|time| time.year() >= 1970))
}

/// Seconds or milliseconds, from 1973 to 2286. In those years the number of digits tells the unit.
fn unix_time(text: &str) -> Option<Minute> {
    match text.parse().ok()? {
        seconds @ 100_000_000..10_000_000_000 => Some(seconds / 60),
        ms @ 100_000_000_000..10_000_000_000_000 => Some(ms / 60_000),
        _ => None,
    }
}

fn without_zero_decimals(text: &str) -> &str {
    [".0", ".00", ",0", ",00"].iter().find_map(|zeros| text.strip_suffix(zeros)).unwrap_or(text)
}

/// The comma or point that separates the thousands in a column of whole numbers. `None` if all values are like `5.000`,
/// which can mean five or five thousand.
pub fn thousands_separator<'a>(column: impl Iterator<Item = &'a str> + Clone) -> Option<char> {
    [',', '.'].into_iter().find(|&separator| {
        let mut values = column.clone().map(|text| without_zero_decimals(text).split_once(separator));
        let could_be_decimals = values.clone().all(|parts| parts.is_some_and(|(_, rest)| rest == "000"));
        let is_grouped = |(head, _): (&str, &str)| head.len() <= 3 && !head.starts_with('0');
        !could_be_decimals
            && values.clone().any(|parts| parts.is_some())
            && values.all(|parts| parts.is_none_or(is_grouped))
    })
}

/// A whole number. It may end in `.0` or `.00`, have an exponent, or have spaces, apostrophes or `separator` between its
/// thousands.
pub fn count(text: &str, separator: Option<char>) -> Result<u64, String> {
    let separators = [' ', '\u{a0}', '\u{202f}', '\'', '’', separator.unwrap_or(' ')];
    let groups: Vec<&str> = without_zero_decimals(text).split(separators).collect();
    let count = if text.contains(['e', 'E']) {
        text.parse().ok().filter(|count: &f64| *count >= 0.0 && count.fract() == 0.0).map(|count| count as u64)
    } else {
        groups.concat().parse().ok().filter(|_| groups[1..].iter().all(|group| group.len() == 3))
    };
    count.filter(|count| *count <= COUNT_MAX).ok_or_else(|| format!("a count such as 1200, from 0 to {COUNT_MAX}"))
}
