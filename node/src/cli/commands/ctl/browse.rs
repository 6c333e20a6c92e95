//! `ctl markets find`.

use clap::Args;
use stakehold_actors::{
    api::{Request, Response},
    domain::{
        listing::browse::{Browse, Found, Place},
        types::{EventId, MarketStatus},
    },
};

use super::{Output, Session, parse, show, unexpected};
use crate::{client::ClientError, protocol::json::browse};

#[derive(Debug, Args)]
pub struct FindArgs {
    /// Parts of the names of a team, runner, market, event, competition or venue.
    words: Vec<String>,
    /// Only this event.
    #[arg(long)]
    event: Option<u64>,
    /// Only these statuses: inactive, open, suspended, closed.
    #[arg(long, value_delimiter = ',', value_parser = parse::status)]
    statuses: Vec<MarketStatus>,
    /// Only markets that are in play.
    #[arg(long)]
    in_play: bool,
    /// Only the first market of each event.
    #[arg(long)]
    per_event: bool,
    /// Continue after an earlier page.
    #[arg(long, value_parser = browse::parse_cursor)]
    cursor: Option<Place>,
    /// Markets on a page, up to 200.
    #[arg(long, default_value_t = 50)]
    limit: u32,
}

pub async fn run(session: &Session<'_>, args: FindArgs) -> Result<Output, ClientError> {
    let FindArgs { words, event, statuses, in_play, per_event, cursor: after, limit } = args;
    let (text, event, in_play) = (words.join(" "), event.map(EventId), in_play.then_some(true));
    let query = Browse { event, statuses, in_play, text, per_event, after, limit, ..Browse::default() };
    let response = session.call(Request::Browse(Box::new(query))).await?;
    let Response::Browsed(found) = &response else { return Err(unexpected(&response)) };
    let mut table = show::table(&["Event", "Event's name", "Market", "Name", "Status", "Time"], &[]);
    for Found { row, .. } in &found.page.items {
        table.add_row([
            row.event.event.to_string(),
            show::short_name(&row.event.name),
            row.summary.market.to_string(),
            show::short_name(&row.summary.name),
            show::status(row.summary.status, row.summary.in_play).content(),
            show::maybe(row.market_time.map(show::time)),
        ]);
    }
    Ok(Output::new(show::page(&table, "such markets", "--cursor", found.page.next.map(browse::cursor)), response))
}
