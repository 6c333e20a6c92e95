//! Decodes the bodies of successful responses.

use stakehold_actors::{
    api::{ApiError, Details, Response},
    domain::{
        containers::paging::Paged,
        ordering::{
            batch::BatchRefusal,
            order_details::{OrderFacts, OrderRefs},
        },
        reads::{cleared::ClearedAmounts, market_data::TradesPage},
        types::Refusal,
    },
};

use super::{ClientError, failure, read};
use crate::protocol::json::{
    Empty, ErrorBody, accounts, all, cash_out, catalogue, changes, cleared, cluster, market_data, markets, orders,
    protection::Protection, starting_prices::StartingPrices,
};

/// Reads the details from the body that `response` was decoded from.
pub fn details(response: &Response, body: &[u8]) -> Result<Details, ClientError> {
    let mut details = Details::default();
    match response {
        Response::Market(_) => {
            let market: markets::Market = read(body)?;
            details.non_runners = market.non_runners;
            details.market = market.into_state().map(Box::new);
        }
        Response::Placed { .. } => {
            for placed in read::<orders::Placed>(body)?.orders {
                let Some(order) = placed.order else { continue };
                let refs = OrderRefs { order_ref: placed.order_ref, strategy_ref: placed.strategy_ref };
                details.orders.insert(order, OrderFacts { refs, ..OrderFacts::default() });
                details.self_cancelled.insert(order, placed.self_cancelled);
            }
        }
        Response::Order(_) => {
            let order: orders::Order = read(body)?;
            details.orders.insert(order.order, order.facts());
            details.self_cancelled.insert(order.order, order.self_cancelled);
        }
        Response::Audit(_) => {
            let cluster::Audit { cross, sportsbook, .. } = read(body)?;
            (details.cross, details.sportsbook) = (cross.unwrap_or(0), sportsbook.map(Into::into).unwrap_or_default());
        }
        Response::Orders(_) | Response::Batch(Ok(_)) => {
            details.orders =
                read::<orders::Orders>(body)?.orders.iter().map(|order| (order.order, order.facts())).collect();
        }
        Response::Statement { .. } => {
            for line in read::<accounts::Statement>(body)?.lines {
                if let (Some(net), Some(commission)) = (line.net, line.commission) {
                    details.settlements.insert(line.number, ClearedAmounts { net, commission });
                }
            }
        }
        _ => {}
    }
    details.self_cancelled.retain(|_, cancelled| !cancelled.is_empty());
    details.orders.retain(|_, facts| *facts != OrderFacts::default());
    Ok(details)
}

fn whole<T>(converted: Option<T>) -> Result<T, ClientError> {
    converted.ok_or_else(|| ClientError::Protocol("The answer lacks a field; a node may need an upgrade.".into()))
}

pub fn placed(bytes: &[u8]) -> Result<Response, ClientError> {
    let placed: orders::Placed = read(bytes)?;
    let (market, reference) = (placed.market, placed.reference);
    let report = |order: orders::PlacedOrder| order.into_report(market, &reference);
    let reports = placed.orders.into_iter().map(report).collect::<Option<Vec<_>>>();
    let reports = reports.ok_or_else(|| ClientError::Protocol("An order in the answer lacks a field.".into()))?;
    Ok(Response::Placed { market, reference, reports })
}

pub fn cancelled(bytes: &[u8]) -> Result<Response, ClientError> {
    let answer: changes::Cancelled = read(bytes)?;
    let reports = answer.orders.into_iter().map(Into::into).collect();
    Ok(Response::Cancelled { reports, funds_pending: answer.funds_pending })
}

pub fn order_view(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::Order(read::<orders::Order>(bytes)?.into()))
}

pub fn orders_list(bytes: &[u8]) -> Result<Response, ClientError> {
    let list: orders::Orders = read(bytes)?;
    Ok(Response::Orders(list.orders.into_iter().map(Into::into).collect()))
}

pub fn account_view(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::Account(read::<accounts::Account>(bytes)?.into()))
}

pub fn receipt(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::Wallet(read::<accounts::Receipt>(bytes)?.into()))
}

pub fn market(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::Market(Box::new(read::<markets::Market>(bytes)?.into())))
}

pub fn done(bytes: &[u8]) -> Result<Response, ClientError> {
    read::<Empty>(bytes).map(|_| Response::Done)
}

pub fn event(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::Event(Box::new(read::<catalogue::CatalogueEvent>(bytes)?.into())))
}

