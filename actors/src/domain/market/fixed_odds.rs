//! What the [sportsbook](crate::domain::sportsbook) reads of a market.

use super::Market;
use crate::domain::{
    reads::outcome::{Outcome, Race},
    trading::{deductions::deduction, ladder::Tick, lines::LineResult},
    types::{MarketStatus, Minor, Refusal, RunnerId, Side},
};

impl Market {
    /// The last tick that a taker would meet in matching `stake`, or `None` if the book offers less.
    pub(crate) fn worst_tick(&self, runner: RunnerId, taker: Side, stake: Minor) -> Option<Tick> {
        let book = &self.runners[usize::from(self.runner_number(runner)?)].book;
        let mut offered = Minor::ZERO;
        book.levels_against(taker, Tick::any_price(taker)).find_map(|(_, tick, size)| {
            offered += size;
            (offered >= stake).then_some(tick)
        })
    }

    pub(crate) fn require_runner(&self, runner: RunnerId) -> Result<(), Refusal> {
        self.live_runner(runner).map(drop)
    }

    pub(crate) fn live_runners(&self) -> impl Iterator<Item = RunnerId> {
        self.runners.iter().filter(|runner| runner.is_live()).map(|runner| runner.id)
    }

    /// The epoch of an open market, or the one that it will have if it opens next.
    pub(crate) fn trading_epoch(&self) -> u64 {
        self.epoch + u64::from(self.status != MarketStatus::Open)
    }

    pub(crate) fn race(&self) -> Race {
        Race { factors: self.factors.clone(), order: self.finishing_order.clone() }
    }

    pub(crate) fn outcome(&self) -> Outcome {
        let removals = self.runners.iter().filter_map(|runner| Some((runner.id, runner.removed?)));
        // For a ticket, a push is like a non-runner without a deduction.
        let results = self.runners.iter().zip(self.line_results().unwrap_or_default());
        let pushed = results.filter(|(_, result)| *result == LineResult::Push).map(|(runner, _)| runner.id);
        Outcome {
            removed: removals.clone().map(|(id, _)| id).chain(pushed).collect(),
            deducted: removals.map(|(_, factor)| u32::from(deduction(factor))).sum(),
            result: self.settlement.result.clone(),
            is_final: self.settlement.finalised,
        }
    }
}
