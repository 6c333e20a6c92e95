//! Matches: events whose markets one score settles, and the calls that act on all markets of any event.

mod rule;
mod state;
mod waiting;

use serde::{Deserialize, Serialize};

pub(crate) use self::state::Matches;
pub use self::{
    rule::{Rule, RuleKind},
    waiting::{MOVE_DAYS_MAX, Wait, WaitingMatch},
};
use crate::domain::{
    acts::Deed,
    listing::{
        catalogue::{Catalogue, MarketFlags},
        events::Event,
        options::{MarketOptions, NonRunners},
    },
    market::BET_DELAY_MAX_S,
    rules::Rules,
    types::{
        EventId, MarketDefinition, MarketId, MarketStatus, Minor, Reference, Refusal, Score,
        validation::{self, InvalidField, entries, require, within},
    },
};

/// Markets of an event that one call acts on.
pub(crate) const EVENT_MARKETS_MAX: usize = 1_000;
/// Markets in one [`Fixture`].
const FIXTURE_MARKETS_MAX: usize = 64;
/// Characters of a team's name. A runner's name can have two of them.
pub(crate) const TEAM_CHARS_MAX: usize = 48;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MatchCall {
    pub event: EventId,
    pub action: MatchAction,
}

/// Each passes over the markets that it does not fit, such as closed ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MatchAction {
    /// Creates the match if it is new, and the markets of the types that it lacks.
    Create(Box<Fixture>),
    Open,
    Suspend,
    /// `None` takes each market's own delay.
    TurnInPlay {
        bet_delay_s: Option<u16>,
    },
    /// `None` postpones the event, which suspends it.
    Schedule {
        start: Option<u64>,
        reference: Reference,
    },
    /// What the report leaves out stays as it is.
    Score {
        report: Scoreboard,
        reference: Reference,
    },
    /// Voids the markets that have paid no result, also those in which one rests.
    Void {
        reference: Reference,
    },
    /// Settles what the present score has decided, and voids the rest. This and those below need format 13.
    Abandon {
        reference: Reference,
    },
    /// Gives the teams other names, and the runners with them, until a market has a result.
    Rename {
        home: String,
        away: String,
        reference: Reference,
    },
    /// Lets the bets stand on a match that has [moved](Wait::Moved).
    Keep {
        reference: Reference,
    },
    /// For those of these markets that have no order. An empty list means all.
    SetCommission {
        commission_bp: u32,
        markets: Vec<MarketId>,
        reference: Reference,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fixture {
    /// Its `open_date` is the kick-off.
    pub event: Event,
    pub home: String,
    pub away: String,
    pub markets: Vec<RuledMarket>,
}

/// A market whose rule gives its runners and its result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuledMarket {
    pub rule: Rule,
    /// From format 13 on, the rule gives the name.
    pub name: Option<String>,
    pub bet_delay_s: u16,
    pub min_stake: Minor,
    pub max_stake: Minor,
    pub commission_bp: u32,
    pub market_cap: Option<Minor>,
    pub event_cap: Option<Minor>,
    pub cross_matching: bool,
}

/// The goals of normal time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scoreboard {
    pub live: Option<Score>,
    /// This and the next are final for their period.
    pub half_time: Option<Score>,
    pub full_time: Option<Score>,
}

/// A match as its cell keeps it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Match {
    pub home: String,
    pub away: String,
    pub start: Option<u64>,
    pub board: Scoreboard,
    pub markets: Vec<Scored>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Scored {
    pub market: MarketId,
    pub rule: Rule,
    /// The number of the latest settlement by a score's result, or 0. A market with another was settled by hand.
    pub settlement: u32,
}

/// An event's markets, with its teams and score if it is a match.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MatchView {
    pub event: EventId,
    pub name: String,
    pub home: Option<String>,
    pub away: Option<String>,
    pub start: Option<u64>,
    pub board: Scoreboard,
    pub markets: Vec<MatchMarket>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MatchMarket {
    pub market: MarketId,
    pub name: String,
    pub market_type: String,
    pub rule: Option<RuleKind>,
    pub status: MarketStatus,
    pub in_play: bool,
    /// Why an inactive or suspended market cannot open.
    pub shut: Option<Refusal>,
    /// The market has another result than the score gives, because it was settled by hand or is final.
    pub disagrees: bool,
}

impl MatchCall {
    pub fn reference(&self) -> Option<&Reference> {
        use MatchAction::{
            Abandon, Create, Keep, Open, Rename, Schedule, Score, SetCommission, Suspend, TurnInPlay, Void,
        };
        match &self.action {
            Schedule { reference, .. }
            | Score { reference, .. }
            | Void { reference }
            | Abandon { reference }
            | Keep { reference }
            | SetCommission { reference, .. }
            | Rename { reference, .. } => Some(reference),
            Create(_) | Open | Suspend | TurnInPlay { .. } => None,
        }
    }

