//! Markets in the order in which people look for them: those in play, and then by time. Every cell examines all of its
//! markets that are not final, so a page is never short.

use std::{cmp::Reverse, collections::BTreeMap};

use serde::{Deserialize, Serialize};
use unicode_normalization::{UnicodeNormalization, char::is_combining_mark};

use super::{catalogue::MarketRow, events::Category, filters::FILTER_VALUES_MAX};
use crate::domain::{
    containers::paging::{Paged, ROWS_MAX},
    types::{
        EventId, MarketId, MarketStatus, Score,
        validation::{self, InvalidField, NAME_CHARS_MAX},
    },
};

const WORDS_MAX: usize = 8;
/// The groups with the most markets are kept.
const GROUPS_MAX: usize = 500;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Browse {
    /// 0 also selects the events without a sport.
    pub sport: Option<u64>,
    pub competition: Option<u64>,
    pub event: Option<EventId>,
    /// Empty selects all.
    pub statuses: Vec<MarketStatus>,
    pub in_play: Option<bool>,
    /// Only markets that the sportsbook offers.
    pub offered: bool,
    /// Each word must be part of the name of the market, a runner, the event, its competition or its venue.
    pub text: String,
    /// Only the first market of each event.
    pub per_event: bool,
    pub after: Option<Place>,
    pub limit: u32,
}

/// A market's place in the order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Place {
    /// The market's time; 0 in play, and `u64::MAX` without one.
    pub time: u64,
    pub event: EventId,
    pub market: MarketId,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    pub row: MarketRow,
    /// With `per_event`, the event's further markets that were selected.
    pub others: u32,
    pub score: Option<Score>,
}

/// Counts the markets that the query selects without its sport, competition and event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    pub sport: Option<Category>,
    pub competition: Option<Category>,
    pub markets: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Browsed {
    pub page: Paged<Found, Place>,
    pub groups: Vec<Group>,
}

impl Browse {
    /// Filters rows that were found before. They have no runners' names.
    pub fn filter(&self) -> impl Fn(&MarketRow) -> bool {
        let mut wanted = String::new();
        push_folded(&mut wanted, &self.text);
        move |MarketRow { summary, event, .. }| {
            let id = |category: &Option<Category>| category.as_ref().map(|category| category.id);
            let mut names = String::new();
            let all = event.names().chain([&summary.event_name, &summary.name]).filter(|_| !self.text.is_empty());
            all.for_each(|name| push_folded(&mut names, name));
            self.sport.is_none_or(|sport| sport == id(&event.sport).unwrap_or(0))
                && self.competition.is_none_or(|competition| Some(competition) == id(&event.competition))
                && self.in_play.is_none_or(|in_play| in_play == summary.in_play)
                && wanted.split_whitespace().all(|word| names.contains(word))
        }
    }

    /// # Errors
    /// The first field that breaks a limit.
    pub fn validate(&self) -> Result<(), InvalidField> {
        validation::length("text", &self.text, NAME_CHARS_MAX)?;
        validation::require(self.text.split_whitespace().count() <= WORDS_MAX, "text", "can have at most 8 words")?;
        validation::entries("statuses", self.statuses.len(), FILTER_VALUES_MAX)?;
        validation::within("limit", self.limit, 1..=ROWS_MAX)
    }
}

impl Place {
    pub(crate) fn new(in_play: bool, time: Option<u64>, event: EventId, market: MarketId) -> Self {
        Self { time: if in_play { 0 } else { time.unwrap_or(u64::MAX) }, event, market }
    }
}

impl Found {
    pub fn place(&self) -> Place {
        let MarketRow { summary, market_time, .. } = &self.row;
        Place::new(summary.in_play, *market_time, summary.event, summary.market)
    }
}

impl Browsed {
    /// Joins the answers of all cells.
    pub(crate) fn merge(parts: Vec<Self>, limit: u32) -> Self {
        let (pages, groups): (Vec<_>, Vec<_>) = parts.into_iter().map(|part| (part.page, part.groups)).unzip();
        let mut sums: BTreeMap<_, Group> = BTreeMap::new();
        for group in groups.into_iter().flatten() {
            let ids = [&group.sport, &group.competition].map(|category| category.as_ref().map(|category| category.id));
            sums.entry(ids).and_modify(|sum| sum.markets += group.markets).or_insert(group);
        }
        Self {
            page: Paged::merge(pages, limit, Found::place, |place| place),
            groups: largest(sums.into_values().collect()),
        }
    }
}

pub(crate) fn largest(mut groups: Vec<Group>) -> Vec<Group> {
    groups.sort_by_key(|group| Reverse(group.markets));
    groups.truncate(GROUPS_MAX);
    groups
}

/// Appends the name and a space, in lower case and without accents.
pub(crate) fn push_folded(text: &mut String, name: &str) {
    if name.is_ascii() {
        let start = text.len();
        text.push_str(name);
        text[start..].make_ascii_lowercase();
    } else {
        let letters = name.nfkd().filter(|letter| !is_combining_mark(*letter)).flat_map(char::to_lowercase);
        // Unicode does not take these apart.
        text.extend(letters.map(|letter| match letter {
            'ø' => 'o',
            'ł' => 'l',
            'đ' => 'd',
            'ı' => 'i',
            '’' => '\'',
            other => other,
        }));
    }
    text.push(' ');
}
