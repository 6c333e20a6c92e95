//! Reads the start times of markets from all cells.

use std::{collections::BTreeMap, ops::Range};

use stakehold_actors::{
    api::{ApiError, Call, Principal, Request, Response},
    domain::{
        containers::paging::ROWS_MAX,
        listing::{catalogue::MarketRow, filters::MarketFilter},
        reads::market_data::TimeRange,
        types::MarketStatus,
    },
};

use super::{records::Event, store::Store};
use crate::forecast::minute_of;

/// Pages of one scan. Each has up to [`ROWS_MAX`] markets.
const PAGES_MAX: usize = 50;

/// The events with a market time within `times_ms`, by start. An event whose markets start in different minutes, such
/// as a race meeting, appears once for each. The flag tells whether the scan reached the last market.
pub async fn events(store: &Store, times_ms: Range<u64>) -> Result<(Vec<Event>, bool), ApiError> {
    let exchange = &store.kernel.exchange;
    let market_time = TimeRange { from: Some(times_ms.start), to: Some(times_ms.end) };
    let filter = Box::new(MarketFilter { market_time, ..MarketFilter::default() });
    let (mut events, mut after) = (BTreeMap::new(), None);
    for _ in 0..PAGES_MAX {
        let request = Request::FindMarkets { filter: filter.clone(), after, limit: ROWS_MAX };
        let call =
            Call { principal: Principal::Operator, request_id: 0, good_until: exchange.usual_deadline(), request };
        let (Response::MarketRows(page), _) = exchange.call(call, "").await? else { return Err(ApiError::Unavailable) };
        for event in page.items.into_iter().filter_map(|row| event(row, store.clock.now_ms())) {
            events.entry((minute_of(event.start_ms), event.event)).or_insert(event);
        }
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    Ok((events.into_values().collect(), after.is_none()))
}

/// `None` for a market that was closed before its start.
fn event(MarketRow { summary, event, market_time, settled_at, .. }: MarketRow, now_ms: u64) -> Option<Event> {
    let start_ms = market_time?;
    let is_called_off = summary.status == MarketStatus::Closed && settled_at.unwrap_or(now_ms) < start_ms;
    let kind = event.sport.map(|sport| sport.id);
    (!is_called_off).then_some(Event { start_ms, event: event.event.0, name: event.name, kind })
}
