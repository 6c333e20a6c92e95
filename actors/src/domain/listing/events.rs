//! Events: the races and matches that markets belong to.

use serde::{Deserialize, Serialize};

use crate::domain::types::{
    EventId,
    validation::{self, ID_MAX, InvalidField},
};

/// An event's record, kept in the cell of its markets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    pub event: EventId,
    pub name: String,
    /// Also known as the event type.
    pub sport: Option<Category>,
    pub competition: Option<Category>,
    pub region: Option<String>,
    /// An ISO 3166 code of two capital letters.
    pub country: Option<String>,
    /// A label such as `Europe/London`. It affects no time.
    pub timezone: Option<String>,
    pub venue: Option<String>,
    pub open_date: Option<u64>,
}

/// A sport or competition, numbered by the operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Category {
    pub id: u64,
    pub name: String,
}

impl Event {
    /// An event with only a name. One that exists only through markets takes its first market's `event_name`.
    pub fn named(event: EventId, name: &str) -> Self {
        Self {
            event,
            name: name.into(),
            sport: None,
            competition: None,
            region: None,
            country: None,
            timezone: None,
            venue: None,
            open_date: None,
        }
    }

    /// What a search for text looks at.
    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.competition.iter().map(|competition| &competition.name).chain(&self.venue).chain([&self.name])
    }

    /// # Errors
    /// The first field that breaks a [limit](validation).
    pub fn validate(&self) -> Result<(), InvalidField> {
        validation::name("name", &self.name)?;
        for (field, category) in [("sport", &self.sport), ("competition", &self.competition)] {
            if let Some(Category { id, name }) = category {
                validation::within(&format!("{field}.id"), *id, 0..=ID_MAX)?;
                validation::name(&format!("{field}.name"), name)?;
            }
        }
        let is_code = |code: &String| code.len() == 2 && code.bytes().all(|letter| letter.is_ascii_uppercase());
        validation::require(self.country.iter().all(is_code), "country", "must be two capital letters, such as GB")?;
        validation::optional_name("region", &self.region)?;
        validation::optional_name("timezone", &self.timezone)?;
        validation::optional_name("venue", &self.venue)?;
        validation::time("open_date", self.open_date)
    }
}
