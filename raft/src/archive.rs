//! On-disk storage for the closed volumes of each machine's [history](crate::history).
//!
//! Each volume is a [file](files). Every read is verified against the hash in the machine's state. A file that does not
//! match counts as missing and is fetched from another replica. So does one that no key opens, but that is not damage.

mod files;
mod volume_set;

use std::{
    collections::BTreeMap,
    fmt, io,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;

use self::{files::Files, volume_set::VolumeSet};
use crate::{
    history::{VolumeHash, hash},
    journal::FIRST_VOLUME,
    seal::{KeyId, Place, SealError, Sealer},
    seam::Disk,
    wal::Group,
};

/// The volumes on one node's disk; clones share it.
#[derive(Clone)]
pub struct Archive {
    disk: Arc<dyn Disk>,
    sealer: Sealer,
    state: Arc<Mutex<State>>,
    damage_found: Arc<AtomicU64>,
}

#[derive(Debug, Default)]
struct State {
    files: Files,
    /// Volumes with a file that is not known to be unusable.
    present: BTreeMap<Group, VolumeSet>,
    /// Volumes whose file is intact and does not open, although its key is known.
    rejected: BTreeMap<(Group, u32), SealError>,
}

/// Why a file does not yield its volume.
enum Unusable {
    Damaged(String),
    Sealed(SealError),
}

impl fmt::Debug for Archive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Archive").field("present", &self.state().present).finish_non_exhaustive()
    }
}

impl Archive {
    #[cfg(test)]
    pub async fn open(disk: Arc<dyn Disk>) -> io::Result<Self> {
        Self::open_sealed(disk, Sealer::default()).await
    }

    /// Lists the volumes on disk. New ones are encrypted if `sealer` has a key.
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn open_sealed(disk: Arc<dyn Disk>, sealer: Sealer) -> io::Result<Self> {
        let mut state = State::default();
        for (group, volume, key) in disk.list(files::DIR).await?.iter().filter_map(|name| files::parse(name)) {
            state.files.insert(group, volume, key);
            if key.is_none_or(|key| sealer.find(key).is_ok()) {
                state.present.entry(group).or_default().insert(volume);
            }
        }
        Ok(Self { disk, sealer, state: Arc::new(Mutex::new(state)), damage_found: Arc::default() })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes a volume durably, and then deletes its files under other keys. It always replaces an existing file, since
    /// a killed process may have left a directory entry that is not durable.
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn write(&self, group: Group, volume: u32, body: Bytes) -> io::Result<()> {
        let key = self.sealer.current();
        let stored = match key {
            Some(_) => self.sealer.seal_file(&Place::Volume { cell: group, number: volume }, &body).into(),
            None => body,
        };
        self.disk.replace(&files::name(group, volume, key), stored).await?;
        {
            let mut state = self.state();
            state.files.insert(group, volume, key);
            state.present.entry(group).or_default().insert(volume);
            state.rejected.remove(&(group, volume));
        }
        self.remove_files(group, volume, |other| other != key).await
    }

    /// Reads a volume and verifies its hash. Returns `None` if it is absent, corrupt or unreadable, or does not open,
    /// after which it counts as missing.
    ///
    /// # Errors
    /// Returns disk errors that do not indicate damage to the file.
    pub async fn read(&self, group: Group, volume: u32, expected: &VolumeHash) -> io::Result<Option<Bytes>> {
        let mut failures = BTreeMap::new();
        // A write may move the volume to another file during a read, so the files are looked up again each time.
        while self.has(group, volume) {
            let keys = self.state().files.keys_of(group, volume);
            let Some(&key) = keys.iter().find(|key| self.has_key(**key) && !failures.contains_key(*key)) else {
                self.give_up(group, volume, failures);
                break;
            };
            match self.read_file(group, volume, key, expected).await? {
                Ok(body) => return Ok(Some(body)),
                Err(failure) => drop(failures.insert(key, failure)),
            }
        }
        Ok(None)
    }

    async fn read_file(
        &self,
        group: Group,
        volume: u32,
        key: Option<KeyId>,
        expected: &VolumeHash,
    ) -> io::Result<Result<Bytes, Unusable>> {
        let file = files::name(group, volume, key);
        self.disk.uncache(&file);
        let opened = match self.disk.read(&file, 0, u64::MAX).await {
            Ok(stored) if key.is_some() => {
                self.sealer.open_file(&Place::Volume { cell: group, number: volume }, &stored)
            }
            Ok(stored) => Ok(Some(stored)),
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData) => {
                return Ok(Err(Unusable::Damaged(error.to_string())));
            }
            Err(error) => return Err(error),
        };
        Ok(match opened {
            Ok(Some(body)) if hash(&body) == *expected => Ok(body.into()),
            Ok(_) => Err(Unusable::Damaged("its hash does not match".into())),
            Err(error) => Err(Unusable::Sealed(error)),
        })
    }

