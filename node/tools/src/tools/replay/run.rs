//! Replays files in sequence and builds the report.

use std::{
    fmt::Display,
    path::{Path, PathBuf},
    sync::{Arc, atomic::Ordering},
};

use stakehold_actors::api::{AuditView, Request, Response};
use tokio::time::Instant;

use super::{
    caller::{Caller, MAKERS_MIN},
    file::replay_surveyed,
    report::{Counts, FileReport, Notes, Report},
    selection::Selection,
};
use crate::{
    client::{ClientError, cluster::Exchange},
    tools::recording::{
        find::{Entry, Input, find},
        printable,
        survey::Survey,
    },
};

/// How fast the recorded time runs.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Speed {
    /// As fast as the cluster answers.
    Max,
    /// Recorded seconds per real second.
    Times(f64),
}

impl std::str::FromStr for Speed {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "max" => Ok(Speed::Max),
            number => match number.parse::<f64>() {
                Ok(times) if times.is_finite() && times > 0.0 => Ok(Speed::Times(times)),
                _ => Err("give a positive number, such as 1 or 60, or `max`".into()),
            },
        }
    }
}

/// Receives the current file and its progress in thousandths.
pub type Progress<'a> = dyn Fn(&Path, u64) + Send + Sync + 'a;

/// Replays the files in sequence, then audits the cluster.
///
/// # Errors
/// If the cluster is unreachable at the start or the end. Other failures are reported against the affected message or
/// file.
pub async fn run(
    exchange: Arc<dyn Exchange>,
    run: u64,
    files: &[PathBuf],
    speed: Speed,
    notes: Arc<Notes>,
    progress: &Progress<'_>,
) -> Result<Report, ClientError> {
    run_inputs(exchange, run, find(files), speed, notes, progress).await
}

/// As [`run`], for files that have been found already.
pub async fn run_inputs(
    exchange: Arc<dyn Exchange>,
    run: u64,
    inputs: Vec<Input>,
    speed: Speed,
    notes: Arc<Notes>,
    progress: &Progress<'_>,
) -> Result<Report, ClientError> {
    let caller = Arc::new(Caller::new(exchange, run));
    let mut selection = Selection::new(&notes);
    let mut started = Instant::now();
    let mut reports = Vec::new();
    let mut fills = 0;
    for input in inputs {
        let before = reports.len();
        for entry in input.entries {
            // Skipped files make no request, and would otherwise keep a signal waiting.
            tokio::task::yield_now().await;
            match entry {
                Entry::Skipped { name, why } => selection.skip_file(&name, why),
                Entry::Failed { name, error } => reports.push(unreadable(name, error, &notes)),
                Entry::File(source) => match Survey::of(&source) {
                    Err(error) => reports.push(unreadable(source, error, &notes)),
                    Ok(survey) if input.is_collection && !survey.is_recording() => {
                        selection.skip_file(&source.to_string(), "it holds no message of a market");
                    }
                    Ok(survey) => {
                        // Input without a market leaves the cluster unchanged. Funding is not timed.
                        if !survey.markets.is_empty() {
                            let funding = Instant::now();
                            caller.open_accounts(MAKERS_MIN).await?;
                            started += funding.elapsed();
                        }
                        let replayed =
                            replay_surveyed(&caller, &source, survey, &mut selection, speed, &notes, progress);
                        let (report, file_fills) =
                            replayed.await.unwrap_or_else(|error| (unreadable(&source, error, &notes), 0));
                        reports.push(report);
                        fills += file_fills;
                    }
                },
            }
        }
        if reports.len() == before {
            reports.push(unreadable(input.name, "it holds no recording", &notes));
        }
    }
    selection.finish();
    let seconds = started.elapsed().as_secs_f64();
    let audit = audit(&caller).await?;
    for problem in &audit.problems {
        notes.add(format!("audit: {problem}"));
    }
    let mut counts = Counts::default();
    reports.iter().for_each(|report: &FileReport| counts.merge(&report.counts));
    let tally = &caller.tally;
    let orders = tally.orders.load(Ordering::Relaxed);
    Ok(Report {
        counts,
        orders,
        fills,
        orders_per_second: if seconds > 0.0 { orders as f64 / seconds } else { 0.0 },
        p50_ms: tally.quantile_ms(0.5),
        p99_ms: tally.quantile_ms(0.99),
        audit_sum: audit.sum,
        conserved: audit.conserved && audit.sum == 0,
        cancels: tally.cancels.load(Ordering::Relaxed),
        resynchronised: notes.resynchronisations(),
        seconds,
        files: reports,
        notes: notes.conclude(),
    })
}

fn unreadable(name: impl Display, error: impl Display, notes: &Notes) -> FileReport {
    notes.add(format!("{name}: {error}"));
    FileReport { file: name.to_string(), error: Some(printable(error)), ..FileReport::default() }
}

async fn audit(caller: &Caller) -> Result<AuditView, ClientError> {
    match caller.call(Request::Audit).await? {
        Response::Audit(audit) => Ok(*audit),
        _ => Err(ClientError::Protocol("The cluster answered an audit with something else.".into())),
    }
}
