//! On-disk storage for the closed volumes of each machine's [history](crate::history).
//!
//! A volume is stored without a header in `archive/<group>-<number>.volume`. Every read is verified against the hash in
//! the machine's state. A file that does not match counts as missing and is fetched from another replica.
//! The [journal's](crate::journal) volumes are named `<group>-<number>.journal`.

mod volume_set;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;

use self::volume_set::VolumeSet;
use crate::{
    history::{VolumeHash, hash},
    journal::FIRST_VOLUME,
    seam::Disk,
    wal::Group,
};

const DIR: &str = "archive";

/// The volumes on one node's disk; clones share it.
#[derive(Clone)]
pub struct Archive {
    disk: Arc<dyn Disk>,
    present: Arc<Mutex<BTreeMap<Group, VolumeSet>>>,
    /// Volumes that count as missing, but whose files may still have to be deleted.
    damaged: Arc<Mutex<BTreeSet<(Group, u32)>>>,
    damage_found: Arc<AtomicU64>,
}

impl fmt::Debug for Archive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Archive").field("present", &*self.present()).finish_non_exhaustive()
    }
}

impl Archive {
    /// Lists the volumes on disk.
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn open(disk: Arc<dyn Disk>) -> io::Result<Self> {
        let mut present: BTreeMap<Group, VolumeSet> = BTreeMap::new();
        for name in disk.list(DIR).await? {
            if let Some((group, volume)) = parse(&name) {
                present.entry(group).or_default().insert(volume);
            }
        }
        Ok(Self { disk, present: Arc::new(Mutex::new(present)), damaged: Arc::default(), damage_found: Arc::default() })
    }

    fn present(&self) -> MutexGuard<'_, BTreeMap<Group, VolumeSet>> {
        self.present.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn damaged(&self) -> MutexGuard<'_, BTreeSet<(Group, u32)>> {
        self.damaged.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes a volume durably. It always replaces an existing file, since a killed process may have left a directory
    /// entry that is not durable.
    ///
    /// # Errors
    /// Returns any disk error.
    pub async fn write(&self, group: Group, volume: u32, body: Bytes) -> io::Result<()> {
        self.disk.replace(&file(group, volume), body).await?;
        self.present().entry(group).or_default().insert(volume);
        self.damaged().remove(&(group, volume));
        Ok(())
    }

    /// Reads a volume and verifies its hash. Returns `None` if it is absent, corrupt or unreadable, after which it
    /// counts as missing.
    ///
    /// # Errors
    /// Returns disk errors that do not indicate damage to the file.
    pub async fn read(&self, group: Group, volume: u32, expected: &VolumeHash) -> io::Result<Option<Bytes>> {
        if !self.has(group, volume) {
            return Ok(None);
        }
        let file = file(group, volume);
        self.disk.uncache(&file);
        let what = match self.disk.read(&file, 0, u64::MAX).await {
            Ok(body) if hash(&body) == *expected => return Ok(Some(body.into())),
            Ok(_) => "its hash does not match".to_owned(),
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData) => {
                error.to_string()
            }
            Err(error) => return Err(error),
        };
        // Report the damage once, even with concurrent readers.
        if self.present().entry(group).or_default().remove(volume) {
            self.damaged().insert((group, volume));
            self.damage_found.fetch_add(1, Ordering::Relaxed);
            tracing::error!("{file} is damaged ({what}): the other replicas are asked for it; look at the disk");
        }
        Ok(None)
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
        let mut groups: BTreeSet<Group> = self.damaged().iter().map(|(group, _)| *group).collect();
        groups.extend(self.present().iter().filter_map(|(group, volumes)| volumes.first_present(0).map(|_| *group)));
        groups.into_iter().collect()
    }

    async fn delete(&self, group: Group, from: u32, before: u32) -> io::Result<()> {
        loop {
            let oldest = self.present().get(&group).and_then(|volumes| volumes.first_present(from));
            let damaged = self.damaged().range((group, from)..=(group, u32::MAX)).next().map(|(_, volume)| *volume);
            let Some(volume) = oldest.into_iter().chain(damaged).find(|volume| *volume < before) else { return Ok(()) };
            self.damaged().remove(&(group, volume));
            // First, so that a concurrent reader does not report the missing file as damage.
            self.present().entry(group).or_default().remove(volume);
            self.disk.remove(&file(group, volume)).await?;
        }
    }

    /// Number of times a read has found a volume damaged or deleted.
    pub fn damage_found(&self) -> u64 {
        self.damage_found.load(Ordering::Relaxed)
    }

    /// Whether the volume has a file that is not known to be damaged.
    pub fn has(&self, group: Group, volume: u32) -> bool {
        self.present().get(&group).is_some_and(|volumes| volumes.contains(volume))
    }

    /// Returns the group's first missing volume at or after `from`. The cost does not grow with the number of
    /// consecutive volumes.
    pub fn first_missing(&self, group: Group, from: u32) -> u32 {
        self.present().get(&group).map_or(from, |volumes| volumes.first_missing(from))
    }
}

