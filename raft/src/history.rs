//! Append-only storage for a machine's immutable, rarely read data.
//!
//! Entries are appended to a volume, which is closed when it is full. The machine refers to an entry by its [`Place`].
//! Replicated state holds only the hash of each closed volume. The state therefore stays small, equal states imply
//! equal histories, and a replica can verify any volume that it receives.
//!
//! This module does no I/O. A closed volume stays in memory until the host writes it to the [archive](crate::archive),
//! just before the first snapshot that refers to it. [`Host::volume`](crate::Host::volume) reads it from there.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::DeserializeOwned};

use crate::{journal::Journal, plain, reached};

/// The BLAKE3 hash of a closed volume.
pub type VolumeHash = [u8; 32];

/// The location of an entry: its volume and byte offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Place {
    pub volume: u32,
    pub at: u32,
}

/// Builds a result from a chain of history entries, in which each entry locates the next.
pub trait Gather {
    type Entry: DeserializeOwned;

    /// The location of the next entry to pass to [`take`](Self::take), or `None` when the result is complete.
    fn wants(&mut self) -> Option<Place>;

    fn take(&mut self, entry: Self::Entry);
}

/// A machine's append-only history. See the [module documentation](self).
#[derive(Clone, Debug, Default)]
pub struct History {
    /// Number of the oldest volume. Zero except in a [`Journal`], which serialises it.
    pub(crate) first: u32,
    /// Hashes of the closed volumes, oldest first.
    hashes: Arc<Vec<VolumeHash>>,
    /// The volume that is being written.
    open: Arc<Vec<u8>>,
    /// Closed volumes that may not be on this node's disk yet. Not part of the replicated state.
    unsaved: BTreeMap<u32, Bytes>,
}

impl History {
    /// Appends an entry, and closes the volume if it has reached `volume_bytes`.
    ///
    /// # Panics
    /// Panics if there are 2³² volumes.
    pub fn put<T: Serialize>(&mut self, entry: &T, volume_bytes: usize) -> Place {
        self.put_with(|open| plain::write(entry, open), volume_bytes)
    }

    /// As [`put`](Self::put), for an entry that `write` appends to the open volume.
    pub(crate) fn put_with(&mut self, write: impl FnOnce(Vec<u8>) -> Vec<u8>, volume_bytes: usize) -> Place {
        let place = Place { volume: self.closed(), at: self.open.len() as u32 };
        let open = Arc::make_mut(&mut self.open);
        // The last entry would double the volume once more. With huge pages, an earlier reserve would be resident.
        if open.len() >= volume_bytes / 2 && open.capacity() <= volume_bytes {
            open.reserve_exact(volume_bytes + volume_bytes / 16 - open.len());
        }
        *open = write(std::mem::take(open));
        if open.len() >= volume_bytes {
            open.shrink_to_fit();
            let volume = Bytes::from(std::mem::take(open));
            Arc::make_mut(&mut self.hashes).push(hash(&volume));
            self.unsaved.insert(place.volume, volume);
            reached!("history.volume_closed");
        }
        place
    }

    /// Returns the entry at `place` if its volume is still in memory.
    pub fn get<T: DeserializeOwned>(&self, place: Place) -> Option<T> {
        if place.volume == self.closed() {
            return entry(&self.open, place);
        }
        entry(self.unsaved.get(&place.volume)?, place)
    }

    /// Feeds entries to `gather` until it is complete or wants one that is not in memory.
    pub fn give(&self, gather: &mut impl Gather) {
        while let Some(entry) = gather.wants().and_then(|place| self.get(place)) {
            gather.take(entry);
        }
    }

    pub(crate) fn starting_at(first: u32) -> Self {
        Self { first, ..Self::default() }
    }

    pub(crate) fn open(&self) -> &[u8] {
        &self.open
    }

    /// Removes the oldest `count` closed volumes from the state.
    pub(crate) fn drop_oldest(&mut self, count: usize) {
        Arc::make_mut(&mut self.hashes).drain(..count);
        self.first += count as u32;
        self.forget_before(self.first);
    }

    /// The number of the open volume. All lower ones are closed.
    pub fn closed(&self) -> u32 {
        u32::try_from(self.first as usize + self.hashes.len()).expect("fewer than 2^32 volumes")
    }

    /// The expected hash of a closed volume.
    pub fn hash(&self, volume: u32) -> Option<VolumeHash> {
        self.hashes.get(volume.checked_sub(self.first)? as usize).copied()
    }

