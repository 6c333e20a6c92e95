//! `ctl orders cash-out`.

use clap::Args;
use stakehold_actors::{
    api::{Request, Response},
    domain::{
        ordering::cash_out::{ANY_VALUE, CashOut, Hedge},
        types::{AccountId, MarketId, Minor, Reference},
    },
};

use super::{Output, Session, parse, show, unexpected};
use crate::client::ClientError;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  stakehold ctl orders cash-out 100000001 --account 1000000001 --quote
  stakehold ctl orders cash-out 100000001 --account 1000000001 --share 50 --min-value -4.00")]
pub struct CashOutArgs {
    /// The market's number.
    #[arg(value_parser = parse::market)]
    market: MarketId,
    /// The account's number. Defaults to the token's account.
    #[arg(long, value_parser = parse::account)]
    account: Option<AccountId>,
    /// The part of the position to hedge, in per cent.
    #[arg(long, value_name = "PERCENT", default_value = "100", value_parser = share)]
    share: u32,
    /// Only show what the cash-out would do now.
    #[arg(long, conflicts_with_all = ["min_value", "market_version", "reference"])]
    quote: bool,
    /// Refuse if the worst result afterwards is below this profit, which may be negative. Defaults to the value at the
    /// last traded prices, less a tenth of the stake.
    #[arg(long, value_name = "AMOUNT", value_parser = signed, allow_negative_numbers = true)]
    min_value: Option<Minor>,
    /// Take any price.
    #[arg(long, conflicts_with_all = ["min_value", "quote"])]
    any_price: bool,
    /// Refuse unless the market has this version when the cash-out executes.
    #[arg(long, value_name = "VERSION")]
    market_version: Option<u64>,
    /// Idempotency key: a retry with the same reference takes effect only once.
    #[arg(long, value_parser = parse::reference)]
    reference: Option<Reference>,
}

fn share(text: &str) -> Result<u32, String> {
    let share_bp = parse::basis_points(text)?;
    if share_bp > 0 { Ok(share_bp) } else { Err("it has to be more than 0 per cent".into()) }
}

fn signed(text: &str) -> Result<Minor, String> {
    text.strip_prefix('-').map_or_else(|| parse::amount(text), |loss| parse::amount(loss).map(|loss| -loss))
}

pub async fn run(session: &Session<'_>, args: CashOutArgs) -> Result<Output, ClientError> {
    let CashOutArgs { market, share: share_bp, min_value, market_version, .. } = args;
    let account = session.account(args.account, "--account ACCOUNT")?;
    if args.quote {
        return quote(session, Request::QuoteCashOut { account, market, share_bp }).await;
    }
    let (reference, min_value) = (session.reference(args.reference), min_value.or(args.any_price.then_some(ANY_VALUE)));
    let call = CashOut { account, market, reference: reference.clone(), share_bp, min_value, market_version };
    let response = session.call(Request::CashOut(Box::new(call))).await?;
    let Response::CashedOut(done) = &response else { return Err(unexpected(&response)) };
    let hedges = done.orders.iter().map(|order| Hedge {
        runner: order.runner,
        side: order.side,
        price: order.price,
        size: order.matched,
    });
    let facts = show::facts(&[
        ("Value", done.value.to_string()),
        ("Exposure", done.exposure.to_string()),
        ("Orders cancelled", done.cancelled.to_string()),
        ("Reference", reference.to_string()),
    ]);
    Ok(Output::new(format!("Cashed out. Any profit is paid at settlement.\n{facts}\n{}", table(hedges)), response))
}

async fn quote(session: &Session<'_>, request: Request) -> Result<Output, ClientError> {
    let response = session.call(request).await?;
    let Response::CashOutQuote(quote) = &response else { return Err(unexpected(&response)) };
    let facts = show::facts(&[
        ("Value", quote.value.to_string()),
        ("Exposure afterwards", quote.exposure.to_string()),
        ("Funds needed", quote.funds_needed.to_string()),
        ("Orders to cancel", quote.cancelled.to_string()),
    ]);
    Ok(Output::new(format!("{facts}\n{}", table(quote.hedges.iter().copied())), response))
}

fn table(hedges: impl Iterator<Item = Hedge>) -> String {
    let mut table = show::table(&["Runner", "Side", "Stake", "Worst price"], &["Runner", "Stake", "Worst price"]);
    for Hedge { runner, side, price, size } in hedges {
        table.add_row([runner.to_string(), show::word(side), size.to_string(), show::price(price.into())]);
    }
    show::rows(&table, "hedges")
}
