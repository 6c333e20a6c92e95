//! `ctl fixtures`.

use std::{
    collections::BTreeMap,
    io::Read as _,
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};

use super::{Output, Session, show};
use crate::{
    cli::commands::replay::progress_bar,
    client::ClientError,
    sys::text,
    tools::fixtures::{self, Choices, DateOrder, FILE_BYTES_MAX, FOOTBALL, Report, Season, Template},
};

/// Matches that the text names for each note.
const NAMED_MAX: usize = 20;

#[derive(Debug, Subcommand)]
pub enum FixturesCommand {
    /// Create a file's matches and their markets, open them, and settle those with a score. A repeat applies only what
    /// has changed.
    #[command(after_help = "Example:\n  stakehold ctl fixtures import season.json --timezone Europe/London --dry-run")]
    Import(ImportArgs),
    /// Print the built-in template, as a start for your own.
    Template,
}

#[derive(Debug, Args)]
pub struct ImportArgs {
    /// openfootball's JSON, or football-data's CSV.
    file: PathBuf,
    /// The time zone of the kick-offs, such as Europe/London.
    #[arg(long, value_name = "ZONE")]
    timezone: String,
    /// `football`, or a TOML file with the markets that each match gets.
    #[arg(long, default_value = "football")]
    template: PathBuf,
    /// The competition and season, such as 'Premier League 2030/31'. It tells matches apart, so keep it the same in every
    /// run. Defaults to the JSON's name, or else to 'Football' and the season.
    #[arg(long, value_name = "NAME")]
    competition: Option<String>,
    /// How to read 01/02/2030, if no date of the file shows it.
    #[arg(long, value_name = "ORDER")]
    date_order: Option<DateOrder>,
    /// Move all matches by whole days, so that the first is on this date.
    #[arg(long, value_name = "DATE", value_parser = fixtures::date)]
    shift_to: Option<jiff::civil::Date>,
    /// Leave the scores out.
    #[arg(long)]
    no_results: bool,
    /// Show what would change, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

pub async fn run(session: &Session<'_>, command: FixturesCommand) -> Result<Output, ClientError> {
    let args = match command {
        FixturesCommand::Template => {
            return Ok(Output::with_body(FOOTBALL.into(), &serde_json::json!({"template": FOOTBALL})));
        }
        FixturesCommand::Import(args) => args,
    };
    let template = if args.template == Path::new("football") { FOOTBALL.into() } else { read(&args.template)? };
    let choices = Choices {
        template: Template::parse(&text::decode(&template)).map_err(|why| defect(&args.template, &why))?,
        timezone: args.timezone,
        competition: args.competition,
        date_order: args.date_order,
        shift_to: args.shift_to,
        with_results: !args.no_results,
    };
    let season = Season::read(&read(&args.file)?, &choices).map_err(|why| defect(&args.file, &why))?;
    let bar = progress_bar().with_message(show::name(&season.competition));
    bar.set_length(season.match_count() as u64);
    let report = fixtures::import(&session.client, &season, args.dry_run, || bar.inc(1)).await;
    bar.finish_and_clear();
    let report = report.inspect_err(|_| session.note("The import has stopped. Running it again continues it."))?;
    let failed = report.notes.iter().any(|note| note.failed);
    Ok(Output { failed, ..Output::with_body(text(&season, &report), &report) })
}

fn read(path: &Path) -> Result<Vec<u8>, ClientError> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|error| defect(path, &error.to_string()))? as u64 > FILE_BYTES_MAX {
        return Err(defect(path, &format!("it is larger than {} MiB", FILE_BYTES_MAX >> 20)));
    }
    Ok(bytes)
}

fn defect(path: &Path, why: &str) -> ClientError {
    ClientError::Setup(format!("Nothing was imported. {}: {}", path.display(), show::name(why)))
}

fn text(season: &Season, report: &Report) -> String {
    let mut text = show::facts(&[
        ("Competition", show::name(&season.competition)),
        ("Matches", report.events.to_string()),
        ("Markets", report.markets.to_string()),
        ("Matches with a result", report.settled.to_string()),
        (if report.dry_run { "Matches that would change" } else { "Matches changed" }, report.changed.to_string()),
    ]);
    let mut by_cause = BTreeMap::<&str, Vec<String>>::new();
    for note in &report.notes {
        by_cause.entry(&note.note).or_default().push(format!("  {}  {}", note.event, show::name(&note.name)));
    }
    for (cause, mut matches) in by_cause {
        let (count, more) = (matches.len(), matches.len().saturating_sub(NAMED_MAX));
        matches.truncate(NAMED_MAX);
        matches.extend((more > 0).then(|| format!("  and {more} more, which --json lists")));
        let which = if count == 1 { "1 match".into() } else { format!("Each of {count} matches") };
        text += &format!("\n{which}: {}\n{}\n", show::name(cause), matches.join("\n"));
    }
    text
}
