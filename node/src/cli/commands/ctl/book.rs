//! `ctl markets book`.

use bytes::Bytes;
use clap::Args;
use hyper::Method;
use stakehold_actors::{
    api::{MarketView, Request},
    domain::types::{MarketId, Minor},
};

use super::{Output, Session, markets::view, parse, show};
use crate::{
    client::{ClientError, rest},
    protocol::json::market_data::BookDepth,
};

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
}

pub async fn run(session: &Session<'_>, args: BookArgs) -> Result<Output, ClientError> {
    let BookArgs { market, depth, with_virtual } = args;
    let view = view(session, Request::GetMarket { market }).await?;
    let query = match (with_virtual, depth) {
        (true, Some(depth)) => format!("?virtual=true&depth={depth}"),
        (true, None) => "?virtual=true".into(),
        // Nodes of the first release take no `depth`.
        (false, _) => String::new(),
    };
    let path = format!("/v1/markets/{market}/book{query}");
    let mut book: BookDepth = rest::read(&session.client.exchange(Method::GET, &path, Bytes::new()).await?)?;
    for levels in book.runners.iter_mut().flat_map(|runner| [&mut runner.to_back, &mut runner.to_lay]) {
        levels.truncate(depth.unwrap_or(usize::MAX));
    }
    Ok(Output::with_body(table(&view, &book, depth.unwrap_or(3)), &book))
}

fn table(view: &MarketView, book: &BookDepth, depth: usize) -> String {
    let header = ["Runner", "Name", "To back", "To lay", "Last price", "Matched"];
    let mut table = show::table(&header, &["Runner", "Last price", "Matched"]);
    for runner in &book.runners {
        let name = view.runners.iter().find(|r| r.runner == runner.runner).map(|r| show::short_name(&r.name));
        table.add_row([
            runner.runner.to_string(),
            name.unwrap_or_default(),
            side(&runner.to_back, runner.virtual_to_back.as_deref().unwrap_or_default(), depth),
            side(&runner.to_lay, runner.virtual_to_lay.as_deref().unwrap_or_default(), depth),
            show::maybe(runner.last_price.map(|price| show::price(price.into()))),
            runner.matched.to_string(),
        ]);
    }
    let state = show::status(book.status, book.in_play).content();
    format!("{} ({state}, change {})\n{table}", show::name(&view.summary.name), book.sequence)
}

fn side(levels: &[(u32, Minor)], virtual_parts: &[(u32, Minor)], depth: usize) -> String {
    let level = |&(price, size): &(u32, Minor)| {
        let part = virtual_parts.iter().find(|part| part.0 == price).map(|(_, size)| format!(" ({size} virtual)"));
        format!("{} × {size}{}", show::price(price.into()), part.unwrap_or_default())
    };
    let shown: Vec<String> = levels.iter().take(depth).map(level).collect();
    if shown.is_empty() { "-".into() } else { shown.join("\n") }
}
