//! A market's published attributes. Clients require some that are optional here, so those have defaults.

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    listing::{catalogue::MarketState, events::Event},
    reads::views::RunnerView,
    trading::lines::{self, LineResult},
    types::{MarketDefinition, MarketResult, RunnerId},
};

use super::{Decimal, Id, Time};

/// The time of a market without one: 2100-01-01. A past time would tell a bot that the event has started.
pub const UNSCHEDULED: Time = Time(4_102_444_800_000);
/// The event type of an event without a sport. Strict clients accept only the ids that they know.
pub const OTHER_SPORTS: Id = Id(10);
/// The codes that strict clients accept. The first is the default.
const REGULATORS: [&str; 5] = ["MR_INT", "MR_ESP", "MR_ITA", "MR_NJ", "MR_TGC"];

/// The id and name of the event's sport.
pub fn event_type(event: &Event) -> (Id, &str) {
    event.sport.as_ref().map_or((OTHER_SPORTS, "Special Bets"), |sport| (Id(sport.id), &sport.name))
}

pub fn timezone(event: &Event) -> &str {
    event.timezone.as_deref().unwrap_or("UTC")
}

pub fn open_date(event: &Event, market_time: Time) -> Time {
    event.open_date.map_or(market_time, Time)
}

pub fn market_time(state: &MarketState) -> Time {
    state.catalogue.market_time.or(state.view.definition.start).map_or(UNSCHEDULED, Time)
}

pub fn suspend_time(state: &MarketState) -> Time {
    state.view.definition.start.map_or(market_time(state), Time)
}

pub fn regulator_code(state: &MarketState) -> &'static str {
    REGULATORS.into_iter().find(|code| state.catalogue.regulator.as_deref() == Some(code)).unwrap_or(REGULATORS[0])
}

/// The commission in percent.
pub fn base_rate(state: &MarketState) -> Decimal {
    Decimal::from_hundredths(state.view.definition.commission_bp)
}

/// The seconds that an order placed now would wait.
pub fn bet_delay(state: &MarketState) -> u16 {
    if state.view.summary.in_play { state.view.definition.bet_delay_s } else { 0 }
}

/// The reduction factor in percent: the one applied, or else the one advertised.
pub fn adjustment_factor(state: &MarketState, runner: &RunnerView) -> Option<Decimal> {
    runner.removed.or_else(|| state.catalogue.runners.get(&runner.runner)?.factor).map(Decimal::from_thousandths)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum BettingType {
    Odds,
    Line,
    Range,
    AsianHandicapDoubleLine,
    AsianHandicapSingleLine,
    FixedOdds,
}

impl BettingType {
    /// A sentence for a filter that names neither.
    pub const OFFERED: &str = "This exchange has only ODDS and ASIAN_HANDICAP_DOUBLE_LINE markets.";

    pub fn of(winners: u16) -> Self {
        if winners == 0 { Self::AsianHandicapDoubleLine } else { Self::Odds }
    }

    pub fn is_offered(&self) -> bool {
        matches!(self, Self::Odds | Self::AsianHandicapDoubleLine)
    }
}

pub fn handicap(runner: RunnerId) -> Decimal {
    Decimal::from_hundredths(25 * runner.handicap().quarters())
}

/// The stream leaves out a handicap of 0.
pub fn hc(runner: RunnerId) -> Option<Decimal> {
    Some(handicap(runner)).filter(|handicap| *handicap != Decimal::ZERO)
}

/// Without the handicap, which clients show by themselves.
pub fn runner_name<'a>(definition: &MarketDefinition, runner: RunnerId, name: &'a str) -> &'a str {
    if definition.has_lines() { lines::selection_name(runner, name) } else { name }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum RunnerStatus {
    Active,
    Winner,
    Loser,
    Removed,
}

/// Every runner of a void market is `REMOVED`, as is one whose line pushes. A dead heat and half a win make a `WINNER`.
pub fn runner_status(state: &MarketState, runner: &RunnerView) -> RunnerStatus {
    match (&state.view.result, runner.removed) {
        (_, Some(_)) | (Some(MarketResult::Void), _) => RunnerStatus::Removed,
        // A market shows a finishing order or a score as fractions.
        (None | Some(MarketResult::FinishingOrder(_) | MarketResult::Score(_)), None) => RunnerStatus::Active,
        (Some(MarketResult::Fractions(shares)), None)
            if LineResult::among(shares, runner.runner) == LineResult::Push =>
        {
            RunnerStatus::Removed
        }
        (Some(MarketResult::Fractions(shares)), None) => {
            let has_won = shares.iter().any(|(id, share)| *id == runner.runner && share.numerator > 0);
            if has_won { RunnerStatus::Winner } else { RunnerStatus::Loser }
        }
    }
}

pub fn active_runners(state: &MarketState) -> usize {
    state.view.runners.iter().filter(|runner| runner_status(state, runner) == RunnerStatus::Active).count()
}
