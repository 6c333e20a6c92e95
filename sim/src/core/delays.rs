//! The workload of firm delays: markets that have one turn in-play, and their delay and rules change.
//! Long jobs take early steps, which need the same format.

use stakehold_actors::domain::{command::Command, ordering::delay::DelayRules, past::format};
use stakehold_raft::CellId;

use super::{Episode, Failure, Run, START, Watch};

/// One seed in this many has another episode, with firm delays.
const DELAY_EPISODES: u64 = 9;

/// Runs the seed's episode with firm delays, if it has one, and adds it to `first`.
pub(super) fn episode(seed: u64, steps: u64, watch: Watch, mut first: Episode) -> Result<Episode, Failure> {
    if seed.is_multiple_of(DELAY_EPISODES) {
        let mut run = Run { has_delays: true, has_products: true, has_catalogue: true, ..Run::new(seed, watch) };
        run.raises = run.world.books.cells.all().map(|cell| (START, cell, format::NEWEST)).collect();
        first.add(run.run(seed, steps)?);
    }
    Ok(first)
}

impl Run {
    pub(super) fn change_delays(&mut self) {
        let market = self.open_market();
        let command = match self.rng.below(200) {
            0..4 => Command::TurnInPlay { market, bet_delay_s: *self.rng.pick(&[0, 1, 1, 1, 1, 2]) },
            4 => {
                let rules = DelayRules { firm: self.rng.percent(90), fill_or_kill: self.rng.percent(70) };
                Command::SetDelayRules { market, rules }
            }
            5..40 => Command::Step,
            _ => return,
        };
        self.propose(CellId(market.cell().unwrap_or_default()), command);
    }
}
