//! What the [sportsbook](crate::domain::sportsbook) reads of a market.

use super::Market;
use crate::domain::{
    sportsbook::{Outcome, deduction},
    trading::ladder::Tick,
    types::{Minor, Refusal, RunnerId, Side},
};

impl Market {
    /// The last tick that a taker would meet in matching `stake`, or `None` if the book offers less.
    pub(in crate::domain) fn worst_tick(&self, runner: RunnerId, taker: Side, stake: Minor) -> Option<Tick> {
        let book = &self.runners[usize::from(self.runner_number(runner)?)].book;
        let mut offered = Minor::ZERO;
        book.levels_against(taker, Tick::any_price(taker)).find_map(|(_, tick, size)| {
            offered += size;
            (offered >= stake).then_some(tick)
        })
    }

    pub(in crate::domain) fn require_runner(&self, runner: RunnerId) -> Result<(), Refusal> {
        self.live_runner(runner).map(drop)
    }

    pub(in crate::domain) fn outcome(&self) -> Outcome {
        let removals = self.runners.iter().filter_map(|runner| Some((runner.id, runner.removed?)));
        Outcome {
            removed: removals.clone().map(|(id, _)| id).collect(),
            deducted: removals.map(|(_, factor)| u32::from(deduction(factor))).sum(),
            result: self.settlement.result.clone(),
            is_final: self.settlement.finalised,
        }
    }
}