    pub(crate) fn reference_mut(&mut self) -> Option<&mut Reference> {
        use MatchAction::{
            Abandon, Create, Keep, Open, Rename, Schedule, Score, SetCommission, Suspend, TurnInPlay, Void,
        };
        match &mut self.action {
            Schedule { reference, .. }
            | Score { reference, .. }
            | Void { reference }
            | Abandon { reference }
            | Keep { reference }
            | SetCommission { reference, .. }
            | Rename { reference, .. } => Some(reference),
            Create(_) | Open | Suspend | TurnInPlay { .. } => None,
        }
    }

    /// Whether a cell with these rules has this call.
    pub(crate) fn is_allowed(&self, rules: &Rules) -> bool {
        match self.action {
            MatchAction::Abandon { .. } | MatchAction::Rename { .. } => rules.results_rest,
            MatchAction::Keep { .. } | MatchAction::SetCommission { .. } => rules.moved_matches,
            _ => rules.matches,
        }
    }

    /// Whether the call can settle markets.
    pub(crate) fn may_pay(&self) -> bool {
        match &self.action {
            MatchAction::Score { report, .. } => report.half_time.or(report.full_time).is_some(),
            action => matches!(action, MatchAction::Void { .. } | MatchAction::Abandon { .. }),
        }
    }

    /// # Errors
    /// The first field that breaks a limit.
    pub fn validate(&self) -> Result<(), InvalidField> {
        match &self.action {
            MatchAction::Create(fixture) => {
                require(fixture.event.event == self.event, "event", "must be that of the call")?;
                fixture.validate()
            }
            MatchAction::TurnInPlay { bet_delay_s } => {
                within("bet_delay_s", bet_delay_s.unwrap_or(0), 0..=BET_DELAY_MAX_S)
            }
            MatchAction::Schedule { start, .. } => validation::time("start", *start),
            MatchAction::Score { report, .. } => {
                require(*report != Scoreboard::default(), "live", "or `half_time` or `full_time` must be given")?;
                let is_possible = Scoreboard::default().with(*report).is_ok();
                require(is_possible, "half_time", "cannot exceed a later score, and `live` must equal `full_time`")
            }
            MatchAction::Rename { home, away, .. } => validate_teams(home, away),
            MatchAction::SetCommission { commission_bp, markets, .. } => within(
                "commission_bp",
                *commission_bp,
                0..=10_000,
            )
            .and(entries("markets", markets.len(), EVENT_MARKETS_MAX)),
            MatchAction::Open
            | MatchAction::Suspend
            | MatchAction::Keep { .. }
            | MatchAction::Void { .. }
            | MatchAction::Abandon { .. } => Ok(()),
        }
    }
}

fn validate_teams(home: &str, away: &str) -> Result<(), InvalidField> {
    validation::line("home", home, TEAM_CHARS_MAX)?;
    validation::line("away", away, TEAM_CHARS_MAX)?;
    require(home != away, "away", "must differ from `home`")
}

impl Fixture {
    fn validate(&self) -> Result<(), InvalidField> {
        validate_teams(&self.home, &self.away)?;
        self.event.validate()?;
        entries("markets", self.markets.len(), FIXTURE_MARKETS_MAX)?;
        self.markets.iter().enumerate().try_for_each(|(at, market)| {
            let is_first =
                self.markets[..at].iter().all(|earlier| earlier.rule.market_type() != market.rule.market_type());
            let checked = market.validate(self).and(require(is_first, "rule", "is given twice"));
            checked.map_err(|invalid| InvalidField { field: format!("markets[{at}].{}", invalid.field), ..invalid })
        })
    }
}

impl RuledMarket {
    fn validate(&self, fixture: &Fixture) -> Result<(), InvalidField> {
        self.rule.validate()?;
        validation::optional_name("name", &self.name)?;
        within("bet_delay_s", self.bet_delay_s, 0..=BET_DELAY_MAX_S)?;
        within("min_stake", self.min_stake.0, 1..=Minor::MAX_AMOUNT.0)?;
        within("max_stake", self.max_stake.0, self.min_stake.0..=Minor::MAX_AMOUNT.0)?;
        within("commission_bp", self.commission_bp, 0..=10_000)?;
        require(self.market_cap.is_none_or(|cap| !cap.is_negative()), "market_cap", "must not be negative")?;
        require(self.event_cap.is_none_or(|cap| !cap.is_negative()), "event_cap", "must not be negative")?;
        let (definition, options) = self.define(fixture, None);
        if definition.has_lines() {
            definition.check_lines()?;
        }
        options.validate(&definition)
    }

