//! `ctl orders show`, `market` and `cleared`, and the table of orders.

use clap::{Args, Subcommand};
use comfy_table::Table;
use stakehold_actors::{
    api::{OrdersPage, Request, Response},
    domain::types::{AccountId, MarketId, Minor, OrderId},
};

use super::{Output, Session, parse, selection::Page, show, unexpected};
use crate::{
    client::ClientError,
    protocol::json::{
        all,
        orders::{Order, Orders},
    },
};

#[derive(Debug, Subcommand)]
pub enum DetailsCommand {
    /// Show an order with its fills and result.
    Show {
        /// The order's number.
        #[arg(value_parser = parse::order)]
        order: OrderId,
    },
    /// List a market's orders with their owners.
    Market {
        #[command(flatten)]
        selected: Selected,
        /// Only orders with an unmatched part in the book.
        #[arg(long)]
        open: bool,
    },
    /// List a market's settled bets with outcome and profit.
    Cleared(Selected),
}

#[derive(Debug, Args)]
pub struct Selected {
    /// The market's number.
    #[arg(value_parser = parse::market)]
    market: MarketId,
    /// The account's number. Defaults to the token's account, or for the operator to all accounts.
    #[arg(long, value_parser = parse::account)]
    account: Option<AccountId>,
    #[command(flatten)]
    page: Page,
}

pub async fn run(session: &Session<'_>, command: DetailsCommand) -> Result<Output, ClientError> {
    let list = match command {
        DetailsCommand::Show { order } => return one(session, order).await,
        DetailsCommand::Market { selected, open } => page(session, selected, open).await?,
        DetailsCommand::Cleared(selected) => {
            let mut list = page(session, selected, false).await?;
            list.orders.retain(|order| order.outcome.is_some());
            list
        }
    };
    Ok(Output::with_body(show::page(&table(&list.orders), "such orders", "--after", list.next), &list))
}

async fn page(session: &Session<'_>, selected: Selected, open: bool) -> Result<Orders, ClientError> {
    let Selected { market, account, page } = selected;
    let page = OrdersPage { open, after: page.after.map(OrderId), limit: page.limit() };
    match session.call(Request::MarketOrders { account, market, page }).await? {
        Response::OrderDetails(page) => Ok(Orders { orders: all(page.items), next: page.next }),
        other => Err(unexpected(&other)),
    }
}

async fn one(session: &Session<'_>, order: OrderId) -> Result<Output, ClientError> {
    let order = match session.call(Request::GetOrder { account: None, order }).await? {
        Response::OrderDetail(detail) => Order::from(*detail),
        other => return Err(unexpected(&other)),
    };
    let part = |size: Minor| size.is_positive().then(|| size.to_string());
    let mut facts = show::known(COLUMNS.map(|(name, value)| (name, value(&order))));
    facts.extend(show::known([
        ("Cancelled", part(order.cancelled)),
        ("Cancelled at", order.cancelled_at.map(show::time)),
        ("Lapsed", part(order.lapsed)),
        ("Lapsed at", order.lapsed_at.map(show::time)),
        ("Lapse reason", order.lapse_reason.map(show::word)),
        ("Voided", part(order.voided)),
        ("Settled at", order.settled_at.map(show::time)),
    ]));
    let header = ["Matched at", "Role", "Price", "Original price", "Size"];
    let mut fills = show::table(&header, &header[2..]);
    for fill in order.fills.iter().flatten() {
        fills.add_row([
            show::time(fill.at),
            if fill.taker { "taker" } else { "maker" }.into(),
            show::price(fill.price.into()),
            show::price(fill.original_price.into()),
            fill.size.to_string(),
        ]);
    }
    let more = if order.more_fills { "\nEarlier fills were left out." } else { "" };
    Ok(Output::with_body(format!("{}\n{}{more}", show::facts(&facts), show::rows(&fills, "fills")), &order))
}

type Column = (&'static str, fn(&Order) -> Option<String>);

const COLUMNS: [Column; 16] = [
    ("Order", |order| Some(order.order.to_string())),
    ("Market", |order| Some(order.market.to_string())),
    ("Runner", |order| Some(order.runner.to_string())),
    ("Side", |order| Some(show::word(order.side))),
    ("Price", |order| Some(price(order))),
    ("Size", |order| Some(order.size.to_string())),
    ("Liability", |order| Some(order.sp.as_ref()?.liability.to_string())),
    ("Matched", |order| Some(order.matched.to_string())),
    ("Average", |order| Some(show::maybe(order.average_price.map(show::price)))),
    ("Unmatched", |order| Some(order.remaining.to_string())),
    ("Placed", |order| Some(show::time(order.placed))),
    ("Account", |order| Some(order.account?.to_string())),
    ("Order ref", |order| Some(order.order_ref.as_ref()?.to_string())),
    ("Strategy", |order| Some(order.strategy_ref.as_ref()?.to_string())),
    ("Outcome", |order| order.outcome.map(show::word)),
    ("Profit", |order| Some(order.profit?.to_string())),
];

fn price(order: &Order) -> String {
    let price = show::price(order.price.into());
    match &order.sp {
        Some(terms) if terms.limit.is_some() => format!("SP, limit {price}"),
        Some(_) => "SP".into(),
        None => price,
    }
}

/// Leaves out the columns in which no order has a value.
pub fn table(orders: &[Order]) -> Table {
    let used = COLUMNS.into_iter().filter(|(_, value)| orders.iter().any(|order| value(order).is_some()));
    let (header, values): (Vec<_>, Vec<_>) = used.unzip();
    let mut table = show::table(&header, &["Price", "Size", "Liability", "Matched", "Average", "Unmatched", "Profit"]);
    for order in orders {
        table.add_row(values.iter().map(|value| show::maybe(value(order))));
    }
    table
}
