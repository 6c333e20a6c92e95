//! How a score decides a market. A rule also gives the runners, so that none can be in the wrong place.

use std::{cmp::Ordering, collections::BTreeSet};

use serde::{Deserialize, Serialize};

use super::Scoreboard;
use crate::domain::{
    trading::lines::{Handicap, LINES_MAX, LineKind},
    types::{
        MarketDefinition, MarketResult, RunnerDefinition, RunnerId, Score, WinFraction,
        validation::{InvalidField, require},
    },
};

/// A correct-score market lists the scores with fewer goals than this for each team.
const LISTED_GOALS: u16 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum RuleKind {
    MatchOdds,
    DrawNoBet,
    OverUnder,
    BothTeamsToScore,
    CorrectScore,
    HalfTime,
    HalfTimeFullTime,
    Handicap,
    GoalLine,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub kind: RuleKind,
    /// The home team's handicaps, the goal lines, or the one line of over/under. Otherwise empty.
    pub lines: Vec<Handicap>,
}

/// The place of a result among home, away and draw.
fn side(score: Score) -> usize {
    match score.home.cmp(&score.away) {
        Ordering::Greater => 0,
        Ordering::Less => 1,
        Ordering::Equal => 2,
    }
}

impl Rule {
    pub(super) fn validate(&self) -> Result<(), InvalidField> {
        let quarters: BTreeSet<i32> = self.lines.iter().map(|line| line.quarters()).collect();
        let are_lines = quarters.len() == self.lines.len() && (1..=LINES_MAX).contains(&quarters.len());
        let (fits, problem) = match self.kind {
            RuleKind::OverUnder => {
                (matches!(self.lines[..], [line] if line.quarters() % 4 == 2), "must be one half line, such as 2.5")
            }
            RuleKind::Handicap => (are_lines, "must be 1 to 100 different handicaps"),
            RuleKind::GoalLine => {
                (are_lines && quarters.first() >= Some(&2), "must be 1 to 100 different lines from 0.5")
            }
            _ => (self.lines.is_empty(), "belongs only to OVER_UNDER, HANDICAP and GOAL_LINE"),
        };
        require(fits, "lines", problem)
    }

    pub(super) fn line_kind(&self) -> Option<LineKind> {
        match self.kind {
            RuleKind::Handicap => Some(LineKind::Handicap),
            RuleKind::GoalLine => Some(LineKind::Goals),
            _ => None,
        }
    }

    pub fn needs_half_time(&self) -> bool {
        matches!(self.kind, RuleKind::HalfTime | RuleKind::HalfTimeFullTime)
    }

    fn line(&self) -> Handicap {
        self.lines.first().copied().unwrap_or_default()
    }

    /// As Betfair spells it. A match has one market of each.
    pub fn market_type(&self) -> String {
        match self.kind {
            RuleKind::MatchOdds => "MATCH_ODDS".into(),
            RuleKind::DrawNoBet => "DRAW_NO_BET".into(),
            RuleKind::OverUnder => format!("OVER_UNDER_{}5", self.line().quarters() / 4),
            RuleKind::BothTeamsToScore => "BOTH_TEAMS_TO_SCORE".into(),
            RuleKind::CorrectScore => "CORRECT_SCORE".into(),
            RuleKind::HalfTime => "HALF_TIME".into(),
            RuleKind::HalfTimeFullTime => "HALF_TIME_FULL_TIME".into(),
            RuleKind::Handicap => "ASIAN_HANDICAP".into(),
            RuleKind::GoalLine => "ALT_TOTAL_GOALS".into(),
        }
    }

    pub(super) fn name(&self) -> String {
        match self.kind {
            RuleKind::MatchOdds => "Match odds".into(),
            RuleKind::DrawNoBet => "Draw no bet".into(),
            RuleKind::OverUnder => format!("Over/under {} goals", self.line()),
            RuleKind::BothTeamsToScore => "Both teams to score".into(),
            RuleKind::CorrectScore => "Correct score".into(),
            RuleKind::HalfTime => "Half-time".into(),
            RuleKind::HalfTimeFullTime => "Half-time/full-time".into(),
            RuleKind::Handicap => "Asian handicap".into(),
            RuleKind::GoalLine => "Goal lines".into(),
        }
    }

    /// Numbered from 1.
    pub(crate) fn runners(&self, home: &str, away: &str) -> Vec<RunnerDefinition> {
        let sides = [home, away, "Draw"];
        let names: Vec<String> = match self.kind {
            RuleKind::MatchOdds | RuleKind::HalfTime => [home, away, "The Draw"].map(Into::into).into(),
            RuleKind::DrawNoBet | RuleKind::Handicap => vec![home.into(), away.into()],
            RuleKind::OverUnder => ["Under", "Over"].map(|side| format!("{side} {} goals", self.line())).into(),
            RuleKind::GoalLine => vec!["Under".into(), "Over".into()],
            RuleKind::BothTeamsToScore => vec!["Yes".into(), "No".into()],
            RuleKind::CorrectScore => {
                let listed = (0..LISTED_GOALS).flat_map(|home| (0..LISTED_GOALS).map(move |away| Score { home, away }));
                let others = ["home win", "away win", "draw"].map(|side| format!("Any other {side}"));
                listed.map(|score| score.to_string()).chain(others).collect()
            }
            RuleKind::HalfTimeFullTime => {
                sides.iter().flat_map(|half| sides.map(|full| format!("{half}/{full}"))).collect()
            }
        };
        let runners: Vec<_> = (1..).zip(names).map(|(id, name)| RunnerDefinition { id: RunnerId(id), name }).collect();
        let on_lines = self.line_kind().zip(runners.first_chunk());
        on_lines.and_then(|(kind, pair)| kind.runners(pair, self.lines.iter().copied())).unwrap_or(runners)
    }

