//! The names of the archive's files, and which of them exist.
//!
//! ```text
//! archive/<group>-<number>.volume                   the volume, without a header
//! archive/<group>-<number>.journal                  likewise, of the journal
//! archive/<either of those names>.<key id>.sealed   the volume as one sealed piece, then a checksum
//! ```
//!
//! The key id is in the name, so that one listing tells which keys millions of volumes need.

use std::collections::{BTreeMap, BTreeSet};

use super::volume_set::VolumeSet;
use crate::{journal::FIRST_VOLUME, seal::KeyId, wal::Group};

pub(super) const DIR: &str = "archive";

/// The files on disk, whether or not they can be read. A volume has two while it moves to another key.
#[derive(Debug, Default)]
pub(super) struct Files(BTreeMap<Group, BTreeMap<Option<KeyId>, VolumeSet>>);

impl Files {
    pub fn insert(&mut self, group: Group, volume: u32, key: Option<KeyId>) {
        self.0.entry(group).or_default().entry(key).or_default().insert(volume);
    }

    pub fn remove(&mut self, group: Group, volume: u32, key: Option<KeyId>) {
        self.0.entry(group).or_default().entry(key).or_default().remove(volume);
    }

    /// The key of each file of a volume.
    pub fn keys_of(&self, group: Group, volume: u32) -> Vec<Option<KeyId>> {
        self.of(group).filter(|(_, volumes)| volumes.contains(volume)).map(|(key, _)| *key).collect()
    }

    /// The group's first volume at or after `from` that has a file under a `wanted` key.
    pub fn first(&self, group: Group, from: u32, wanted: impl Fn(Option<KeyId>) -> bool) -> Option<u32> {
        self.of(group).filter(|(key, _)| wanted(**key)).filter_map(|(_, volumes)| volumes.first_present(from)).min()
    }

    pub fn groups(&self) -> BTreeSet<Group> {
        self.0.keys().copied().filter(|group| self.first(*group, 0, |_| true).is_some()).collect()
    }

    pub fn counts(&self) -> BTreeMap<Option<KeyId>, u64> {
        let mut counts = BTreeMap::new();
        for (key, volumes) in self.0.values().flatten() {
            *counts.entry(*key).or_default() += volumes.count();
        }
        counts.retain(|_, count| *count > 0);
        counts
    }

    fn of(&self, group: Group) -> impl Iterator<Item = (&Option<KeyId>, &VolumeSet)> {
        self.0.get(&group).into_iter().flatten()
    }
}

pub(super) fn name(group: Group, volume: u32, key: Option<KeyId>) -> String {
    let suffix = key.map(|key| format!(".{key}.sealed")).unwrap_or_default();
    match volume.checked_sub(FIRST_VOLUME) {
        Some(number) => format!("{DIR}/{group}-{number}.journal{suffix}"),
        None => format!("{DIR}/{group}-{volume}.volume{suffix}"),
    }
}

/// The inverse of [`name`], without the directory.
pub(super) fn parse(name: &str) -> Option<(Group, u32, Option<KeyId>)> {
    let (name, key) = match name.strip_suffix(".sealed").and_then(|name| name.rsplit_once('.')) {
        Some((name, key)) => (name, Some(key.parse().ok()?)),
        None => (name, None),
    };
    let (stem, first) = match name.split_once('.')? {
        (stem, "volume") => (stem, 0),
        (stem, "journal") => (stem, FIRST_VOLUME),
        _ => return None,
    };
    let (group, number) = stem.split_once('-')?;
    Some((group.parse().ok()?, first.checked_add(number.parse().ok()?)?, key))
}
