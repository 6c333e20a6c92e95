//! `stakehold watch scan`: runs the detectors over saved events.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read as _},
    path::{Path, PathBuf},
};

use clap::Args;
use serde_json::json;
use stakehold_actors::domain::decimals::Decimals;

use super::SettingsArg;
use crate::{
    cli::{
        self,
        commands::ctl::{parse, show},
    },
    server::logging,
    tools::{
        log::export,
        recording::find::STDIN,
        watch::{self, Alert, Scanned},
    },
};

/// An event's record has at most 1 MiB, and its JSON a few times that.
const LINE_BYTES_MAX: u64 = 8 << 20;

/// Run the detectors over saved events, and print the cases that they would open.
#[derive(Debug, Args)]
#[command(after_help = "\
Nothing is sent to a cluster. The exit code is 0 whether or not there are findings.

Example:
  stakehold ctl events --json --cursor start --limit 1000000 > events.jsonl
  stakehold watch scan events.jsonl")]
pub struct ScanArgs {
    /// The output of `ctl events --json`, or - for standard input, or the directory of `ctl log export`.
    file: PathBuf,
    #[command(flatten)]
    settings: SettingsArg,
    /// Decimal places of the currency in a file of events. An export has its own.
    #[arg(long, value_name = "N", default_value = "2", value_parser = parse::decimals)]
    decimals: Decimals,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

pub fn run(args: &ScanArgs) -> Result<(), String> {
    let (settings, name) = (args.settings.load()?, args.file.display());
    let scanned = if args.file.is_dir() {
        export::read_decimals(&args.file).map_err(|error| error.0)?.show();
        // The export's own error names the file and line, which a count of events would not.
        let (events, mut failure) = (export::read_as_json(&args.file).map_err(|error| error.0)?, None);
        let events = events.map_while(|event| event.map_err(|error| failure = Some(error.0)).ok());
        let scanned = watch::scan(events.map(|(_, json)| Ok(json)), &settings);
        failure.map_or(Ok(scanned), Err)?
    } else {
        args.decimals.show();
        let input = open(&args.file).map_err(|error| format!("{name} cannot be read: {error}."))?;
        watch::scan(lines(input), &settings)
    };
    print(&scanned.map_err(|cause| format!("{name}: {cause}."))?, args.json)
}

fn print(Scanned { events, alerts, evicted, .. }: &Scanned, json: bool) -> Result<(), String> {
    if *evicted > 0 {
        logging::print_error(&format!("The detectors dropped {evicted} entries early; raise `entries_max`."));
    }
    if json {
        return cli::print(json!({"events": events, "alerts": Vec::from_iter(alerts.iter().map(Alert::to_json))}));
    }
    let mut table = show::table(&["Time", "Rule", "Subject", "Hold", "Evidence"], &[]);
    for Alert { at, rule, subject, hold, summary, .. } in alerts {
        let hold = if *hold { "yes" } else { "no" };
        table.add_row([&show::time(*at), rule.name(), &subject.to_string(), hold, summary]);
    }
    cli::print(format!("{}\nEvents read: {events}", show::rows(&table, "findings")))
}

fn open(path: &Path) -> io::Result<Box<dyn BufRead>> {
    Ok(if path == Path::new(STDIN) {
        Box::new(io::stdin().lock())
    } else {
        Box::new(BufReader::new(File::open(path)?))
    })
}

fn lines(mut input: impl BufRead) -> impl Iterator<Item = io::Result<String>> {
    std::iter::from_fn(move || {
        let mut line = String::new();
        match input.by_ref().take(LINE_BYTES_MAX + 1).read_line(&mut line) {
            Ok(0) => None,
            Ok(length) if length as u64 > LINE_BYTES_MAX => {
                Some(Err(io::Error::other(format!("it is longer than {} MiB", LINE_BYTES_MAX >> 20))))
            }
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                Some(Err(io::Error::other("it is not UTF-8 text, so the file may be compressed or UTF-16")))
            }
            read => Some(read.map(|_| line)),
        }
    })
}
