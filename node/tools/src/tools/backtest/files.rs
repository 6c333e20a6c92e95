//! Reads the trace and the calendar of a backtest.

use std::{collections::BTreeMap, fs::File, io::Read as _, path::Path};

use unicode_normalization::UnicodeNormalization as _;

pub use super::values::DateOrder;
use super::{
    table::{Defect, Row, Table},
    values,
};
use crate::forecast::{DAY_MINUTES, Minute, calendar::Calendar, series::Series};

const FILE_BYTES_MAX: u64 = 64 << 20;
const TRACE_DAYS_MAX: Minute = 732;
const EVENTS_MAX: usize = 100_000;
const KINDS_MAX: usize = 100;

/// Reads a file with [`trace`] or [`calendar`].
///
/// # Errors
/// One sentence that names the file, and the line if one is at fault.
pub fn read<T>(path: &Path, parse: impl FnOnce(&[u8]) -> Result<T, Defect>) -> Result<T, String> {
    let (name, mut bytes) = (path.display(), Vec::new());
    File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(|error| format!("{name} cannot be read: {error}."))?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(format!("{name} is larger than {} MiB.", FILE_BYTES_MAX >> 20));
    }
    parse(&bytes).map_err(|defect| format!("{name}, {defect}."))
}

/// Rows of a time and a count, in any order. A minute without a row had no load.
pub fn trace(bytes: &[u8]) -> Result<Series, Defect> {
    trace_with(bytes, None)
}

pub fn trace_with(bytes: &[u8], order: Option<DateOrder>) -> Result<Series, Defect> {
    let table = Table::parse(bytes, (TRACE_DAYS_MAX * DAY_MINUTES) as usize, order)?;
    let Some((_, first_row)) = table.rows.first() else {
        return Err("line 1: there are no rows such as `2030-06-01 15:30,1200`".into());
    };
    let (column, width) = (count_column(&table, first_row)?, first_row.width().max(table.header.len()));
    let separator = values::thousands_separator(table.rows.iter().map(|(_, row)| row.get(column)));
    let mut loads = BTreeMap::new();
    for (minute, row) in &table.rows {
        if row.width() > width {
            return Err(row.defect("the row has more fields than the first; write counts without separators"));
        }
        let count = values::count(row.get(column), separator).map_err(|what| row.expected(column, &what))?;
        if let Some((_, other)) = loads.insert(*minute, (count, row)) {
            return Err(row.defect(&format!("line {} has the same minute; give one row per minute", other.line)));
        }
    }
    let (first, last) = (loads.first_key_value().zip(loads.last_key_value())).expect("there is a row");
    let ((&first, (_, first_row)), (&last, (_, last_row))) = (first, last);
    if last - first >= TRACE_DAYS_MAX * DAY_MINUTES {
        return Err(last_row.defect(&format!("this is over {TRACE_DAYS_MAX} days after line {}", first_row.line)));
    }
    // A trace with a longer step would otherwise pass for one that is mostly idle.
    if !loads.keys().any(|minute| loads.contains_key(&(minute + 1))) {
        return Err(first_row.defect("no two rows are a minute apart; give one row per minute"));
    }
    Ok(Series::new(first, (first..=last).map(|minute| Some(loads.get(&minute).map_or(0, |(count, _)| *count)))))
}

fn count_column(table: &Table, first: &Row) -> Result<usize, Defect> {
    let others: Vec<usize> =
        (0..first.width()).filter(|column| !table.times.contains(*column) && !first.get(*column).is_empty()).collect();
    match (table.column(&["count", "requests", "load"]), others.as_slice()) {
        (Some(_), _) if first.width() > table.header.len() => {
            Err(first.defect("the row has more fields than the header; write counts without separators"))
        }
        (Some(column), _) | (None, &[column]) => Ok(column),
        (None, []) => Err(first.defect("there is no count beside the time")),
        (None, _) => {
            Err(first.defect("several columns could hold the count; name the right one `count` in the header"))
        }
    }
}

/// Rows with a start time. A column named `kind` or `sport` divides the events into kinds, and others are ignored.
pub fn calendar(bytes: &[u8]) -> Result<Calendar, Defect> {
    calendar_with(bytes, None)
}

pub fn calendar_with(bytes: &[u8], order: Option<DateOrder>) -> Result<Calendar, Defect> {
    let table = Table::parse(bytes, EVENTS_MAX, order)?;
    let (column, mut kinds) = (table.column(&["kind", "sport"]), BTreeMap::new());
    let events = table.rows.iter().map(|(start, row)| {
        let next = kinds.len() as u64;
        let kind =
            column.map(|column| *kinds.entry(String::from_iter(row.get(column).nfkc()).to_lowercase()).or_insert(next));
        if kinds.len() > KINDS_MAX {
            return Err(row.defect(&format!("the file has more than {KINDS_MAX} kinds of event")));
        }
        Ok((*start, kind))
    });
    events.collect()
}
