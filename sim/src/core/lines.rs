//! Episodes whose markets are handicaps and goal lines, with batches, cash-outs, tickets or firm delays.

use stakehold_actors::domain::{
    past::format,
    trading::lines::{Handicap, LineKind},
    types::{MarketDefinition, MarketResult, RunnerDefinition, Score},
};

use super::{Episode, Failure, PLAIN_EPISODES, Run, START, Watch};

/// One seed in this many also has two such episodes after its others, one of them with [matches](super::matches).
const LINE_EPISODES: u64 = 11;

/// Runs the seed's episodes with lines, if it has any, and adds them to `first`.
pub(super) fn episode(seed: u64, steps: u64, watch: Watch, mut first: Episode) -> Result<Episode, Failure> {
    if seed <= PLAIN_EPISODES || !seed.is_multiple_of(LINE_EPISODES) {
        return Ok(first);
    }
    let (has_tickets, has_delays) = (seed.is_multiple_of(2), seed.is_multiple_of(3));
    for has_matches in [false, true] {
        // The reference knows only small lines, and a match's runners by their names.
        let plain = Run { is_odd: false, has_catalogue: false, ..Run::new(seed, watch) };
        let mut run =
            Run { has_lines: true, has_matches, has_products: !has_tickets, has_tickets, has_delays, ..plain };
        // Until then, older cells refuse the markets.
        run.raises.extend(run.world.books.cells.all().map(|cell| (START + 500, cell, format::LINES)));
        first.add(run.run(seed, steps)?);
    }
    Ok(first)
}

impl Run {
    /// Two lines, and now and then a fault.
    pub(super) fn with_lines(&mut self, definition: MarketDefinition) -> MarketDefinition {
        let (kind, first) = match self.rng.percent(60) {
            true => (LineKind::Handicap, self.rng.between(-6, 4)),
            false => (LineKind::Goals, self.rng.between(1, 12)),
        };
        let selections = [1, 2].map(|nth| RunnerDefinition { id: self.runner_id(nth), name: nth.to_string() });
        let lines = [first, first + self.rng.between(-2, 6)].map(Handicap::from_quarters);
        let mut runners = kind.runners(&selections, lines.into_iter().flatten()).expect("small numbers");
        match self.rng.below(40) {
            0 => runners.swap(1, 3),
            1 => runners.swap(2, 3),
            2 => runners.truncate(3),
            _ => {}
        }
        MarketDefinition { runners, winners: 0, complete: self.rng.percent(97), ..definition }
    }

    /// A score, or the fractions of one, which may be spoilt.
    pub(super) fn score(&mut self, definition: &MarketDefinition) -> MarketResult {
        let score = Score { home: self.rng.below(3) as u16, away: self.rng.below(3) as u16 };
        if !definition.has_lines() || self.rng.percent(80) {
            return MarketResult::Score(score);
        }
        let listed = definition.line_results(score).filter_map(|(runner, result)| Some((runner, result.fraction()?)));
        let mut fractions: Vec<_> = listed.filter(|_| self.rng.percent(90)).collect();
        fractions.reverse();
        MarketResult::Fractions(fractions)
    }
}
