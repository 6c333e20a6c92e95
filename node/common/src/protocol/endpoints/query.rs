//! Query strings. A parameter's name determines its [`Kind`], which is the same on every route.

use std::fmt::Display;

use percent_encoding::percent_decode_str;
use stakehold_actors::domain::reads::market_data::TimeRange;

use crate::protocol::{json::time, problem::Problem};

/// Decoded bytes in all values of one parameter.
const VALUE_BYTES_MAX: usize = 8 << 10;
const CURSOR_BYTES_MAX: usize = 32 << 10;
/// Name-value pairs in a query.
const PAIRS_MAX: usize = 1_024;
/// The default `limit`.
const PAGE: u32 = 100;

/// A validated query string.
#[derive(Clone, Copy, Debug, Default)]
pub struct Query<'a>(Option<&'a str>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Integer,
    Flag,
    Time,
    Text,
    /// Text with commas between its items. The parameter may be repeated.
    List,
}

impl Kind {
    pub fn of(name: &str) -> Self {
        match name {
            "open" | "heartbeat" | "traded" | "in_play" | "include_final" | "first" | "virtual" | "cached"
            | "caught_up" | "decided" | "final" | "offered" | "per_event" => Self::Flag,
            "from" | "to" => Self::Time,
            "cursor" | "ticket" | "text" | "status" => Self::Text,
            "types" | "cells" | "markets" | "events" | "sports" | "competitions" | "countries" | "market_types"
            | "statuses" => Self::List,
            _ => Self::Integer,
        }
    }

    fn number(self, text: &str) -> Option<u64> {
        match self {
            Self::Integer => text.parse().ok(),
            Self::Flag => text
                .parse()
                .ok()
                .filter(|flag| *flag <= 1)
                .or_else(|| text.to_ascii_lowercase().parse::<bool>().ok().map(u64::from)),
            // The unescaped `+` of a UTC offset arrives as a space.
            Self::Time => time::bound(text).or_else(|| {
                text.rsplit_once(' ').and_then(|(local, offset)| time::parse(&format!("{local}+{offset}")))
            }),
            Self::Text | Self::List => None,
        }
    }

    fn check(self, name: &str, text: &str) -> Result<(), String> {
        let expected = match self {
            Self::Integer => "a whole number",
            Self::Flag if name == "open" => "`true` or 1 (only open orders), or `false` or 0 (all)",
            Self::Flag => "`true` or `false`",
            Self::Time => time::BOUND_FORMS,
            Self::Text | Self::List => return Ok(()),
        };
        self.number(text).map(drop).ok_or_else(|| format!("is {expected}, not `{}`", text.escape_debug()))
    }
}

/// The limit of a parameter's length.
pub fn bytes_max(name: &str) -> usize {
    if name == "cursor" { CURSOR_BYTES_MAX } else { VALUE_BYTES_MAX }
}

impl<'a> Query<'a> {
    /// Validates a query string.
    ///
    /// # Errors
    /// A parameter is not in `known`, or its value is malformed or too long.
    pub fn new(text: Option<&'a str>, known: &[(&str, &str)]) -> Result<Self, Problem> {
        let query = Self(text);
        for (index, (key, _)) in query.pairs().enumerate() {
            if !known.iter().any(|(name, _)| *name == key) {
                let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
                let takes = if names.is_empty() { "none".into() } else { format!("`{}`", names.join("`, `")) };
                return Err(Problem::invalid(format!("There is no query parameter `{key}` here; it takes {takes}.")));
            }
            if index == PAIRS_MAX {
                return Err(Problem::invalid(format!("A query has at most {PAIRS_MAX} parameters.")));
            }
        }
        for (name, _) in known {
            query.check(name).map_err(|defect| invalid(name, &defect))?;
        }
        Ok(query)
    }

    fn check(self, name: &str) -> Result<(), String> {
        let (kind, mut bytes) = (Kind::of(name), 0);
        for (index, value) in self.values(name).enumerate() {
            let value = value.ok_or("is not percent-encoded UTF-8; write `%` as `%25`")?;
            bytes += value.len();
            if bytes > bytes_max(name) {
                return Err(format!("has more than {} bytes", bytes_max(name)));
            }
            if index > 0 && kind != Kind::List {
                return Err("is given twice".into());
            }
            kind.check(name, &value)?;
        }
        Ok(())
    }

