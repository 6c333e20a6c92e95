//! `ctl orders`.

use clap::{Args, Subcommand};
use stakehold_actors::{
    api::{CancelOrder, CancelReport, Details, NewOrder, PlaceReport, Request, Response, WhichOrder},
    domain::{
        ordering::order_details::OrderRefs,
        trading::lines::Handicap,
        types::{
            AccountId, MarketDefinition, MarketId, Minor, OrderId, OrderView, Persistence, Reference, Refusal,
            RunnerId, Side,
        },
    },
};

use super::{Output, Session, cash_out, order_details, parse, show, starting_price, unexpected};
use crate::{
    client::ClientError,
    protocol::{
        json::{lines::runner_at, orders::Order},
        order_pages::Orders,
        problem::steps_beside,
        rule_texts::{MINIMUM_STAKE, SELF_TRADE},
    },
};

#[derive(Debug, Subcommand)]
pub enum OrdersCommand {
    /// Place an order.
    #[command(
        after_help = format!("{SELF_TRADE}\n\n{MINIMUM_STAKE}\n\n\
                            Examples:\n  stakehold ctl orders place 100000001 --account 1000000001 --runner 1 --back 10.00 --price 3.50\n  \
                            stakehold ctl orders place 100000001 --account 1000000001 --runner 1 --lay 10.00 --price 3.60 --persist")
    )]
    Place(PlaceArgs),
    /// Bet at the starting price. Such an order cannot be cancelled.
    Sp(starting_price::SpArgs),
    /// Cancel an account's unmatched orders in a market and hedge its matched bets, or get a quote for that.
    CashOut(cash_out::CashOutArgs),
    /// Cancel orders, wholly or in part.
    #[command(
        after_help = "Examples:\n  stakehold ctl orders cancel --market 100000001 1099511627777 --account 1000000001\n  \
                            stakehold ctl orders cancel --all --account 1000000001"
    )]
    Cancel(CancelArgs),
    /// Move an order's unmatched part to a new price.
    Replace(ReplaceArgs),
    #[command(flatten)]
    Details(order_details::DetailsCommand),
    /// List an account's orders in all its current markets, ordered by number.
    List {
        /// The account's number. Defaults to the token's account.
        #[arg(long, value_parser = parse::account)]
        account: Option<AccountId>,
        /// Only in this market.
        #[arg(long, value_parser = parse::market)]
        market: Option<MarketId>,
        /// Only orders with an unmatched part in the book.
        #[arg(long)]
        open: bool,
    },
}

