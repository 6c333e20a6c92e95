//! Episodes in which results rest, and matches meet corrections and tickets.

use stakehold_actors::domain::{
    command::{AdminCommand, Command},
    past::format,
    types::{Actor, Reference},
};
use stakehold_raft::CellId;

use super::{Episode, Failure, PLAIN_EPISODES, Run, START, Watch, approvals::by};

/// One seed in this many also has such an episode after its others.
const RESULT_EPISODES: u64 = 7;

/// Runs the seed's episode with resting results, if it has one, and adds it to `first`.
pub(super) fn episode(seed: u64, steps: u64, watch: Watch, mut first: Episode) -> Result<Episode, Failure> {
    if seed <= PLAIN_EPISODES || !seed.is_multiple_of(RESULT_EPISODES) {
        return Ok(first);
    }
    let (has_tickets, has_matches, has_delays) =
        (seed.is_multiple_of(2), !seed.is_multiple_of(3), seed.is_multiple_of(5));
    let plain =
        Run { is_odd: false, has_catalogue: false, has_rests: true, has_corrections: true, ..Run::new(seed, watch) };
    let mut run =
        Run { has_lines: has_matches, has_matches, has_products: !has_tickets, has_tickets, has_delays, ..plain };
    // Those that are raised late have markets, debts and holds to migrate.
    let raises = |cell| [(START, cell, format::CORRECTIONS), (START + seed % 4 * 4_000, cell, format::RESULTS_REST)];
    run.raises.extend(run.world.books.cells.all().flat_map(raises));
    first.add(run.run(seed, steps)?);
    Ok(first)
}

impl Run {
    /// The command with a rest, in most cases.
    pub(super) fn resting(&mut self, cell: CellId, command: Command) -> Command {
        if !self.has_rests || self.world.books.cell(cell).format() < format::RESULTS_REST || self.rng.percent(20) {
            return command;
        }
        Command::Resting { rest_s: *self.rng.pick(&[0, 1, 2, 4]), command: Box::new(command) }
    }

    /// Gives, repeats, replaces and confirms results.
    pub(super) fn rest_results(&mut self) {
        let dice = self.rng.below(1_000);
        if dice >= 12 || self.markets.is_empty() {
            return;
        }
        let market = *self.rng.pick(&self.markets);
        let cell = CellId(market.cell().expect("it was created"));
        let (pending, view) =
            (self.world.books.cell(cell).pending_result(market), self.world.books.cell(cell).market_view(market));
        let Some(view) = view.filter(|_| pending.is_some() || dice < 3) else { return };
        // Its own kind of reference, since only the reference exchange follows these.
        let reference = Reference::new(&format!("rest-{}", self.rng.draw())).expect("visible ASCII");
        let command = match (dice % 4, pending) {
            (0, Some(pending)) => Command::Settle { market, result: pending.result, reference },
            (1, Some(_)) => Command::Resettle { market, result: self.result(&view), reference },
            (2, Some(_)) => {
                self.count("result confirmed");
                return drop(
                    self.call(cell, by(Actor::Operator, Command::Admin(AdminCommand::ConfirmResult { market }.into()))),
                );
            }
            _ => Command::Settle { market, result: self.result(&view), reference },
        };
        let resting @ Command::Resting { .. } = self.resting(cell, command) else { return };
        self.call(cell, resting);
        if self.world.books.cell(cell).pending_result(market).is_some() {
            self.count("result rested");
        }
    }
}
