//! The start times of past and future events.

use std::collections::{BTreeMap, BTreeSet};

use super::Minute;

/// Events of one kind, such as a sport, are expected to raise the load alike.
pub type Kind = Option<u64>;

/// Events of one kind that start in the same minute count as one, because their loads cannot be told apart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Calendar(BTreeMap<Kind, BTreeSet<Minute>>);

impl Calendar {
    /// The start times of each kind.
    pub fn by_kind(&self) -> impl Iterator<Item = &BTreeSet<Minute>> {
        self.0.values()
    }
}

impl FromIterator<(Minute, Kind)> for Calendar {
    fn from_iter<I: IntoIterator<Item = (Minute, Kind)>>(events: I) -> Self {
        let mut calendar = Self::default();
        for (start, kind) in events {
            calendar.0.entry(kind).or_default().insert(start);
        }
        calendar
    }
}
