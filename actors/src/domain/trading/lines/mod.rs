//! Handicap and goal-line markets. Such a market has `winners` 0, and a pair of runners for each line.
//!
//! Requests, records and results have fixed encodings that name only a runner. So a runner's id includes its
//! [handicap](RunnerId::handicap), and a result is a list of [fractions](LineResult::fraction).

#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use super::position::{Position, Positions};
use crate::domain::types::{
    MarketDefinition, MarketResult, Minor, RUNNER_ID_MAX, RunnerDefinition, RunnerId, Score, WinFraction,
    validation::{InvalidField, require},
};

/// Lines of one market. A cash-out can hedge every runner of them.
pub const LINES_MAX: usize = 100;
/// The largest handicap or goal line, in quarters.
const QUARTERS_MAX: i16 = 3_999;
/// A runner's id is its selection plus a multiple of this.
const ID_STRIDE: u64 = 10_000_000_000;

/// A handicap or goal line, in quarters of a goal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "i16")]
pub struct Handicap(i16);

impl TryFrom<i16> for Handicap {
    type Error = &'static str;

    fn try_from(quarters: i16) -> Result<Self, Self::Error> {
        Self::from_quarters(quarters.into()).ok_or("a handicap is out of range")
    }
}

impl Handicap {
    pub const ZERO: Self = Self(0);
    /// A clause for messages.
    pub const RULE: &str = "a multiple of 0.25 from -999.75 to 999.75";

    pub fn from_quarters(quarters: i64) -> Option<Self> {
        i16::try_from(quarters).ok().filter(|quarters| (-QUARTERS_MAX..=QUARTERS_MAX).contains(quarters)).map(Self)
    }

    pub fn from_millionths(millionths: i64) -> Option<Self> {
        Self::from_quarters(millionths / 250_000).filter(|_| millionths % 250_000 == 0)
    }

    pub fn quarters(self) -> i32 {
        self.0.into()
    }
}

/// With the flag `+`, a positive handicap has its sign.
impl fmt::Display for Handicap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = match self.0 {
            ..=-1 => "-",
            1.. if f.sign_plus() => "+",
            0.. => "",
        };
        let quarters = usize::from(self.0.unsigned_abs());
        write!(f, "{sign}{}{}", quarters / 4, ["", ".25", ".5", ".75"][quarters % 4])
    }
}

impl FromStr for Handicap {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let (sign, digits) =
            text.strip_prefix(['-', '−']).map_or((1, text.strip_prefix('+').unwrap_or(text)), |rest| (-1, rest));
        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        let quarters =
            ["", "25", "5", "75"].into_iter().zip(0..).find(|(known, _)| *known == fraction.trim_end_matches('0'));
        let whole = whole.parse::<u16>().ok().filter(|_| !whole.starts_with('+'));
        let handicap = whole
            .zip(quarters)
            .and_then(|(whole, (_, quarters))| Self::from_quarters(sign * (4 * i64::from(whole) + quarters)));
        handicap.ok_or_else(|| format!("expected {}", Self::RULE))
    }
}

impl RunnerId {
    /// The runner that stands for this selection at a handicap. At 0 that is the selection itself.
    ///
    /// `None` if this id already has another handicap.
    pub fn at(self, handicap: Handicap) -> Option<Self> {
        if handicap == self.handicap() {
            return Some(self);
        }
        let code = 2 * u64::from(handicap.0.unsigned_abs()) - u64::from(handicap.0 < 0);
        (self.0 <= RUNNER_ID_MAX).then(|| Self(self.0 + code * ID_STRIDE))
    }

    /// The team, or under or over, that all lines share.
    pub fn selection(self) -> Self {
        if self.handicap() == Handicap::ZERO { self } else { Self(self.0 % ID_STRIDE) }
    }

    pub fn handicap(self) -> Handicap {
        let code = (self.0 / ID_STRIDE) as i64;
        Handicap::from_quarters(if code % 2 == 0 { code / 2 } else { -(code + 1) / 2 }).unwrap_or_default()
    }
}

/// What becomes of a back on a line. A quarter line is half a bet on each neighbour, one of which can push.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum LineResult {
    Won,
    HalfWon,
    Push,
    HalfLost,
    Lost,
}

impl LineResult {
    /// For a runner that is so many quarters ahead, with its handicap.
    pub(crate) fn by_lead(quarters: i32) -> Self {
        match quarters {
            2.. => Self::Won,
            1 => Self::HalfWon,
            0 => Self::Push,
            -1 => Self::HalfLost,
            ..=-2 => Self::Lost,
        }
    }

    /// How a market's result lists it: 1 or 0 over 1, over 2 for half the bet, and not at all for a push.
    pub fn fraction(self) -> Option<WinFraction> {
        let (won, lost) = self.halves();
        (self != Self::Push).then(|| WinFraction { numerator: u32::from(won > 0), denominator: 2 / (won + lost) })
    }

