//! `ctl markets traded`, `position`, `prices` and `trades`.

use clap::Subcommand;
use stakehold_actors::{
    api::{Request, Response},
    domain::{
        reads::market_data::{HistoryQuery, TradeKey, TradesQuery},
        types::{AccountId, MarketId, RunnerId},
    },
};

use super::{
    Output, Session, parse,
    selection::{PAGE, Period},
    show, starting_price, unexpected,
};
use crate::{
    client::ClientError,
    protocol::json::market_data::{Traded, trade_cursor, trade_key},
};

#[derive(Debug, Subcommand)]
pub enum DataCommand {
    /// Show a market's traded volume by price.
    Traded {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
    },
    /// Show each runner's near, far and actual starting price.
    StartingPrices {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
    },
    /// Show an account's profit by runner, before commission.
    Position {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
        /// The account's number. Defaults to the token's account.
        #[arg(long, value_parser = parse::account)]
        account: Option<AccountId>,
    },
    /// Show a market's price history as candles.
    Prices {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
        /// Only this runner.
        #[arg(long, value_parser = parse::runner)]
        runner: Option<RunnerId>,
        /// The length of a candle.
        #[arg(long, default_value_t = 60, value_name = "SECONDS")]
        #[arg(value_parser = clap::value_parser!(u64).range(1..=86_400))]
        bucket: u64,
        #[command(flatten)]
        period: Period,
    },
    /// List a market's trades, oldest first.
    Trades {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
        /// Only trades with a greater feed sequence.
        #[arg(long, default_value_t = 0, value_name = "SEQUENCE")]
        after: u64,
        /// Only trades up to and including this feed sequence.
        #[arg(long, value_name = "SEQUENCE")]
        through: Option<u64>,
        /// Continue after an earlier page.
        #[arg(long, value_parser = trade_key)]
        cursor: Option<TradeKey>,
        /// Maximum size of the page.
        #[arg(long, default_value_t = PAGE)]
        limit: u32,
    },
}

pub async fn run(session: &Session<'_>, command: DataCommand) -> Result<Output, ClientError> {
    match command {
        DataCommand::Traded { market } => traded(session, market).await,
        DataCommand::StartingPrices { market } => starting_price::prices(session, market).await,
        DataCommand::Position { market, account } => {
            position(session, market, session.account(account, "--account ACCOUNT")?).await
        }
        DataCommand::Prices { market, runner, bucket, period } => {
            prices(session, market, HistoryQuery { runner, range: period.range(), bucket_ms: bucket * 1000 }).await
        }
        DataCommand::Trades { market, after, through, cursor, limit } => {
            trades(session, market, TradesQuery { after, through: through.unwrap_or(u64::MAX), resume: cursor, limit })
                .await
        }
    }
}

async fn traded(session: &Session<'_>, market: MarketId) -> Result<Output, ClientError> {
    let traded = match session.call(Request::Depth { market, depth: Some(1), traded: true }).await? {
        Response::Depth(view) => Traded::from(*view),
        other => return Err(unexpected(&other)),
    };
    let header = ["Runner", "Price", "Traded"];
    let mut table = show::table(&header, &header);
    for runner in &traded.runners {
        for &(price, size) in &runner.traded {
            table.add_row([runner.runner.to_string(), show::price(price.into()), size.to_string()]);
        }
    }
    Ok(Output::with_body(show::rows(&table, "trades"), &traded))
}

async fn position(session: &Session<'_>, market: MarketId, account: AccountId) -> Result<Output, ClientError> {
    let response = session.call(Request::Position { account, market }).await?;
    let Response::Position(view) = &response else { return Err(unexpected(&response)) };
    let header = ["Runner", "Its bets if it wins", "Its bets if it loses", "All bets if it wins"];
    let mut table = show::table(&header, &header);
    for runner in &view.runners {
        table.add_row([
            runner.runner.to_string().into(),
            show::money(runner.if_win),
            show::money(runner.if_lose),
            runner.market_if_win.map_or_else(|| "-".into(), show::money),
        ]);
    }
    Ok(Output::new(format!("Account {account} has an exposure of {}.\n{table}", view.exposure), response))
}

async fn prices(session: &Session<'_>, market: MarketId, query: HistoryQuery) -> Result<Output, ClientError> {
    let response = session.call(Request::PriceHistory { market, query }).await?;
    let Response::PriceHistory(runners) = &response else { return Err(unexpected(&response)) };
    let header = ["Time", "Runner", "Open", "High", "Low", "Close", "Volume"];
    let mut table = show::table(&header, &header[1..]);
    for history in runners {
        for candle in &history.candles {
            let [open, high, low, close] =
                [candle.open, candle.high, candle.low, candle.close].map(|price| show::price(price.into()));
            table.add_row([
                show::time(candle.at),
                history.runner.to_string(),
                open,
                high,
                low,
                close,
                candle.volume.to_string(),
            ]);
        }
    }
    let mut text = show::rows(&table, "such trades");
    if runners.iter().any(|history| history.truncated) {
        text += "\nOlder trades were left out; use --to to see them.";
    }
    Ok(Output::new(text, response))
}

async fn trades(session: &Session<'_>, market: MarketId, query: TradesQuery) -> Result<Output, ClientError> {
    let response = session.call(Request::Trades { market, query }).await?;
    let Response::Trades(page) = &response else { return Err(unexpected(&response)) };
    let header = ["Time", "Sequence", "Runner", "Price", "Size"];
    let mut table = show::table(&header, &header[1..]);
    for trade in &page.trades {
        table.add_row([
            show::time(trade.at),
            trade.sequence.to_string(),
            trade.runner.to_string(),
            show::price(trade.price.into()),
            trade.size.to_string(),
        ]);
    }
    let mut text = show::page(&table, "such trades", "--cursor", page.next.map(trade_cursor));
    if !page.complete {
        text += "\nTrades may be missing: the market is final, or traded before format 11.";
    }
    Ok(Output::new(text, response))
}
