//! The margin that an account needs: its exposure, or its [reserve](crate::domain::trading::reserve) in a covered market.

use serde::{Deserialize, Serialize};

use super::{Market, orders::Account};
use crate::domain::{
    listing::options::NonRunners,
    trading::{
        lines,
        position::{Outcomes, Position, Positions, cost},
        reserve::{Removals, Stakes},
    },
    types::{Minor, Side},
};

/// The properties of a market that turn positions into a margin.
#[derive(Clone, Copy, Debug)]
pub(super) struct MarginRule {
    outcomes: Outcomes,
    has_lines: bool,
    covered: bool,
    removals: Removals,
}

/// An order's unmatched size changes from `before` to `after`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Resize {
    pub runner: u16,
    pub side: Side,
    pub price: u32,
    pub before: Minor,
    pub after: Minor,
    /// The order may be matched at the starting price.
    pub on_close: bool,
}

impl Resize {
    fn apply_to(self, stakes: &mut Stakes, removals: Removals) {
        let Self { runner, side, price, before, after, on_close } = self;
        if on_close && side == Side::Lay {
            stakes.add_unpriced_lay(runner, price, after - before, removals);
        } else {
            stakes.add_unmatched(runner, side, price, after - before, removals);
        }
    }
}

impl MarginRule {
    pub fn margin(self, positions: &Positions, stakes: &Stakes) -> Minor {
        if self.has_lines {
            return lines::exposure(positions);
        }
        self.outcomes.exposure(positions.iter().map(|(runner, position)| self.counted(stakes, runner, position)))
    }

    /// The margin after these changes, which are all on `runner`. `None` is an account without orders.
    pub fn margin_after(self, account: Option<&Account>, runner: u16, changes: &[Resize]) -> Minor {
        let empty = (Positions::default(), Stakes::default());
        let (positions, stakes) = account.map_or((&empty.0, &empty.1), |account| (&account.positions, &account.stakes));
        // An unmatched back does not change the stakes.
        let has_lays = changes.iter().any(|change| change.side == Side::Lay);
        let (mut position, mut changed) =
            (positions.get(runner), if has_lays { stakes.on_runner(runner) } else { Stakes::default() });
        for change in changes {
            self.resize(&mut position, &mut changed, *change);
        }
        if self.has_lines {
            let mut positions = positions.clone();
            *positions.get_mut(runner) = position;
            return lines::exposure(&positions);
        }
        let others = positions.iter().filter(|&(other, _)| other != runner);
        let others = others.map(|(other, position)| self.counted(stakes, other, position));
        self.outcomes.exposure(others.chain([self.counted(if has_lays { &changed } else { stakes }, runner, position)]))
    }

    pub fn resize(self, position: &mut Position, stakes: &mut Stakes, change: Resize) {
        let Resize { side, price, before, after, .. } = change;
        position.reopen(side, cost(side, before, price), cost(side, after, price));
        if self.covered {
            change.apply_to(stakes, self.removals);
        }
    }

    fn counted(self, stakes: &Stakes, runner: u16, position: Position) -> Position {
        if self.covered { stakes.worst_case(runner, position) } else { position }
    }
}

impl Market {
    pub fn non_runners(&self) -> NonRunners {
        self.non_runners
    }

    /// Sets the policy of a market that is new or was just deserialised.
    pub(crate) fn set_non_runners(&mut self, non_runners: NonRunners) {
        self.non_runners = non_runners;
        self.rebuild_stakes();
    }

    pub(super) fn is_covered(&self) -> bool {
        self.non_runners == NonRunners::Covered
    }

    pub(super) fn margin_rule(&self) -> MarginRule {
        let covered = self.is_covered();
        let outcomes = Outcomes {
            live: usize::from(self.live),
            winners: usize::from(self.definition.winners),
            // A reserve cannot count on a listed runner to win: that runner may be removed.
            complete: self.definition.complete && !covered,
        };
        MarginRule { outcomes, has_lines: self.definition.has_lines(), covered, removals: self.removals_left() }
    }

    /// The profit in the worst result, whatever the policy for non-runners.
    pub(super) fn least_profit(&self, positions: &Positions) -> Minor {
        if self.definition.has_lines() {
            return lines::least_profit(&self.definition, positions);
        }
        let (winners, complete) = (usize::from(self.definition.winners), self.definition.complete);
        let positions = positions.iter().map(|(_, position)| position);
        Outcomes { live: usize::from(self.live), winners, complete }.worst_case(positions)
    }

    pub(super) fn removals_left(&self) -> Removals {
        self.scales_reserve.then(|| self.live.saturating_sub(1))
    }

    pub(super) fn exposure_of(&self, account: &Account) -> Minor {
        self.margin_rule().margin(&account.positions, &account.stakes).max(self.delays.floor(account.id))
    }

    /// Derives every account's stakes from the fills, and the unmatched and delayed orders.
    pub(super) fn rebuild_stakes(&mut self) {
        if !self.is_covered() {
            return;
        }
        for account in self.accounts.iter_mut() {
            account.stakes = Stakes::default();
        }
        let removals = self.removals_left();
        let unmatched = self.orders.iter().map(|order| (order.account, order.resize(Minor::ZERO, order.remaining())));
        for (account, resize) in unmatched.chain(self.delays.claims()) {
            resize.apply_to(&mut self.accounts.at_mut(account as usize).stakes, removals);
        }
        let fills = self.runners.iter().zip(0..).flat_map(|(runner, number)| {
            runner.fills.iter().zip(0..).map(move |(fill, position)| (fill, (number, position)))
        });
        for (fill, _) in fills.filter(|(_, id)| !self.restatements.is_void(*id)) {
            for order in [fill.back, fill.lay].map(|number| &self.orders[number.0 as usize]) {
                let stakes = &mut self.accounts.at_mut(order.account as usize).stakes;
                stakes.add_fill(order.runner, order.side, fill.price, fill.stake, removals);
            }
        }
    }
}