    fn pairs(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        let pairs = self.0.unwrap_or("").split('&').filter(|pair| !pair.is_empty());
        pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")))
    }

    fn values(self, name: &str) -> impl Iterator<Item = Option<String>> {
        self.pairs().filter(move |(key, _)| *key == name).map(|(_, value)| Some(unescape(value)?.trim().to_owned()))
    }

    pub fn is_empty(self) -> bool {
        self.pairs().next().is_none()
    }

    /// A number, a flag as 0 or 1, or a time in milliseconds.
    pub fn get(self, name: &str) -> Option<u64> {
        Kind::of(name).number(&self.text(name)?)
    }

    /// False if absent.
    pub fn flag(self, name: &str) -> bool {
        self.get(name) == Some(1)
    }

    /// The decoded and trimmed value, unless it is empty.
    pub fn text(self, name: &str) -> Option<String> {
        self.values(name).next()?.filter(|text| !text.is_empty())
    }

    /// The trimmed, non-empty items of a comma-separated or repeated parameter.
    pub fn list(self, name: &str) -> Vec<String> {
        let mut items = Vec::new();
        for value in self.values(name).flatten() {
            items.extend(value.split(',').map(str::trim).filter(|item| !item.is_empty()).map(String::from));
        }
        items
    }

    /// Parses each item of a list.
    pub fn items<T, E: Display>(self, name: &str, parse: impl Fn(&str) -> Result<T, E>) -> Result<Vec<T>, Problem> {
        self.list(name).iter().map(|item| parse(item).map_err(|why| misfit(name, why))).collect()
    }

    pub fn ids(self, name: &str) -> Result<Vec<u64>, Problem> {
        self.items(name, |id| id.parse().map_err(|_| format!("expected whole numbers, not {id:?}")))
    }

    pub fn cursor<T, E: Display>(self, parse: impl Fn(&str) -> Result<T, E>) -> Result<Option<T>, Problem> {
        self.text("cursor").map(|text| parse(&text).map_err(|why| misfit("cursor", why))).transpose()
    }

    /// A number that saturates at `u32::MAX`.
    pub fn count(self, name: &str) -> Option<u32> {
        self.get(name).map(|count| u32::try_from(count).unwrap_or(u32::MAX))
    }

    pub fn limit(self) -> u32 {
        self.count("limit").unwrap_or(PAGE)
    }

    pub fn range(self) -> TimeRange {
        TimeRange { from: self.get("from"), to: self.get("to") }
    }
}

fn invalid(name: &str, defect: &str) -> Problem {
    Problem::invalid(format!("The query parameter `{name}` {defect}."))
}

fn misfit(name: &str, why: impl Display) -> Problem {
    invalid(name, &format!("does not fit: {why}"))
}

/// Decodes `+` and percent escapes. `None` if the result is not UTF-8.
pub fn unescape(value: &str) -> Option<String> {
    Some(percent_decode_str(&value.replace('+', " ")).decode_utf8().ok()?.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn query(text: &str) -> Result<Query<'_>, Problem> {
        Query::new(Some(text), &["cursor", "types", "ticket", "heartbeat", "from"].map(|name| (name, "")))
    }

    #[test]
    fn text_and_lists_are_decoded_and_trimmed() {
        let query = query("cursor=+a%2Bb+%c3%A9%0A&ticket=+&types=a,+b,,&types=c%2cd&heartbeat=TRUE").unwrap();
        assert_eq!((query.text("cursor").as_deref(), query.text("ticket")), (Some("a+b é"), None));
        assert_eq!(query.list("types"), ["a", "b", "c", "d"]);
        assert!(query.flag("heartbeat"));
    }

    #[test]
    fn a_time_has_several_spellings() {
        for time in ["1811808000000", "2027-06-01", "2027-06-01T02:00+02:00", "2027-06-01%2002:00:00%2B02:00"] {
            assert_eq!(query(&format!("from={time}")).unwrap().get("from"), Some(1_811_808_000_000), "{time}");
        }
    }

    #[test]
    fn lengths_are_limited() {
        for (name, max) in [("cursor", 32 << 10), ("types", 8 << 10)] {
            let fits = |length| query(&format!("{name}={}", "%41".repeat(length))).is_ok();
            assert!(fits(max) && !fits(max + 1), "{name}");
        }
        assert!(query(&"types=&".repeat(PAIRS_MAX)).is_ok() && query(&"types=&".repeat(PAIRS_MAX + 1)).is_err());
    }
}
