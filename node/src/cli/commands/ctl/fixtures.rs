//! `ctl fixtures`.

use std::{
    collections::BTreeMap,
    io::Read as _,
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use stakehold_raft::seam::{Clock as _, Entropy as _};

use super::{Output, Session, parse, show};
use crate::{
    cli::commands::replay::progress_bar,
    client::ClientError,
    sys::{
        text,
        world::{SystemClock, SystemEntropy},
    },
    tools::fixtures::{
        self, Choices, DateOrder, FILE_BYTES_MAX, FOOTBALL, Report, Run, Season, TEMPLATE_BYTES_MAX, Template,
    },
};

/// Matches that the text names for each note.
const NAMED_MAX: usize = 20;

#[derive(Debug, Subcommand)]
pub enum FixturesCommand {
    /// Create a file's matches and their markets, and settle those with a score. A repeat applies only what has changed.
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
    /// Open the matches that start within this many days. Listed kick-offs often change, so keep it short.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    open_within_days: Option<u16>,
    /// The commission in per cent, instead of the template's. It also changes that of the markets without an order.
    #[arg(long, value_name = "PERCENT", value_parser = parse::basis_points)]
    commission: Option<u32>,
    /// Create a match for each row that may be another stored one, and for each coming row whose match is void.
    #[arg(long)]
    add_unpaired: bool,
    /// Apply the file's starts and scores even where a trader or another file has changed them since.
    #[arg(long)]
    overwrite: bool,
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
    let template = if args.template == Path::new("football") {
        FOOTBALL.into()
    } else {
        read(&args.template, TEMPLATE_BYTES_MAX)?
    };
    let choices = Choices {
        template: Template::parse(&text::decode(&template)).map_err(|why| defect(&args.template, &why))?,
        timezone: args.timezone,
        competition: args.competition,
        commission_bp: args.commission,
        date_order: args.date_order,
        shift_to: args.shift_to,
        with_results: !args.no_results,
    };
    let season = Season::read(&read(&args.file, FILE_BYTES_MAX)?, &choices)
        .map_err(|all| defect(&args.file, &all.join("; ")))?;
    let now = SystemClock::default().now_ms();
    let run = Run {
        dry_run: args.dry_run,
        now,
        opens_until: now + u64::from(args.open_within_days.unwrap_or(0)) * 86_400_000,
        overwrites: args.overwrite,
        adds_unpaired: args.add_unpaired,
        nonce: SystemEntropy.next_u64(),
    };
    let bar = progress_bar().with_message(show::name(&season.competition.name));
    bar.set_length(season.match_count() as u64);
    let report = fixtures::import(&session.client, &season, run, || bar.inc(1)).await;
    bar.finish_and_clear();
    let report = report.inspect_err(|_| session.note("The import has stopped. Running it again continues it."))?;
    let failed = report.notes.iter().any(|note| note.failed);
    Ok(Output { failed, ..Output::with_body(text(&season, &report), &report) })
}

fn read(path: &Path, bytes_max: u64) -> Result<Vec<u8>, ClientError> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(bytes_max + 1).read_to_end(&mut bytes));
    if read.map_err(|error| defect(path, &error.to_string()))? as u64 > bytes_max {
        let (count, unit) = if bytes_max < 1 << 20 { (bytes_max >> 10, "KiB") } else { (bytes_max >> 20, "MiB") };
        return Err(defect(path, &format!("it is larger than {count} {unit}")));
    }
    Ok(bytes)
}

fn defect(path: &Path, why: &str) -> ClientError {
    ClientError::Setup(format!("Nothing was imported. {}: {}", path.display(), show::name(why)))
}

fn text(season: &Season, report: &Report) -> String {
    let rates = Vec::from_iter(report.commission_bp.iter().map(|rate| format!("{} %", show::price((*rate).into()))));
    let mut text = show::facts(&[
        ("Competition", show::name(&season.competition.name)),
        ("Commission of new markets", rates.join(", ")),
        ("Matches", report.events.to_string()),
        ("Markets", report.markets.to_string()),
        ("Matches with a result", report.settled.to_string()),
        ("Matches not opened yet", report.unopened.to_string()),
        (if report.dry_run { "Matches that would change" } else { "Matches changed" }, report.changed.to_string()),
    ]);
    if report.unopened > 0 {
        text +=
            "\nCheck the week's kick-offs with `ctl matches waiting`, and open them with `ctl matches open-week`.\n";
    }
    let mut by_cause = BTreeMap::<&str, Vec<String>>::new();
    for note in &report.notes {
        let event = note.event.map(|event| format!("{event}  ")).unwrap_or_default();
        by_cause.entry(&note.note).or_default().push(format!("  {event}{}", show::name(&note.name)));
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
