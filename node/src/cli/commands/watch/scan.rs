//! `stakehold watch scan`: runs the detectors over saved events.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read},
    path::{Path, PathBuf},
};

use clap::Args;
use serde::Deserialize as _;
use serde_json::{json, value::RawValue};
use stakehold_actors::domain::types::decimals::Decimals;

use super::SettingsArg;
use crate::{
    cli::{
        self,
        commands::ctl::{parse, show},
    },
    server::logging,
    sys::{files, text},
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
    /// The output of `ctl events --json` or a JSON array of events, or - for standard input, or the directory of `ctl log export`.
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
        let unreadable = |error| format!("{name} cannot be read: {error}.");
        let mut input = open(&args.file).map_err(unreadable)?;
        if begins_array(&mut input).map_err(unreadable)? {
            watch::scan(items(input), &settings).map_err(|cause| cause.replacen("line", "item", 1))
        } else {
            watch::scan(lines(input), &settings)
        }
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

fn open(path: &Path) -> io::Result<impl BufRead> {
    let input: Box<dyn Read> =
        if path == Path::new(STDIN) { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    Ok(BufReader::new(text::reader(input)))
}

fn lines(mut input: impl BufRead) -> impl Iterator<Item = io::Result<String>> {
    std::iter::from_fn(move || {
        let mut line = Vec::new();
        match files::read_line(&mut input.by_ref().take(LINE_BYTES_MAX + 1), &mut line) {
            Ok(0) => None,
            Ok(length) if length as u64 > LINE_BYTES_MAX => {
                Some(Err(io::Error::other(format!("it is longer than {} MiB", LINE_BYTES_MAX >> 20))))
            }
            read => {
                let not_text = |_| io::Error::other("it is not UTF-8 text, so the file may be compressed");
                Some(read.and_then(|_| String::from_utf8(line).map_err(not_text)))
            }
        }
    })
}

/// Consumes the opening bracket, if there is one.
fn begins_array(input: &mut impl BufRead) -> io::Result<bool> {
    let start = input.fill_buf()?;
    let rest = start.trim_ascii_start();
    let (is_array, length) = (rest.starts_with(b"["), start.len() - rest.len() + 1);
    input.consume(if is_array { length } else { 0 });
    Ok(is_array)
}

/// The items of an array, one at a time, so that it can have any length.
fn items(mut input: impl BufRead) -> impl Iterator<Item = io::Result<String>> {
    let mut next = move || loop {
        match input.fill_buf()?.first() {
            Some(b',' | b' ' | b'\t' | b'\r' | b'\n') => input.consume(1),
            Some(b']') => {
                let is_last =
                    (&mut input).bytes().skip(1).all(|byte| byte.is_ok_and(|byte| byte.is_ascii_whitespace()));
                return if is_last { Ok(None) } else { Err(io::Error::other("text follows the end of the array")) };
            }
            _ => {
                let mut reader = serde_json::Deserializer::from_reader(input.by_ref().take(LINE_BYTES_MAX));
                return Ok(Some(Box::<RawValue>::deserialize(&mut reader)?.get().to_owned()));
            }
        }
    };
    std::iter::from_fn(move || next().transpose())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> io::Result<Vec<String>> {
        let mut input = text.as_bytes();
        let all: io::Result<Vec<_>> =
            if begins_array(&mut input)? { items(input).collect() } else { lines(input).collect() };
        Ok(all?.iter().map(|event| event.trim().into()).collect())
    }

    #[test]
    fn events_are_lines_with_any_end_or_the_items_of_one_whole_array() {
        for text in
            ["{}\n{\"a\":\"]\"}", "{}\r{\"a\":\"]\"}\r", "{}\r\n{\"a\":\"]\"}", " [\r\n {},\n {\"a\":\"]\"}\n]\n"]
        {
            assert_eq!(read(text).unwrap(), ["{}", "{\"a\":\"]\"}"], "{text:?}");
        }
        assert!(read("[{},{}").is_err() && read("[{}][{}]").is_err());
    }
}
