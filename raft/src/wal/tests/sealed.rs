//! The encrypted log. The tests of damage run here a second time, with settings that have a key.
#![expect(clippy::duplicate_mod, reason = "the same tests with other settings")]

#[path = "combined_faults.rs"]
mod combined_faults;
#[path = "damage.rs"]
mod damage;
#[path = "repeated_faults.rs"]
mod repeated_faults;
#[path = "scrub.rs"]
mod scrub;
#[path = "stale_mark.rs"]
mod stale_mark;
#[path = "torn_writes.rs"]
mod torn_writes;

use self::damage::{BLOCK, SEGMENT};
use super::*;
use crate::seal::{
    SealError,
    tests::{contains, id, keyring},
};

fn tiny() -> WalConfig {
    WalConfig { keys: keyring(&[1]), ..super::tiny() }
}

fn roomy() -> WalConfig {
    with_keys(&[1])
}

fn with_keys(bytes: &[u8]) -> WalConfig {
    WalConfig { keys: keyring(bytes), ..super::roomy() }
}

fn files(disk: &MemDisk) -> Vec<(String, Vec<u8>)> {
    disk.names().into_iter().map(|name| (name.clone(), disk.contents(&name).unwrap())).collect()
}

fn shows(disk: &MemDisk, text: &str) -> bool {
    files(disk).iter().any(|(_, bytes)| contains(bytes, text.as_bytes()))
}

#[test]
fn a_missing_key_is_refused_by_its_id_and_nothing_changes() {
    run(async {
        let disk = MemDisk::new(1);
        for keys in [&[1][..], &[1, 2]] {
            put(&open(&disk, with_keys(keys)).await.0, 1, vote("Ada")).await.unwrap();
            disk.kill();
        }
        let before = files(&disk);
        for (keys, missing) in [(&[][..], 1), (&[3], 1), (&[2], 1), (&[1], 2)] {
            let WalError::Sealed { file, error } = refused(&disk, with_keys(keys)).await else { panic!("{keys:?}") };
            assert_eq!((file.as_str(), error), (SEGMENT, SealError::UnknownKey(id(missing))));
            assert!(files(&disk) == before);
        }
    });
}

#[test]
fn a_batch_of_another_node_is_refused_and_is_not_damage() {
    run(async {
        let (ours, theirs) = (MemDisk::new(1), MemDisk::new(2));
        for (disk, node) in [(&ours, 1), (&theirs, 2)] {
            let world = World { node: NodeId(node), ..world(Arc::new(disk.boot())).0 };
            let (wal, _) = Wal::open(&world, roomy()).await.unwrap();
            put(&wal, 1, vote("Ada")).await.unwrap();
            wal.close().await;
        }
        ours.put_back(&theirs.take(|name| name == SEGMENT));
        let error = refused(&ours, roomy()).await;
        assert!(matches!(error, WalError::Sealed { error: SealError::Rejected(_), .. }), "{error}");
    });
}

#[test]
fn recovery_rewrites_the_last_batch_sealed() {
    run(async {
        let disk = MemDisk::new(1);
        put(&open(&disk, roomy()).await.0, 1, vote("Ada Lovelace")).await.unwrap();
        disk.kill();
        let (_, found) = open(&disk, roomy()).await;
        assert_eq!(found.groups[&1].vote.as_deref(), Some(&b"Ada Lovelace"[..]));
        assert!(!shows(&disk, "Lovelace"));
    });
}

#[test]
fn a_batch_that_only_its_seal_makes_too_large_goes_to_the_next_segment() {
    run(async {
        for size in BLOCK - 260..BLOCK - 160 {
            let disk = MemDisk::new(1);
            let (wal, _) = open(&disk, tiny()).await;
            for index in 0..4 {
                put(&wal, 1, entries(index, index, 1, if index == 3 { size } else { 10 })).await.unwrap();
                assert!(wal.stats().durable.offset <= tiny().segment_bytes, "{size} bytes");
            }
        }
    });
}

#[test]
fn rotation_replaces_the_segments_of_older_keys_once_they_are_released() {
    run(async {
        for (old, keys) in [(&[][..], &[2][..]), (&[1], &[1, 2])] {
            let disk = MemDisk::new(1);
            let (wal, _) = open(&disk, with_keys(old)).await;
            put(&wal, 1, vote("Ada Lovelace")).await.unwrap();
            put(&wal, 2, entries(0, 3, 1, 10)).await.unwrap();
            wal.close().await;
            assert_eq!(shows(&disk, "Lovelace"), old.is_empty());

            let (wal, _) = open(&disk, with_keys(keys)).await;
            prepared(&wal).await;
            wal.rotate_key();
            until(50, "it starts a segment", || wal.stats().segments == 2).await;
            assert_eq!(wal.segments_by_key(), [(old.first().copied().map(id), 1), (Some(id(2)), 1)].into());
            assert_eq!((wal.pinning(9), wal.stats().mending, wal.stats().damage_found), (vec![2], false, 0));
            put(&wal, 2, purge(3)).await.unwrap();
            until(50, "it unlinks the old one", || wal.segments_by_key() == [(Some(id(2)), 1)].into()).await;
            wal.close().await;
            let (_, found) = open(&disk, with_keys(&[2])).await;
            assert!(found.groups[&1].vote.is_some() && found.damaged.is_empty() && !shows(&disk, "Lovelace"));
        }
    });
}