    /// The score of the period that ends the market.
    pub(crate) fn last_score(&self, board: Scoreboard) -> Option<Score> {
        if self.kind == RuleKind::HalfTime { board.half_time } else { board.full_time }
    }

    /// The result as the market stores it, once the scores that it needs are final.
    pub(crate) fn result(&self, board: Scoreboard, definition: &MarketDefinition) -> Option<MarketResult> {
        let score = self.last_score(board)?;
        let winner = match self.kind {
            RuleKind::Handicap | RuleKind::GoalLine => {
                return definition.line_fractions(&MarketResult::Score(score), false).map(MarketResult::Fractions);
            }
            RuleKind::DrawNoBet if score.home == score.away => return Some(MarketResult::Void),
            RuleKind::MatchOdds | RuleKind::DrawNoBet | RuleKind::HalfTime => side(score),
            RuleKind::OverUnder => usize::from(self.is_over(score)),
            RuleKind::BothTeamsToScore => usize::from(score.home.min(score.away) == 0),
            RuleKind::CorrectScore if score.home.max(score.away) < LISTED_GOALS => {
                usize::from(score.home * LISTED_GOALS + score.away)
            }
            RuleKind::CorrectScore => usize::from(LISTED_GOALS * LISTED_GOALS) + side(score),
            RuleKind::HalfTimeFullTime => 3 * side(board.half_time?) + side(score),
        };
        let fraction = |at| WinFraction { numerator: u32::from(at == winner), denominator: 1 };
        Some(MarketResult::Fractions(
            definition.runners.iter().enumerate().map(|(at, runner)| (runner.id, fraction(at))).collect(),
        ))
    }

    /// The result if the match ends early: what no further goal could change stands, line by line, and the rest is void.
    pub(crate) fn abandoned(&self, board: Scoreboard, definition: &MarketDefinition) -> MarketResult {
        let live = board.live.unwrap_or_default();
        let is_passed =
            |runner: RunnerId| runner.handicap().quarters() < 4 * (i32::from(live.home) + i32::from(live.away));
        match self.result(Scoreboard { full_time: Some(live), ..board }, definition) {
            Some(MarketResult::Fractions(mut lines)) if self.kind == RuleKind::GoalLine => {
                lines.retain(|(runner, _)| is_passed(*runner));
                if lines.is_empty() { MarketResult::Void } else { MarketResult::Fractions(lines) }
            }
            result => result.filter(|_| self.is_decided(board)).unwrap_or(MarketResult::Void),
        }
    }

    /// Whether no further goal could change the result, or its period is over.
    pub(crate) fn is_decided(&self, board: Scoreboard) -> bool {
        let live = board.live.unwrap_or_default();
        board.full_time.is_some()
            || match self.kind {
                RuleKind::HalfTime => board.half_time.is_some(),
                RuleKind::OverUnder | RuleKind::GoalLine => self.is_over(live),
                RuleKind::BothTeamsToScore => live.home.min(live.away) > 0,
                _ => false,
            }
    }

    /// Whether the score so far leaves the runner no chance. A goal line must be at least half a goal above the total:
    /// on a lower one, an outcome that the test for a sure profit counts on is no longer possible.
    pub(crate) fn rules_out(&self, board: Scoreboard, runner: RunnerId) -> bool {
        let (Score { home, away }, at) = (board.live.unwrap_or_default(), runner.0.saturating_sub(1));
        let listed = u64::from(LISTED_GOALS);
        match self.kind {
            RuleKind::CorrectScore => at < listed * listed && (at / listed < home.into() || at % listed < away.into()),
            RuleKind::HalfTimeFullTime => board.half_time.is_some_and(|score| side(score) as u64 != at / 3),
            RuleKind::GoalLine => runner.handicap().quarters() < 4 * (i32::from(home) + i32::from(away)) + 2,
            _ => false,
        }
    }

    /// Whether one side of a bet on the runner can no longer lose. On a goal line, that is once the total has reached it.
    pub(crate) fn decides_runner(&self, board: Scoreboard, runner: RunnerId) -> bool {
        let Score { home, away } = board.live.unwrap_or_default();
        match self.kind {
            RuleKind::GoalLine => runner.handicap().quarters() <= 4 * (i32::from(home) + i32::from(away)),
            _ => self.rules_out(board, runner),
        }
    }

    /// Whether over has won in full on every line.
    fn is_over(&self, score: Score) -> bool {
        self.lines.iter().all(|line| 4 * (i32::from(score.home) + i32::from(score.away)) >= line.quarters() + 2)
    }
}
