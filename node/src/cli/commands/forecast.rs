//! `stakehold forecast`: tries the forecast on recorded load.

use std::{collections::BTreeMap, ops::Range, path::PathBuf};

use clap::{Args, Subcommand, value_parser};
use serde::Serialize;

use super::ctl::show;
use crate::{
    cli,
    forecast::{Minute, calendar::Calendar, minute_of, series::Series, sizing::NODES_MAX, start_ms},
    protocol::json::time,
    tools::backtest::{self, Policy, Report, files},
};

#[derive(Debug, Subcommand)]
pub enum ForecastCommand {
    Backtest(BacktestArgs),
}

/// Replay the forecast over recorded load, and count overloaded minutes and node-hours.
#[derive(Debug, Args)]
#[command(after_help = "\
Times in the files are UTC unless they have an offset or a column named `timezone`. Load before the period serves as history.

Example:
  stakehold forecast backtest requests.csv fixtures.csv --capacity 60000 --lead-minutes 10")]
pub struct BacktestArgs {
    /// CSV file with a time and a count for each minute. A minute without a row had no load.
    trace: PathBuf,
    /// CSV file with the start time of each event, and optionally a column named `kind`.
    calendar: PathBuf,
    /// Load that one node carries in a minute.
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = value_parser!(u64).range(1..=1_000_000_000))]
    capacity: u64,
    /// Fewest nodes.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u32).range(0..=i64::from(NODES_MAX)))]
    min_nodes: u32,
    /// Time until a new node is usable.
    #[arg(long, value_name = "N", default_value_t = 30, value_parser = value_parser!(Minute).range(0..=360))]
    lead_minutes: Minute,
    /// Capacity to keep above the forecast.
    #[arg(long, value_name = "N", default_value_t = 25, value_parser = value_parser!(u32).range(0..=1_000))]
    headroom_percent: u32,
    /// Time of lower need before a node is released.
    #[arg(long, value_name = "N", default_value_t = 15, value_parser = value_parser!(Minute).range(0..=1_440))]
    quiet_minutes: Minute,
    /// Start of the period to evaluate. Defaults to the day of the first event, or to the start of the trace.
    #[arg(long, value_name = "TIME", value_parser = bound)]
    from: Option<Minute>,
    /// End of the period, which is excluded. Defaults to the end of the last event's day, or of the trace.
    #[arg(long, value_name = "TIME", value_parser = bound)]
    to: Option<Minute>,
    /// The order of day and month in dates with slashes, if the files do not show it.
    #[arg(long, value_enum, value_name = "ORDER", ignore_case = true)]
    date_order: Option<files::DateOrder>,
    /// What a node costs for an hour, in any currency, such as 0.35. Adds the cost of the node-hours.
    #[arg(long, value_name = "AMOUNT", value_parser = positive)]
    price_per_hour: Option<f64>,
    /// The power that a node draws. Adds the energy of the node-hours in kWh.
    #[arg(long, value_name = "N", value_parser = positive)]
    watts: Option<f64>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

fn bound(text: &str) -> Result<Minute, String> {
    time::bound(text).map(minute_of).ok_or_else(|| format!("expected {}", time::BOUND_FORMS))
}

fn positive(text: &str) -> Result<f64, &'static str> {
    let number = text.trim().parse().ok().filter(|number| *number > 0.0 && *number <= 1e9);
    number.ok_or("give a number above 0 and up to 1000000000, without a unit or a comma")
}

/// The names of the totals in money and in energy.
const COSTS: [[&str; 2]; 2] = [["cost", "fixed_cost"], ["kwh", "fixed_kwh"]];

/// The report, with what its node-hours cost.
#[derive(Serialize)]
struct Priced {
    #[serde(flatten)]
    report: Report,
    #[serde(flatten)]
    costs: BTreeMap<&'static str, f64>,
}

impl Priced {
    fn new(report: Report, args: &BacktestArgs) -> Self {
        let rates = COSTS.into_iter().zip([args.price_per_hour, args.watts.map(|watts| watts / 1e3)]);
        let mut costs = BTreeMap::new();
        for (names, rate) in rates.filter_map(|(names, rate)| Some((names, rate?))) {
            let totals =
                [report.node_hours, report.fixed_node_hours].map(|hours| (hours as f64 * rate * 100.0).round());
            costs.extend(names.into_iter().zip(totals.map(|hundredths| hundredths / 100.0)));
        }
        Self { report, costs }
    }
}

/// # Errors
/// If a file is unusable, or the period is not within the trace.
pub fn run(ForecastCommand::Backtest(args): &ForecastCommand) -> Result<(), String> {
    let load = files::read(&args.trace, |bytes| files::trace_with(bytes, args.date_order))?;
    let calendar = files::read(&args.calendar, |bytes| files::calendar_with(bytes, args.date_order))?;
    let policy = Policy {
        capacity: args.capacity,
        nodes_min: args.min_nodes,
        lead: args.lead_minutes,
        headroom_percent: args.headroom_percent,
        quiet: args.quiet_minutes,
    };
    let report = Priced::new(backtest::run(&load, &calendar, policy, period(args, &load, &calendar)?), args);
    cli::print(if args.json { serde_json::to_string(&report).expect("plain data") } else { text(&report) })
}

fn period(args: &BacktestArgs, load: &Series, calendar: &Calendar) -> Result<Range<Minute>, String> {
    let trace = load.minutes();
    let usual = match backtest::event_days(load, calendar) {
        Some(days) => days,
        None if *calendar == Calendar::default() => trace.clone(),
        None => {
            let file = args.calendar.display();
            return Err(format!("No event of {file} is within the trace, which runs {}.", span(&trace)));
        }
    };
    let period = args.from.unwrap_or(usual.start)..args.to.unwrap_or(usual.end);
    if period.is_empty() || period.start < trace.start || period.end > trace.end {
        let (period, trace) = (span(&period), span(&trace));
        return Err(format!("The period {period} is not part of the trace, which runs {trace}; set --from and --to."));
    }
    Ok(period)
}

fn span(minutes: &Range<Minute>) -> String {
    format!("from {} to {}", show::time(start_ms(minutes.start)), show::time(start_ms(minutes.end)))
}

fn text(Priced { report, costs }: &Priced) -> String {
    let mut facts = vec![
        ("from", show::time(report.from)),
        ("to", show::time(report.to)),
        ("minutes", report.minutes.to_string()),
        ("overloaded_minutes", report.overloaded_minutes.to_string()),
        ("node_hours", report.node_hours.to_string()),
        ("peak_nodes", report.peak_nodes.to_string()),
        ("fixed_node_hours", report.fixed_node_hours.to_string()),
    ];
    facts.extend(COSTS.as_flattened().iter().filter_map(|name| Some((*name, format!("{:.2}", costs.get(name)?)))));
    show::facts(&facts).trim_end().to_owned()
}