    pub fn of_fraction(fraction: Option<WinFraction>) -> Self {
        match fraction.map(|fraction| (fraction.numerator, fraction.denominator)) {
            None => Self::Push,
            Some((0, 2)) => Self::HalfLost,
            Some((_, 2)) => Self::HalfWon,
            Some((0, _)) => Self::Lost,
            Some(_) => Self::Won,
        }
    }

    /// A runner's entry in the result of a line market.
    pub fn among(fractions: &[(RunnerId, WinFraction)], runner: RunnerId) -> Self {
        Self::of_fraction(fractions.iter().find(|(id, _)| *id == runner).map(|(_, fraction)| *fraction))
    }

    /// The halves of the bet that win, and those that lose.
    pub(crate) fn halves(self) -> (u32, u32) {
        match self {
            Self::Won => (2, 0),
            Self::HalfWon => (1, 0),
            Self::Push => (0, 0),
            Self::HalfLost => (0, 1),
            Self::Lost => (0, 2),
        }
    }

    /// Twice the position's profit. Unmatched orders count where they lose.
    fn doubled_profit(self, position: Position) -> i128 {
        let (won, lost) = self.halves();
        let Position { win, lose, open_backs, open_lays } = position;
        i128::from(won) * i128::from((win - open_lays).0) + i128::from(lost) * i128::from((lose - open_backs).0)
    }
}

/// The parts of a back that win and that lose, in any kind of market. The rest is returned.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Parts {
    pub won: u32,
    pub lost: u32,
    pub of: u32,
}