#[derive(Debug, Args)]
pub struct PlaceArgs {
    /// The market's number.
    #[arg(value_parser = parse::market)]
    market: MarketId,
    /// The account's number. Defaults to the token's account.
    #[arg(long, value_parser = parse::account)]
    account: Option<AccountId>,
    /// The runner's number in this market.
    #[arg(long, value_parser = parse::runner)]
    runner: RunnerId,
    /// In a handicap or goal-line market: the line, such as -0.25, of runner 1 or 2.
    #[arg(long, allow_hyphen_values = true)]
    handicap: Option<Handicap>,
    #[command(flatten)]
    stake: StakeArgs,
    /// Decimal odds, such as 3.50.
    #[arg(long, value_parser = parse::price)]
    price: u32,
    /// Keep the unmatched part when the market turns in-play.
    #[arg(long)]
    persist: bool,
    /// At the off, bet the unmatched part at the starting price.
    #[arg(long, conflicts_with = "persist")]
    take_sp: bool,
    /// Match at once or not at all.
    #[arg(long)]
    fill_or_kill: bool,
    /// With --fill-or-kill: the minimum stake that must match.
    #[arg(long, requires = "fill_or_kill", value_parser = parse::amount)]
    min_fill: Option<Minor>,
    /// Refuse the order if it would match at once.
    #[arg(long, conflicts_with = "fill_or_kill")]
    post_only: bool,
    /// A label for the order, of up to 32 characters.
    #[arg(long, value_parser = parse::reference)]
    order_ref: Option<Reference>,
    /// A label for a group of orders, of up to 15 characters.
    #[arg(long, value_parser = parse::reference)]
    strategy_ref: Option<Reference>,
    /// Refuse the order unless the market has this version when it executes.
    #[arg(long, value_name = "VERSION")]
    market_version: Option<u64>,
    /// Idempotency key: a retry with the same reference takes effect only once.
    #[arg(long, value_parser = parse::reference)]
    reference: Option<Reference>,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct StakeArgs {
    /// Bet this much that the runner wins.
    #[arg(long, value_name = "STAKE", value_parser = parse::positive, allow_negative_numbers = true)]
    back: Option<Minor>,
    /// Bet against the runner, for a backer's stake of this much: 10.00 at 3.60 costs 26.00 if it wins.
    #[arg(long, value_name = "STAKE", value_parser = parse::positive, allow_negative_numbers = true)]
    lay: Option<Minor>,
}

#[derive(Debug, Args)]
pub struct CancelArgs {
    /// The orders' numbers.
    #[arg(value_parser = parse::order, required_unless_present = "all", conflicts_with = "all")]
    orders: Vec<OrderId>,
    /// The market's number.
    #[arg(long, value_parser = parse::market, required_unless_present = "all")]
    market: Option<MarketId>,
    /// The account's number. Defaults to the token's account.
    #[arg(long, value_parser = parse::account)]
    account: Option<AccountId>,
    /// Cancel every unmatched order, in --market or else in all markets.
    #[arg(long)]
    all: bool,
    /// Reduce each order's unmatched stake by this amount instead.
    #[arg(long, value_name = "AMOUNT", value_parser = parse::amount, conflicts_with = "all")]
    reduce: Option<Minor>,
}

#[derive(Debug, Args)]
pub struct ReplaceArgs {
    /// The order's number.
    #[arg(value_parser = parse::order)]
    order: OrderId,
    /// The market's number.
    #[arg(long, value_parser = parse::market)]
    market: MarketId,
    /// The account's number. Defaults to the token's account.
    #[arg(long, value_parser = parse::account)]
    account: Option<AccountId>,
    /// The new decimal odds, such as 3.50.
    #[arg(long, value_parser = parse::price)]
    price: u32,
    /// Refuse the order unless the market has this version when it executes.
    #[arg(long, value_name = "VERSION")]
    market_version: Option<u64>,
    /// Idempotency key: a retry with the same reference takes effect only once.
    #[arg(long, value_parser = parse::reference)]
    reference: Option<Reference>,
}

pub async fn run(session: &Session<'_>, command: OrdersCommand) -> Result<Output, ClientError> {
    match command {
        OrdersCommand::Place(args) => place(session, args).await,
        OrdersCommand::Sp(args) => starting_price::place(session, args).await,
        OrdersCommand::CashOut(args) => cash_out::run(session, args).await,
        OrdersCommand::Cancel(args) => cancel(session, args).await,
        OrdersCommand::Replace(args) => replace(session, args).await,
        OrdersCommand::Details(command) => order_details::run(session, command).await,
        OrdersCommand::List { account, market, open } => {
            let account = session.account(account, "--account ACCOUNT")?;
            let mut orders = Orders::of(account, market, open);
            while let Some(request) = orders.next() {
                orders.came_detailed(session.call_detailed(request).await?).map_err(|other| unexpected(&other))?;
            }
            let (orders, details) = orders.all_detailed();
            Ok(Output::detailed(orders_table(account, &orders, &details, open), Response::Orders(orders), details))
        }
    }
}

async fn place(session: &Session<'_>, args: PlaceArgs) -> Result<Output, ClientError> {
    let (side, size) = match (args.stake.back, args.stake.lay) {
        (Some(size), _) => (Side::Back, size),
        (None, Some(size)) => (Side::Lay, size),
        (None, None) => return Err(ClientError::Setup("Say how much with --back or --lay.".into())),
    };
    let order = NewOrder {
        runner: runner_at(args.runner, args.handicap),
        side,
        price: args.price,
        size,
        persistence: match (args.persist, args.take_sp) {
            (true, _) => Persistence::Persist,
            (_, true) => Persistence::MarketOnClose,
            _ => Persistence::Lapse,
        },
        fill_or_kill: args.fill_or_kill,
        min_fill: args.min_fill,
        post_only: args.post_only,
    };
    let account = session.account(args.account, "--account ACCOUNT")?;
    let (market, reference) = (args.market, session.reference(args.reference));
    let refs = OrderRefs { order_ref: args.order_ref, strategy_ref: args.strategy_ref };
    let request = Request::place(account, market, reference, vec![(order.clone(), refs)], args.market_version);
    let (response, details) = session.call_detailed(request).await?;
    match response {
        Response::Placed { market, reference, reports } => {
            let mut text: Vec<String> = reports.iter().map(report).collect();
            text.extend(self_cancels(&details));
            let refusal = reports.iter().find_map(|report| report.outcome.as_ref().err().copied());
            if let Some(refusal) = refusal {
                text.extend(violated_limit(session, account, market, &order, refusal).await);
            }
            let text = format!("{} Reference {reference}.", text.join(" "));
            let failed = refusal.is_some();
            Ok(Output { failed, ..Output::detailed(text, Response::Placed { market, reference, reports }, details) })
        }
        other => Err(unexpected(&other)),
    }
}

async fn replace(session: &Session<'_>, args: ReplaceArgs) -> Result<Output, ClientError> {
    let ReplaceArgs { market, order, price, .. } = args;
    let (account, reference) = (session.account(args.account, "--account ACCOUNT")?, session.reference(args.reference));
    let request = Request::replace(account, market, order, price, reference, args.market_version);
    let (response, details) = session.call_detailed(request).await?;
    let Response::Order(view) = &response else { return Err(unexpected(&response)) };
    let mut text = vec![report(&PlaceReport { index: 0, outcome: Ok(view.clone()) })];
    text.extend(self_cancels(&details));
    Ok(Output::detailed(format!("{} Reference {}.", text.join(" "), view.reference), response, details))
}

fn self_cancels(details: &Details) -> impl Iterator<Item = String> {
    details.self_cancelled.values().map(|cancelled| {
        let ids: Vec<String> = cancelled.iter().map(OrderId::to_string).collect();
        format!("Own orders cancelled to prevent a self-trade: {}.", ids.join(", "))
    })
}

/// Describes the limit that a refused order violated, if there is one and it can be read.
async fn violated_limit(
    session: &Session<'_>,
    account: AccountId,
    market: MarketId,
    order: &NewOrder,
    refusal: Refusal,
) -> Option<String> {
    match refusal {
        Refusal::InvalidOdds => Some(steps_beside(order.price)),
        Refusal::InvalidSize | Refusal::MarketCap | Refusal::EventCap => {
            let Ok(Response::Market(view)) = session.call(Request::GetMarket { market }).await else { return None };
            let MarketDefinition { min_stake, max_stake, market_cap, event_cap, .. } = view.definition;
            let size = order.size;
            match refusal {
                Refusal::MarketCap => market_cap.map(|cap| format!("The cap is {cap} for each account.")),
                Refusal::EventCap => event_cap.map(|cap| format!("The cap is {cap} for each account.")),
                _ if size < min_stake => {
                    Some(format!("A stake of {size} is below this market's minimum of {min_stake}."))
                }
                _ if size > max_stake => {
                    Some(format!("A stake of {size} is above this market's maximum of {max_stake}."))
                }
                _ => None,
            }
        }
        Refusal::AccountCap | Refusal::InsufficientFunds => {
            let Ok(Response::Account(view)) = session.call(Request::GetAccount { account }).await else { return None };
            match refusal {
                Refusal::AccountCap => view.cap.map(|cap| format!("The cap is {cap}.")),
                _ => Some(format!("Account {account} has {} available.", view.available)),
            }
        }
        _ => None,
    }
}

fn report(report: &PlaceReport) -> String {
    match &report.outcome {
        Err(refusal) => format!("Refused: {}", refusal.sentence()),
        Ok(view) => {
            let order = Order::from(view.clone());
            let average = order.average_price.map(|price| format!(" at {} on average", show::price(price)));
            format!(
                "Order {}: {} matched{}, {} unmatched.",
                order.order,
                order.matched,
                average.unwrap_or_default(),
                order.remaining
            )
        }
    }
}

async fn cancel(session: &Session<'_>, args: CancelArgs) -> Result<Output, ClientError> {
    let account = session.account(args.account, "--account ACCOUNT")?;
    let everywhere = args.market.is_none();
    let request = match (args.all, args.market) {
        (true, market) => Request::CancelAll { account, market },
        (false, Some(market)) => {
            let one = |id: &OrderId| CancelOrder { which: WhichOrder::Id(*id), reduction: args.reduce };
            Request::Cancel { account, market, orders: args.orders.iter().map(one).collect() }
        }
        (false, None) => return Err(ClientError::Setup("Say in which market with --market.".into())),
    };
    match session.call(request).await? {
        Response::Cancelled { reports, funds_pending } => {
            // Reports are in request order. The report for an unknown order has no id.
            let asked = args.orders.iter().copied().map(Some).chain(std::iter::repeat(None));
            let mut text: String = reports.iter().zip(asked).map(|(report, asked)| cancelled(report, asked)).collect();
            text += &match (funds_pending, reports.is_empty()) {
                // The markets cancel asynchronously and have not reported yet.
                (true, true) if everywhere => format!(
                    "Everything unmatched of account {account} is being cancelled in its markets; \
                     `orders list --account {account}` shows what is left.\n"
                ),
                (true, _) => "The money is on its way back to the wallet.\n".to_owned(),
                // Orders in their bet delay or awaiting funding have no id yet, so no report lists them.
                (false, true) => "No order is in a book, and any that was on its way there is cancelled.\n".to_owned(),
                (false, false) => String::new(),
            };
            let failed = reports.iter().any(|report| report.outcome.is_err());
            Ok(Output { failed, ..Output::new(text, Response::Cancelled { reports, funds_pending }) })
        }
        other => Err(unexpected(&other)),
    }
}

fn cancelled(report: &CancelReport, asked: Option<OrderId>) -> String {
    let order = show::maybe(report.order.or(asked));
    match report.outcome {
        Ok(amount) => format!("Order {order}: cancelled {amount}.\n"),
        Err(refusal) => format!("Order {order}: {}\n", refusal.sentence()),
    }
}

fn orders_table(account: AccountId, orders: &[OrderView], details: &Details, open: bool) -> String {
    if orders.is_empty() {
        return format!("Account {account} has no{} orders.", if open { " open" } else { "" });
    }
    let facts = |view: &OrderView| details.orders.get(&view.order).cloned().unwrap_or_default();
    let orders: Vec<Order> = orders.iter().map(|view| Order::new(facts(view), view.clone())).collect();
    order_details::table(&orders).to_string()
}
