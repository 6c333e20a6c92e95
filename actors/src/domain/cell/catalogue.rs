//! Writes and searches of events and of markets' catalogue entries.

use std::sync::Arc;

use stakehold_raft::{ids::kind, machine::Stamp};

use super::{Cell, apply_context::ApplyContext, archive::ArchiveState, lifecycle::Call};
use crate::domain::{
    command::Verdict,
    containers::paging::{Paged, SCAN_MAX, above},
    deadlines::Deadline,
    listing::{
        catalogue::{MarketRow, MarketState, MarketUpdate},
        events::Event,
        filters::{EventFilter, MarketFilter},
    },
    market::Market,
    records::Record,
    retries::references::Stored,
    types::{EventId, MarketId, Reference, Refusal, content::content},
};

impl Cell {
    pub fn market_state(&self, market: MarketId) -> Option<MarketState> {
        self.market(market).map(Market::state)
    }

    /// The event's record, or defaults if it exists only through its markets.
    pub fn event(&self, event: EventId) -> Option<Event> {
        self.events.get(&event).cloned().or_else(|| {
            let first = self.market(*self.head.events.get(&event)?.first()?)?;
            Some(Event::named(event, &first.definition().event_name))
        })
    }

    /// A page of this cell's events, by ascending id.
    pub fn find_events(&self, filter: &EventFilter, after: Option<EventId>, limit: u32) -> Paged<Event, EventId> {
        let ids = self.head.events.range(above(after)).map(|(id, _)| *id);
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
            let market = self.market(id)?;
            Some(market.row(self.event(market.definition().event)?)).filter(|row| filter.matches(row))
        };
        if !filter.events.is_empty() {
            Paged::scan(self.markets_of(&filter.events, after).into_iter(), limit, select)
        } else if filter.include_final {
            Paged::scan(self.markets.ids_after(after), limit, select)
        } else {
            Paged::scan(self.markets.live_after(after), limit, select)
        }
    }

    /// The events' markets above `after`, ascending, as far as one scan can reach.
    fn markets_of(&self, events: &[EventId], after: Option<MarketId>) -> Vec<MarketId> {
        let mut ids = Vec::new();
        for markets in events.iter().filter_map(|event| self.head.events.get(event)) {
            ids.extend(markets[markets.partition_point(|id| Some(*id) <= after)..].iter().take(SCAN_MAX + 1));
        }
        ids.sort();
        ids.dedup();
        ids
    }

    pub(crate) fn has_catalogue(&self) -> bool {
        self.rules.catalogue
    }

    pub(super) fn require_catalogue(&self) -> Result<(), Refusal> {
        if self.has_catalogue() { Ok(()) } else { Err(Refusal::WrongState) }
    }

    /// Migrates the markets to [`catalogue`](crate::domain::rules::Rules::catalogue).
    pub(super) fn extend_markets(&mut self, now: Stamp) {
        for slot in self.markets.iter_mut() {
            let at = if let ArchiveState::Settled(at) = slot.archive { at } else { now };
            Arc::make_mut(&mut slot.market).backfill_details(at);
        }
    }

    pub(super) fn put_event(
        &mut self,
        now: Stamp,
        event: Box<Event>,
        reference: &Reference,
    ) -> Result<Verdict, Refusal> {
        self.require_catalogue()?;
        self.operator_call(reference, content(&Call::PutEvent(&event)), |cell| {
            if event.validate().is_err() || cell.head.cells.cell_of(kind::EVENT, event.event.0) != cell.head.id {
                return Err(Refusal::InvalidDefinition);
            }
            cell.store_event(now, event);
            Ok(Stored::Done)
        })
    }

    pub(super) fn store_event(&mut self, now: Stamp, event: Box<Event>) {
        self.head.events.entry(event.event).or_default();
        if self.events.insert(event.event, Event::clone(&event)).as_ref() != Some(&event) {
            self.record(now, &Record::Event(event));
        }
    }

    pub(super) fn update_market(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        id: MarketId,
        update: MarketUpdate,
        reference: &Reference,
    ) -> Result<Verdict, Refusal> {
        self.require_catalogue()?;
        self.operator_call(reference, content(&Call::Update(id, &update)), |cell| {
            cell.require_own_names(id, &update)?;
            cell.apply_update(ctx, id, update).map(|()| Stored::Done)
        })
    }

    /// A score settles a ruled market by the runners' places, so other names would change what a bet means.
    pub(super) fn require_own_names(&self, id: MarketId, update: &MarketUpdate) -> Result<(), Refusal> {
        let ruled = self.market(id).filter(|market| self.rules.bounded_acts && self.scored(market).is_some());
        if ruled.is_some_and(|market| market.is_renamed_by(update)) { Err(Refusal::NamedByRule) } else { Ok(()) }
    }

    pub(super) fn apply_update(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        id: MarketId,
        update: MarketUpdate,
    ) -> Result<(), Refusal> {
        update.validate().map_err(|_| Refusal::InvalidDefinition)?;
        let old_start = self.market(id).and_then(|market| market.definition().start);
        let new_start = update.start.unwrap_or(old_start);
        self.transition(ctx, id, |market, changes| market.update(update, changes))?;
        if let Some(start) = old_start {
            self.head.deadlines.clear(start, Deadline::Start(id));
        }
        if new_start.map_or(!self.rules.known_outcomes, |start| start > ctx.stamp) {
            self.set_missed_start(id, false);
        }
        if let Some(start) = new_start.filter(|start| *start > ctx.stamp) {
            self.head.deadlines.set(start, Deadline::Start(id));
        } else if new_start.is_some() && old_start.is_some_and(|start| start > ctx.stamp) {
            // The event has begun early. Dropping the deadline would leave the market open throughout.
            self.start(ctx, id);
        }
        Ok(())
    }
}