impl Parts {
    /// On the line 0 nothing is halved, so its fractions read like those of other markets.
    pub fn of(runner: RunnerId, fraction: WinFraction) -> Self {
        if runner.handicap() == Handicap::ZERO {
            return Self {
                won: fraction.numerator,
                lost: fraction.denominator - fraction.numerator,
                of: fraction.denominator,
            };
        }
        let (won, lost) = LineResult::of_fraction(Some(fraction)).halves();
        Self { won, lost, of: 2 }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineKind {
    /// The home team, and then the away team with the opposite handicap.
    Handicap,
    /// Under, and then over the same number of goals.
    Goals,
}

impl LineKind {
    /// The two runners of each line, which is the first selection's. `None` if a selection's number is too large.
    pub fn runners(
        self,
        selections: &[RunnerDefinition; 2],
        lines: impl IntoIterator<Item = Handicap>,
    ) -> Option<Vec<RunnerDefinition>> {
        let pairs = lines.into_iter().flat_map(|line| selections.iter().zip([line, self.counterpart(line)]));
        pairs.map(|(selection, handicap)| self.runner(selection, handicap)).collect()
    }

    /// The selection at one handicap, which its name then includes.
    pub fn runner(self, selection: &RunnerDefinition, handicap: Handicap) -> Option<RunnerDefinition> {
        let name = match self {
            Self::Handicap => format!("{} {handicap:+}", selection.name),
            Self::Goals => format!("{} {handicap}", selection.name),
        };
        Some(RunnerDefinition { id: selection.id.at(handicap)?, name })
    }

    /// By the handicaps of a line's two runners.
    pub fn of_pair(first: Handicap, second: Handicap) -> Self {
        if first == second && first != Handicap::ZERO { Self::Goals } else { Self::Handicap }
    }

    fn counterpart(self, line: Handicap) -> Handicap {
        if self == Self::Goals { line } else { Handicap(-line.0) }
    }
}

/// A runner's name in a line market, without the handicap at its end.
pub fn selection_name(runner: RunnerId, name: &str) -> &str {
    let handicap = runner.handicap();
    [format!(" {handicap:+}"), format!(" {handicap}")].iter().find_map(|end| name.strip_suffix(end)).unwrap_or(name)
}

impl MarketDefinition {
    pub fn has_lines(&self) -> bool {
        self.winners == 0
    }

    /// # Errors
    /// Why the runners are not those of a line market.
    pub fn check_lines(&self) -> Result<(), InvalidField> {
        let (pairs, rest) = self.runners.as_chunks::<2>();
        let are_pairs = rest.is_empty() && (1..=LINES_MAX).contains(&pairs.len());
        require(are_pairs, "runners", format_args!("of a line market must be 1 to {LINES_MAX} pairs"))?;
        require(self.has_lines() && self.complete, "winners", "must be 0 in a line market, which is complete")?;
        let (kind, [one, other]) = (self.line_kind(), pairs[0].each_ref().map(|runner| runner.id.selection()));
        require(one != other && one.max(other).0 <= RUNNER_ID_MAX, "runners", "must be two selections below 2^31")?;
        for (at, [first, second]) in pairs.iter().enumerate() {
            let (field, line) = (format!("runners[{}]", 2 * at), first.id.handicap());
            let is_paired = one.at(line) == Some(first.id) && other.at(kind.counterpart(line)) == Some(second.id);
            let pairing = "and the next must be the same two selections as on every line, with opposite handicaps or \
                           with the same goal line";
            require(is_paired, &field, pairing)?;
            require(pairs[..at].iter().all(|[earlier, _]| earlier.id != first.id), &field, "repeats a line")?;
            if kind == LineKind::Goals {
                require(line.0 >= 2, &field, "must have a goal line of at least 0.5")?;
                let is = |runner: &RunnerDefinition, word| runner.name.to_lowercase().starts_with(word);
                require(!is(first, "over") && !is(second, "under"), &field, "must be under, and the next one over")?;
            }
        }
        Ok(())
    }

    fn line_kind(&self) -> LineKind {
        LineKind::of_pair(self.runners[0].id.handicap(), self.runners[1].id.handicap())
    }

    /// The result of each runner of a valid line market.
    pub fn line_results(&self, score: Score) -> impl Iterator<Item = (RunnerId, LineResult)> {
        let (home, away) = (i32::from(score.home), i32::from(score.away));
        let goals = if self.line_kind() == LineKind::Goals { -(home + away) } else { home - away };
        self.runners.as_chunks::<2>().0.iter().flat_map(move |[first, second]| {
            let lead = 4 * goals + first.id.handicap().quarters();
            [(first.id, LineResult::by_lead(lead)), (second.id, LineResult::by_lead(-lead))]
        })
    }

    /// As a line market stores the result. `None` unless a score gives it, apart from whole lines that `may_be_void`.
    pub(crate) fn line_fractions(
        &self,
        result: &MarketResult,
        may_be_void: bool,
    ) -> Option<Vec<(RunnerId, WinFraction)>> {
        let listed = |score| self.line_results(score).filter_map(|(runner, result)| Some((runner, result.fraction()?)));
        match result {
            MarketResult::Score(score) => Some(listed(*score).collect()),
            MarketResult::Fractions(given) if given.len() <= self.runners.len() => {
                let mut given = given.clone();
                given.sort_by_cached_key(|(id, _)| self.runners.iter().position(|runner| runner.id == *id));
                let is_named = |runner: &RunnerDefinition| given.iter().any(|(id, _)| *id == runner.id);
                let void = self.runners.chunks(2).filter(|line| may_be_void && !line.iter().any(is_named));
                let void = BTreeSet::from_iter(void.flatten().map(|runner| runner.id));
                let fits = |score| listed(score).filter(|(id, _)| !void.contains(id)).eq(given.iter().copied());
                distinct_scores().any(fits).then_some(given)
            }
            MarketResult::Fractions(_) | MarketResult::FinishingOrder(_) | MarketResult::Void => None,
        }
    }
}

/// One score for each difference and each total that a line can tell from another.
pub fn distinct_scores() -> impl Iterator<Item = Score> {
    (0..=QUARTERS_MAX as u16 / 4 + 2).flat_map(|goals| [Score { home: goals, away: 0 }, Score { home: 0, away: goals }])
}

/// The positions on each line that has any, with the line's index.
fn by_line(positions: &Positions) -> impl Iterator<Item = (usize, [Position; 2])> {
    let mut last = None;
    let lines = positions.iter().map(|(runner, _)| runner / 2).filter(move |line| last.replace(*line) != Some(*line));
    lines.map(|line| (line.into(), [positions.get(2 * line), positions.get(2 * line + 1)]))
}

/// The sum of each line's largest loss. A push or a half result loses less than a full one.
pub(crate) fn exposure(positions: &Positions) -> Minor {
    by_line(positions).map(|(_, line)| largest_loss(line)).sum()
}

/// The exposure on the lines that have not pushed.
pub(crate) fn staked(results: &[LineResult], positions: &Positions) -> Minor {
    by_line(positions).filter(|(at, _)| results[2 * at] != LineResult::Push).map(|(_, line)| largest_loss(line)).sum()
}

fn largest_loss([first, second]: [Position; 2]) -> Minor {
    let if_wins = |winner: Position, loser: Position| winner.win - winner.open_lays + loser.lose - loser.open_backs;
    (-if_wins(first, second).min(if_wins(second, first))).or_zero()
}

/// The sum of each line's least profit. Unlike an exposure it can be a gain, which a push takes away.
pub(crate) fn least_profit(definition: &MarketDefinition, positions: &Positions) -> Minor {
    let least = |(line, [first, second]): (usize, [Position; 2])| {
        let closest = (definition.runners[2 * line].id.handicap().quarters() + 1).rem_euclid(4) - 1;
        let profit = |lead: i32| {
            LineResult::by_lead(lead).doubled_profit(first) + LineResult::by_lead(-lead).doubled_profit(second)
        };
        profit(closest).min(profit(2)).min(profit(-2))
    };
    halved(by_line(positions).map(least).sum())
}

/// The profit or loss of positions without unmatched orders, rounded down. `results` are by runner index.
pub(crate) fn net(results: &[LineResult], positions: &Positions) -> Minor {
    halved(positions.iter().map(|(runner, position)| results[usize::from(runner)].doubled_profit(position)).sum())
}

fn halved(amount: i128) -> Minor {
    Minor(i64::try_from(amount.div_euclid(2)).expect("a net is bounded by the market's volume"))
}
