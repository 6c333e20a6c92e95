//! What the prices in a match's markets pay by each score that can still come. The leader
//! [tests](crate::shell::prices) that table for a sure profit, because the test is too slow for `apply` and needs floats.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::domain::{
    matches::{Rule, Scoreboard},
    trading::lines::Parts,
    types::{MarketDefinition, MarketId, MarketResult, RunnerId, Score},
};

/// The further goals of one team that are tried one by one. Leaving out scores can only make a profit look sure.
const GOALS: std::ops::RangeInclusive<u16> = 5..=16;
/// More goals than any line.
const ROUT: u16 = 2_100;

/// The outcome of testing a [`PriceSheet`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PriceTest {
    /// That of the sheet.
    pub state: u64,
    /// The markets whose prices must end.
    pub conflicts: Vec<MarketId>,
}

/// The prices that a match would have after a command.
#[derive(Clone, Debug)]
pub struct PriceSheet {
    /// A hash of the score and all prices.
    pub state: u64,
    pub(crate) board: Scoreboard,
    /// Those with new prices first.
    pub(crate) markets: Vec<Priced>,
}

#[derive(Clone, Debug)]
pub(crate) struct Priced {
    pub id: MarketId,
    pub rule: Rule,
    pub definition: MarketDefinition,
    pub prices: Vec<(RunnerId, u32)>,
}

impl PriceSheet {
    /// For each market and each score, what a stake of 200 gains at each of its prices.
    pub fn gains(&self) -> Vec<(MarketId, Vec<Vec<i32>>)> {
        let ends = self.ends();
        let table = |market: &Priced| (market.id, ends.iter().map(|board| market.gains(*board)).collect());
        self.markets.iter().map(table).collect()
    }

    fn ends(&self) -> Vec<Scoreboard> {
        let live = self.board.live.unwrap_or_default();
        let lines =
            self.markets.iter().flat_map(|market| &market.rule.lines).map(|line| line.quarters().unsigned_abs() / 4);
        let reach = (lines.max().unwrap_or(0) as u16 + 2).saturating_add(live.home.abs_diff(live.away));
        let goals = |now: u16| {
            (0..=reach.clamp(*GOALS.start(), *GOALS.end())).chain([ROUT]).map(move |more| now.saturating_add(more))
        };
        let has_halves =
            self.board.half_time.is_none() && self.markets.iter().any(|market| market.rule.needs_half_time());
        let ends = goals(live.home).flat_map(|home| goals(live.away).map(move |away| Score { home, away }));
        let boards = |end: Score| {
            // The best half for either team, and a draw if there can be one.
            let level = live.home.max(live.away);
            let halves = [(end.home, live.away), (live.home, end.away), (level.min(end.home), level.min(end.away))];
            let halves =
                halves.map(|(home, away)| if has_halves { Some(Score { home, away }) } else { self.board.half_time });
            BTreeSet::from(halves).into_iter().map(move |half_time| Scoreboard {
                live: Some(end),
                half_time,
                full_time: Some(end),
            })
        };
        ends.flat_map(boards).collect()
    }
}

impl Priced {
    fn gains(&self, board: Scoreboard) -> Vec<i32> {
        let fractions = match self.rule.result(board, &self.definition) {
            Some(MarketResult::Fractions(fractions)) => BTreeMap::from_iter(fractions),
            _ => BTreeMap::new(),
        };
        let gain = |&(runner, price): &(RunnerId, u32)| {
            let Parts { won, lost, of } = Parts::of(runner, *fractions.get(&runner)?);
            Some(2 * ((won * (price - 100)) as i32 - 100 * lost as i32) / of as i32)
        };
        self.prices.iter().map(|priced| gain(priced).unwrap_or(0)).collect()
    }
}
