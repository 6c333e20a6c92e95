//! The writes of format 11: events, market flags and updates, orders with references or a market version, and journal
//! trims. Only some episodes have them, because refusals and moved starts leave fewer bets for the other rules.

use stakehold_actors::domain::{
    command::Command,
    ledger::log::SaltSecret,
    listing::{
        catalogue::{Catalogue, MarketFlags, MarketUpdate},
        events::Event,
    },
    ordering::{batch::Batch, instruction::Instruction, order_details::OrderRefs},
    past::format,
    types::Reference,
};
use stakehold_raft::CellId;

use super::Run;

impl Run {
    /// Also goes to cells in older formats, and puts events into the wrong cell.
    pub(super) fn curate(&mut self) {
        let (market, reference) = (self.market(), self.reference());
        let (cell, name) = (CellId(market.cell().unwrap()), self.count.to_string());
        let command = match self.rng.below(5) {
            0 => {
                let before = self.world.books.replica(cell).stamp().saturating_sub(self.rng.below(5_000));
                match before % 16 {
                    0 => Command::OpenLog { secret: SaltSecret([self.count as u8; 32]) },
                    _ => Command::TrimJournal { before },
                }
            }
            1 => Command::PutEvent { event: Box::new(Event::named(*self.rng.pick(&self.events), &name)), reference },
            _ => {
                let times = [None, Some(None), Some(Some(self.now - 1_000 + self.rng.below(5_000)))];
                let update = MarketUpdate {
                    name: self.rng.percent(30).then(|| name.clone()),
                    event_name: self.rng.percent(30).then(|| name.clone()),
                    runner_names: self.rng.percent(30).then(|| (self.some_runner(), name)).into_iter().collect(),
                    market_time: *self.rng.pick(&times),
                    start: *self.rng.pick(&times),
                };
                Command::UpdateMarket { market, update: Box::new(update), reference }
            }
        };
        self.call(cell, command);
    }

    pub(super) fn catalogue(&mut self) -> Box<Catalogue> {
        let [in_play, persistence, discount] = [(); 3].map(|()| !self.has_catalogue || self.rng.percent(70));
        Box::new(Catalogue {
            flags: MarketFlags { in_play, persistence, discount, ..MarketFlags::default() },
            ..Catalogue::default()
        })
    }

    /// Adds references or a market version, mostly the current one, to some instructions.
    pub(super) fn qualified(&mut self, instruction: Instruction) -> Instruction {
        let cell = self.world.books.cell(CellId(instruction.market().cell().unwrap()));
        if !self.has_catalogue || !self.rng.percent(if cell.format() < format::CATALOGUE { 2 } else { 50 }) {
            return instruction;
        }
        let current = cell.markets().market_state(instruction.market()).map_or(0, |state| state.version);
        let market_version = current.saturating_add_signed(*self.rng.pick(&[-1, 0, 0, 0, 0, 0, 0, 1]));
        match instruction {
            Instruction::Place(order) => {
                let [order_ref, strategy_ref] = [(); 2]
                    .map(|()| self.rng.pick(&[None, Some("a"), Some("b")]).map(|text| Reference::new(text).unwrap()));
                let refs = OrderRefs { order_ref, strategy_ref };
                Instruction::place(order, refs, self.rng.percent(50).then_some(market_version))
            }
            Instruction::Replace(replacement) => Instruction::ReplaceWith { replacement, market_version },
            Instruction::Batch(batch) => {
                Instruction::Batch(Box::new(Batch { market_version: Some(market_version), ..*batch }))
            }
            Instruction::ReplaceAt(mut indexed) => {
                indexed.market_version = Some(market_version);
                Instruction::ReplaceAt(indexed)
            }
            Instruction::CashOut(mut call) => {
                call.market_version = Some(market_version);
                Instruction::CashOut(call)
            }
            Instruction::PlaceWith(_) | Instruction::ReplaceWith { .. } => instruction,
        }
    }
}
