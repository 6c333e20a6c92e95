//! Late betting: an account takes in-play offers just before the price moves its way, as if it knew the play early.
//!
//! A bet's *mark-out* is its gain against the price some seconds later. The evidence is Page's CUSUM of the log-likelihood
//! ratio between a bettor whose mark-outs are mostly large and the market's own rate of large ones. That rate differs
//! fifty-fold between sports, so no fixed one would do. Every bet is another chance of a lucky run, so an account with
//! many needs more evidence.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{customers::cases::Rule, types::Side};

use super::Context;
use crate::tools::watch::{
    Alert, DAY_MS, Leaf, MINUTE_MS, SECOND_MS, Subject, WEEK_MS,
    alert::{cite, percent},
    books::{Bet, EPSILON, Move},
    tables::{Rolling, Table, Trim},
};

/// The better of the mark-outs at these times counts.
const MARKS_MS: [u64; 2] = [4 * SECOND_MS, 8 * SECOND_MS];
/// If no price has followed a bet by then, as in a suspension, the first within this time marks it.
const SILENCE_MS: u64 = 5 * MINUTE_MS;
const GAIN_MIN: f64 = 0.03;
const INFORMED_RATE: f64 = 0.8;
/// The bets of a week for which an account needs no further evidence.
const FREE_BETS: f64 = 10.0;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct LateBetting {
    markets: Table<u64, Market>,
    /// By account, while above 0.
    scores: Table<u64, Score>,
    /// By account: its marked bets.
    counts: Table<u64, Rolling<WEEK_MS, DAY_MS>>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Market {
    bets: u64,
    hits: u64,
    runners: BTreeMap<u64, Runner>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Runner {
    /// The latest traded probability and the latest fair one, each with its time.
    prices: [Option<(u64, f64)>; 2],
    /// Oldest first.
    waiting: VecDeque<Waiting>,
    /// The time of the latest waiting bet, by account and whether it backs.
    latest: BTreeMap<(u64, bool), u64>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Waiting {
    bet: Bet,
    /// Bets that follow each other closely profit from one move, and count for less.
    weight: f64,
    /// The first mark-out, once it is known.
    early: Option<f64>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Score {
    /// In nats.
    evidence: f64,
    bets: u64,
    hits: u64,
    leaves: Vec<Leaf>,
}

#[derive(Clone, Copy)]
enum Source {
    Traded,
    Fair,
}

fn chance(bet: &Bet) -> f64 {
    100.0 / f64::from(bet.fill.price)
}

impl LateBetting {
    pub fn with_scores(scores: Table<u64, Score>) -> Self {
        Self { scores, ..Self::default() }
    }

    pub fn bet(&mut self, bet: &Bet, context: &mut Context<'_>) {
        if bet.in_play && bet.fill.taker {
            self.markets.touch(bet.fill.market, bet.at).runners.entry(bet.fill.runner).or_default();
            self.price((bet.fill.market, bet.fill.runner), Source::Traded, (bet.at, chance(bet)), context);
            self.markets.touch(bet.fill.market, bet.at).runners.entry(bet.fill.runner).or_default().add(bet);
        }
    }

    pub fn moved(&mut self, moved: &Move, context: &mut Context<'_>) {
        self.price((moved.market, moved.runner), Source::Fair, (moved.after.at, moved.after.fair), context);
    }

    /// Prices before and after a removal cannot be compared.
    pub fn runner_removed(&mut self, market: u64) {
        self.markets.get_mut(market).into_iter().for_each(|market| market.runners.clear());
    }

    /// Bets that no price has marked do not count.
    pub fn close(&mut self, market: u64) {
        self.markets.remove(market);
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.markets.trim(WEEK_MS, trim);
        self.scores.trim(WEEK_MS, trim);
        self.counts.trim(WEEK_MS, trim);
    }

    fn price(&mut self, (market, runner): (u64, u64), source: Source, price: (u64, f64), context: &mut Context<'_>) {
        let Some(Market { bets, hits, runners }) = self.markets.get_mut(market) else { return };
        let Some(runner) = runners.get_mut(&runner) else { return };
        let rated = Vec::from_iter(runner.mark(source, price).into_iter().map(|(waiting, is_hit)| {
            let rate = ((*hits + 2) as f64 / (*bets + 10) as f64).clamp(0.02, 0.6);
            (*bets, *hits) = (*bets + 1, *hits + u64::from(is_hit));
            (waiting, is_hit, rate)
        }));
        rated.into_iter().for_each(|(waiting, is_hit, rate)| self.score(&waiting, is_hit, rate, context));
    }

    fn score(&mut self, Waiting { bet, weight, .. }: &Waiting, is_hit: bool, rate: f64, context: &mut Context<'_>) {
        let (account, market, at) = (bet.fill.account, bet.fill.market, context.at);
        let count = self.counts.touch(account, at);
        count.add(at, *weight);
        let Score { mut evidence, mut bets, mut hits, mut leaves } = self.scores.remove(account).unwrap_or_default();
        evidence += weight * if is_hit { INFORMED_RATE / rate } else { (1.0 - INFORMED_RATE) / (1.0 - rate) }.ln();
        bets += 1;
        if is_hit {
            hits += 1;
            cite(&mut leaves, bet.leaf);
        }
        let score = evidence / std::f64::consts::LN_2 - (count.sum(at) / FREE_BETS).max(1.0).log2();
        let threshold = context.settings.late_betting_score;
        if score >= threshold as f64 {
            let summary = format!(
                "Seconds after {hits} of the last {bets} in-play bets of account {account}, the price was at least 3 points \
                 in its favour. In market {market}, where it bet last, that happens to {} of all bets.",
                percent(rate),
            );
            let alert = Alert::new(Rule::LateBetting, Subject::Account(account), at, summary)
                .figure("Score", format!("{score:.1}"), threshold)
                .fact("Hits", hits)
                .fact("Bets", bets)
                .fact("The market's hit rate", percent(rate));
            context.alerts.push(alert.citing(leaves));
        } else if evidence > 0.0 {
            self.scores.insert(account, at, Score { evidence, bets, hits, leaves });
        }
    }
}

impl Runner {
    fn add(&mut self, bet: &Bet) {
        let key = (bet.fill.account, bet.fill.side == Side::Back);
        let gap = self.latest.get(&key).map_or(MARKS_MS[1], |earlier| bet.at.saturating_sub(*earlier));
        if gap >= SECOND_MS {
            self.latest.insert(key, bet.at);
            self.waiting.push_back(Waiting {
                bet: *bet,
                weight: (gap as f64 / MARKS_MS[1] as f64).min(1.0),
                early: None,
            });
        }
    }

    /// Takes a new price. Returns the bets whose marks have passed, each with whether it has hit.
    fn mark(&mut self, source: Source, (now, new): (u64, f64)) -> Vec<(Waiting, bool)> {
        let prices = self.prices;
        let since = |bet: &Bet| prices.into_iter().flatten().find(|(at, _)| *at > bet.at).map(|(_, price)| price);
        let gain =
            |bet: &Bet, price: f64| if bet.fill.side == Side::Back { price - chance(bet) } else { chance(bet) - price };
        for Waiting { bet, early, .. } in self.waiting.iter_mut().take_while(|it| it.bet.at + MARKS_MS[0] < now) {
            early.get_or_insert_with(|| since(bet).map_or(0.0, |price| gain(bet, price)));
        }
        let mut marked = Vec::new();
        while let Some(waiting) = self.waiting.pop_front_if(|it| it.bet.at + MARKS_MS[1] < now) {
            let Waiting { ref bet, early, .. } = waiting;
            let key = (bet.fill.account, bet.fill.side == Side::Back);
            if self.latest.get(&key) == Some(&bet.at) {
                self.latest.remove(&key);
            }
            if let Some(price) = since(bet).or((now <= bet.at + SILENCE_MS).then_some(new)) {
                let is_hit = gain(bet, price).max(early.unwrap_or_default()) + EPSILON >= GAIN_MIN;
                marked.push((waiting, is_hit));
            }
        }
        self.prices[source as usize] = Some((now, new));
        marked
    }
}
