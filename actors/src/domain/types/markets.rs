//! A market's definition, status and result.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use super::{EventId, Minor, Refusal, RunnerId};

/// A market as the operator defines it (`docs/exchange-rules.md`, sections 2 to 6).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarketDefinition {
    pub event: EventId,
    pub event_name: String,
    pub name: String,
    /// Free text such as `WIN`, `PLACE`, `MATCH_ODDS`.
    pub market_type: String,
    /// In display order, with distinct ids.
    pub runners: Vec<RunnerDefinition>,
    /// 0 in a handicap or goal-line market.
    pub winners: u16,
    /// Whether one of the listed runners must win.
    pub complete: bool,
    /// Seconds a new order waits in play.
    pub bet_delay_s: u16,
    pub min_stake: Minor,
    pub max_stake: Minor,
    /// Basis points of a positive net.
    pub commission_bp: u32,
    /// The scheduled start in Unix milliseconds, at which the market suspends itself.
    pub start: Option<u64>,
    /// Largest exposure of one account in this market, and over all markets of its event.
    pub market_cap: Option<Minor>,
    pub event_cap: Option<Minor>,
}

impl MarketDefinition {
    /// A complete market with one winner, no caps, no bet delay, a minimum stake of 1.00 and 5 % commission.
    pub fn win(event: EventId, event_name: &str, runners: impl IntoIterator<Item = (u64, String)>) -> Self {
        let runner = |(id, name)| RunnerDefinition { id: RunnerId(id), name };
        Self {
            event,
            event_name: event_name.into(),
            name: "to win".into(),
            market_type: "WIN".into(),
            runners: runners.into_iter().map(runner).collect(),
            winners: 1,
            complete: true,
            bet_delay_s: 0,
            min_stake: Minor(100),
            max_stake: Minor::MAX_AMOUNT,
            commission_bp: 500,
            start: None,
            market_cap: None,
            event_cap: None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunnerDefinition {
    pub id: RunnerId,
    pub name: String,
}

impl RunnerDefinition {
    /// Whether two markets of an event mean the same runner.
    pub fn is_same(&self, other: &Self) -> bool {
        self.id == other.id && self.name.trim().eq_ignore_ascii_case(other.name.trim())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum MarketStatus {
    Inactive,
    Open,
    Suspended,
    Closed,
}

/// A runner's share of a win: 1 for the winner, 0 for a loser, j/k in a dead heat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct WinFraction {
    pub numerator: u32,
    pub denominator: u32,
}

/// A market's result. `Fractions` names every live runner once, and no removed runner. In a line market it leaves out
/// the lines that push, and a denominator of 2 says that only half of a bet is decided.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MarketResult {
    Fractions(Vec<(RunnerId, WinFraction)>),
    Void,
    /// The runners by finishing position, with those in a dead heat together. Runners that are not named are
    /// unplaced, and an empty last position says that no other finished. Only requests carry this: a market turns it
    /// into [`Fractions`](Self::Fractions) for its number of winners.
    FinishingOrder(Vec<Vec<RunnerId>>),
    /// For a handicap or goal-line market. Only requests carry this, too.
    Score(Score),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Score {
    pub home: u16,
    pub away: u16,
}

impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.home, self.away)
    }
}

impl FromStr for Score {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let goals = |text: &str| text.trim().parse().ok();
        let score = text
            .split_once(['-', '–', ':'])
            .and_then(|(home, away)| Some(Self { home: goals(home)?, away: goals(away)? }));
        score.ok_or("expected HOME-AWAY, such as 2-1")
    }
}

/// Maximum runners per market. The largest real markets have a few hundred.
pub const RUNNERS_MAX: usize = 1_000;

/// The largest runner id, which fits a signed 32-bit integer in any client.
pub const RUNNER_ID_MAX: u64 = (1 << 31) - 1;

impl MarketStatus {
    pub(crate) fn require_open(self) -> Result<(), Refusal> {
        match self {
            Self::Open => Ok(()),
            Self::Inactive => Err(Refusal::MarketNotOpen),
            Self::Suspended => Err(Refusal::MarketSuspended),
            Self::Closed => Err(Refusal::MarketClosed),
        }
    }
}
