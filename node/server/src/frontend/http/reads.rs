//! Handlers for the reads that combine or filter the backend's responses.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::{ApiError, Details, OrdersPage, Request, Response},
    domain::{
        listing::filters::MarketFilter,
        reads::market_data::DepthView,
        types::{AccountId, EventId, MarketId, OrderId, OrderView, Refusal},
    },
};

use super::{call::unexpected, reply::Reply};
use crate::{
    frontend::service::{RequestContext, cached_books::CachedBook},
    protocol::{
        bounds,
        endpoints::{Input, Query},
        json::{
            self, lenient,
            market_data::{BookDepth, Traded},
            markets::Markets,
        },
        order_pages::Orders,
        problem::Problem,
    },
};

const ORDERS_AT_ONCE: usize = 1_000;

fn reply(response: Response) -> Reply {
    Reply::encoded(200, json::encode(response))
}

pub(super) async fn list_orders(context: &mut RequestContext<'_>, input: &Input<'_>) -> Result<Reply, Problem> {
    let query = input.query;
    let limit = match query.get("limit") {
        Some(0) => return Err(Problem::invalid("`limit` is at least 1.")),
        limit => limit.map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(usize::MAX)),
    };
    let account = input.acting(query.get("account").map(AccountId))?;
    let (market, after) = (query.get("market").map(MarketId), query.get("after").map(OrderId));
    let orders = Orders::of(account, market, query.flag("open")).from(after, limit);
    match context.list_orders(orders).await? {
        (Response::Orders(orders), details) => Ok(Reply::encoded(200, encode_orders(orders, details).await)),
        (other, _) => Err(unexpected(&other)),
    }
}

/// Yields to other tasks, because the list has no bound.
async fn encode_orders(orders: Vec<OrderView>, mut details: Details) -> Vec<u8> {
    let mut body = br#"{"orders":["#.to_vec();
    for (n, view) in orders.into_iter().enumerate() {
        if n > 0 {
            body.push(b',');
            if n.is_multiple_of(ORDERS_AT_ONCE) {
                tokio::task::yield_now().await;
            }
        }
        let facts = details.orders.remove(&view.order).unwrap_or_default();
        body.extend(json::bytes(&json::orders::Order::new(facts, view)));
    }
    body.extend(b"]}");
    body
}

/// Without parameters, the list is unpaged.
pub(super) async fn list_markets(context: &mut RequestContext<'_>, input: &Input<'_>) -> Result<Reply, Problem> {
    if !input.query.is_empty() {
        return Ok(reply(context.call(market_search(input.query)?).await?.0));
    }
    let summaries = match context.call(Request::ListMarkets).await?.0 {
        Response::Markets(summaries) => summaries,
        other => return Err(unexpected(&other)),
    };
    let mut rows: BTreeMap<_, _> =
        context.catalogue_rows().await.into_iter().map(|row| (row.summary.market, row)).collect();
    let markets =
        summaries.into_iter().map(|summary| rows.remove(&summary.market).map_or_else(|| summary.into(), Into::into));
    Ok(Reply::json(200, &Markets { markets: markets.collect(), next: None }))
}

fn market_search(query: Query<'_>) -> Result<Request, Problem> {
    let filter = Box::new(MarketFilter {
        events: query.ids("events")?.into_iter().map(EventId).collect(),
        sports: query.ids("sports")?,
        competitions: query.ids("competitions")?,
        market_types: query.list("market_types"),
        statuses: query.items("statuses", lenient::word)?,
        in_play: query.get("in_play").map(|flag| flag == 1),
        text: query.text("text"),
        market_time: query.range(),
        include_final: query.flag("include_final"),
    });
    Ok(Request::FindMarkets { filter, after: query.get("after").map(MarketId), limit: query.limit() })
}

pub(super) async fn book(context: &mut RequestContext<'_>, input: &Input<'_>) -> Result<Reply, Problem> {
    let (market, query) = (input.market()?, input.query);
    let (depth, traded) = (query.count("depth"), query.flag("traded"));
    let direct = if query.is_empty() { Request::Book { market } } else { Request::Depth { market, depth, traded } };
    if query.flag("cached") {
        direct.validate().map_err(ApiError::from)?;
        if let Some(book) = cached_book(context, market, query).await? {
            return Ok(Reply::json(200, &book));
        }
    }
    if !query.flag("virtual") || !has_cross_matching(context, market).await? {
        return Ok(reply(context.call(direct).await?.0));
    }
    bounds::check(&direct).map_err(Problem::invalid)?;
    let depth = depth.map_or(usize::MAX, |depth| depth as usize);
    // One virtual level can use any number of the other runners' levels.
    match context.call(Request::Depth { market, depth: None, traded }).await?.0 {
        Response::Depth(view) => Ok(Reply::json(200, &BookDepth::with_virtual(*view, depth))),
        other => Err(unexpected(&other)),
    }
}

async fn cached_book(
    context: &mut RequestContext<'_>,
    market: MarketId,
    query: Query<'_>,
) -> Result<Option<BookDepth>, Problem> {
    if query.flag("traded") {
        return Err(Problem::invalid("A cached book has no volume by price; leave out `cached` or `traded`."));
    }
    let Some(CachedBook { book, definition, age }) = context.cached_book(market).await? else { return Ok(None) };
    let depth = query.count("depth").map_or(usize::MAX, |depth| depth as usize);
    let is_virtual = query.flag("virtual") && definition.is_some_and(|state| state.catalogue.flags.cross_matching);
    let view = DepthView { book, version: 0, last_match_at: None, traded: Vec::new() };
    let mut book = if is_virtual { BookDepth::with_virtual(view, depth) } else { BookDepth::from(view) };
    book.truncate(depth);
    // The feed's definition can be newer than its book, so its version would not describe these prices.
    Ok(Some(BookDepth { version: None, age_ms: Some(age.as_millis() as u64), ..book }))
}

async fn has_cross_matching(context: &mut RequestContext<'_>, market: MarketId) -> Result<bool, Problem> {
    match context.call(Request::GetMarketState { market }).await?.0 {
        Response::MarketState(state) => Ok(state.catalogue.flags.cross_matching),
        other => Err(unexpected(&other)),
    }
}

pub(super) async fn traded(context: &mut RequestContext<'_>, input: &Input<'_>) -> Result<Reply, Problem> {
    match context.call(Request::Depth { market: input.market()?, depth: Some(1), traded: true }).await?.0 {
        Response::Depth(view) => Ok(Reply::json(200, &Traded::from(*view))),
        other => Err(unexpected(&other)),
    }
}

pub(super) async fn market_order(context: &mut RequestContext<'_>, input: &Input<'_>) -> Result<Reply, Problem> {
    match context.call(Request::GetOrder { account: input.owner(), order: input.order()? }).await?.0 {
        Response::OrderDetail(detail) if detail.order.market != input.market()? => {
            Err(Problem::refused(Refusal::UnknownOrder))
        }
        response => Ok(reply(response)),
    }
}

pub(super) async fn cleared_orders(context: &mut RequestContext<'_>, input: &Input<'_>) -> Result<Reply, Problem> {
    let page = OrdersPage { open: false, after: input.query.get("after").map(OrderId), limit: input.query.limit() };
    let request = Request::MarketOrders { account: Some(input.account()?), market: input.market()?, page };
    match context.call(request).await?.0 {
        Response::OrderDetails(mut page) => {
            page.items.retain(|order| order.facts.cleared.is_some());
            Ok(reply(Response::OrderDetails(page)))
        }
        other => Err(unexpected(&other)),
    }
}
