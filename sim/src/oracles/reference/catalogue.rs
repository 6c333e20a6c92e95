//! The reference's events, market updates and market versions. For the limits on text and times it relies on the
//! exchange's own validators.

use stakehold_actors::domain::{
    command::Verdict,
    listing::{catalogue::MarketUpdate, events::Event},
    ordering::instruction::Instruction,
    types::{MarketId, MarketStatus, Refusal},
};
use stakehold_raft::ids::kind;

use super::{
    batch::{ORDERS_MAX, further_keys},
    cell::{CATALOGUE, Cell, Due, KNOWN_OUTCOMES, Told},
    market::Market,
};

impl Cell {
    pub(super) fn put_event(&mut self, event: &Event) -> Result<Verdict, Refusal> {
        if event.validate().is_err() || self.cells.cell_of(kind::EVENT, event.event.0) != self.id {
            return Err(Refusal::InvalidDefinition);
        }
        self.event_records.insert(event.event, event.clone());
        Ok(Verdict::Done)
    }

    pub(super) fn update_market(&mut self, id: MarketId, update: &MarketUpdate) -> Result<Verdict, Refusal> {
        update.validate().map_err(|_| Refusal::InvalidDefinition)?;
        let Market { status, definition, catalogue, .. } = self.market(id)?;
        if *status == MarketStatus::Closed {
            return Err(Refusal::MarketClosed);
        }
        let mut new = definition.clone();
        for (id, name) in &update.runner_names {
            new.runners.iter_mut().find(|runner| runner.id == *id).ok_or(Refusal::InvalidRunner)?.name.clone_from(name);
        }
        new.name = update.name.clone().unwrap_or(new.name);
        new.event_name = update.event_name.clone().unwrap_or(new.event_name);
        new.start = update.start.unwrap_or(new.start);
        let time = update.market_time.unwrap_or(catalogue.market_time);
        if (&new, time) != (definition, catalogue.market_time) {
            (*definition, catalogue.market_time) = (new, time);
            self.redefine(id);
        }
        if let Some(start) = update.start {
            let is_past = start.is_some_and(|start| start <= self.stamp);
            self.market(id)?.missed_start &= is_past || start.is_none() && self.format >= KNOWN_OUTCOMES;
            if is_past && self.due.iter().any(|(_, due)| *due == Due::Start(id)) {
                self.start(id);
            }
            self.due.retain(|(_, due)| *due != Due::Start(id));
            self.due.extend(start.filter(|start| *start > self.stamp).map(|start| (start, Due::Start(id))));
        }
        Ok(Verdict::Done)
    }

    pub(super) fn redefine(&mut self, id: MarketId) {
        if let Some(market) = self.markets.get_mut(&id).filter(|_| self.format >= CATALOGUE) {
            market.market_version += 1;
            self.told.push(Told::Redefined(id, market.market_version));
        }
    }

    /// Why an instruction's references or market version rule it out, if they do.
    pub(super) fn unmet_terms(&self, market: &Market, instruction: &Instruction) -> Option<Refusal> {
        let version = match instruction {
            Instruction::Place(_) | Instruction::Replace(_) => None,
            _ if self.format < CATALOGUE => return Some(Refusal::WrongState),
            Instruction::PlaceWith(placement) if placement.refs.validate().is_err() => {
                return Some(Refusal::InvalidDefinition);
            }
            Instruction::PlaceWith(placement) => placement.market_version,
            Instruction::ReplaceWith { market_version, .. } => Some(*market_version),
            Instruction::Batch(batch)
                if !(1..=ORDERS_MAX).contains(&batch.orders.len())
                    || batch.orders.iter().any(|order| order.refs.validate().is_err()) =>
            {
                return Some(Refusal::InvalidDefinition);
            }
            Instruction::Batch(batch) => batch.market_version,
            Instruction::ReplaceAt(indexed) => indexed.market_version,
            Instruction::CashOut(call) if !(1..=10_000).contains(&call.share_bp) => {
                return Some(Refusal::InvalidAmount);
            }
            Instruction::CashOut(call) => call.market_version,
        };
        if version.is_some_and(|version| version != market.market_version) {
            return Some(Refusal::MarketChanged);
        }
        self.taken_key(market, further_keys(instruction))
    }
}
