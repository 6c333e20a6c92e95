//! A report as CSV (RFC 4180). Every row has the same columns, and the first says what the row is.
//!
//! ```text
//! entry,time,count,account,deposit
//! item,2030-06-01T10:00:00.000Z,1,7,10.00
//! total,,1,,10.00                            or: no activity,,0,,
//! from,2030-06-01T00:00:00.000Z,,,
//! to,2030-06-02T00:00:00.000Z,,,
//! ```

use std::{
    fmt::Display,
    io::{self, Write},
};

use serde::Serialize;
use stakehold_actors::domain::types::decimals::Decimals;

use super::Period;
use crate::protocol::json;

#[derive(Clone, Debug, Default)]
pub(super) enum Field {
    #[default]
    Empty,
    /// Written by this program, and safe as it is.
    Plain(String),
    /// Possibly written by a user.
    Text(String),
    /// Minor units that the total adds up.
    Sum(i128),
}

impl Field {
    pub fn number(number: impl Display) -> Self {
        Self::Plain(number.to_string())
    }

    /// Minor units that have no meaningful total.
    pub fn amount(minor: impl Into<i128>) -> Self {
        Self::Plain(Decimals::shown().format(minor))
    }

    pub fn price(hundredths: impl Into<i128>) -> Self {
        Self::Plain(Decimals::TWO.format(hundredths))
    }

    pub fn time(ms: u64) -> Self {
        Self::Plain(time(ms))
    }

    /// The word of an enumeration.
    pub fn word(value: impl Serialize) -> Self {
        Self::Plain(json::word(value))
    }

    pub fn maybe<T>(value: Option<T>, field: impl FnOnce(T) -> Self) -> Self {
        value.map(field).unwrap_or_default()
    }

    fn render(&self) -> String {
        match self {
            Self::Empty => String::new(),
            Self::Plain(text) => text.clone(),
            Self::Sum(amount) => Decimals::shown().format(*amount),
            Self::Text(text) => quoted(text),
        }
    }
}

/// A user's text as a field that no spreadsheet runs. It is always quoted, because some split at semicolons.
pub fn quoted(text: &str) -> String {
    let is_formula = text.trim_start().starts_with(['=', '+', '-', '@']) || text.starts_with(['\t', '\r']);
    // An apostrophe of the user's is escaped too, so that a program can always remove the first.
    let prefix = if is_formula || text.starts_with('\'') { "'" } else { "" };
    let shown = |c: char| match c {
        '"' => "\"\"".to_owned(),
        c if changes_direction(c) => c.escape_default().to_string(),
        c => c.into(),
    };
    format!("\"{prefix}{}\"", String::from_iter(text.chars().map(shown)))
}

/// Unicode's `Bidi_Control` characters, and the deprecated controls for mirroring and shaping.
pub fn changes_direction(c: char) -> bool {
    matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{206f}')
}

pub(super) fn time(ms: u64) -> String {
    let stamp = i64::try_from(ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    format!("{:.3}", stamp.unwrap_or(jiff::Timestamp::MAX))
}

pub(super) struct Sheet<'a> {
    output: &'a mut dyn Write,
    pub period: Period,
    /// Taken when it is written, so that a report which fails at its start prints nothing.
    header: Option<String>,
    count: u64,
    totals: Vec<Field>,
}

impl<'a> Sheet<'a> {
    pub fn new(output: &'a mut dyn Write, columns: &str, period: Period) -> Self {
        let header = Some(format!("entry,time,count,{}\r\n", columns.replace(' ', ",")));
        Self { output, period, header, count: 0, totals: vec![Field::Empty; columns.split(' ').count()] }
    }

    /// Writes an item, unless it precedes the period.
    pub fn item(&mut self, at: u64, fields: &[Field]) -> io::Result<()> {
        if at < self.period.from { Ok(()) } else { self.summary(at, fields) }
    }

    /// Writes an item that sums up a part of the period.
    pub fn summary(&mut self, at: u64, fields: &[Field]) -> io::Result<()> {
        assert_eq!(fields.len(), self.totals.len(), "a row has one field per column");
        for (total, field) in self.totals.iter_mut().zip(fields) {
            match (total, field) {
                (Field::Sum(total), Field::Sum(amount)) => *total += amount,
                (total, Field::Sum(_)) => *total = field.clone(),
                _ => {}
            }
        }
        self.count += 1;
        self.write(&format!("item,{},1", time(at)), fields)
    }

    pub fn finish(mut self) -> io::Result<()> {
        let (totals, Period { from, to }) = (std::mem::take(&mut self.totals), self.period);
        self.write(&format!("{},,{}", if self.count == 0 { "no activity" } else { "total" }, self.count), &totals)?;
        for (name, bound) in [("from", from), ("to", to)] {
            self.write(&format!("{name},{},", time(bound)), &vec![Field::Empty; totals.len()])?;
        }
        self.output.flush()
    }

    fn write(&mut self, start: &str, fields: &[Field]) -> io::Result<()> {
        let fields: Vec<String> = fields.iter().map(Field::render).collect();
        write!(self.output, "{}{start},{}\r\n", self.header.take().unwrap_or_default(), fields.join(","))
    }
}
