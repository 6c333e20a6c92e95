use std::time::Duration;

use super::*;
use crate::{
    disk::{Faults, MemDisk, RealDisk},
    seal::tests::{id, sealer},
};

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
    for (group, volume) in [(7, 0), (7, FIRST_VOLUME), (7, FIRST_VOLUME + 2), (7, FIRST_VOLUME + 3), (8, FIRST_VOLUME)]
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

async fn sealed(disk: &MemDisk, keys: &[u8]) -> Archive {
    Archive::open_sealed(Arc::new(disk.boot()), sealer(keys)).await.unwrap()
}

#[tokio::test]
async fn a_write_replaces_the_copies_under_other_keys() {
    let disk = MemDisk::new(1);
    sealed(&disk, &[]).await.write(7, 0, body(0)).await.unwrap();
    for (keys, old) in [(&[1][..], None), (&[1, 2], Some(id(1)))] {
        let (archive, before) = (sealed(&disk, keys).await, disk.copy());
        assert!(has(&archive, 0).await);
        assert_eq!((archive.first_outdated(7, 0), archive.volumes_by_key()), (Some(0), [(old, 1)].into()));
        archive.write(7, 0, body(0)).await.unwrap();
        // As after a crash between the write and the removal.
        disk.put_back(&before);
        let archive = sealed(&disk, keys).await;
        assert_eq!((archive.first_outdated(7, 0), archive.volumes_by_key().len()), (Some(0), 2));
        archive.write(7, 0, body(0)).await.unwrap();
        assert!(has(&archive, 0).await && archive.first_outdated(7, 0).is_none());
        assert_eq!(disk.names(), [format!("archive/7-0.volume.{}.sealed", id(keys[keys.len() - 1]))]);
    }
}

#[tokio::test]
async fn a_volume_that_does_not_open_is_missing_but_not_damaged() {
    let disk = MemDisk::new(1);
    sealed(&disk, &[1]).await.write(7, 0, body(0)).await.unwrap();
    let (file, misplaced) = (files::name(7, 0, Some(id(1))), files::name(7, 1, Some(id(1))));
    disk.boot().replace(&misplaced, disk.contents(&file).unwrap().into()).await.unwrap();
    for (keys, volume, error) in [(&[2], 0, SealError::UnknownKey(id(1))), (&[1], 1, SealError::Rejected(id(1)))] {
        let archive = sealed(&disk, keys).await;
        assert!(!has(&archive, volume).await && !archive.has(7, volume));
        assert_eq!((archive.seal_error(7, volume), archive.damage_found()), (Some(error), 0));
        assert_eq!(disk.names().len(), 2);
    }
    disk.flip(&file, 0, 1);
    let archive = sealed(&disk, &[1]).await;
    assert!(!has(&archive, 0).await);
    assert_eq!((archive.seal_error(7, 0), archive.damage_found()), (None, 1));
    sealed(&disk, &[2]).await.clear(7).await.unwrap();
    assert!(disk.names().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_is_sealed_anew_during_a_read_is_not_damaged() {
    let disk = MemDisk::new(1);
    sealed(&disk, &[1]).await.write(7, 0, body(0)).await.unwrap();
    let archive = sealed(&disk, &[1, 2]).await;
    disk.delay_reads((Duration::from_secs(1), Duration::from_secs(1)));
    let (was_read, written) = tokio::join!(has(&archive, 0), archive.write(7, 0, body(0)));
    assert!(was_read && written.is_ok() && archive.damage_found() == 0);
}
