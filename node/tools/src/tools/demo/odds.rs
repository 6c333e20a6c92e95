//! The runners' chances as an event unfolds. The winners are those whose chances are highest at the end.

use stakehold_actors::{
    api::{MarketView, RunnerView},
    domain::types::{RunnerId, Score},
};

use crate::tools::bots::noise::Seed;

const MINUTES: u64 = 90;
/// More goals by one team are too unlikely to change a price.
const GOALS_MAX: u32 = 9;
/// A seed's key that is no runner's index.
const SECOND_DRAW: u64 = 1_000;

#[derive(Clone, Debug)]
pub enum Odds {
    /// A race or match, given each runner's strength.
    Contest(Vec<f64>),
    /// The place market of the race that has the same strengths. Its chances add up to 2.
    FirstTwo(Vec<f64>),
    /// Maps a football score to the index of the winning runner. The markets of a match share its goals.
    Goals(fn(u32, u32) -> usize),
}

impl Odds {
    pub fn winners(&self) -> u8 {
        if matches!(self, Self::FirstTwo(_)) { 2 } else { 1 }
    }

    /// The chances of the runners that have not been removed. `progress` is 0 until the off and 1 at the finish.
    pub fn chances(&self, market: &MarketView, progress: f64, now_ms: u64) -> Vec<(RunnerId, f64)> {
        let seed = Seed(market.summary.event.0);
        let weights = match self {
            Self::Contest(strengths) | Self::FirstTwo(strengths) => {
                let live = |(strength, runner): (&f64, &RunnerView)| runner.removed.map_or(*strength, |_| 0.0);
                let strengths = Vec::from_iter(strengths.iter().zip(&market.runners).map(live));
                contest(seed, &strengths, self.winners(), progress)
            }
            Self::Goals(winner) => football(seed, *winner, progress).into(),
        };
        let live = market.runners.iter().zip(weights).filter(|(runner, _)| runner.removed.is_none());
        let drifted =
            |id: RunnerId, weight: f64| (id, weight.max(1e-6) * Seed(market.summary.market.0).with(id.0).drift(now_ms));
        let weights: Vec<_> = live.map(|(runner, weight)| drifted(runner.runner, weight)).collect();
        let total: f64 = weights.iter().map(|(_, weight)| weight).sum();
        let chances: Vec<_> = weights.into_iter().map(|(runner, weight)| (runner, weight / total)).collect();
        if self.winners() == 1 { chances } else { first_two(&chances) }
    }

    /// The runners that win the market.
    pub fn result(&self, market: &MarketView) -> Vec<RunnerId> {
        let mut chances = self.chances(market, 1.0, 0);
        chances.sort_by(|a, b| b.1.total_cmp(&a.1));
        chances.into_iter().take(self.winners().into()).map(|(runner, _)| runner).collect()
    }
}

/// Each runner's chance to be first or second, by Harville's formula.
fn first_two(to_win: &[(RunnerId, f64)]) -> Vec<(RunnerId, f64)> {
    let placed = |&(runner, own): &(RunnerId, f64)| {
        let others = to_win.iter().filter(|(other, _)| *other != runner);
        (runner, own + others.map(|(_, first)| first * own / (1.0 - first)).sum::<f64>())
    };
    to_win.iter().map(placed).collect()
}

/// The lead changes hands, until one or two winners that are drawn by strength pull away.
fn contest(seed: Seed, strengths: &[f64], winners: u8, progress: f64) -> Vec<f64> {
    let first = seed.pick(strengths);
    let others = strengths.iter().enumerate().map(|(at, strength)| if first == Some(at) { 0.0 } else { *strength });
    let second = seed.with(SECOND_DRAW).pick(&Vec::from_iter(others)).filter(|_| winners > 1);
    let weight = |(at, strength): (usize, &f64)| {
        let swing = 3.0 * progress * (1.0 - progress) * seed.with(at as u64).wave(progress * 5.0);
        let lead = if [first, second].contains(&Some(at)) { 6.5 * progress.powi(4) } else { 0.0 };
        strength * (swing + lead).exp()
    };
    strengths.iter().enumerate().map(weight).collect()
}

/// Each team scores as an independent Poisson process.
fn football(seed: Seed, winner: fn(u32, u32) -> usize, progress: f64) -> [f64; 3] {
    let [home, away] = [0, 1].map(|team| final_goals(seed.with(team), progress));
    let mut weights = [0.0; 3];
    for (home_goals, home_chance) in home {
        for (away_goals, away_chance) in &away {
            weights[winner(home_goals, *away_goals)] += home_chance * away_chance;
        }
    }
    weights
}

pub fn score(seed: Seed, progress: f64) -> Score {
    let [home, away] = [0, 1].map(|team| final_goals(seed.with(team), progress)[0].0 as u16);
    Score { home, away }
}

/// The chance that gives a runner's fair price on a line. `lead` is its margin at a score, in quarters of a goal.
pub fn on_line(seed: Seed, progress: f64, lead: impl Fn(Score) -> i32) -> f64 {
    let [home, away] = [0, 1].map(|team| final_goals(seed.with(team), progress));
    let (mut won, mut lost) = (1e-6, 1e-6);
    for (home, home_chance) in home {
        for &(away, away_chance) in &away {
            let halves = f64::from(lead(Score { home: home as u16, away: away as u16 }).clamp(-2, 2));
            won += halves.max(0.0) * home_chance * away_chance;
            lost -= halves.min(0.0) * home_chance * away_chance;
        }
    }
    won / (won + lost)
}

/// The distribution of a team's goals at full time, given those so far.
fn final_goals(team: Seed, progress: f64) -> Vec<(u32, f64)> {
    let per_match = 0.9 + team.unit();
    let played = (progress * MINUTES as f64) as u64;
    let scored = (0..played).filter(|minute| team.with(*minute).unit() < per_match / MINUTES as f64).count() as u32;
    let expected = per_match * (1.0 - progress);
    let poisson = |more| (1..=more).fold((-expected).exp(), |chance, n| chance * expected / f64::from(n));
    (0..=GOALS_MAX).map(|more| (scored + more, poisson(more))).collect()
}
