//! Markets, their definitions and results as JSON.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::{MarketSummary as ApiSummary, MarketView, RunnerView},
    domain::{
        listing::{
            catalogue::{BettingType, Catalogue, LadderType, MarketState, RunnerCatalogue},
            options::NonRunners,
        },
        ordering::{delay::DelayRules, starting_price::Reconciliation},
        trading::lines::LineResult,
        types::{
            EventId, MarketDefinition, MarketId, MarketResult, MarketStatus, Minor, Reference, RunnerDefinition,
            RunnerId, WinFraction,
        },
    },
};
use utoipa::ToSchema;

use super::{
    catalogue::{MarketFlags, catalogue_fields},
    lines::{Goals, Line},
    mirror, named,
};
pub use super::{
    market_list::{MarketSummary, Markets},
    new_market::{CreateMarket, NewRunner, number_runners},
};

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
    optional {
        /// The advertised reduction factor, in thousandths of a percent.
        factor: Option<u32>,
        /// Jockey, draw and the like: up to 40 entries, each limited as a name is.
        metadata: BTreeMap<String, String>,
        status: Option<RunnerStatus>,
        removed_at: Option<u64>,
        /// In hundredths, once the market is reconciled.
        starting_price: Option<u32>,
        /// In a line market: the id that this team, or under or over, has on every line.
        #[schema(value_type = Option<u64>)]
        selection: Option<RunnerId>,
        #[schema(value_type = Option<f64>)]
        handicap: Option<Line>,
        /// In a settled line market: `WON`, `HALF_WON`, `PUSH`, `HALF_LOST` or `LOST`.
        #[schema(value_type = Option<String>)]
        line_result: Option<LineResult>,
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RunnerFraction {
    #[schema(value_type = u64)]
    pub runner: RunnerId,
    /// 1/1 for a winner, 0/1 for a loser, j/k in a dead heat of k for j places. On a line, 1/2 and 0/2 are half a win
    /// and half a loss, and a push has no entry.
    pub numerator: u32,
    pub denominator: u32,
}

/// A runner in a dead heat is a `WINNER`. One whose line pushes is `VOID`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
pub enum RunnerStatus {
    Active,
    Removed,
    Winner,
    Loser,
    Void,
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
            // Only requests have one.
            MarketResult::FinishingOrder(_) | MarketResult::Score(_) => Self { void: false, fractions: Vec::new() },
        }
    }
}

impl From<ResultView> for MarketResult {
    fn from(view: ResultView) -> Self {
        if view.void { MarketResult::Void } else { fractions_in(view.fractions) }
    }
}

/// A result: exactly one of `winners`, `fractions`, `order`, `score` and `void: true`.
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
    /// The runners by finishing position, with those in a dead heat together: `[[3], [1, 4], [2]]`. Others are
    /// unplaced. End with `[]` if no other runner finished. Standard each-way terms need this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<Vec<u64>>>)]
    pub order: Option<Vec<Vec<RunnerId>>>,
    /// The final score, for a handicap or goal-line market.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub score: Option<Goals>,
    #[serde(default)]
    pub void: bool,
    /// With `order`: also settles the event's other markets whose runners are all in this one, by number and name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub all_markets: bool,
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
        let named = match (self.winners, self.fractions, self.order, self.score, self.void) {
            (Some(winners), None, None, None, false) => Named::Winners(winners),
            (None, Some(fractions), None, None, false) => Named::Result(fractions_in(fractions)),
            (None, None, Some(order), None, false) => Named::Result(MarketResult::FinishingOrder(order)),
            (None, None, None, Some(score), false) => Named::Result(MarketResult::Score(score.into())),
            (None, None, None, None, true) => Named::Result(MarketResult::Void),
            _ => return Err("Give exactly one of `winners`, `fractions`, `order`, `score` and `void`: true."),
        };
        Ok((named, self.reference))
    }

    pub(crate) fn from_result(result: MarketResult, reference: Reference) -> Self {
        let base = Self { reference: Some(reference), ..Self::default() };
        match result {
            MarketResult::Void => Self { void: true, ..base },
            MarketResult::Fractions(fractions) => Self { fractions: Some(fractions_out(fractions)), ..base },
            MarketResult::FinishingOrder(order) => Self { order: Some(order), ..base },
            MarketResult::Score(score) => Self { score: Some(score.into()), ..base },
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

mirror! {
    /// A market's rules for its bet delay.
    #[serde(deny_unknown_fields)]
    MarketDelayRules = DelayRules {
        /// A bet takes its money before the delay, and cannot be undone during it. This cannot change in play.
        firm: bool,
        /// Whether fill-or-kill orders and cash-outs are taken in play.
        fill_or_kill: bool,
    }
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
    /// Other markets of the event from which to remove the same runner.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 16)]
    pub others: Vec<OtherRemoval>,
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
    /// 0 in a handicap or goal-line market.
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
    /// While a result rests, the market is suspended and has no `result`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending_result: Option<super::results::PendingResult>,
    pub finalised: bool,
    /// Rises with every change of the market's definition or status. An order can require it as `market_version`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// The feed sequence of the last change that this state includes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<u64>,
    /// When the payout of the present result finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settled_at: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_match_at: Option<u64>,
    /// The advertised start. Unlike `start`, it suspends nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub market_time: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::BettingType>)]
    pub betting_type: Option<BettingType>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::LadderType>)]
    pub ladder_type: Option<LadderType>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub race_type: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regulator: Option<String>,
    /// Plain text of at most 8,000 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rules: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flags: Option<MarketFlags>,
    /// Up to 16 labels that markets with related outcomes share.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub related: Vec<String>,
    /// Present in a market with the flag `starting_price`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reconciliation>)]
    pub reconciliation: Option<Reconciliation>,
    /// In the answer to a result or a removal: the event's markets that stay suspended until they are dealt with.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<u64>)]
    pub related_suspended: Vec<MarketId>,
}