pub fn events(bytes: &[u8]) -> Result<Response, ClientError> {
    let page: catalogue::CatalogueEvents = read(bytes)?;
    Ok(Response::Events(Paged { items: all(page.events), next: page.next }))
}

pub fn market_state(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::MarketState(Box::new(whole(read::<markets::Market>(bytes)?.into_state())?)))
}

pub fn market_rows(bytes: &[u8]) -> Result<Response, ClientError> {
    let page: markets::Markets = read(bytes)?;
    let items = whole(page.markets.into_iter().map(markets::MarketSummary::into_row).collect())?;
    Ok(Response::MarketRows(Paged { items, next: page.next }))
}

pub fn browsed(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::Browsed(Box::new(whole(read::<crate::protocol::json::browse::FoundMarkets>(bytes)?.into_browsed())?)))
}

pub fn order_detail(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::OrderDetail(Box::new(whole(read::<orders::Order>(bytes)?.into_detail())?)))
}

pub fn order_details(bytes: &[u8]) -> Result<Response, ClientError> {
    let page: orders::Orders = read(bytes)?;
    let items = whole(page.orders.into_iter().map(orders::Order::into_detail).collect())?;
    Ok(Response::OrderDetails(Paged { items, next: page.next }))
}

pub fn cleared_markets(bytes: &[u8]) -> Result<Response, ClientError> {
    let page: cleared::ClearedMarkets = read(bytes)?;
    let items = whole(page.markets.into_iter().map(cleared::ClearedMarket::into_result).collect())?;
    let next = page.next.map(|next| whole(next.parse().ok())).transpose()?;
    Ok(Response::ClearedMarkets(Paged { items, next }))
}

pub fn cleared(bytes: &[u8]) -> Result<Response, ClientError> {
    let result = read::<cleared::Cleared>(bytes)?.cleared.map(|result| whole(result.into_result())).transpose()?;
    Ok(Response::Cleared(result.map(Box::new)))
}

pub fn position(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::Position(read::<market_data::Position>(bytes)?.into()))
}

pub fn depth(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::Depth(Box::new(whole(read::<market_data::BookDepth>(bytes)?.into_view())?)))
}

pub fn prices(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::PriceHistory(all(read::<market_data::Prices>(bytes)?.runners)))
}

pub fn trades(bytes: &[u8]) -> Result<Response, ClientError> {
    let page: market_data::Trades = read(bytes)?;
    let next = page.next.map(|next| whole(market_data::trade_key(&next).ok())).transpose()?;
    Ok(Response::Trades(TradesPage { trades: all(page.trades), next, complete: page.complete }))
}

pub fn batch(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::Batch(Ok(all(read::<orders::Orders>(bytes)?.orders))))
}

/// A batch's refusal has an error status over HTTP, but is part of [`Response::Batch`].
pub fn batch_refusal(status: u16, bytes: &[u8]) -> Result<Response, ClientError> {
    match failure(status, bytes) {
        ClientError::Api(ApiError::Refused(refusal)) if refusal != Refusal::ReferenceReused => {
            Ok(Response::Batch(Err(BatchRefusal { refusal, index: read::<ErrorBody>(bytes)?.error.index })))
        }
        error => Err(error),
    }
}

pub fn heartbeat(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::Heartbeat { expired_at: read::<accounts::HeartbeatReport>(bytes)?.expired_at })
}

pub fn funds(bytes: &[u8]) -> Result<Response, ClientError> {
    let accounts::Funds { account, complete } = read(bytes)?;
    Ok(Response::Funds { account: account.into(), complete })
}

pub fn credited(bytes: &[u8]) -> Result<Response, ClientError> {
    if read::<accounts::Funds>(bytes)?.complete { Ok(Response::Done) } else { Err(ApiError::Unavailable.into()) }
}

pub fn cashed_out(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::CashedOut(read::<cash_out::CashedOut>(bytes)?.into()))
}

pub fn cash_out_quote(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::CashOutQuote(read::<cash_out::CashOutQuote>(bytes)?.into()))
}

pub fn delay_rules(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::DelayRules(read::<markets::MarketDelayRules>(bytes)?.into()))
}

pub fn starting_prices(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::StartingPrices(read::<StartingPrices>(bytes)?.into()))
}

pub(super) fn protection(bytes: &[u8]) -> Result<Response, ClientError> {
    Ok(Response::Protection(read::<Protection>(bytes)?.into()))
}
