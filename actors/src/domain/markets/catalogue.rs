//! Searches of events and markets.

use super::Markets;
use crate::domain::{
    containers::paging::{Paged, SCAN_MAX, above},
    listing::{
        catalogue::{MarketRow, MarketState},
        events::Event,
        filters::{EventFilter, MarketFilter},
    },
    market::Market,
    matches::EVENT_MARKETS_MAX,
    types::{EventId, MarketId, Refusal},
};

impl Markets {
    pub fn market_state(&self, market: MarketId) -> Option<MarketState> {
        self.get(market).map(Market::state)
    }

    /// The event's record, or defaults if it exists only through its markets.
    pub fn event(&self, event: EventId) -> Option<Event> {
        self.events.get(&event).cloned().or_else(|| {
            let first = self.get(*self.by_event.get(&event)?.first()?)?;
            Some(Event::named(event, &first.definition().event_name))
        })
    }

    /// A page of this cell's events, by ascending id.
    pub fn find_events(&self, filter: &EventFilter, after: Option<EventId>, limit: u32) -> Paged<Event, EventId> {
        let ids = self.by_event.range(above(after)).map(|(id, _)| *id);
        Paged::scan(ids, limit, |id| self.event(id).filter(|event| filter.matches(event)))
    }

    /// A page of this cell's markets, by ascending id.
    pub fn find_markets(
        &self,
        filter: &MarketFilter,
        after: Option<MarketId>,
        limit: u32,
    ) -> Paged<MarketRow, MarketId> {
        let select = |id| {
            let market = self.get(id)?;
            Some(market.row(self.event(market.definition().event)?)).filter(|row| filter.matches(row))
        };
        if !filter.events.is_empty() {
            Paged::scan(self.markets_of(&filter.events, after).into_iter(), limit, select)
        } else if filter.include_final {
            Paged::scan(self.ids_after(after), limit, select)
        } else {
            Paged::scan(self.live_after(after), limit, select)
        }
    }

    /// The events' markets above `after`, ascending, as far as one scan can reach.
    fn markets_of(&self, events: &[EventId], after: Option<MarketId>) -> Vec<MarketId> {
        let mut ids = Vec::new();
        for markets in events.iter().filter_map(|event| self.by_event.get(event)) {
            ids.extend(markets[markets.partition_point(|id| Some(*id) <= after)..].iter().take(SCAN_MAX + 1));
        }
        ids.sort();
        ids.dedup();
        ids
    }

    pub(crate) fn markets_in(&self, event: EventId) -> Result<&[MarketId], Refusal> {
        let markets = self.by_event.get(&event).ok_or(Refusal::UnknownEvent)?;
        if markets.len() > EVENT_MARKETS_MAX { Err(Refusal::EventTooLarge) } else { Ok(markets) }
    }

    /// Those of the named markets, or of all, in which no customer has placed an order yet.
    pub(crate) fn without_orders(&self, event: EventId, named: &[MarketId]) -> Result<Vec<MarketId>, Refusal> {
        let all = self.markets_in(event)?;
        if named.iter().any(|id| !all.contains(id)) {
            return Err(Refusal::UnknownMarket);
        }
        let chosen = all.iter().copied().filter(|id| named.is_empty() || named.contains(id));
        let unused = Vec::from_iter(chosen.filter(|id| self.get(*id).is_some_and(Market::is_unused)));
        if unused.is_empty() { Err(Refusal::HasOrders) } else { Ok(unused) }
    }
}
