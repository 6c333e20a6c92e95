//! `ctl catalogue`.

use clap::{Args, Subcommand};
use stakehold_actors::{
    api::{Request, Response},
    domain::{
        listing::{
            events::{Category, Event},
            filters::EventFilter,
        },
        types::{EventId, Reference},
    },
};

use super::{Output, Session, parse, selection::Search, show, unexpected};
use crate::client::ClientError;

#[derive(Debug, Subcommand)]
pub enum CatalogueCommand {
    /// List sporting events by number. --from and --to apply to the open date.
    List {
        /// Only these countries, such as GB,IE.
        #[arg(long, value_name = "CODES", value_delimiter = ',')]
        countries: Vec<String>,
        #[command(flatten)]
        search: Search,
    },
    /// Show a sporting event.
    Show {
        /// The event's number.
        event: u64,
    },
    /// Create a sporting event, or replace its whole record.
    #[command(after_help = "Example:\n  stakehold ctl catalogue put 42 --name Ascot --sport '7=Horse Racing'")]
    Put(Box<PutArgs>),
}

#[derive(Debug, Args)]
pub struct PutArgs {
    /// The event's number.
    event: u64,
    /// The event's name.
    #[arg(long)]
    name: String,
    /// The sport, such as 1=Soccer.
    #[arg(long, value_name = "NUMBER=NAME", value_parser = parse::category)]
    sport: Option<Category>,
    /// The competition.
    #[arg(long, value_name = "NUMBER=NAME", value_parser = parse::category)]
    competition: Option<Category>,
    /// The competition's region.
    #[arg(long)]
    region: Option<String>,
    /// A country code of two letters, such as GB.
    #[arg(long)]
    country: Option<String>,
    /// A label such as Europe/London. It affects no time.
    #[arg(long)]
    timezone: Option<String>,
    /// Where the event takes place.
    #[arg(long)]
    venue: Option<String>,
    /// When the event begins, such as 2030-06-01T15:00Z.
    #[arg(long, value_name = "TIME", value_parser = parse::start)]
    open_date: Option<u64>,
    /// Idempotency key: a retry with the same reference takes effect only once.
    #[arg(long, value_parser = parse::reference)]
    reference: Option<Reference>,
}

pub async fn run(session: &Session<'_>, command: CatalogueCommand) -> Result<Output, ClientError> {
    let request = match command {
        CatalogueCommand::List { countries, search } => return list(session, countries, search).await,
        CatalogueCommand::Show { event } => Request::GetEvent { event: EventId(event) },
        CatalogueCommand::Put(args) => {
            let PutArgs { event, name, sport, competition, region, country, timezone, venue, open_date, reference } =
                *args;
            let country = country.map(|code| code.trim().to_ascii_uppercase());
            let event =
                Event { event: EventId(event), name, sport, competition, region, country, timezone, venue, open_date };
            Request::PutEvent { event: Box::new(event), reference: session.reference(reference) }
        }
    };
    let response = session.call(request).await?;
    let Response::Event(event) = &response else { return Err(unexpected(&response)) };
    let facts = show::known([
        ("Event", Some(event.event.to_string())),
        ("Name", Some(event.name.clone())),
        ("Sport", category(&event.sport)),
        ("Competition", category(&event.competition)),
        ("Region", event.region.clone()),
        ("Country", event.country.clone()),
        ("Time zone", event.timezone.clone()),
        ("Venue", event.venue.clone()),
        ("Open date", event.open_date.map(show::time)),
    ]);
    Ok(Output::new(show::facts(&facts), response))
}

async fn list(session: &Session<'_>, countries: Vec<String>, search: Search) -> Result<Output, ClientError> {
    let Search { sports, competitions, text, period, page } = search;
    let filter = Box::new(EventFilter { sports, competitions, countries, text, open_date: period.range() });
    let response =
        session.call(Request::ListEvents { filter, after: page.after.map(EventId), limit: page.limit() }).await?;
    let Response::Events(page) = &response else { return Err(unexpected(&response)) };
    let mut table = show::table(&["Event", "Name", "Sport", "Competition", "Country", "Open date"], &["Event"]);
    for event in &page.items {
        let row = [
            Some(event.event.to_string()),
            Some(event.name.clone()),
            category(&event.sport),
            category(&event.competition),
            event.country.clone(),
            event.open_date.map(show::time),
        ];
        table.add_row(row.map(|text| show::short_name(&show::maybe(text))));
    }
    Ok(Output::new(show::page(&table, "such events", "--after", page.next), response))
}

fn category(category: &Option<Category>) -> Option<String> {
    category.as_ref().map(|Category { id, name }| format!("{name} ({id})"))
}
