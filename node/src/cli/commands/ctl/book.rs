//! `ctl markets book`.

use std::time::Duration;

use clap::Args;
use stakehold_actors::{
    api::{MarketView, Request},
    domain::types::{MarketId, Minor},
};
use tokio::time::timeout;

use super::{Output, Session, markets::view, parse, show};
use crate::{
    client::ClientError,
    protocol::{endpoints, json::market_data::BookDepth},
};

/// Names come from the market's leader. A cached book is shown without them if the leader is slow or down.
const NAMES_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
pub struct BookArgs {
    /// The market's number.
    #[arg(value_parser = parse::market)]
    market: MarketId,
    /// Price levels to show on each side. Defaults to 3, or to all with --json.
    #[arg(long)]
    depth: Option<usize>,
    /// Include the virtual offers of a market with cross-matching.
    #[arg(long = "virtual")]
    with_virtual: bool,
    /// Read the book from the node's feed instead of the market's leader, and show its age.
    #[arg(long)]
    cached: bool,
}

pub async fn run(session: &Session<'_>, args: BookArgs) -> Result<Output, ClientError> {
    let BookArgs { market, depth, with_virtual, cached } = args;
    let view = view(session, Request::GetMarket { market });
    let view = match cached {
        true => timeout(NAMES_TIMEOUT, view).await.ok().and_then(Result::ok),
        false => Some(view.await?),
    };
    let request = endpoints::markets::BOOK
        .at(market)
        .each("virtual", with_virtual.then_some(true))
        .each("depth", depth.map(|depth| depth.max(1)))
        .each("cached", cached.then_some(true));
    let mut book = session.client.send(request).await?;
    book.truncate(depth.unwrap_or(usize::MAX));
    Ok(Output::with_body(table(view.as_ref(), &book, depth.unwrap_or(3)), &book))
}

fn table(view: Option<&MarketView>, book: &BookDepth, depth: usize) -> String {
    let header = ["Runner", "Name", "To back", "To lay", "Last price", "Matched"];
    let mut table = show::table(&header, &["Runner", "Last price", "Matched"]);
    for runner in &book.runners {
        let known = view.and_then(|view| view.runners.iter().find(|known| known.runner == runner.runner));
        table.add_row([
            runner.runner.to_string(),
            known.map(|known| show::short_name(&known.name)).unwrap_or_default(),
            side(&runner.to_back, runner.virtual_to_back.as_deref().unwrap_or_default(), depth),
            side(&runner.to_lay, runner.virtual_to_lay.as_deref().unwrap_or_default(), depth),
            show::maybe(runner.last_price.map(|price| show::price(price.into()))),
            runner.matched.to_string(),
        ]);
    }
    let state = show::status(book.status, book.in_play).content();
    let title = view.map_or_else(|| format!("Market {}", book.market), |view| show::name(&view.summary.name));
    let age = book.age_ms.map(|ms| format!(", {ms} ms old")).unwrap_or_default();
    format!("{title} ({state}, change {}{age})\n{table}", book.sequence)
}

fn side(levels: &[(u32, Minor)], virtual_parts: &[(u32, Minor)], depth: usize) -> String {
    let level = |&(price, size): &(u32, Minor)| {
        let part = virtual_parts.iter().find(|part| part.0 == price).map(|(_, size)| format!(" ({size} virtual)"));
        format!("{} × {size}{}", show::price(price.into()), part.unwrap_or_default())
    };
    let shown: Vec<String> = levels.iter().take(depth).map(level).collect();
    if shown.is_empty() { "-".into() } else { shown.join("\n") }
}
