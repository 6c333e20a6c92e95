//! What a score means for a bet, from the tables in `docs/football.md`.

use std::cmp::Ordering::{Equal, Greater, Less};

use stakehold_actors::domain::{
    matches::{Rule, RuleKind, Scoreboard},
    types::{RunnerId, Score},
};

/// The parts of a back's stake that win and that lose. The rest is void.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Fate {
    pub won: f64,
    pub lost: f64,
}

impl Fate {
    pub const VOID: Self = Self { won: 0.0, lost: 0.0 };

    pub fn share(won: f64) -> Self {
        Self { won, lost: 1.0 - won }
    }

    /// A quarter line is half a bet on each neighbour. `lead` is in quarters of a goal.
    fn on_line(lead: i64) -> Self {
        let halves = if lead % 2 == 0 { [lead, lead] } else { [lead - 1, lead + 1] };
        let part = |sign| halves.iter().filter(|lead| lead.signum() == sign).count() as f64 / 2.0;
        Self { won: part(1), lost: part(-1) }
    }
}

/// Enough to change every outcome that a plan's markets leave open.
const FURTHER_GOALS: u16 = 6;
const LINE_STRIDE: u64 = 10_000_000_000;

/// 1 for a home win, 2 for an away win and 3 for a draw.
fn side(score: Score) -> u64 {
    match score.home.cmp(&score.away) {
        Greater => 1,
        Less => 2,
        Equal => 3,
    }
}

/// `None` while a period that the market needs has no score.
pub fn fate(rule: &Rule, board: Scoreboard, RunnerId(runner): RunnerId) -> Option<Fate> {
    let score = if rule.kind == RuleKind::HalfTime { board.half_time? } else { board.full_time? };
    let (home, away) = (i64::from(score.home), i64::from(score.away));
    let (is_first, code) = (runner % LINE_STRIDE == 1, (runner / LINE_STRIDE) as i64);
    let line = if code % 2 == 0 { code / 2 } else { -(code + 1) / 2 };
    let towards = |lead: i64| if is_first { lead } else { -lead };
    let winner = match rule.kind {
        RuleKind::Handicap => return Some(Fate::on_line(towards(4 * (home - away)) + line)),
        RuleKind::GoalLine => return Some(Fate::on_line(towards(line - 4 * (home + away)))),
        RuleKind::DrawNoBet if home == away => return Some(Fate::VOID),
        RuleKind::MatchOdds | RuleKind::DrawNoBet | RuleKind::HalfTime => side(score),
        RuleKind::OverUnder => 1 + u64::from(4 * (home + away) > i64::from(rule.lines[0].quarters())),
        RuleKind::BothTeamsToScore => 1 + u64::from(home == 0 || away == 0),
        RuleKind::CorrectScore if home.max(away) <= 3 => (4 * home + away + 1) as u64,
        RuleKind::CorrectScore => 16 + side(score),
        RuleKind::HalfTimeFullTime => 3 * (side(board.half_time?) - 1) + side(score),
    };
    Some(Fate::share(f64::from(u8::from(runner == winner))))
}

/// Whether a bet on the runner would end the same way, however the match goes on.
pub fn is_certain(rule: &Rule, board: Scoreboard, runner: RunnerId) -> bool {
    // A half-time score that has not been reported can be any.
    if rule.needs_half_time() && board.half_time.is_none() {
        return false;
    }
    let now = board.live.unwrap_or_default();
    let further = || 0..=FURTHER_GOALS;
    let ends =
        further().flat_map(|home| further().map(move |away| Score { home: now.home + home, away: now.away + away }));
    let mut fates =
        ends.map(|end| fate(rule, Scoreboard { full_time: board.full_time.or(Some(end)), ..board }, runner));
    let first = fates.next();
    fates.all(|fate| Some(fate) == first)
}

#[cfg(test)]
mod tests {
    use stakehold_actors::domain::trading::lines::Handicap;

    use super::*;

    fn on_line(selection: u64, quarters: i64) -> RunnerId {
        RunnerId(selection).at(Handicap::from_quarters(quarters).unwrap()).unwrap()
    }

    #[test]
    fn lines_end_as_in_the_examples_of_the_manual() {
        for (kind, runner, (home, away), (won, lost)) in [
            (RuleKind::Handicap, on_line(1, -1), (1, 1), (0.0, 0.5)),
            (RuleKind::Handicap, on_line(1, -3), (2, 1), (0.5, 0.0)),
            (RuleKind::Handicap, on_line(1, -4), (2, 1), (0.0, 0.0)),
            (RuleKind::Handicap, on_line(2, 1), (1, 1), (0.5, 0.0)),
            (RuleKind::GoalLine, on_line(2, 9), (1, 1), (0.0, 0.5)),
        ] {
            let board = Scoreboard { full_time: Some(Score { home, away }), ..Scoreboard::default() };
            assert_eq!(fate(&Rule { kind, lines: vec![] }, board, runner), Some(Fate { won, lost }), "{runner}");
        }
    }

    #[test]
    fn a_home_goal_rules_out_the_scores_without_one() {
        let rule = Rule { kind: RuleKind::CorrectScore, lines: vec![] };
        let board = Scoreboard { live: Some(Score { home: 1, away: 0 }), ..Scoreboard::default() };
        let certain = Vec::from_iter((1..=19).filter(|runner| is_certain(&rule, board, RunnerId(*runner))));
        assert_eq!(certain, [1, 2, 3, 4]);
    }
}
