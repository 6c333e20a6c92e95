//! The anomaly model: a random cut forest (Guha et al., 2016) over each account's part in each settled market.
//!
//! The forest scores a point and then learns it. A case names the three features that are furthest from their medians,
//! because the forest's own attribution seldom names the feature that was unusual.

use std::collections::VecDeque;

use rcf3::Forest;
use serde::{Deserialize, Serialize};
use stakehold_actors::domain::cases::Rule;

use super::{
    Alert, DAY_MS, Subject,
    alert::{money, percent},
    books::MARKET_LIFE_MS,
    event::Runner,
    positions::{Position, Positions},
    rules::Context,
    tables::{Table, Trim, median_and_deviation, push_bounded, quantile},
    wallets::Wallets,
};
use crate::protocol::json::markets::RunnerStatus;

const TREES: usize = 30;
const TREE_POINTS: usize = 256;
const SEED: u64 = 1;
const REPORTED_SHARE: f64 = 0.001;
/// To a young forest everything is new, so its scores would set the threshold too high.
const WARM_UP_POINTS: u64 = 1_000;
/// The threshold comes from this many recent scores, and is renewed after every hundred.
const SCORES_MIN: usize = 1_000;
const SCORES_MAX: usize = 10_000;
const RENEW_EVERY: u64 = 100;
/// Recent points that give the medians.
const POINTS_MAX: usize = 1_000;
/// The least deviation of a scaled feature. Some are 0 for most accounts.
const DEVIATION_MIN: f64 = 0.05;

type Point = [f64; FEATURES.len()];

/// The forest cuts a feature in proportion to its range, so each is scaled to a range of about 1.
struct Feature {
    name: &'static str,
    scale: fn(f64) -> f64,
    show: fn(f64) -> String,
}

const fn share(name: &'static str) -> Feature {
    Feature { name, scale: |share| share, show: percent }
}

const FEATURES: [Feature; 8] = [
    Feature { name: "stake", scale: |stake| stake.max(100.0).log10() / 4.0, show: |stake| money(stake).to_string() },
    Feature { name: "stake against its usual", scale: |ratio| ratio.clamp(1e-3, 1e6).log10() / 4.0, show: percent },
    Feature { name: "return on the stake", scale: |ratio| ratio.asinh() / 3.0, show: percent },
    share("top counterparty's share"),
    share("share cancelled"),
    share("in-play share"),
    share("in-play hit rate"),
    Feature { name: "account age", scale: |days| days.ln_1p() / 8.0, show: |days| format!("{days:.0} days") },
];

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Model {
    forest: Forest,
    scores: VecDeque<f64>,
    threshold: Option<f64>,
    /// Not scaled.
    points: VecDeque<Point>,
    /// By account: a moving average of its stake in a market.
    usual_stakes: Table<u64, f64>,
}

impl Default for Model {
    fn default() -> Self {
        let builder = Forest::builder(FEATURES.len()).num_trees(TREES).capacity(TREE_POINTS).seed(SEED);
        Self {
            forest: builder.initial_accept_fraction(1.0).build().expect("valid constants"),
            scores: VecDeque::new(),
            threshold: None,
            points: VecDeque::new(),
            usual_stakes: Table::default(),
        }
    }
}

