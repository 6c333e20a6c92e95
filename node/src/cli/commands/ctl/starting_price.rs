//! `ctl orders sp` and `ctl markets starting-prices`.

use clap::{ArgGroup, Args};
use stakehold_actors::{
    api::{ApiError, Request, Response},
    domain::{
        ordering::{
            batch::{Batch, BatchOrder},
            order_details::OrderRefs,
            starting_price::{LIABILITY_MIN, SpTerms},
        },
        types::{AccountId, MarketId, Minor, Reference, RunnerId, Side},
    },
};

use super::{Output, Session, parse, show, unexpected};
use crate::client::ClientError;

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("side").required(true)), after_help = "Examples:
  stakehold ctl orders sp 100000001 --account 1000000001 --runner 1 --back 10.00
  stakehold ctl orders sp 100000001 --account 1000000001 --runner 1 --lay-liability 50.00 --limit 6.00")]
pub struct SpArgs {
    /// The market's number.
    #[arg(value_parser = parse::market)]
    market: MarketId,
    /// The account's number. Defaults to the token's account.
    #[arg(long, value_parser = parse::account)]
    account: Option<AccountId>,
    /// The runner's number in this market.
    #[arg(long, value_parser = parse::runner)]
    runner: RunnerId,
    /// Bet this much that the runner wins.
    #[arg(long, group = "side", value_name = "STAKE", value_parser = parse::positive, allow_negative_numbers = true)]
    back: Option<Minor>,
    /// Bet against the runner, and lose at most this much if it wins: 1000 minor units or more.
    #[arg(long, group = "side", value_name = "AMOUNT", value_parser = liability, allow_negative_numbers = true)]
    lay_liability: Option<Minor>,
    /// The lowest price for a back, or the highest for a lay. Defaults to any.
    #[arg(long, value_name = "PRICE", value_parser = parse::price)]
    limit: Option<u32>,
    /// Idempotency key: a retry with the same reference takes effect only once.
    #[arg(long, value_parser = parse::reference)]
    reference: Option<Reference>,
}

fn liability(text: &str) -> Result<Minor, String> {
    let amount = parse::positive(text)?;
    if amount < LIABILITY_MIN { Err(format!("it has to be at least {LIABILITY_MIN}")) } else { Ok(amount) }
}

pub async fn place(session: &Session<'_>, args: SpArgs) -> Result<Output, ClientError> {
    let SpArgs { market, runner, limit, back, .. } = args;
    let (account, reference) = (session.account(args.account, "--account ACCOUNT")?, session.reference(args.reference));
    let side = if back.is_some() { Side::Back } else { Side::Lay };
    let liability = back.or(args.lay_liability).unwrap_or_default();
    let orders = vec![BatchOrder::at_starting_price(runner, side, SpTerms { limit, liability }, OrderRefs::default())];
    let batch = Batch { account, market, reference: reference.clone(), nonce: 0, market_version: None, orders };
    let (response, details) = session.call_detailed(Request::PlaceBatch(Box::new(batch))).await?;
    let order = match &response {
        Response::Batch(Ok(orders)) if orders.len() == 1 => orders[0].order,
        Response::Batch(Err(refused)) => {
            session.writes().succeeded = false;
            return Err(ApiError::Refused(refused.refusal).into());
        }
        other => return Err(unexpected(other)),
    };
    let text = format!("Order {order} waits for the starting price, and risks {liability}. Reference {reference}.");
    Ok(Output::detailed(text, response, details))
}

pub async fn prices(session: &Session<'_>, market: MarketId) -> Result<Output, ClientError> {
    let response = session.call(Request::StartingPrices { market }).await?;
    let Response::StartingPrices(prices) = &response else { return Err(unexpected(&response)) };
    let header = ["Runner", "Near", "Far", "Actual", "Back stakes", "Lay liabilities", "Matched"];
    let mut table = show::table(&header, &header);
    let odds = |price: Option<u32>| show::maybe(price.map(|price| show::price(price.into())));
    let total = |levels: &[(u32, Minor)]| levels.iter().map(|(_, amount)| *amount).sum::<Minor>().to_string();
    for row in &prices.runners {
        let ([near, far, actual], matched) = ([row.near, row.far, row.actual].map(odds), row.matched.to_string());
        table.add_row([row.runner.to_string(), near, far, actual, total(&row.backs), total(&row.lays), matched]);
    }
    Ok(Output::new(show::rows(&table, "starting prices in this market"), response))
}
