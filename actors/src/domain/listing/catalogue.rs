//! What describes a market beyond its [`MarketDefinition`], and the views that include it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{events::Event, options::NonRunners};
use crate::domain::{
    ordering::starting_price::Reconciliation,
    reads::views::{MarketSummary, MarketView},
    trading::{cross, settlement::WHOLE_FACTOR},
    types::{
        MarketDefinition, RUNNERS_MAX, RunnerId,
        validation::{self, InvalidField},
    },
};

/// Characters in a market's rules.
pub(crate) const RULES_CHARS_MAX: usize = 8_000;
/// Related keys per market.
pub const RELATED_MAX: usize = 16;
/// Metadata entries per runner.
pub(crate) const METADATA_MAX: usize = 40;
/// Encoded size of a catalogue. It keeps a market's journal record under 1 MiB.
pub(crate) const CATALOGUE_BYTES_MAX: usize = 128 << 10;

/// Set when the market is created. Only the market time can change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Catalogue {
    /// The advertised start. Unlike the definition's `start`, it suspends nothing.
    pub market_time: Option<u64>,
    pub betting_type: BettingType,
    pub ladder_type: LadderType,
    pub race_type: Option<String>,
    pub regulator: Option<String>,
    pub rules: Option<String>,
    pub flags: MarketFlags,
    /// Labels that markets with related outcomes share.
    pub related: Vec<String>,
    /// Need not name every runner.
    pub runners: BTreeMap<RunnerId, RunnerCatalogue>,
}

/// What a price means.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum BettingType {
    #[default]
    Odds,
}

/// The prices that orders may have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum LadderType {
    /// See [`ladder`](crate::domain::trading::ladder).
    #[default]
    Classic,
}

/// What a market allows; by default, everything but cross-matching and the starting price.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarketFlags {
    /// Otherwise turning in-play is refused with `IN_PLAY_NOT_ALLOWED`.
    pub in_play: bool,
    /// Otherwise `PERSIST` is refused with `PERSISTENCE_NOT_ALLOWED`.
    pub persistence: bool,
    /// Otherwise every account pays the full commission.
    pub discount: bool,
    /// Orders also match [virtual offers](crate::domain::trading::cross). It implies [`NonRunners::None`].
    pub cross_matching: bool,
    /// The market takes bets at the [starting price](crate::domain::ordering::starting_price).
    pub starting_price: bool,
}

impl Default for MarketFlags {
    fn default() -> Self {
        Self { in_play: true, persistence: true, discount: true, cross_matching: false, starting_price: false }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunnerCatalogue {
    /// The advertised reduction factor, in thousandths of a percent. A removal names the factor that applies.
    pub factor: Option<u32>,
    /// Jockey, draw and the like. Keys and values are limited as names are.
    pub metadata: BTreeMap<String, String>,
}

impl Catalogue {
    /// # Errors
    /// The first field that breaks a limit or names a runner that `definition` lacks.
    pub fn validate(&self, definition: &MarketDefinition) -> Result<(), InvalidField> {
        validation::time("market_time", self.market_time)?;
        validation::optional_name("race_type", &self.race_type)?;
        validation::optional_name("regulator", &self.regulator)?;
        if let Some(rules) = &self.rules {
            validation::length("rules", rules, RULES_CHARS_MAX)?;
            let is_text = rules.chars().all(|c| !c.is_control() || matches!(c, '\n' | '\r' | '\t'));
            validation::require(is_text, "rules", "must not contain control characters other than line ends and tabs")?;
        }
        let can_cross = definition.complete
            && definition.winners == 1
            && (2..=cross::RUNNERS_MAX).contains(&definition.runners.len());
        validation::require(
            can_cross || !self.flags.cross_matching,
            "cross_matching",
            format_args!("needs a complete market with one winner and 2 to {} runners", cross::RUNNERS_MAX),
        )?;
        let has_auction = self.flags.starting_price && definition.has_lines();
        validation::require(!has_auction, "starting_price", "is not offered in a line market")?;
        validation::entries("related", self.related.len(), RELATED_MAX)?;
        self.related.iter().try_for_each(|key| validation::name("related", key))?;
        let defined: BTreeSet<_> = definition.runners.iter().map(|runner| runner.id).collect();
        let is_defined = self.runners.keys().all(|id| defined.contains(id));
        validation::require(is_defined, "runners", "describes a runner that the market does not have")?;
        for (index, runner) in definition.runners.iter().enumerate() {
            let Some(RunnerCatalogue { factor, metadata }) = self.runners.get(&runner.id) else { continue };
            validation::within(&format!("runners[{index}].factor"), factor.unwrap_or(0), 0..=WHOLE_FACTOR - 1)?;
            let field = format!("runners[{index}].metadata");
            validation::entries(&field, metadata.len(), METADATA_MAX)?;
            metadata.iter().flat_map(<[_; 2]>::from).try_for_each(|text| validation::name(&field, text))?;
        }
        let fits = postcard::to_vec(self).is_ok_and(|bytes| bytes.len() <= CATALOGUE_BYTES_MAX);
        validation::require(fits, "metadata", format_args!("and rules may take {CATALOGUE_BYTES_MAX} bytes in all"))
    }
}

/// New names and times for a market that is not closed. `None` keeps a value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarketUpdate {
    pub name: Option<String>,
    pub event_name: Option<String>,
    pub runner_names: BTreeMap<RunnerId, String>,
    /// `Some(None)` removes it.
    pub market_time: Option<Option<u64>>,
    /// When the market suspends itself. `Some(None)` removes it. Moving a future start to the past suspends at once.
    pub start: Option<Option<u64>>,
}

impl MarketUpdate {
    /// # Errors
    /// The first field that breaks a [limit](validation).
    pub fn validate(&self) -> Result<(), InvalidField> {
        validation::optional_name("name", &self.name)?;
        validation::optional_name("event_name", &self.event_name)?;
        validation::entries("runner_names", self.runner_names.len(), RUNNERS_MAX)?;
        self.runner_names.values().try_for_each(|name| validation::name("runner_names", name))?;
        validation::time("market_time", self.market_time.flatten())?;
        validation::time("start", self.start.flatten())
    }
}

/// Everything about a market except its books and orders. Times that an older format did not record are absent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarketState {
    pub view: MarketView,
    pub catalogue: Catalogue,
    pub non_runners: NonRunners,
    /// Starts at 1, or at 0 for a market from before format 11. From that format on it rises by one with each change
    /// of status, in-play or bet delay, and each removal, result, finished payout, finalisation or update, and when
    /// a reconciliation begins or ends.
    pub version: u64,
    /// The [feed sequence](crate::domain::reads::views::MarketDelta::sequence) of the last change that this state includes.
    pub sequence: u64,
    pub removed_at: BTreeMap<RunnerId, u64>,
    /// When the payout of the present result finished; `None` while it runs.
    pub settled_at: Option<u64>,
    pub last_match_at: Option<u64>,
    pub reconciliation: Reconciliation,
    /// Empty until the reconciliation is done. A runner without a match or offers on both sides has none.
    pub starting_prices: BTreeMap<RunnerId, u32>,
}

/// One row of a market search. [`MarketState`] has the runners and rules.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarketRow {
    pub summary: MarketSummary,
    pub event: Event,
    /// The catalogue's market time, or else `start`.
    pub market_time: Option<u64>,
    pub start: Option<u64>,
    pub betting_type: BettingType,
    pub ladder_type: LadderType,
    pub race_type: Option<String>,
    pub flags: MarketFlags,
    pub version: u64,
    pub settled_at: Option<u64>,
    pub finalised: bool,
    pub winners: u16,
}
