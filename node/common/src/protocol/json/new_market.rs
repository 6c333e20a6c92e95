//! The body that creates a market.

use std::collections::{BTreeMap, BTreeSet};

use serde::{
    Deserialize, Deserializer, Serialize,
    de::{DeserializeOwned, Error as _},
};
use stakehold_actors::domain::{
    listing::{
        catalogue::{BettingType, Catalogue, LadderType, RunnerCatalogue},
        options::{MarketOptions, NonRunners},
    },
    types::{EventId, MarketDefinition, Minor, Reference, RunnerDefinition, RunnerId},
};
use utoipa::ToSchema;

use super::{
    catalogue::{MarketFlags, catalogue_fields},
    lenient,
    lines::{Line, define_runners, winners_of},
    mirror, named, time,
};
use crate::protocol::rule_texts::ODDS_MARKETS_ONLY;

mirror! {
    #[serde(deny_unknown_fields)]
    NewRunner = RunnerDefinition {
        /// Chosen by the operator; below 2^31. If left out, the lowest free number from 1.
        #[schema(value_type = u64, example = 1, maximum = 2_147_483_647, required = false)]
        id: RunnerId,
        #[schema(example = "Bold Venture", max_length = 100)]
        name: String,
    }
    optional {
        /// The advertised reduction factor, in thousandths of a percent.
        factor: Option<u32>,
        /// Jockey, draw and the like: up to 40 entries, each limited as a name is.
        metadata: BTreeMap<String, String>,
        /// A multiple of 0.25. It makes the market a line market, whose runners are pairs: home and away with opposite
        /// handicaps, or under and over with the same goal line. Their ids default to 1 and 2.
        #[schema(value_type = Option<f64>)]
        handicap: Option<Line>,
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
    /// A line market has 0, which is its default.
    #[serde(default = "one")]
    pub winners: u16,
    /// Whether one of the listed runners must win.
    #[serde(default = "yes")]
    pub complete: bool,
    /// Seconds that a new order waits while the market is in play.
    #[serde(default = "bet_delay_s")]
    #[schema(maximum = 30, default = 5)]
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
    /// The advertised start. Unlike `start`, it suspends nothing.
    #[serde(default, deserialize_with = "time::optional", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Time>)]
    pub market_time: Option<u64>,
    #[serde(default, deserialize_with = "odds_only", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::BettingType>)]
    pub betting_type: Option<BettingType>,
    #[serde(default, deserialize_with = "odds_only", skip_serializing_if = "Option::is_none")]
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
}

/// Reads a betting or ladder type, and explains why the types of other exchanges are refused.
fn odds_only<'de, D: Deserializer<'de>, T: DeserializeOwned>(deserializer: D) -> Result<Option<T>, D::Error> {
    let word = Option::<String>::deserialize(deserializer)?.map(|text| lenient::word(&text));
    word.transpose().map_err(|error| D::Error::custom(format_args!("{error}: {ODDS_MARKETS_ONLY}")))
}

fn runners<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<NewRunner>, D::Error> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Given {
        id: Option<RunnerId>,
        name: String,
        factor: Option<u32>,
        handicap: Option<Line>,
        #[serde(default)]
        metadata: BTreeMap<String, String>,
    }

    let given = Vec::<Given>::deserialize(deserializer)?;
    let defined =
        define_runners(given.iter().map(|runner| (runner.id, runner.name.clone(), runner.handicap)).collect());
    let runners = defined.map_err(D::Error::custom)?.into_iter().zip(given);
    Ok(runners
        .map(|(runner, Given { factor, metadata, .. })| NewRunner { factor, metadata, ..runner.into() })
        .collect())
}

/// Runners without a number get the lowest that is free, in order.
pub fn number_runners(runners: Vec<(Option<RunnerId>, String)>) -> Vec<RunnerDefinition> {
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

/// Seconds of bet delay, unless the market names its own.
pub const BET_DELAY_S: u16 = 5;

fn bet_delay_s() -> u16 {
    BET_DELAY_S
}

fn min_stake() -> Minor {
    Minor(100)
}

fn max_stake() -> Minor {
    Minor::MAX_AMOUNT
}

catalogue_fields!(CreateMarket, id);

impl CreateMarket {
    pub fn options(&self) -> MarketOptions {
        MarketOptions { non_runners: self.non_runners, catalogue: Box::new(self.catalogue()) }
    }

    pub fn into_parts(self) -> (MarketDefinition, Option<Reference>) {
        let runners: Vec<RunnerDefinition> = self.runners.into_iter().map(Into::into).collect();
        let definition = MarketDefinition {
            event: self.event,
            event_name: self.event_name,
            name: self.name,
            market_type: self.market_type,
            winners: winners_of(&runners, self.winners),
            runners,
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
            market_time: None,
            betting_type: None,
            ladder_type: None,
            race_type: None,
            regulator: None,
            rules: None,
            flags: None,
            related: Vec::new(),
            reference,
        }
    }
}
