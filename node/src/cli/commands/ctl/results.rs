//! `ctl results`.

use clap::Subcommand;
use stakehold_actors::domain::types::{MarketId, Minor};

use super::{
    Output, Session,
    acts::{INCOMPLETE, Names},
    parse, show,
};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::{
            Empty,
            markets::ResultView,
            results::{PendingResult, PendingResults},
        },
    },
};

#[derive(Debug, Subcommand)]
pub enum ResultsCommand {
    /// List the results that rest, and the markets that have ignored a corrected score.
    List,
    /// Confirm another person's results, which pays them at once.
    Confirm {
        /// The markets' numbers.
        #[arg(value_parser = parse::market, required_unless_present = "event", value_name = "MARKET")]
        markets: Vec<MarketId>,
        /// All pending results of this event.
        #[arg(long, conflicts_with = "markets")]
        event: Option<u64>,
    },
}

pub async fn run(session: &Session<'_>, command: ResultsCommand) -> Result<Output, ClientError> {
    let mut found = session.client.send(endpoints::admin::PENDING_RESULTS).await?;
    let ResultsCommand::Confirm { mut markets, event } = command else {
        return Ok(list(&found, &Names::read(session).await));
    };
    markets.extend(found.results.iter().filter(|row| Some(row.event) == event).map(|row| MarketId(row.market)));
    if markets.is_empty() {
        return Err(ClientError::Setup("No result rests in this event.".into()));
    }
    for market in &markets {
        let Empty {} = session.writer().send(endpoints::admin::CONFIRM_RESULT.at(*market).with(&Empty {})).await?;
    }
    found.results.retain(|row| markets.contains(&MarketId(row.market)));
    let paid = found.results.iter().map(|row| {
        format!(
            "Paid market {}, {}: {}.",
            row.market,
            show::name(&row.name),
            outcome(&row.pending_result.result, &row.pending_result.winners)
        )
    });
    let text = if found.results.is_empty() { "Already paid.".into() } else { Vec::from_iter(paid).join("\n") };
    Ok(Output::with_body(text, &found.results))
}

/// Tells of a result that has not paid yet, which the market's own view does not show.
pub async fn note_pending(session: &Session<'_>, market: MarketId) {
    let shown = session.client.send(endpoints::markets::MARKET.at(market)).await;
    if let Some(pending) = shown.ok().and_then(|market| market.pending_result) {
        session.note(&format!(
            "A result rests ({}). It pays {}.",
            outcome(&pending.result, &pending.winners),
            payout(&pending)
        ));
    }
}

fn outcome(result: &ResultView, winners: &[String]) -> String {
    match winners {
        _ if result.void => "void".into(),
        [] => "no winner".into(),
        _ => show::name(&winners.join(", ")),
    }
}

fn payout(pending: &PendingResult) -> String {
    match pending.seconds_left {
        _ if pending.stopped => "after a proposal is decided".into(),
        Some(seconds) => format!("in {seconds} s"),
        None => "once it is confirmed".into(),
    }
}

fn list(found: &PendingResults, names: &Names) -> Output {
    let mut table =
        show::table(&["Market", "Event", "Name", "Winners", "By", "At stake", "Pays"], &["Market", "At stake"]);
    for row in &found.results {
        let (pending, at_stake) = (&row.pending_result, Minor(row.at_stake).to_string());
        let (event, name) = (show::short_name(&row.event_name), show::short_name(&row.name));
        table.add_row([
            row.market.to_string(),
            event,
            name,
            outcome(&pending.result, &pending.winners),
            names.of(row.giver),
            at_stake,
            payout(pending),
        ]);
    }
    let wrong = found.wrong.iter().map(|row| {
        let (event, name, due) = (show::name(&row.event_name), show::name(&row.name), outcome(&row.due, &row.winners));
        format!("\nMarket {} ({event}, {name}) has ignored a corrected score. Resettle it: {due}.", row.market)
    });
    let warning = if found.complete { "" } else { INCOMPLETE };
    Output::with_body(show::rows(&table, "pending results") + &String::from_iter(wrong) + warning, found)
}
