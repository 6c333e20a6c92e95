//! `ctl accounts cleared`.

use clap::Args;
use comfy_table::Table;
use stakehold_actors::{
    api::{Request, Response},
    domain::{
        reads::cleared::{ClearedKey, ClearedMarket},
        types::{AccountId, MarketId},
    },
};

use super::{Output, Session, parse, selection::PAGE, show, unexpected};
use crate::client::ClientError;

#[derive(Debug, Args)]
pub struct ClearedArgs {
    /// The account's number. Defaults to the token's account.
    #[arg(value_parser = parse::account)]
    account: Option<AccountId>,
    /// Only in this market.
    #[arg(long, value_parser = parse::market, conflicts_with_all = ["cursor", "limit"])]
    market: Option<MarketId>,
    /// With --market: the result before any correction.
    #[arg(long, requires = "market")]
    first: bool,
    /// Continue after an earlier page.
    #[arg(long)]
    cursor: Option<ClearedKey>,
    /// Maximum size of the page.
    #[arg(long, default_value_t = PAGE)]
    limit: u32,
}

pub async fn run(session: &Session<'_>, args: ClearedArgs) -> Result<Output, ClientError> {
    let account = session.account(args.account, "stakehold ctl accounts cleared ACCOUNT")?;
    let request = match args.market {
        Some(market) => Request::GetCleared { account, market, first: args.first },
        None => Request::ClearedMarkets { account, before: args.cursor, limit: args.limit },
    };
    let response = session.call(request).await?;
    let text = match &response {
        Response::Cleared(result) => show::rows(&table(result.as_deref()), "results in this market"),
        Response::ClearedMarkets(page) => show::page(&table(&page.items), "results", "--cursor", page.next),
        other => return Err(unexpected(other)),
    };
    Ok(Output::new(text, response))
}

fn table<'a>(results: impl IntoIterator<Item = &'a ClearedMarket>) -> Table {
    let header = ["Settled", "Market", "Event", "Name", "Net", "Commission", "Profit"];
    let mut table = show::table(&header, &header[4..]);
    for ClearedMarket { key, event_name, name, amounts, .. } in results {
        table.add_row([
            show::time(key.settled_at).into(),
            key.market.to_string().into(),
            show::short_name(event_name).into(),
            show::short_name(name).into(),
            show::money(amounts.net),
            show::money(amounts.commission),
            show::money(amounts.net - amounts.commission),
        ]);
    }
    table
}
