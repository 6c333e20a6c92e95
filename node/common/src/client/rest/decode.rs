//! Decodes the bodies of successful responses.

use stakehold_actors::{
    api::{ApiError, BookView, Details, Response},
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

use super::{ClientError, Decoded, failure, read};
use crate::protocol::json::{
    ErrorBody, accounts, all, browse, catalogue, changes, cleared, cluster, market_data, markets, orders,
    protection::Protection,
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

pub fn placed(orders::Placed { market, reference, orders }: orders::Placed) -> Decoded {
    let reports = orders.into_iter().map(|order| order.into_report(market, &reference)).collect::<Option<Vec<_>>>();
    let reports = reports.ok_or_else(|| ClientError::Protocol("An order in the answer lacks a field.".into()))?;
    Ok(Response::Placed { market, reference, reports })
}

pub fn cancelled(answer: changes::Cancelled) -> Decoded {
    Ok(Response::Cancelled { reports: all(answer.orders), funds_pending: answer.funds_pending })
}

pub fn order(order: orders::Order) -> Decoded {
    Ok(Response::Order(order.into()))
}

pub fn orders(list: orders::Orders) -> Decoded {
    Ok(Response::Orders(all(list.orders)))
}

pub fn order_detail(order: orders::Order) -> Decoded {
    Ok(Response::OrderDetail(Box::new(whole(order.into_detail())?)))
}

pub fn order_details(page: orders::Orders) -> Decoded {
    let items = whole(page.orders.into_iter().map(orders::Order::into_detail).collect())?;
    Ok(Response::OrderDetails(Paged { items, next: page.next }))
}

/// A batch's refusal has an error status over HTTP, but is part of [`Response::Batch`].
pub fn batch_refusal(status: u16, bytes: &[u8]) -> Decoded {
    match failure(status, bytes) {
        ClientError::Api(ApiError::Refused(refusal)) if refusal != Refusal::ReferenceReused => {
            Ok(Response::Batch(Err(BatchRefusal { refusal, index: read::<ErrorBody>(bytes)?.error.index })))
        }
        error => Err(error),
    }
}

pub fn account(account: accounts::Account) -> Decoded {
    Ok(Response::Account(account.into()))
}

pub fn receipt(receipt: accounts::Receipt) -> Decoded {
    Ok(Response::Wallet(receipt.into()))
}

pub fn funds(accounts::Funds { account, complete }: accounts::Funds) -> Decoded {
    Ok(Response::Funds { account: account.into(), complete })
}

pub fn credited(funds: accounts::Funds) -> Decoded {
    if funds.complete { Ok(Response::Done) } else { Err(ApiError::Unavailable.into()) }
}

pub fn protection(protection: Protection) -> Decoded {
    Ok(Response::Protection(protection.into()))
}

pub fn cleared_markets(page: cleared::ClearedMarkets) -> Decoded {
    let items = whole(page.markets.into_iter().map(cleared::ClearedMarket::into_result).collect())?;
    let next = page.next.map(|next| whole(next.parse().ok())).transpose()?;
    Ok(Response::ClearedMarkets(Paged { items, next }))
}

pub fn cleared(answer: cleared::Cleared) -> Decoded {
    let result = answer.cleared.map(|result| whole(result.into_result())).transpose()?;
    Ok(Response::Cleared(result.map(Box::new)))
}

pub fn market(market: markets::Market) -> Decoded {
    Ok(Response::Market(Box::new(market.into())))
}

pub fn market_state(market: markets::Market) -> Decoded {
    Ok(Response::MarketState(Box::new(whole(market.into_state())?)))
}

pub fn market_rows(page: markets::Markets) -> Decoded {
    let items = whole(page.markets.into_iter().map(markets::MarketSummary::into_row).collect())?;
    Ok(Response::MarketRows(Paged { items, next: page.next }))
}

pub fn delay_rules(rules: markets::MarketDelayRules) -> Decoded {
    Ok(Response::DelayRules(rules.into()))
}

pub fn event(event: catalogue::CatalogueEvent) -> Decoded {
    Ok(Response::Event(Box::new(event.into())))
}

pub fn events(page: catalogue::CatalogueEvents) -> Decoded {
    Ok(Response::Events(Paged { items: all(page.events), next: page.next }))
}

pub fn browsed(found: browse::FoundMarkets) -> Decoded {
    Ok(Response::Browsed(Box::new(whole(found.into_browsed())?)))
}

pub fn book(book: market_data::BookDepth) -> Decoded {
    let market_data::BookDepth { market, status, in_play, sequence, runners, .. } = book;
    Ok(Response::Book(BookView { market, status, in_play, sequence, runners: all(runners) }))
}

pub fn depth(book: market_data::BookDepth) -> Decoded {
    Ok(Response::Depth(Box::new(whole(book.into_view())?)))
}

pub fn trades(page: market_data::Trades) -> Decoded {
    let next = page.next.map(|next| whole(market_data::trade_key(&next).ok())).transpose()?;
    Ok(Response::Trades(TradesPage { trades: all(page.trades), next, complete: page.complete }))
}
