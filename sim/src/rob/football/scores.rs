//! The scores with which a match can end, their chances, and what each makes of every bet.

use std::{cmp::Ordering, collections::BTreeMap, sync::LazyLock};

use stakehold_actors::domain::{
    matches::{MatchAction, Scoreboard},
    types::{MarketId, MarketResult, RunnerId, Score},
};

use super::fixture::{call, opened};

/// Further goals of one team. More would give no market a new result.
const GOALS_MAX: u16 = 4;
/// The most that a team has scored when bets are offered.
const SCORED_MAX: u16 = 2;

type Results = BTreeMap<MarketId, MarketResult>;

/// Each market's result, by who led at half time and by the final score. The core's reference exchange checks these, so
/// they are read from a cell.
static RESULTS: LazyLock<BTreeMap<(Ordering, Score), Results>> = LazyLock::new(|| {
    let (fresh, markets) = opened(0);
    let lives = [(0, 0), (SCORED_MAX, 0), (0, SCORED_MAX), (SCORED_MAX, SCORED_MAX)];
    let results = |end: End| {
        let (mut exchange, report) = (fresh.clone(), end.report());
        let reference = exchange.reference();
        exchange.must(call(MatchAction::Score { report, reference }));
        let result = |id: &MarketId| Some((*id, exchange.cell.market_view(*id)?.result?));
        (end.key(), markets.iter().map(result).collect::<Option<_>>().expect("the score settles every market"))
    };
    let finals = lives.into_iter().flat_map(|(home, away)| finals(Score { home, away }));
    finals.flat_map(|full_time| halves(Score::default(), full_time)).map(results).collect()
});

#[derive(Clone, Copy, Debug)]
pub struct End {
    pub half_time: Score,
    pub full_time: Score,
}

impl End {
    pub fn report(self) -> Scoreboard {
        Scoreboard { live: Some(self.full_time), half_time: Some(self.half_time), full_time: Some(self.full_time) }
    }

    pub fn results(self) -> &'static Results {
        &RESULTS[&self.key()]
    }

    fn key(self) -> (Ordering, Score) {
        (self.half_time.home.cmp(&self.half_time.away), self.full_time)
    }

    /// The shares of a stake that win and that lose.
    pub fn shares(self, market: MarketId, runner: RunnerId) -> (f64, f64) {
        let MarketResult::Fractions(fractions) = &self.results()[&market] else { return (0.0, 0.0) };
        fractions.iter().find(|(listed, _)| *listed == runner).map_or((0.0, 0.0), |(_, fraction)| {
            let part = 1.0 / f64::from(fraction.denominator);
            if fraction.numerator > 0 { (part, 0.0) } else { (0.0, part) }
        })
    }
}

/// From this score in the first half.
pub fn ends(live: Score) -> impl Iterator<Item = End> {
    finals(live).flat_map(move |full_time| halves(live, full_time))
}

fn finals(live: Score) -> impl Iterator<Item = Score> {
    let goals = |now: u16| now..=now + GOALS_MAX;
    goals(live.home).flat_map(move |home| goals(live.away).map(move |away| Score { home, away }))
}

/// One end for each leader at half time.
fn halves(live: Score, full_time: Score) -> impl Iterator<Item = End> {
    let scores = (live.home..=full_time.home)
        .flat_map(|home| (live.away..=full_time.away).map(move |away| Score { home, away }));
    BTreeMap::from_iter(scores.map(|half_time| End { half_time, full_time }).map(|end| (end.key(), end))).into_values()
}

/// The ends that can still come, with Poisson weights for the goals that each team is expected to add.
pub struct Chances(Vec<(End, f64)>);

impl Chances {
    pub fn new(live: Score, [home, away]: [f64; 2]) -> Self {
        let poisson = |mean: f64, goals: u16| (1..=goals).map(|goal| mean / f64::from(goal)).product::<f64>();
        let weight = |Score { home: h, away: a }| poisson(home, h - live.home) * poisson(away, a - live.away);
        Self(ends(live).map(|end| (end, weight(end.full_time))).collect())
    }

    /// In hundredths, with the margin taken from the winnings. `None` if the bet cannot win.
    pub fn price(&self, market: MarketId, runner: RunnerId, margin_percent: i64) -> Option<u32> {
        let (mut won, mut lost) = (0.0, 0.0);
        for (end, weight) in &self.0 {
            let shares = end.shares(market, runner);
            (won, lost) = (won + weight * shares.0, lost + weight * shares.1);
        }
        (won > 0.0).then(|| 100 + (1e4 * lost / won / (100 + margin_percent) as f64).min(99_900.0) as u32)
    }
}