    /// The numbers and hashes of all closed volumes.
    pub(crate) fn hashes(&self) -> impl Iterator<Item = (u32, VolumeHash)> {
        (self.first..).zip(self.hashes.iter().copied())
    }

    /// Returns a closed volume if it is still in memory.
    pub fn volume(&self, volume: u32) -> Option<&Bytes> {
        self.unsaved.get(&volume)
    }

    /// Closed volumes that may not be on this node's disk.
    pub(crate) fn unsaved(&self) -> impl Iterator<Item = (u32, &Bytes)> {
        self.unsaved.iter().map(|(number, volume)| (*number, volume))
    }

    /// The closed volumes that must be on this node's disk.
    pub fn saved(&self) -> impl Iterator<Item = u32> {
        (self.first..self.closed()).filter(|volume| !self.unsaved.contains_key(volume))
    }

    /// Adopts the unsaved volumes of an earlier state of this history, where their hashes match.
    pub fn take_over(&mut self, earlier: &History) {
        let same = |volume: &u32| self.hash(*volume) == earlier.hash(*volume);
        let volumes = earlier.unsaved.iter().filter(|(volume, _)| same(volume));
        self.unsaved = volumes.map(|(volume, body)| (*volume, body.clone())).collect();
    }

    /// Drops the volumes below `volume` from memory. They must be on this node's disk.
    pub(crate) fn forget_before(&mut self, volume: u32) {
        self.unsaved = self.unsaved.split_off(&volume);
    }
}

/// All of a machine's histories, by ascending volume number.
pub(crate) fn all<'a>(history: Option<&'a History>, journal: Option<&'a Journal>) -> Vec<&'a History> {
    history.into_iter().chain(journal.map(Journal::history)).collect()
}

/// Decodes the entry at `place` from its volume. Returns `None` if there is no valid entry.
pub fn entry<T: DeserializeOwned>(volume: &[u8], place: Place) -> Option<T> {
    let (entry, _) = postcard::take_from_bytes(volume.get(place.at as usize..)?).ok()?;
    Some(entry)
}

pub fn hash(volume: &[u8]) -> VolumeHash {
    blake3::hash(volume).into()
}

impl Serialize for History {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        /// Written like `Bytes`, without a copy.
        struct Open<'a>(&'a [u8]);
        impl Serialize for Open<'_> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_bytes(self.0)
            }
        }
        (&*self.hashes, Open(&self.open)).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for History {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (hashes, open) = <(Vec<VolumeHash>, Bytes)>::deserialize(deserializer)?;
        Ok(Self { hashes: Arc::new(hashes), open: Arc::new(open.into()), ..Self::default() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_round_trip_and_closed_volumes_are_serialised_as_hashes() {
        let mut history = History::default();
        let places: Vec<Place> = (0..100_u64).map(|n| history.put(&(n, "text"), 50)).collect();
        let closed = history.closed();
        assert!(closed > 5 && history.saved().next().is_none());
        for (n, place) in (0_u64..).zip(&places) {
            assert_eq!(history.get(*place), Some((n, "text".to_owned())));
        }

        let written = postcard::to_vec(&history).unwrap();
        assert!(written.len() < 34 * closed as usize + 60, "{} bytes of {closed} volumes", written.len());
        let mut read: History = postcard::from_bytes(&written).unwrap();
        assert!(read.saved().eq(0..closed));
        for (n, place) in (0_u64..).zip(&places) {
            let here = read.get::<(u64, String)>(*place);
            assert_eq!(here.is_some(), place.volume == closed, "only the open volume is in the state");
            if place.volume < closed {
                let volume = history.volume(place.volume).unwrap();
                assert_eq!(read.hash(place.volume), Some(hash(volume)));
                assert_eq!(entry(volume, *place), Some((n, "text".to_owned())));
            }
        }

        history.forget_before(3);
        assert!(history.saved().eq(0..3) && history.unsaved().map(|(volume, _)| volume).eq(3..closed));
        read.take_over(&history);
        assert!(read.saved().eq(0..3) && read.volume(3) == history.volume(3));
        history.forget_before(closed);
        assert!(history.saved().eq(0..closed) && history.unsaved().next().is_none());
        assert_eq!(postcard::to_vec(&history).unwrap(), written, "what is in memory is no part of the state");
    }

    #[test]
    fn an_invalid_place_has_no_entry() {
        let mut history = History::default();
        let place = history.put(&7_u64, 50);
        assert_eq!(history.get::<u64>(Place { at: 1, ..place }), None);
        assert_eq!(history.get::<u64>(Place { volume: 9, ..place }), None);
    }
}