impl Model {
    pub fn settled(
        &mut self,
        market: u64,
        runners: &[Runner],
        positions: &Positions,
        wallets: &Wallets,
        context: &mut Context<'_>,
    ) {
        let at = context.at;
        for (account, position) in positions.in_market(market).filter(|(_, position)| position.risk > 0.0) {
            let usual = self.usual_stakes.get(account).copied().unwrap_or(position.risk);
            self.usual_stakes.insert(account, at, usual + (position.risk - usual) / 8.0);
            let top = positions.top_counterparty(market, account);
            let age_days = wallets.get(account).map(|wallet| at.saturating_sub(wallet.opened) as f64 / DAY_MS as f64);
            let point = [
                position.risk,
                position.risk / usual,
                profit(position, runners) / position.risk,
                top.map_or(0.0, |top| top.share),
                (position.cancelled / position.placed.max(1.0)).min(1.0),
                position.in_play_volume / position.volume.max(1.0),
                // One lucky bet is not a rate of 100 %.
                f64::from(position.hits) / (f64::from(position.scored) + 2.0),
                // An account that is older than the events counts as a year old.
                age_days.unwrap_or(365.0),
            ];
            let threshold = self.threshold;
            if let (Some(score), Some(threshold)) = (self.learn(point), threshold)
                && score > threshold
            {
                let alert = self.explain(account, market, at, &point);
                let alert = alert.figure("Anomaly score", format!("{score:.2}"), format!("{threshold:.2}"));
                context.alerts.push(alert.citing(position.last_fill).citing([context.leaf]));
            }
        }
    }

    /// Whether it has seen enough to report anything.
    pub fn is_trained(&self) -> bool {
        self.threshold.is_some()
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.usual_stakes.trim(MARKET_LIFE_MS, trim);
    }

    /// Returns the point's score from before it was learned.
    fn learn(&mut self, point: Point) -> Option<f64> {
        let scaled: [f32; FEATURES.len()] = std::array::from_fn(|index| (FEATURES[index].scale)(point[index]) as f32);
        if !scaled.iter().all(|value| value.is_finite()) {
            return None;
        }
        let score = self.forest.update_and_score(&scaled).ok()?;
        push_bounded(&mut self.points, point, POINTS_MAX);
        if self.forest.entries_seen() > WARM_UP_POINTS {
            push_bounded(&mut self.scores, score, SCORES_MAX);
        }
        if self.scores.len() >= SCORES_MIN && self.forest.entries_seen().is_multiple_of(RENEW_EVERY) {
            // The index rounds down, so that the highest of 1,000 scores lies above the threshold.
            let below = 1.0 - REPORTED_SHARE - 0.5 / self.scores.len() as f64;
            self.threshold = Some(quantile(self.scores.iter().copied(), below));
        }
        Some(score)
    }

    fn explain(&self, account: u64, market: u64, at: u64, point: &Point) -> Alert {
        let describe = |(index, Feature { name, scale, show }): (usize, &Feature)| {
            let values = self.points.iter().map(|point| point[index]);
            let (median, deviation) = median_and_deviation(values.clone().map(scale));
            let distance = (scale(point[index]) - median).abs() / deviation.max(DEVIATION_MIN);
            (distance, *name, show(point[index]), show(quantile(values, 0.5)))
        };
        let mut furthest: Vec<_> = FEATURES.iter().enumerate().map(describe).collect();
        furthest.sort_by(|a, b| b.0.total_cmp(&a.0));
        furthest.truncate(3);
        let parts = furthest.iter().map(|(_, name, value, median)| format!("{name} {value} (median {median})"));
        let summary = format!(
            "The betting of account {account} in market {market} is among the 0.1 % most unusual. What stands out: {}.",
            parts.collect::<Vec<_>>().join(", "),
        );
        let alert = Alert::new(Rule::Anomaly, Subject::Account(account), at, summary);
        furthest.into_iter().fold(alert, |alert, (_, name, value, median)| {
            alert.fact(&(name[..1].to_uppercase() + &name[1..]), format!("{value}, median {median}"))
        })
    }
}

/// Before commission. A dead heat counts as a win, and reductions are ignored.
fn profit(position: &Position, runners: &[Runner]) -> f64 {
    let of_runner = |runner: &Runner| match (position.outcomes.get(&runner.runner), runner.status) {
        (Some((if_wins, _)), RunnerStatus::Winner) => *if_wins,
        (Some((_, if_loses)), RunnerStatus::Loser) => *if_loses,
        _ => 0.0,
    };
    runners.iter().map(of_runner).sum()
}
