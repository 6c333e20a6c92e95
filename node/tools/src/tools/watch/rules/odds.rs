//! A sharp move of the odds before play, which may mean that somebody knows the result.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::customers::cases::Rule;

use super::Context;
use crate::tools::watch::{
    Alert, HOUR_MS, MINUTE_MS, SECOND_MS, Subject,
    alert::percent,
    books::{EPSILON, Move, Quote},
    tables::{Table, Trim},
};

const WINDOW_MS: u64 = 5 * MINUTE_MS;

/// By market and runner.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Odds(Table<(u64, u64), Extremes>);

/// Monotonic queues, whose first quotes are the window's lowest and highest. Their values are distinct midpoints of the
/// ladder, which bounds them.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Extremes {
    lows: VecDeque<Quote>,
    highs: VecDeque<Quote>,
}

impl Odds {
    pub fn moved(&mut self, &Move { market, runner, before, after, in_play }: &Move, context: &mut Context<'_>) {
        if in_play != Some(false) {
            return;
        }
        let Extremes { lows, highs } = self.0.touch((market, runner), after.at);
        for (queue, sign) in [(&mut *lows, 1.0), (&mut *highs, -1.0)] {
            while queue.pop_back_if(|quote| sign * quote.fair >= sign * before.fair).is_some() {}
            queue.push_back(before);
            while queue.pop_front_if(|quote| quote.at + WINDOW_MS < after.at).is_some() {}
        }
        let (distance, points) = (|quote: &Quote| (quote.fair - after.fair).abs(), context.settings.odds_points);
        let mut extremes = lows.front().into_iter().chain(highs.front());
        let Some(&from) = extremes.find(|quote| distance(quote) + EPSILON >= points as f64 / 100.0) else { return };
        let seconds = after.at.saturating_sub(from.at).div_ceil(SECOND_MS).max(1);
        let summary = format!(
            "Before play, the chance of runner {runner} in market {market} moved from {} to {} within {seconds} s, and \
             no runner was removed.",
            percent(from.fair),
            percent(after.fair),
        );
        let alert = Alert::new(Rule::Odds, Subject::Market(market), after.at, summary)
            .figure("Move in points", format!("{:.1}", distance(&from) * 100.0), points)
            .figure("Seconds", seconds, WINDOW_MS / SECOND_MS);
        context.alerts.push(alert.citing([from.leaf, after.leaf]));
        self.forget(market);
    }

    pub fn forget(&mut self, market: u64) {
        self.0.remove_range((market, 0)..=(market, u64::MAX));
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.0.trim(HOUR_MS, trim);
    }
}