fn file(group: Group, volume: u32) -> String {
    match volume.checked_sub(FIRST_VOLUME) {
        Some(number) => format!("{DIR}/{group}-{number}.journal"),
        None => format!("{DIR}/{group}-{volume}.volume"),
    }
}

fn parse(name: &str) -> Option<(Group, u32)> {
    let (stem, first) = match name.split_once('.')? {
        (stem, "volume") => (stem, 0),
        (stem, "journal") => (stem, FIRST_VOLUME),
        _ => return None,
    };
    let (group, number) = stem.split_once('-')?;
    Some((group.parse().ok()?, first.checked_add(number.parse().ok()?)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Faults, MemDisk, RealDisk};

    fn body(volume: u32) -> Bytes {
        vec![volume as u8; 100 + volume as usize].into()
    }

    async fn has(archive: &Archive, volume: u32) -> bool {
        let read = archive.read(7, volume, &hash(&body(volume))).await.unwrap();
        assert!(read.is_none() || read == Some(body(volume)));
        read.is_some()
    }

    async fn round_trip(disk: Arc<dyn Disk>) {
        let archive = Archive::open(disk.clone()).await.unwrap();
        assert_eq!(archive.first_missing(7, 0), 0);
        for volume in [0, 1, 3] {
            archive.write(7, volume, body(volume)).await.unwrap();
        }
        archive.write(8, 2, body(9)).await.unwrap();
        let again = Archive::open(disk.clone()).await.unwrap();
        for archive in [archive, again] {
            assert_eq!([0, 2, 3, 9].map(|from| archive.first_missing(7, from)), [2, 2, 4, 9]);
            assert!(has(&archive, 0).await && has(&archive, 3).await && !has(&archive, 2).await);
        }
        let names = disk.list("archive").await.unwrap();
        assert_eq!(names, ["7-0.volume", "7-1.volume", "7-3.volume", "8-2.volume"]);
    }

    #[tokio::test]
    async fn volumes_round_trip_and_gaps_are_reported() {
        round_trip(Arc::new(MemDisk::new(1).boot())).await;
        let dir = tempfile::tempdir().unwrap();
        round_trip(Arc::new(RealDisk::open(dir.path().to_owned()).unwrap())).await;
    }

    #[tokio::test]
    async fn trimming_deletes_only_older_journal_volumes() {
        let disk: Arc<dyn Disk> = Arc::new(MemDisk::new(1).boot());
        let archive = Archive::open(disk.clone()).await.unwrap();
        for (group, volume) in
            [(7, 0), (7, FIRST_VOLUME), (7, FIRST_VOLUME + 2), (7, FIRST_VOLUME + 3), (8, FIRST_VOLUME)]
        {
            archive.write(group, volume, body(1)).await.unwrap();
        }
        Archive::open(disk.clone()).await.unwrap().trim(7, FIRST_VOLUME + 3).await.unwrap();
        assert_eq!(disk.list("archive").await.unwrap(), ["7-0.volume", "7-3.journal", "8-0.journal"]);
    }

    #[tokio::test]
    async fn trimming_deletes_a_damaged_volume() {
        let disk: Arc<dyn Disk> = Arc::new(MemDisk::new(1).boot());
        let archive = Archive::open(disk.clone()).await.unwrap();
        for volume in [FIRST_VOLUME, FIRST_VOLUME + 1] {
            archive.write(7, volume, body(1)).await.unwrap();
            assert_eq!(archive.read(7, volume, &hash(&body(2))).await.unwrap(), None);
        }
        archive.trim(7, FIRST_VOLUME + 1).await.unwrap();
        assert_eq!(disk.list("archive").await.unwrap(), ["7-1.journal"]);
        assert_eq!(archive.groups(), [7]);
        archive.clear(7).await.unwrap();
        assert!(disk.list("archive").await.unwrap().is_empty() && archive.groups().is_empty());
    }

    #[tokio::test]
    async fn a_corrupt_volume_is_missing_until_rewritten() {
        let disk = MemDisk::new(1);
        let archive = Archive::open(Arc::new(disk.boot())).await.unwrap();
        archive.write(7, 0, body(0)).await.unwrap();
        disk.flip("archive/7-0.volume", 50, 1);
        assert_eq!(archive.first_missing(7, 0), 1, "the damage is not detected yet");
        assert!(!has(&archive, 0).await);
        assert_eq!(archive.first_missing(7, 0), 0);
        archive.write(7, 0, body(0)).await.unwrap();
        assert!(has(&archive, 0).await && archive.first_missing(7, 0) == 1);
        disk.set_faults(Faults { fail_read: Some(1), ..Faults::default() });
        assert!(archive.read(7, 0, &hash(&body(0))).await.is_err());
        assert_eq!(archive.first_missing(7, 0), 1, "a failed read is not damage");
        assert_eq!(archive.damage_found(), 1);
    }
}
