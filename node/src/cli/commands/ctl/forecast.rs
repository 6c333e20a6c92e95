//! `ctl forecast`.

use clap::{ArgGroup, Args, Subcommand, value_parser};

use super::{Output, Session, parse, show};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::{
            Empty,
            forecast::{CalendarEntry, ExpectedPeak, Forecast, MINUTES_MAX, MinuteLoad, NewCalendarEntry, NodeCounts},
        },
    },
};

/// Upcoming events in the text. JSON has all.
const EVENTS_SHOWN: usize = 10;

#[derive(Debug, Subcommand)]
pub enum ForecastCommand {
    /// Show the desired nodes, the load beside its forecast, and the calendar.
    Show {
        /// Past minutes to show.
        #[arg(long, value_name = "N", default_value_t = 10, value_parser = value_parser!(u64).range(..=MINUTES_MAX))]
        minutes: u64,
    },
    Add(AddArgs),
    /// Remove an entry from the calendar.
    Remove {
        /// The entry's number.
        #[arg(value_parser = parse::id)]
        entry: u64,
    },
}

/// Announce a peak of load. It replaces an entry with the same name and start.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("peak").required(true).multiple(true)))]
pub struct AddArgs {
    /// What causes the peak.
    #[arg(long)]
    name: String,
    /// When the peak begins, as YYYY-MM-DDTHH:MMZ, up to 366 days ahead.
    #[arg(long, value_name = "TIME", value_parser = parse::start)]
    start: u64,
    /// When it ends. Defaults to 150 minutes after the start.
    #[arg(long, value_name = "TIME", value_parser = parse::start)]
    end: Option<u64>,
    /// Orders and other writes a minute, in the whole cluster.
    #[arg(long, value_name = "N", group = "peak")]
    commands: Option<u64>,
    /// Requests a minute, in the whole cluster.
    #[arg(long, value_name = "N", group = "peak")]
    requests: Option<u64>,
    /// Open connections, in the whole cluster.
    #[arg(long, value_name = "N", group = "peak")]
    connections: Option<u64>,
}

pub(super) async fn run(session: &Session<'_>, command: ForecastCommand) -> Result<Output, ClientError> {
    match command {
        ForecastCommand::Show { minutes } => {
            let forecast = session.client.send(endpoints::forecast::SHOW.query("minutes", minutes)).await?;
            Ok(Output::with_body(describe(&forecast), &forecast))
        }
        ForecastCommand::Add(AddArgs { name, start, end, commands, requests, connections }) => {
            let peak = ExpectedPeak { commands, requests, connections };
            let body = NewCalendarEntry { name, start, end, peak };
            let entry = session.writer().send(endpoints::forecast::ADD_ENTRY.with(&body)).await?;
            Ok(Output::with_body(entries(std::slice::from_ref(&entry)), &entry))
        }
        ForecastCommand::Remove { entry } => {
            session.writer().send(endpoints::forecast::REMOVE_ENTRY.at(entry)).await?;
            Ok(Output::with_body(format!("Entry {entry} is removed."), &Empty {}))
        }
    }
}

fn describe(forecast: &Forecast) -> String {
    let nodes = |NodeCounts { desired, current }| format!("{desired} desired, {current} now");
    let peak = |MinuteLoad { commands, requests, connections }| {
        format!("{commands} commands and {requests} requests a minute, {connections} connections")
    };
    let facts = show::facts(&[
        ("Storage nodes", nodes(forecast.storage)),
        ("Edge nodes", nodes(forecast.edge)),
        ("Lead time", format!("{} s", forecast.lead_s)),
        ("Expected peak", forecast.peak.map_or_else(|| "unknown: no recent load is recorded".into(), peak)),
    ]);
    let mut events = show::table(&["Event", "Name", "Start"], &["Event"]);
    for event in forecast.events.iter().take(EVENTS_SHOWN) {
        events.add_row([event.event.to_string(), show::short_name(&event.name), show::time(event.start)]);
    }
    [facts, minutes(forecast), entries(&forecast.entries), show::rows(&events, "upcoming events")].join("\n")
}

fn minutes(forecast: &Forecast) -> String {
    let header = ["Minute", "Commands", "Forecast", "Requests", "Forecast", "Connections", "Forecast"];
    let mut table = show::table(&header, &header[1..]);
    let measures: [fn(MinuteLoad) -> u64; 3] = [|load| load.commands, |load| load.requests, |load| load.connections];
    for minute in forecast.minutes.iter().filter(|minute| minute.actual.or(minute.forecast).is_some()) {
        let pairs = measures.map(|of| [minute.actual, minute.forecast].map(|load| show::maybe(load.map(of))));
        table.add_row([show::time(minute.at)].iter().chain(pairs.as_flattened()));
    }
    show::rows(&table, "recorded minutes")
}

fn entries(entries: &[CalendarEntry]) -> String {
    let header = ["Entry", "Name", "Start", "End", "Commands", "Requests", "Connections"];
    let mut table = show::table(&header, &["Entry", "Commands", "Requests", "Connections"]);
    for CalendarEntry { entry, name, start, end, peak } in entries {
        let about = [entry.to_string(), show::short_name(name), show::time(*start), show::time(*end)];
        let peak = [peak.commands, peak.requests, peak.connections].map(|load| load.to_string());
        table.add_row(about.iter().chain(&peak));
    }
    show::rows(&table, "calendar entries")
}
