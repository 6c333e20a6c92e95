//! Late betting: an account takes in-play offers just before the price moves its way, as if it knew the play early.
//!
//! The score is Page's CUSUM of the log-likelihood ratio between a bettor who hits 70 % of the time and the market's
//! own hit rate. That rate differs fifty-fold between sports, so no fixed one would do.

use std::collections::{BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{cases::Rule, types::Side};

use super::Context;
use crate::tools::watch::{
    Alert, Leaf, SECOND_MS, Subject, WEEK_MS,
    alert::{cite, percent},
    books::{Bet, EPSILON, Move},
    positions::Positions,
    tables::{Table, Trim},
};

const WINDOW_MS: u64 = 10 * SECOND_MS;
const MOVE_MIN: f64 = 0.05;
const INFORMED_RATE: f64 = 0.7;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct LateBetting {
    markets: Table<u64, Market>,
    /// By account, while above 0.
    scores: Table<u64, Score>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Market {
    bets: u64,
    hits: u64,
    /// The counted bets of the last 10 s, each with whether it still waits for its move, and their accounts.
    recent: VecDeque<(Bet, bool)>,
    accounts: BTreeSet<u64>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Score {
    score: f64,
    bets: u64,
    hits: u64,
    leaves: Vec<Leaf>,
}

/// A bet whose outcome is known, and the market's hit rate before it.
struct Outcome {
    bet: Bet,
    is_hit: bool,
    rate: f64,
}

impl LateBetting {
    pub fn bet(&mut self, bet: &Bet, positions: &mut Positions, context: &mut Context<'_>) {
        if !bet.in_play || !bet.fill.taker || bet.fair.is_none() {
            return;
        }
        let market = self.markets.touch(bet.fill.market, bet.at);
        let misses = market.expire(bet.at);
        if market.accounts.insert(bet.fill.account) {
            market.recent.push_back((*bet, true));
        }
        self.score(misses, positions, context);
    }

    pub fn moved(&mut self, moved: &Move, positions: &mut Positions, context: &mut Context<'_>) {
        let Some(market) = self.markets.get_mut(moved.market) else { return };
        let mut outcomes = market.expire(moved.after.at);
        let mut hits = Vec::new();
        for (bet, waits) in market.recent.iter_mut().filter(|(bet, waits)| *waits && bet.fill.runner == moved.runner) {
            let rise = bet.fair.map_or(0.0, |fair| moved.after.fair - fair);
            let gain = if bet.fill.side == Side::Back { rise } else { -rise };
            if gain + EPSILON >= MOVE_MIN {
                *waits = false;
                hits.push(*bet);
            }
        }
        outcomes.extend(hits.into_iter().map(|bet| market.count(bet, true)));
        self.score(outcomes, positions, context);
    }

    /// Prices before and after a removal cannot be compared.
    pub fn runner_removed(&mut self, market: u64) {
        if let Some(market) = self.markets.get_mut(market) {
            market.recent.iter_mut().for_each(|(_, waits)| *waits = false);
        }
    }

    /// Bets that have not had their 10 s do not count.
    pub fn close(&mut self, market: u64, positions: &mut Positions, context: &mut Context<'_>) {
        if let Some(mut market) = self.markets.remove(market) {
            self.score(market.expire(context.at), positions, context);
        }
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.markets.trim(WEEK_MS, trim);
        self.scores.trim(WEEK_MS, trim);
    }

    fn score(&mut self, outcomes: Vec<Outcome>, positions: &mut Positions, context: &mut Context<'_>) {
        for Outcome { bet, is_hit, rate } in outcomes {
            let (account, market, at) = (bet.fill.account, bet.fill.market, context.at);
            let position = positions.touch(market, account, at);
            position.scored += 1;
            position.hits += u32::from(is_hit);
            let Score { mut score, mut bets, mut hits, mut leaves } = self.scores.remove(account).unwrap_or_default();
            score += if is_hit { INFORMED_RATE / rate } else { (1.0 - INFORMED_RATE) / (1.0 - rate) }.ln();
            bets += 1;
            if is_hit {
                hits += 1;
                cite(&mut leaves, bet.leaf);
            }
            let threshold = context.settings.late_betting_score;
            if score >= threshold as f64 {
                let summary = format!(
                    "The price moved 5 points in favour of account {account} within 10 s of {hits} of its last {bets} \
                     in-play bets. In market {market}, where it bet last, that happens to {} of all bets.",
                    percent(rate),
                );
                let alert = Alert::new(Rule::LateBetting, Subject::Account(account), at, summary)
                    .figure("Score", format!("{score:.1}"), threshold)
                    .fact("Hits", hits)
                    .fact("Bets", bets)
                    .fact("The market's hit rate", percent(rate));
                context.alerts.push(alert.citing(leaves));
            } else if score > 0.0 {
                self.scores.insert(account, at, Score { score, bets, hits, leaves });
            }
        }
    }
}

impl Market {
    /// Removes the bets that are older than 10 s, and returns those that missed.
    fn expire(&mut self, now: u64) -> Vec<Outcome> {
        let mut misses = Vec::new();
        while let Some((bet, waits)) = self.recent.pop_front_if(|(bet, _)| bet.at + WINDOW_MS < now) {
            self.accounts.remove(&bet.fill.account);
            if waits {
                misses.push(self.count(bet, false));
            }
        }
        misses
    }

    fn count(&mut self, bet: Bet, is_hit: bool) -> Outcome {
        let rate = ((self.hits + 2) as f64 / (self.bets + 10) as f64).clamp(0.02, 0.6);
        self.bets += 1;
        self.hits += u64::from(is_hit);
        Outcome { bet, is_hit, rate }
    }
}