    /// The rule must be valid.
    pub fn define(&self, fixture: &Fixture, start: Option<u64>) -> (MarketDefinition, MarketOptions) {
        let definition = MarketDefinition {
            event: fixture.event.event,
            event_name: fixture.event.name.clone(),
            name: self.name.clone().unwrap_or_else(|| self.rule.name()),
            market_type: self.rule.market_type(),
            runners: self.rule.runners(&fixture.home, &fixture.away),
            winners: u16::from(self.rule.line_kind().is_none()),
            complete: true,
            bet_delay_s: self.bet_delay_s,
            min_stake: self.min_stake,
            max_stake: self.max_stake,
            commission_bp: self.commission_bp,
            start,
            market_cap: self.market_cap,
            event_cap: self.event_cap,
        };
        let flags = MarketFlags { cross_matching: self.cross_matching, ..MarketFlags::default() };
        let catalogue = Box::new(Catalogue { flags, ..Catalogue::default() });
        (definition, MarketOptions { non_runners: Some(NonRunners::None), catalogue })
    }
}

impl Scoreboard {
    /// The board after a report. The live score is never behind half-time, and ends as that of full time.
    ///
    /// # Errors
    /// If the scores contradict each other.
    pub fn with(self, report: Self) -> Result<Self, Refusal> {
        let latest = |a: Score, b: Score| Score { home: a.home.max(b.home), away: a.away.max(b.away) };
        let (half_time, full_time) = (report.half_time.or(self.half_time), report.full_time.or(self.full_time));
        let live = full_time.or(report.live).or(self.live.into_iter().chain(half_time).reduce(latest));
        let is_in_order = half_time.zip(live).is_none_or(|(half_time, live)| latest(half_time, live) == live);
        let is_taken = report.live.is_none() || report.live == live;
        if is_in_order && is_taken { Ok(Self { live, half_time, full_time }) } else { Err(Refusal::ScoreConflict) }
    }

    /// The report without its final scores.
    pub(crate) fn goal(self) -> Self {
        Self { live: self.live, ..Self::default() }
    }

    /// Whether the report's live score fits this board by itself.
    pub(crate) fn takes_goal_of(self, report: Self) -> bool {
        self.with(report.goal()).is_ok()
    }
}

impl std::fmt::Display for Scoreboard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let live = self.live.filter(|_| self.full_time.is_none());
        let parts = [("live", live), ("half-time", self.half_time), ("full time", self.full_time)];
        let known = parts.into_iter().filter_map(|(period, score)| Some(format!("{period} {}", score?)));
        f.write_str(&known.collect::<Vec<_>>().join(", "))
    }
}

impl MatchCall {
    pub(crate) fn deed(&self) -> Deed {
        let (action, detail) = match &self.action {
            MatchAction::Create(_) => ("put_match", String::new()),
            MatchAction::Open => ("open_event", String::new()),
            MatchAction::Suspend => ("suspend_event", String::new()),
            MatchAction::TurnInPlay { bet_delay_s } => {
                ("event_in_play", bet_delay_s.map(|seconds| format!(": bet delay {seconds} s")).unwrap_or_default())
            }
            MatchAction::Schedule { start, .. } => {
                ("postpone_event", start.map(|start| format!(": start {start}")).unwrap_or_default())
            }
            MatchAction::Score { report, .. } => ("score", format!(": {report}")),
            MatchAction::Void { .. } => ("void_event", String::new()),
            MatchAction::Abandon { .. } => ("abandon", String::new()),
            MatchAction::Rename { home, away, .. } => ("set_teams", format!(": {home} v {away}")),
            MatchAction::Keep { .. } => ("keep_match", String::new()),
            MatchAction::SetCommission { commission_bp, markets, .. } => {
                let named = String::from_iter(markets.iter().map(|id| format!(", market {id}")));
                ("set_commission", format!(": {}.{:02} %{named}", commission_bp / 100, commission_bp % 100))
            }
        };
        Deed { reference: self.reference().cloned(), ..Deed::new(action) }.with(format!("event {}{detail}", self.event))
    }
}

impl Match {
    pub(crate) fn scored(&self, market: MarketId) -> Option<&Scored> {
        self.markets.iter().find(|scored| scored.market == market)
    }

    /// Full time also ends the markets without a rule.
    pub(super) fn decides(&self, market: MarketId, board: Scoreboard) -> bool {
        self.scored(market).map_or(board.full_time.is_some(), |scored| scored.rule.is_decided(board))
    }
}
