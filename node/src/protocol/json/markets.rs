//! Markets, their definitions and results as JSON.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize};
use stakehold_actors::{
    api::{MarketSummary as ApiSummary, MarketView, RunnerView},
    domain::{
        options::{MarketOptions, NonRunners},
        types::{
            EventId, MarketDefinition, MarketId, MarketResult, MarketStatus, Minor, Reference, RunnerDefinition,
            RunnerId, WinFraction,
        },
    },
};
use utoipa::ToSchema;

use super::{mirror, named, time};

mirror! {
    #[serde(deny_unknown_fields)]
    NewRunner = RunnerDefinition {
        /// Chosen by the operator; below 2^31. If left out, the lowest free number from 1.
        #[schema(value_type = u64, example = 1, maximum = 2_147_483_647, required = false)]
        id: RunnerId,
        #[schema(example = "Bold Venture", max_length = 100)]
        name: String,
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateMarket {
    /// The market's event. All markets of an event share a cell. Ids above 2^53 are accepted, but JavaScript rounds
    /// them when it reads or writes JSON numbers.
    #[schema(value_type = u64, example = 1)]
    pub event: EventId,
    #[serde(default)]
    #[schema(max_length = 100)]
    pub event_name: String,
    /// Like all names, at most 100 characters and no control characters.
    #[schema(example = "Winner", max_length = 100)]
    pub name: String,
    /// Free text such as `WIN`, `PLACE`, `MATCH_ODDS`.
    #[serde(default = "win")]
    #[schema(max_length = 100)]
    pub market_type: String,
    #[serde(deserialize_with = "runners")]
    #[schema(min_items = 1, max_items = 1_000)]
    pub runners: Vec<NewRunner>,
    #[serde(default = "one")]
    #[schema(minimum = 1)]
    pub winners: u16,
    /// Whether one of the listed runners must win.
    #[serde(default = "yes")]
    pub complete: bool,
    /// Seconds that a new order waits while the market is in play.
    #[serde(default)]
    #[schema(maximum = 30)]
    pub bet_delay_s: u16,
    #[serde(default = "min_stake")]
    #[schema(value_type = named::Amount)]
    pub min_stake: Minor,
    #[serde(default = "max_stake")]
    #[schema(value_type = named::Amount)]
    pub max_stake: Minor,
    /// Commission in basis points of net winnings.
    #[serde(default)]
    #[schema(maximum = 10_000)]
    pub commission_bp: u32,
    /// Time at which the market suspends automatically. A start in the past has no effect.
    #[serde(default, deserialize_with = "time::optional", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Time>)]
    pub start: Option<u64>,
    /// Maximum exposure per account in this market, in minor units.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>, minimum = 0)]
    pub market_cap: Option<Minor>,
    /// Maximum exposure per account over all markets of the event, in minor units.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>, minimum = 0)]
    pub event_cap: Option<Minor>,
    /// Defaults to the setting `default_non_runners`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::NonRunners>)]
    pub non_runners: Option<NonRunners>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

fn runners<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<NewRunner>, D::Error> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Given {
        id: Option<RunnerId>,
        name: String,
    }

    let given = Vec::<Given>::deserialize(deserializer)?.into_iter().map(|runner| (runner.id, runner.name));
    Ok(super::all(number_runners(given.collect())))
}

/// Runners without a number get the lowest that is free, in order.
pub(crate) fn number_runners(runners: Vec<(Option<RunnerId>, String)>) -> Vec<RunnerDefinition> {
    let taken: BTreeSet<RunnerId> = runners.iter().filter_map(|(id, _)| *id).collect();
    let mut free = (1..).map(RunnerId).filter(|id| !taken.contains(id));
    let runner = |(id, name): (Option<RunnerId>, String)| RunnerDefinition {
        id: id.or_else(|| free.next()).unwrap_or(RunnerId(0)),
        name,
    };
    runners.into_iter().map(runner).collect()
}

fn win() -> String {
    "WIN".into()
}

fn one() -> u16 {
    1
}

fn yes() -> bool {
    true
}

fn min_stake() -> Minor {
    Minor(100)
}

fn max_stake() -> Minor {
    Minor::MAX_AMOUNT
}

impl CreateMarket {
    pub fn options(&self) -> MarketOptions {
        MarketOptions { non_runners: self.non_runners }
    }

    pub fn into_parts(self) -> (MarketDefinition, Option<Reference>) {
        let definition = MarketDefinition {
            event: self.event,
            event_name: self.event_name,
            name: self.name,
            market_type: self.market_type,
            runners: self.runners.into_iter().map(Into::into).collect(),
            winners: self.winners,
            complete: self.complete,
            bet_delay_s: self.bet_delay_s,
            min_stake: self.min_stake,
            max_stake: self.max_stake,
            commission_bp: self.commission_bp,
            start: self.start,
            market_cap: self.market_cap,
            event_cap: self.event_cap,
        };
        (definition, self.reference)
    }

    pub fn from_parts(definition: MarketDefinition, reference: Option<Reference>) -> Self {
        Self {
            event: definition.event,
            event_name: definition.event_name,
            name: definition.name,
            market_type: definition.market_type,
            runners: definition.runners.into_iter().map(Into::into).collect(),
            winners: definition.winners,
            complete: definition.complete,
            bet_delay_s: definition.bet_delay_s,
            min_stake: definition.min_stake,
            max_stake: definition.max_stake,
            commission_bp: definition.commission_bp,
            start: definition.start,
            market_cap: definition.market_cap,
            event_cap: definition.event_cap,
            non_runners: None,
            reference,
        }
    }
}

mirror! {
    MarketSummary = ApiSummary {
        #[schema(value_type = u64)]
        market: MarketId,
        #[schema(value_type = u64)]
        event: EventId,
        event_name: String,
        name: String,
        market_type: String,
        #[schema(value_type = named::MarketStatus)]
        status: MarketStatus,
        in_play: bool,
        /// Total of backers' stakes matched, in minor units.
        #[schema(value_type = i64)]
        matched: Minor,
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Markets {
    pub markets: Vec<MarketSummary>,
}

mirror! {
    Runner = RunnerView {
        #[schema(value_type = u64)]
        runner: RunnerId,
        name: String,
        /// Reduction factor in thousandths of a percent, if the runner was removed.
        removed: Option<u32>,
        last_price: Option<u32>,
        #[schema(value_type = i64)]
        matched: Minor,
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RunnerFraction {
    #[schema(value_type = u64)]
    pub runner: RunnerId,
    /// 1/1 for a winner, 0/1 for a loser, j/k in a dead heat of k for j places.
    pub numerator: u32,
    pub denominator: u32,
}

/// The result a market was settled with.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ResultView {
    pub void: bool,
    pub fractions: Vec<RunnerFraction>,
}

fn fractions_in(fractions: Vec<RunnerFraction>) -> MarketResult {
    MarketResult::Fractions(
        fractions
            .into_iter()
            .map(|f| (f.runner, WinFraction { numerator: f.numerator, denominator: f.denominator }))
            .collect(),
    )
}

fn fractions_out(fractions: Vec<(RunnerId, WinFraction)>) -> Vec<RunnerFraction> {
    fractions
        .into_iter()
        .map(|(runner, f)| RunnerFraction { runner, numerator: f.numerator, denominator: f.denominator })
        .collect()
}

impl From<MarketResult> for ResultView {
    fn from(result: MarketResult) -> Self {
        match result {
            MarketResult::Void => Self { void: true, fractions: Vec::new() },
            MarketResult::Fractions(fractions) => Self { void: false, fractions: fractions_out(fractions) },
        }
    }
}

impl From<ResultView> for MarketResult {
    fn from(view: ResultView) -> Self {
        if view.void { MarketResult::Void } else { fractions_in(view.fractions) }
    }
}

/// A result: exactly one of `winners`, `fractions` and `void: true`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Settle {
    /// The outright winners, each listed once. All other remaining runners lose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<u64>>)]
    pub winners: Option<Vec<RunnerId>>,
    /// The win fraction of every runner that has not been removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fractions: Option<Vec<RunnerFraction>>,
    #[serde(default)]
    pub void: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

/// The result given in a [`Settle`] body.
#[derive(Clone, Debug, PartialEq)]
pub enum Named {
    Result(MarketResult),
    /// Only the winners. [`outright`] derives the losers from the market.
    Winners(Vec<RunnerId>),
}

impl Settle {
    /// Splits the body into result and reference.
    ///
    /// # Errors
    /// A message unless exactly one kind of result is given.
    pub fn named(self) -> Result<(Named, Option<Reference>), &'static str> {
        let named = match (self.winners, self.fractions, self.void) {
            (Some(winners), None, false) => Named::Winners(winners),
            (None, Some(fractions), false) => Named::Result(fractions_in(fractions)),
            (None, None, true) => Named::Result(MarketResult::Void),
            _ => return Err("Give exactly one of `winners`, `fractions` and `void`: true."),
        };
        Ok((named, self.reference))
    }

    pub fn from_result(result: MarketResult, reference: Reference) -> Self {
        let base = Self { reference: Some(reference), ..Self::default() };
        match result {
            MarketResult::Void => Self { void: true, ..base },
            MarketResult::Fractions(fractions) => Self { fractions: Some(fractions_out(fractions)), ..base },
        }
    }
}

/// The result in which `winners` win outright and all other remaining runners lose.
///
/// # Errors
/// The first winner that is not in the market.
pub fn outright(market: &MarketView, winners: &[RunnerId]) -> Result<MarketResult, RunnerId> {
    if let Some(unknown) = winners.iter().find(|w| !market.runners.iter().any(|r| r.runner == **w)) {
        return Err(*unknown);
    }
    // Keep a removed winner in the result, so that the exchange refuses it.
    let live = market.runners.iter().filter(|runner| runner.removed.is_none() || winners.contains(&runner.runner));
    let fraction = |runner: &RunnerView| {
        let numerator = u32::from(winners.contains(&runner.runner));
        (runner.runner, WinFraction { numerator, denominator: 1 })
    };
    Ok(MarketResult::Fractions(live.map(fraction).collect()))
}

/// A body with only an optional reference.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OnlyReference {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TurnInPlay {
    /// Seconds that a new order waits. Defaults to the delay in the market's definition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 30)]
    pub bet_delay_s: Option<u16>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RemoveRunner {
    #[schema(value_type = u64)]
    pub runner: RunnerId,
    /// Reduction factor in thousandths of a percent: 20000 is 20 %.
    #[schema(example = 20_000, maximum = 99_999)]
    pub factor: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

/// A market with its definition and state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Market {
    #[schema(value_type = u64)]
    pub market: MarketId,
    #[schema(value_type = u64)]
    pub event: EventId,
    pub event_name: String,
    pub name: String,
    pub market_type: String,
    #[schema(value_type = named::MarketStatus)]
    pub status: MarketStatus,
    pub in_play: bool,
    #[schema(value_type = i64)]
    pub matched: Minor,
    pub runners: Vec<Runner>,
    pub winners: u16,
    pub complete: bool,
    pub bet_delay_s: u16,
    #[schema(value_type = i64)]
    pub min_stake: Minor,
    #[schema(value_type = i64)]
    pub max_stake: Minor,
    pub commission_bp: u32,
    pub start: Option<u64>,
    #[schema(value_type = Option<i64>)]
    pub market_cap: Option<Minor>,
    #[schema(value_type = Option<i64>)]
    pub event_cap: Option<Minor>,
    #[serde(default)]
    #[schema(value_type = named::NonRunners)]
    pub non_runners: NonRunners,
    /// Increases when the market is suspended, reopened, turned in-play or closed, or loses a runner.
    pub epoch: u64,
    /// 0 until settled; rises with every resettlement.
    pub settlement: u32,
    pub result: Option<ResultView>,
    pub finalised: bool,
}

impl From<MarketView> for Market {
    fn from(view: MarketView) -> Self {
        let (summary, definition) = (view.summary, view.definition);
        Self {
            market: summary.market,
            event: summary.event,
            event_name: summary.event_name,
            name: summary.name,
            market_type: summary.market_type,
            status: summary.status,
            in_play: summary.in_play,
            matched: summary.matched,
            runners: view.runners.into_iter().map(Into::into).collect(),
            winners: definition.winners,
            complete: definition.complete,
            bet_delay_s: definition.bet_delay_s,
            min_stake: definition.min_stake,
            max_stake: definition.max_stake,
            commission_bp: definition.commission_bp,
            start: definition.start,
            market_cap: definition.market_cap,
            event_cap: definition.event_cap,
            non_runners: NonRunners::default(),
            epoch: view.epoch,
            settlement: view.settlement,
            result: view.result.map(Into::into),
            finalised: view.finalised,
        }
    }
}

impl From<Market> for MarketView {
    fn from(market: Market) -> Self {
        let runners: Vec<RunnerView> = market.runners.into_iter().map(Into::into).collect();
        let definition = MarketDefinition {
            event: market.event,
            event_name: market.event_name.clone(),
            name: market.name.clone(),
            market_type: market.market_type.clone(),
            runners: runners.iter().map(|r| RunnerDefinition { id: r.runner, name: r.name.clone() }).collect(),
            winners: market.winners,
            complete: market.complete,
            bet_delay_s: market.bet_delay_s,
            min_stake: market.min_stake,
            max_stake: market.max_stake,
            commission_bp: market.commission_bp,
            start: market.start,
            market_cap: market.market_cap,
            event_cap: market.event_cap,
        };
        let summary = ApiSummary {
            market: market.market,
            event: market.event,
            event_name: market.event_name,
            name: market.name,
            market_type: market.market_type,
            status: market.status,
            in_play: market.in_play,
            matched: market.matched,
        };
        let (epoch, settlement, finalised) = (market.epoch, market.settlement, market.finalised);
        Self { summary, definition, runners, epoch, settlement, result: market.result.map(Into::into), finalised }
    }
}