impl From<MarketView> for Market {
    fn from(view: MarketView) -> Self {
        let (summary, definition) = (view.summary, view.definition);
        let winners: BTreeSet<RunnerId> = match &view.result {
            Some(MarketResult::Fractions(shares)) => {
                shares.iter().filter(|(_, share)| share.numerator > 0).map(|(runner, _)| *runner).collect()
            }
            Some(MarketResult::Void | MarketResult::FinishingOrder(_) | MarketResult::Score(_)) | None => {
                BTreeSet::new()
            }
        };
        let with_status = |runner: RunnerView| {
            let on_line = definition.has_lines().then_some(runner.runner);
            let line_result = match &view.result {
                Some(MarketResult::Fractions(fractions)) => on_line.map(|id| LineResult::among(fractions, id)),
                _ => None,
            };
            let status = match view.result {
                _ if line_result == Some(LineResult::Push) => RunnerStatus::Void,
                _ if runner.removed.is_some() => RunnerStatus::Removed,
                None => RunnerStatus::Active,
                Some(MarketResult::Void) => RunnerStatus::Void,
                Some(_) if winners.contains(&runner.runner) => RunnerStatus::Winner,
                Some(_) => RunnerStatus::Loser,
            };
            let (selection, handicap) = on_line.map(|id| (id.selection(), Line(id.handicap()))).unzip();
            Runner { status: Some(status), selection, handicap, line_result, ..runner.into() }
        };
        Self {
            market: summary.market,
            event: summary.event,
            event_name: summary.event_name,
            name: summary.name,
            market_type: summary.market_type,
            status: summary.status,
            in_play: summary.in_play,
            matched: summary.matched,
            runners: view.runners.into_iter().map(with_status).collect(),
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
            pending_result: None,
            finalised: view.finalised,
            version: None,
            sequence: None,
            settled_at: None,
            last_match_at: None,
            market_time: None,
            betting_type: None,
            ladder_type: None,
            race_type: None,
            regulator: None,
            rules: None,
            flags: None,
            related: Vec::new(),
            reconciliation: None,
            related_suspended: Vec::new(),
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

catalogue_fields!(Market, runner);

impl From<MarketState> for Market {
    fn from(state: MarketState) -> Self {
        let mut market = Self {
            non_runners: state.non_runners,
            version: Some(state.version),
            sequence: Some(state.sequence),
            settled_at: state.settled_at,
            last_match_at: state.last_match_at,
            reconciliation: state.catalogue.flags.starting_price.then_some(state.reconciliation),
            ..state.view.into()
        };
        for runner in &mut market.runners {
            runner.removed_at = state.removed_at.get(&runner.runner).copied();
            runner.starting_price = state.starting_prices.get(&runner.runner).copied();
        }
        market.with_catalogue(state.catalogue)
    }
}

impl Market {
    /// `None` for the answer of a node that predates format 11.
    pub(crate) fn into_state(self) -> Option<MarketState> {
        Some(MarketState {
            version: self.version?,
            sequence: self.sequence?,
            catalogue: self.catalogue(),
            non_runners: self.non_runners,
            removed_at: self.runners.iter().filter_map(|runner| Some((runner.runner, runner.removed_at?))).collect(),
            settled_at: self.settled_at,
            last_match_at: self.last_match_at,
            reconciliation: self.reconciliation.unwrap_or_default(),
            starting_prices: self.runners.iter().filter_map(|row| Some((row.runner, row.starting_price?))).collect(),
            view: self.into(),
        })
    }
}

/// In [`RemoveRunner::others`].
pub const OTHER_MARKETS_MAX: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OtherRemoval {
    #[schema(value_type = u64)]
    pub market: MarketId,
    #[schema(example = 20_000, maximum = 99_999)]
    pub factor: u32,
}
