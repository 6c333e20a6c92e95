//! Reads a running cluster's journals for a report, up to the cut of a new audit.

use std::{collections::BTreeMap, time::Duration};

use serde::Deserialize;
use stakehold_actors::api::Request;
use tokio::time::timeout;

use super::{Entry, Report, ReportError};
use crate::client::{
    HttpClient, Target,
    events::{Event, Follower, Query},
};

/// The longest wait for one event. A cell may have to pass over many that the report does not need.
const EVENT_WAIT: Duration = Duration::from_secs(300);
/// The wait for an audit's markers. An audit that was already running may have passed some cells.
const CUT_WAIT: Duration = Duration::from_secs(5);
const AUDITS_MAX: u32 = 3;

fn source(error: impl ToString) -> ReportError {
    ReportError::Source(error.to_string())
}

/// # Errors
/// If the token may not read the journal, a cell does not answer or lacks records, or the output fails.
pub async fn run(targets: &[Target], mut report: Report<'_>) -> Result<(), ReportError> {
    HttpClient::with_failover(targets).map_err(source)?.decimals().await.map_err(source)?.show();
    let cut = cut(targets).await?;
    for &cell in cut.keys() {
        let oldest = next(&mut from_start(targets, cell, &[])?, cell).await?;
        report.check_start(cell, oldest.sequence, oldest.at)?;
    }
    for (&cell, marker) in &cut {
        let mut follower = from_start(targets, cell, &[report.types(), &["cut"]].concat())?;
        loop {
            let event = next(&mut follower, cell).await?;
            if event.sequence >= marker.sequence {
                break;
            }
            report.take(&event.json)?;
        }
    }
    report.finish(cut.values().map(|marker| marker.at).max().unwrap_or(0))
}

fn from_start(targets: &[Target], cell: u16, types: &[&str]) -> Result<Follower, ReportError> {
    let types = types.iter().map(|name| (*name).into()).collect();
    Follower::new(targets, &Query { cursor: Some("start".into()), types, cells: vec![cell] }).map_err(source)
}

async fn next(follower: &mut Follower, cell: u16) -> Result<Event, ReportError> {
    let late = |_| source(format!("Cell {cell} has sent no event for {} s.", EVENT_WAIT.as_secs()));
    timeout(EVENT_WAIT, follower.next()).await.map_err(late)?.map_err(source)
}

/// Runs an audit, and returns its marker in each cell.
async fn cut(targets: &[Target]) -> Result<BTreeMap<u16, Event>, ReportError> {
    #[derive(Deserialize)]
    struct Cut {
        audit: u64,
    }
    let client = HttpClient::with_failover(targets).map_err(source)?;
    let mut markers =
        Follower::new(targets, &Query { types: vec!["cut".into()], ..Query::default() }).map_err(source)?;
    let cells = markers.connect().await.map_err(source)?.cells;
    let mut audits: BTreeMap<u64, BTreeMap<u16, Event>> = BTreeMap::new();
    for _ in 0..AUDITS_MAX {
        client.call(Request::Audit).await.map_err(source)?;
        while let Ok(marker) = timeout(CUT_WAIT, markers.next()).await {
            let marker = marker.map_err(source)?;
            let Cut { audit } = serde_json::from_str::<Entry<'_>>(&marker.json).map_err(source)?.data()?;
            let cut = audits.entry(audit).or_default();
            cut.insert(marker.cell, marker);
            if cut.len() == usize::from(cells) {
                return Ok(std::mem::take(cut));
            }
        }
    }
    Err(source("The audit's markers did not arrive; the token needs the role `auditor` or `risk`."))
}
