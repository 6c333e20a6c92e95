//! Sporting events, catalogue fields and updates of markets as JSON.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::{
    listing::{
        catalogue::{MarketFlags as ApiFlags, MarketUpdate},
        events::{Category as ApiCategory, Event},
    },
    types::{EventId, Reference, RunnerId},
};
use utoipa::ToSchema;

use super::{mirror, named, time};

/// A race or match that markets belong to.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CatalogueEvent {
    #[schema(value_type = u64)]
    pub event: EventId,
    pub name: String,
    /// Also known as the event type.
    pub sport: Option<Category>,
    pub competition: Option<Category>,
    pub region: Option<String>,
    /// An ISO 3166 code of two letters.
    pub country: Option<String>,
    /// A label such as `Europe/London`. It affects no time.
    pub timezone: Option<String>,
    pub venue: Option<String>,
    pub open_date: Option<u64>,
}

mirror! {
    /// A sport or competition, numbered by the operator.
    #[serde(deny_unknown_fields)]
    Category = ApiCategory {
        id: u64,
        name: String,
    }
}

impl From<Event> for CatalogueEvent {
    fn from(record: Event) -> Self {
        let Event { event, name, sport, competition, region, country, timezone, venue, open_date } = record;
        let (sport, competition) = (sport.map(Into::into), competition.map(Into::into));
        Self { event, name, sport, competition, region, country, timezone, venue, open_date }
    }
}