    /// Lets a volume count as missing, and reports why none of its files could be used.
    fn give_up(&self, group: Group, volume: u32, failures: BTreeMap<Option<KeyId>, Unusable>) {
        self.state().present.entry(group).or_default().remove(volume);
        for (key, failure) in failures {
            let file = files::name(group, volume, key);
            match failure {
                Unusable::Damaged(what) => {
                    self.damage_found.fetch_add(1, Ordering::Relaxed);
                    tracing::error!(
                        "{file} is damaged ({what}): the other replicas are asked for it; look at the disk"
                    );
                }
                Unusable::Sealed(error) => {
                    self.state().rejected.insert((group, volume), error);
                    tracing::error!("{file} {error}: the other replicas are asked for it");
                }
            }
        }
    }

    fn has_key(&self, key: Option<KeyId>) -> bool {
        key.is_none_or(|key| self.sealer.find(key).is_ok())
    }

    /// Why a missing volume's file does not open, unless it is damaged or absent.
    pub fn seal_error(&self, group: Group, volume: u32) -> Option<SealError> {
        let state = self.state();
        let unknown = state.files.keys_of(group, volume).into_iter().find_map(|key| self.sealer.find(key?).err());
        unknown.or_else(|| state.rejected.get(&(group, volume)).copied())
    }

    /// The group's first volume at or after `from` that has a file under an older key of the keyring, or in the clear.
    pub fn first_outdated(&self, group: Group, from: u32) -> Option<u32> {
        self.state().files.first(group, from, |key| key != self.sealer.current() && self.has_key(key))
    }

    /// Number of files under each key. `None` stands for those in the clear.
    pub fn volumes_by_key(&self) -> BTreeMap<Option<KeyId>, u64> {
        self.state().files.counts()
    }

    /// Deletes the group's journal volumes below `before`.
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn trim(&self, group: Group, before: u32) -> io::Result<()> {
        self.delete(group, FIRST_VOLUME, before).await
    }

    /// Deletes all of the group's volumes.
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn clear(&self, group: Group) -> io::Result<()> {
        self.delete(group, 0, u32::MAX).await
    }

    /// The groups that have a volume on disk.
    pub fn groups(&self) -> Vec<Group> {
        self.state().files.groups().into_iter().collect()
    }

    async fn delete(&self, group: Group, from: u32, before: u32) -> io::Result<()> {
        loop {
            let oldest = self.state().present.get(&group).and_then(|volumes| volumes.first_present(from));
            let unusable = self.state().files.first(group, from, |_| true);
            let Some(volume) = oldest.into_iter().chain(unusable).find(|volume| *volume < before) else {
                return Ok(());
            };
            self.state().rejected.remove(&(group, volume));
            // First, so that a concurrent reader does not report the missing file as damage.
            self.state().present.entry(group).or_default().remove(volume);
            self.remove_files(group, volume, |_| true).await?;
        }
    }

    async fn remove_files(&self, group: Group, volume: u32, which: impl Fn(Option<KeyId>) -> bool) -> io::Result<()> {
        let keys = self.state().files.keys_of(group, volume);
        for key in keys.into_iter().filter(|key| which(*key)) {
            self.state().files.remove(group, volume, key);
            self.disk.remove(&files::name(group, volume, key)).await?;
        }
        Ok(())
    }

    /// Number of times a read has found a volume damaged or deleted.
    pub fn damage_found(&self) -> u64 {
        self.damage_found.load(Ordering::Relaxed)
    }

    /// Whether the volume has a file that is not known to be unusable.
    pub fn has(&self, group: Group, volume: u32) -> bool {
        self.state().present.get(&group).is_some_and(|volumes| volumes.contains(volume))
    }

    /// Returns the group's first missing volume at or after `from`. The cost does not grow with the number of
    /// consecutive volumes.
    pub fn first_missing(&self, group: Group, from: u32) -> u32 {
        self.state().present.get(&group).map_or(from, |volumes| volumes.first_missing(from))
    }
}

#[cfg(test)]
mod tests;
