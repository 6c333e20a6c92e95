//! Filters for events and markets. All conditions must hold. A list matches any of its values, and an empty list
//! matches everything. Text is compared without regard to case or surrounding spaces.

use serde::{Deserialize, Serialize};

use super::{
    catalogue::MarketRow,
    events::{Category, Event},
};
use crate::domain::{
    reads::market_data::TimeRange,
    types::{
        EventId, MarketStatus,
        validation::{self, InvalidField, NAME_CHARS_MAX},
    },
};

/// Values in one list of a filter.
pub const FILTER_VALUES_MAX: usize = 100;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventFilter {
    pub sports: Vec<u64>,
    pub competitions: Vec<u64>,
    pub countries: Vec<String>,
    /// Part of the name of the event, its competition or its venue.
    pub text: Option<String>,
    pub open_date: TimeRange,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarketFilter {
    pub events: Vec<EventId>,
    pub sports: Vec<u64>,
    pub competitions: Vec<u64>,
    pub market_types: Vec<String>,
    pub statuses: Vec<MarketStatus>,
    pub in_play: Option<bool>,
    /// Part of the name of the market, its event, competition or venue.
    pub text: Option<String>,
    /// Applies to [`MarketRow::market_time`].
    pub market_time: TimeRange,
    pub include_final: bool,
}

impl EventFilter {
    pub(crate) fn validate(&self) -> Result<(), InvalidField> {
        validate_common(&self.sports, &self.competitions, self.text.as_deref())?;
        validate_labels("countries", &self.countries)?;
        self.open_date.validate()
    }

    pub fn matches(&self, event: &Event) -> bool {
        has_category(&self.sports, &event.sport)
            && has_category(&self.competitions, &event.competition)
            && has_label(&self.countries, event.country.as_deref().unwrap_or_default())
            && self.open_date.contains(event.open_date)
            && has_text(&self.text, event.names())
    }
}

impl MarketFilter {
    pub(crate) fn validate(&self) -> Result<(), InvalidField> {
        validate_common(&self.sports, &self.competitions, self.text.as_deref())?;
        validation::entries("events", self.events.len(), FILTER_VALUES_MAX)?;
        validation::entries("statuses", self.statuses.len(), FILTER_VALUES_MAX)?;
        validate_labels("market_types", &self.market_types)?;
        self.market_time.validate()
    }

    pub fn matches(&self, row: &MarketRow) -> bool {
        let MarketRow { summary, event, .. } = row;
        (self.include_final || !row.finalised)
            && any(&self.events, |id| *id == event.event)
            && has_category(&self.sports, &event.sport)
            && has_category(&self.competitions, &event.competition)
            && has_label(&self.market_types, &summary.market_type)
            && any(&self.statuses, |status| *status == summary.status)
            && self.in_play.is_none_or(|in_play| in_play == summary.in_play)
            && self.market_time.contains(row.market_time)
            && has_text(&self.text, event.names().chain([&summary.name, &summary.event_name]))
    }
}

fn validate_common(sports: &[u64], competitions: &[u64], text: Option<&str>) -> Result<(), InvalidField> {
    validation::entries("sports", sports.len(), FILTER_VALUES_MAX)?;
    validation::entries("competitions", competitions.len(), FILTER_VALUES_MAX)?;
    validation::length("text", text.unwrap_or_default(), NAME_CHARS_MAX)
}

fn validate_labels(field: &str, labels: &[String]) -> Result<(), InvalidField> {
    validation::entries(field, labels.len(), FILTER_VALUES_MAX)?;
    labels.iter().try_for_each(|label| validation::length(field, label, NAME_CHARS_MAX))
}

fn any<T>(values: &[T], matches: impl Fn(&T) -> bool) -> bool {
    values.is_empty() || values.iter().any(matches)
}

fn has_category(ids: &[u64], category: &Option<Category>) -> bool {
    any(ids, |id| category.as_ref().is_some_and(|category| category.id == *id))
}

fn has_label(labels: &[String], label: &str) -> bool {
    any(labels, |wanted| wanted.trim().eq_ignore_ascii_case(label))
}

fn has_text<'a>(text: &Option<String>, mut names: impl Iterator<Item = &'a String>) -> bool {
    let text = text.as_ref().map(|text| text.trim().to_lowercase());
    text.is_none_or(|text| names.any(|name| name.to_lowercase().contains(&text)))
}