impl From<CatalogueEvent> for Event {
    fn from(record: CatalogueEvent) -> Self {
        let CatalogueEvent { event, name, sport, competition, region, country, timezone, venue, open_date } = record;
        let (sport, competition) = (sport.map(Into::into), competition.map(Into::into));
        Self { event, name, sport, competition, region, country, timezone, venue, open_date }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CatalogueEvents {
    pub events: Vec<CatalogueEvent>,
    /// The `after` of the next page. Absent on the last page; earlier pages can be short or empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub next: Option<EventId>,
}

/// An event's whole record. A field that is left out is removed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PutEvent {
    /// If given, the same as in the path.
    #[schema(value_type = Option<u64>)]
    pub event: Option<EventId>,
    pub name: String,
    /// Also known as the event type.
    pub sport: Option<Category>,
    pub competition: Option<Category>,
    pub region: Option<String>,
    /// An ISO 3166 code of two letters.
    pub country: Option<String>,
    /// A label such as `Europe/London`. It affects no time.
    pub timezone: Option<String>,
    pub venue: Option<String>,
    #[serde(default, deserialize_with = "time::optional", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Time>)]
    pub open_date: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

impl PutEvent {
    pub(crate) fn new(record: Event, reference: Reference) -> Self {
        let CatalogueEvent { event, name, sport, competition, region, country, timezone, venue, open_date } =
            record.into();
        let (event, reference) = (Some(event), Some(reference));
        Self { event, name, sport, competition, region, country, timezone, venue, open_date, reference }
    }

    pub fn into_event(self, event: EventId) -> Result<Event, String> {
        if let Some(named) = self.event.filter(|named| *named != event) {
            return Err(format!("`event` is {named}, and the path names event {event}; leave it out of the body."));
        }
        let Self { name, sport, competition, region, country, timezone, venue, open_date, .. } = self;
        let country = country.map(|code| code.trim().to_ascii_uppercase());
        Ok(CatalogueEvent { event, name, sport, competition, region, country, timezone, venue, open_date }.into())
    }
}

mirror! {
    /// What a market allows; by default, everything but cross-matching and the starting price.
    #[serde(default, deny_unknown_fields)]
    MarketFlags = ApiFlags {
        /// Whether the market can turn in-play.
        in_play: bool,
        /// Whether orders can have the persistence `PERSIST`.
        persistence: bool,
        /// Whether accounts' discounts apply to the commission.
        discount: bool,
        /// Whether orders also match virtual offers, made from the other runners' orders. For a complete market with
        /// one winner, 2 to 32 runners and no non-runners.
        cross_matching: bool,
        /// Whether the market takes bets at the starting price.
        starting_price: bool,
    }
}

impl Default for MarketFlags {
    fn default() -> Self {
        ApiFlags::default().into()
    }
}

/// Converts between a `Catalogue` and a body that has its fields. `$id` names the id of the body's runners.
macro_rules! catalogue_fields {
    ($body:ident, $id:ident) => {
        impl $body {
            fn catalogue(&self) -> Catalogue {
                let runners = self.runners.iter().map(|runner| {
                    (runner.$id, RunnerCatalogue { factor: runner.factor, metadata: runner.metadata.clone() })
                });
                Catalogue {
                    market_time: self.market_time,
                    betting_type: self.betting_type.unwrap_or_default(),
                    ladder_type: self.ladder_type.unwrap_or_default(),
                    race_type: self.race_type.clone(),
                    regulator: self.regulator.clone(),
                    rules: self.rules.clone(),
                    flags: self.flags.clone().unwrap_or_default().into(),
                    related: self.related.clone(),
                    runners: runners.filter(|(_, runner)| !super::is_default(runner)).collect(),
                }
            }

            pub(crate) fn with_catalogue(mut self, mut catalogue: Catalogue) -> Self {
                for runner in &mut self.runners {
                    let entry = catalogue.runners.remove(&runner.$id).unwrap_or_default();
                    (runner.factor, runner.metadata) = (entry.factor, entry.metadata);
                }
                Self {
                    market_time: catalogue.market_time,
                    betting_type: Some(catalogue.betting_type),
                    ladder_type: Some(catalogue.ladder_type),
                    race_type: catalogue.race_type,
                    regulator: catalogue.regulator,
                    rules: catalogue.rules,
                    flags: Some(catalogue.flags.into()),
                    related: catalogue.related,
                    ..self
                }
            }
        }
    };
}
pub(super) use catalogue_fields;

/// New names and times. A field that is left out keeps its value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateMarket {
    pub name: Option<String>,
    pub event_name: Option<String>,
    #[serde(default)]
    pub runner_names: Vec<RunnerName>,
    /// The advertised start.
    #[serde(default, deserialize_with = "time::optional", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Time>)]
    pub market_time: Option<u64>,
    /// When the market suspends itself. A past time suspends nothing.
    #[serde(default, deserialize_with = "time::optional", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Time>)]
    pub start: Option<u64>,
    /// Removes the market time.
    #[serde(default)]
    pub clear_market_time: bool,
    /// Removes the start.
    #[serde(default)]
    pub clear_start: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RunnerName {
    #[schema(value_type = u64)]
    pub runner: RunnerId,
    pub name: String,
}

impl UpdateMarket {
    pub(crate) fn new(update: MarketUpdate, reference: Reference) -> Self {
        Self {
            name: update.name,
            event_name: update.event_name,
            runner_names: update.runner_names.into_iter().map(|(runner, name)| RunnerName { runner, name }).collect(),
            market_time: update.market_time.flatten(),
            start: update.start.flatten(),
            clear_market_time: update.market_time == Some(None),
            clear_start: update.start == Some(None),
            reference: Some(reference),
        }
    }

    pub fn into_update(self) -> Result<MarketUpdate, String> {
        let time = |field: &str, at: Option<u64>, clear| match (at, clear) {
            (Some(_), true) => Err(format!("Give `{field}` or `clear_{field}`, not both.")),
            (None, false) => Ok(None),
            _ => Ok(Some(at)),
        };
        let mut runner_names = BTreeMap::new();
        for RunnerName { runner, name } in self.runner_names {
            if runner_names.insert(runner, name).is_some() {
                return Err(format!("`runner_names` names runner {runner} twice."));
            }
        }
        Ok(MarketUpdate {
            name: self.name,
            event_name: self.event_name,
            runner_names,
            market_time: time("market_time", self.market_time, self.clear_market_time)?,
            start: time("start", self.start, self.clear_start)?,
        })
    }
}
