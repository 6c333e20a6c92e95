//! `stakehold report`: the regulator's reports as CSV, computed from journal events alone.
//!
//! A [`Report`] takes each cell's events in order, one cell after the other, so the same events give the same bytes.
//!
//! - [`trading`], [`tickets`], [`money`], [`oversight`]: the rows of each [`Kind`].
//! - [`sheet`]: CSV and totals.
//! - [`live`]: the events of a running cluster.

pub mod live;
mod money;
mod oversight;
mod sheet;
mod tickets;
mod trading;

use std::{
    io::{self, Write},
    path::Path,
};

use clap::ValueEnum;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::value::RawValue;
pub use sheet::{changes_direction, quoted};

use self::sheet::{Field, Sheet};
use super::log::export::{self, ExportError};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// Each side of every match.
    Wagers,
    /// Every settlement of a market.
    Results,
    /// Void markets, resettlements and non-runners.
    #[value(alias = "resettlements")]
    Voids,
    /// Deposits and withdrawals.
    Payments,
    /// The house's income by day and market.
    Revenue,
    /// What the exchange owes each customer at the end of the period.
    Liability,
    /// Changes of limits, time-outs and self-exclusions.
    Limits,
    /// Administrative acts.
    Acts,
    /// Cases of suspected fraud, and their reviews.
    Cases,
    /// The sportsbook's tickets: acceptances, settlements and corrections.
    Tickets,
}

/// Milliseconds since the Unix epoch. `from` is included, and `to` is not.
#[derive(Clone, Copy, Debug)]
pub struct Period {
    pub from: u64,
    pub to: u64,
}

#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    #[error("The report cannot be written: {0}.")]
    Write(#[from] io::Error),
    #[error("{0}")]
    Source(String),
}

impl From<ExportError> for ReportError {
    fn from(ExportError(sentence): ExportError) -> Self {
        Self::Source(sentence)
    }
}

/// Writes the report from an export of the ledger log. It checks no signature.
///
/// # Errors
/// If the export cannot be read, or the output fails.
pub fn from_export(dir: &Path, mut report: Report<'_>) -> Result<(), ReportError> {
    export::read_decimals(dir)?.show();
    let mut known_until = 0;
    for event in export::read_as_json(dir)? {
        let (at, json) = event?;
        known_until = known_until.max(at);
        report.take(&json)?;
    }
    report.finish(known_until)
}

/// A journal event whose data is not parsed yet.
#[derive(Deserialize)]
struct Entry<'a> {
    cell: u16,
    sequence: u64,
    at: u64,
    #[serde(rename = "type")]
    kind: &'a str,
    #[serde(borrow)]
    data: &'a RawValue,
}

impl Entry<'_> {
    fn data<T: DeserializeOwned>(&self) -> Result<T, ReportError> {
        serde_json::from_str(self.data.get()).map_err(|error| {
            ReportError::Source(format!("Record {} of cell {} cannot be read: {error}.", self.sequence, self.cell))
        })
    }

    /// The start of a row: where the journal has the record.
    fn place(&self) -> Vec<Field> {
        vec![Field::number(self.cell), Field::number(self.sequence)]
    }
}

/// The rows of one kind of report.
trait Table {
    /// The columns after `entry`, `time` and `count`, separated by spaces.
    fn columns(&self) -> &'static str;

    /// The types of event that the table needs.
    fn types(&self) -> &'static [&'static str];

    /// Takes an event from before the end of the period. The sheet drops rows from before its start.
    fn take(&mut self, entry: &Entry<'_>, sheet: &mut Sheet<'_>) -> Result<(), ReportError>;

    fn finish(&mut self, _sheet: &mut Sheet<'_>) -> io::Result<()> {
        Ok(())
    }
}

/// Writes a report's rows as its events arrive. The totals and the period come last, so a report that was cut short
/// has none.
pub struct Report<'a> {
    kind: Kind,
    table: Box<dyn Table>,
    sheet: Sheet<'a>,
}

impl std::fmt::Debug for Report<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Report").field("kind", &self.kind).finish_non_exhaustive()
    }
}

impl<'a> Report<'a> {
    pub fn new(kind: Kind, period: Period, output: &'a mut dyn Write) -> Self {
        let table: Box<dyn Table> = match kind {
            Kind::Wagers => Box::new(trading::Wagers::default()),
            Kind::Results | Kind::Voids => Box::new(trading::Results::new(kind == Kind::Voids)),
            Kind::Payments => Box::new(money::Payments),
            Kind::Revenue => Box::new(money::Revenue::default()),
            Kind::Liability => Box::new(money::Liability::default()),
            Kind::Limits => Box::new(oversight::Limits),
            Kind::Acts => Box::new(oversight::Acts),
            Kind::Cases => Box::new(oversight::Cases),
            Kind::Tickets => Box::new(tickets::Tickets::default()),
        };
        Self { kind, sheet: Sheet::new(output, table.columns(), period), table }
    }

    /// Events of other types can be left out.
    pub fn types(&self) -> &'static [&'static str] {
        self.table.types()
    }

    /// Checks that a cell whose oldest record has this sequence number and time still has all that the report needs.
    ///
    /// # Errors
    /// If it has not.
    pub fn check_start(&self, cell: u16, sequence: u64, at: u64) -> Result<(), ReportError> {
        let advice = match self.kind {
            _ if sequence == 1 => return Ok(()),
            Kind::Liability | Kind::Tickets => "this report needs all of it",
            _ if self.sheet.period.from > at => return Ok(()),
            _ => "give a later --from",
        };
        let oldest = sheet::time(at);
        Err(ReportError::Source(format!("The journal of cell {cell} was trimmed up to {oldest}; {advice}.")))
    }

    /// Takes an event as `/v1/events` sends it.
    ///
    /// # Errors
    /// If the event is malformed, or the output fails.
    pub fn take(&mut self, json: &str) -> Result<(), ReportError> {
        let entry: Entry<'_> = serde_json::from_str(json)
            .map_err(|error| ReportError::Source(format!("An event cannot be read: {error}.")))?;
        if entry.at < self.sheet.period.to && self.types().contains(&entry.kind) {
            self.table.take(&entry, &mut self.sheet)?;
        }
        Ok(())
    }

    /// `known_until` is the time of the last event. The stated period ends there at the latest.
    ///
    /// # Errors
    /// If the output fails.
    pub fn finish(mut self, known_until: u64) -> Result<(), ReportError> {
        let period = &mut self.sheet.period;
        period.to = period.to.min(known_until + 1).max(period.from);
        self.table.finish(&mut self.sheet)?;
        Ok(self.sheet.finish()?)
    }
}
