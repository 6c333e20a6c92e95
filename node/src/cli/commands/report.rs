//! `stakehold report`: writes one of the regulator's reports as CSV.

use std::{
    fs::OpenOptions,
    io::{self, BufWriter, Write},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

use clap::Args;

use super::ctl::parse;
use crate::{
    client::{Target, target::Sources},
    sys::files,
    tools::report::{self, Kind, Period, Report, ReportError, live},
};

/// Write a report for a regulator as CSV, from a running cluster or from an export of its ledger log.
#[derive(Debug, Args)]
#[command(after_help = "\
A running cluster needs the operator's token, or staff with the role auditor or risk. Times are in UTC.

Example:
  stakehold report revenue --from 2030-06-01 --to 2030-07-01 --output june.csv")]
pub struct ReportArgs {
    /// The report.
    #[arg(value_enum, ignore_case = true)]
    kind: Kind,
    /// The start of the period, such as 2030-06-01 or 2030-06-01T15:00Z. Defaults to the journal's start.
    #[arg(long, value_name = "TIME", value_parser = parse::bound)]
    from: Option<u64>,
    /// The end of the period, which is not included. Defaults to now, or to the end of the export.
    #[arg(long, value_name = "TIME", value_parser = parse::bound)]
    to: Option<u64>,
    /// Write to this file instead of standard output. It appears only when the report is complete.
    #[arg(long, short, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Read this export of the ledger log instead of a cluster. Check it with `stakehold verify export` first.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["target", "data"])]
    export: Option<PathBuf>,
    /// URL of a node; repeat it for failover. Defaults to STAKEHOLD_URL, then to the local `dev` cluster.
    #[arg(long, visible_alias = "url", value_name = "URL")]
    target: Vec<String>,
    /// Data directory of a `dev` cluster. Defaults to STAKEHOLD_DATA, then to ./stakehold-data.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
}

/// # Errors
/// If the period is empty, or the events cannot be read, or the report cannot be written.
pub async fn run(args: &ReportArgs) -> Result<(), String> {
    let period = Period { from: args.from.unwrap_or(0), to: args.to.unwrap_or(u64::MAX) };
    if period.from >= period.to {
        return Err("--to must be later than --from; a date stands for the start of its day.".into());
    }
    // Opening these again would truncate a file that the shell has redirected to.
    let is_stdout =
        |path: &PathBuf| ["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"].map(Path::new).contains(&&**path);
    let Some(path) = args.output.as_ref().filter(|path| !is_stdout(path)) else {
        return match write(args, period, &mut io::stdout()).await {
            Err(ReportError::Write(error)) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            written => written.map_err(|error| error.to_string()),
        };
    };
    let unwritable = |error: io::Error| format!("{} cannot be written: {}.", path.display(), error.kind());
    // Renaming would replace a link, a pipe or a device.
    let is_descriptor = path.starts_with("/dev/fd") || path.starts_with("/proc") || path == Path::new("/dev/stderr");
    let path =
        &path.canonicalize().ok().filter(|target| target.is_file() && !is_descriptor).unwrap_or_else(|| path.clone());
    if path.symlink_metadata().is_ok_and(|found| !found.is_file()) {
        let file = OpenOptions::new().append(true).create(true).mode(files::SECRET).open(path);
        return write(args, period, &mut file.map_err(unwritable)?).await.map_err(|error| error.to_string());
    }
    let mut file = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(Path::new("."))).map_err(unwritable)?;
    write(args, period, &mut file).await.map_err(|error| error.to_string())?;
    file.persist(path).map(drop).map_err(|failed| unwritable(failed.error))
}

async fn write(args: &ReportArgs, period: Period, output: &mut dyn Write) -> Result<(), ReportError> {
    let mut output = BufWriter::new(output);
    let report = Report::new(args.kind, period, &mut output);
    if let Some(dir) = &args.export {
        return report::from_export(dir, report);
    }
    let urls = Some(args.target.join(",")).filter(|urls| !urls.is_empty());
    let targets = Target::all_from_sources(&Sources::of_process(urls.as_deref(), args.data.as_deref()));
    live::run(&targets.map_err(|error| ReportError::Source(error.to_string()))?, report).await
}
