//! The forecast's records in the meta cell. Keys are big-endian numbers. Values are postcard, so a changed type needs
//! a new space.
//!
//! | Space | Key | Value | Writer |
//! |---|---|---|---|
//! | `forecast.report` | Node | [`Report`] | That node |
//! | `forecast.hour` | Hours since the Unix epoch | [`Hour`] | The leader |
//! | `forecast.plan` | 0 | [`Plan`] | The leader |
//! | `forecast.events` | 0 | [`Events`] | The leader |
//! | `forecast.entries` | 0 | [`Entries`] | Any node, for the operator |

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use stakehold_raft::meta::{Meta, MetaCommand, Record};

use crate::forecast::{Minute, calendar::Kind, load::Load};

/// The key in a space that has one record.
pub const ONLY: i64 = 0;

/// One node's load in its last complete minutes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report(pub BTreeMap<Minute, Load>);

/// One hour of the cluster's history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hour {
    pub actual: BTreeMap<Minute, Load>,
    /// The peak that was predicted one lead time before each minute.
    pub forecast: BTreeMap<Minute, Load>,
    /// The events that began.
    pub starts: BTreeSet<(Minute, Kind)>,
}

/// The leader's latest decision.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    pub desired: Sizes,
    /// `None` while the recent load is unknown.
    pub peak: Option<Load>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sizes {
    pub storage: u32,
    pub edge: u32,
}

/// The next start times of markets, for display.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Events(pub Vec<Event>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    pub start_ms: u64,
    pub event: u64,
    pub name: String,
    pub kind: Kind,
}

/// The operator's entries by number. They share a record, so that its version check enforces their limit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entries(pub BTreeMap<u64, Entry>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub name: String,
    pub start_ms: u64,
    pub end_ms: u64,
    pub peak: Load,
}

impl Entries {
    pub fn without_ended(mut self, now_ms: u64) -> Self {
        self.0.retain(|_, entry| entry.end_ms > now_ms);
        self
    }
}

/// The key of the [`Hour`] that holds a minute.
pub fn hour_of(minute: Minute) -> i64 {
    minute.div_euclid(60)
}

/// A type of record.
pub trait Stored: Serialize + DeserializeOwned + Default {
    const SPACE: &str;

    /// Writes the record if its version is `expect`. See [`MetaCommand::Put`].
    fn put(&self, key: i64, expect: Option<u64>) -> MetaCommand {
        let value = postcard::to_vec(self).expect("plain data");
        MetaCommand::Put { space: Self::SPACE.into(), key: key.to_be_bytes().into(), value, expect }
    }

    fn remove(key: i64) -> MetaCommand {
        MetaCommand::Remove { space: Self::SPACE.into(), key: key.to_be_bytes().into() }
    }
}

impl Stored for Report {
    const SPACE: &str = "forecast.report";
}

impl Stored for Hour {
    const SPACE: &str = "forecast.hour";
}

impl Stored for Plan {
    const SPACE: &str = "forecast.plan";
}

impl Stored for Events {
    const SPACE: &str = "forecast.events";
}

impl Stored for Entries {
    const SPACE: &str = "forecast.entries";
}

/// Typed reads of the meta cell. An unreadable value counts as empty.
pub trait Records {
    fn raw(&self, space: &'static str, key: &[u8]) -> Option<&Record>;

    fn raw_keys(&self, space: &'static str) -> impl Iterator<Item = &[u8]>;

    /// The record's version, or 0 if it does not exist.
    fn version<T: Stored>(&self, key: i64) -> u64 {
        self.raw(T::SPACE, &key.to_be_bytes()).map_or(0, |record| record.version)
    }

    fn get<T: Stored>(&self, key: i64) -> Option<T> {
        postcard::from_bytes(&self.raw(T::SPACE, &key.to_be_bytes())?.value).ok()
    }

    fn keys<T: Stored>(&self) -> impl Iterator<Item = i64> {
        self.raw_keys(T::SPACE).filter_map(|key| Some(i64::from_be_bytes(key.try_into().ok()?)))
    }

    fn all<T: Stored>(&self) -> impl Iterator<Item = (i64, T)> {
        self.keys::<T>().map(|key| (key, self.get(key).unwrap_or_default()))
    }

    /// The command that stores `value`, unless it is stored already. It fails if the record changes meanwhile.
    fn update<T: Stored + PartialEq>(&self, key: i64, value: &T) -> Option<MetaCommand> {
        (self.get::<T>(key).as_ref() != Some(value)).then(|| value.put(key, Some(self.version::<T>(key))))
    }
}

impl Records for Meta {
    fn raw(&self, space: &'static str, key: &[u8]) -> Option<&Record> {
        self.record(space, key)
    }

    fn raw_keys(&self, space: &'static str) -> impl Iterator<Item = &[u8]> {
        self.records(space).map(|(key, _)| key)
    }
}
