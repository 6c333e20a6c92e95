//! Scrubbing: a segment found damaged at run time is replaced, so that the next recovery reports no loss.

use std::time::Duration;

use super::*;
use crate::{
    disk::{Faults, PIECE, RealDisk},
    wal::batch::{BLOCK, segment_file},
};

/// Writes six batches, leaving segment 1 full, segment 2 half full and segment 3 spare.
async fn fill(wal: &Wal) -> Model {
    let mut model = Model::default();
    for record in [vote("mine")].into_iter().chain((1..=5).map(|index| entries(index, index, 1, 3_000))) {
        model.apply(7, &record);
        put(wal, 7, record).await.unwrap();
    }
    model
}

/// Carries forward the entries that pin retired segments, as the host would.
async fn carry_pinned_entries(wal: &Wal, model: &Model) {
    for group in wal.pinning(100) {
        put(wal, group, Record::Carry { entries: model.groups[&group].entries.clone().into() }).await.unwrap();
    }
}

#[test]
fn damage_in_any_block_is_repaired_before_the_next_recovery() {
    let faults: [fn(&MemDisk, &str, usize); 4] = [
        |disk, file, at| assert!(disk.flip(file, at + 20, 1)),
        |disk, file, at| assert!(disk.flip(file, at + 82, 1)),
        |disk, file, at| assert!(disk.flip(file, at + BLOCK as usize - 1, 1)),
        MemDisk::spoil,
    ];
    for (fault, block) in faults.into_iter().flat_map(|fault| (0..12).map(move |block| (fault, block))) {
        run(async {
            let disk = MemDisk::new(block);
            let (wal, _) = open(&disk, tiny()).await;
            let model = fill(&wal).await;
            wal.scrub().await;
            assert_eq!((wal.stats().damage_found, wal.pinning(100)), (0, vec![]));

            fault(&disk, &segment_file("wal", 1 + block / 4), (block % 4 * BLOCK) as usize);
            for _ in 0..2 {
                wal.scrub().await;
                assert_eq!(wal.stats().damage_found, 1, "block {block}");
            }
            carry_pinned_entries(&wal, &model).await;
            assert!(!wal.stats().mending, "block {block}");
            wal.close().await;
            let (_, found) = open(&disk, tiny()).await;
            assert_eq!((found.damaged, found.groups), (BTreeMap::new(), model.groups), "block {block}");
        });
    }
}

#[test]
fn a_truncated_segment_from_before_a_restart_is_damaged() {
    for fault in [MemDisk::cut, MemDisk::shorten] {
        run(async {
            let disk = MemDisk::new(1);
            let (wal, _) = open(&disk, tiny()).await;
            fill(&wal).await;
            wal.close().await;
            let (wal, _) = open(&disk, tiny()).await;
            fault(&disk, &segment_file("wal", 1), 3 * BLOCK as usize);
            wal.scrub().await;
            assert_eq!((wal.stats().mending, wal.pinning(100)), (true, vec![7]));
        });
    }
}

#[test]
fn concurrent_writes_and_large_batches_are_not_damage() {
    run(async {
        let disk = MemDisk::new(1);
        let a_while = (Duration::from_millis(1), Duration::from_millis(90));
        disk.set_faults(Faults { sync_delay: a_while, read_delay: a_while, ..Faults::default() });
        let (wal, _) = open(&disk, WalConfig { segment_bytes: 4 * PIECE, ..tiny() }).await;
        let write = async {
            for index in 1..=60 {
                let size = if index % 10 == 0 { 2 * PIECE as usize } else { 9_000 };
                wal.submit(7, purge(index - 1), None);
                put(&wal, 7, entries(index, index, 1, size)).await.unwrap();
            }
        };
        let scrub = async {
            while wal.stats().entries < 60 {
                wal.scrub().await;
            }
        };
        put(&wal, 7, vote("mine")).await.unwrap();
        tokio::join!(write, scrub);
        assert_eq!(wal.stats().damage_found, 0);
    });
}

#[test]
fn a_damaged_segment_stays_in_use_on_a_full_disk() {
    run(async {
        let disk = MemDisk::new(1);
        // Space for the superblock, the mark and two segments.
        disk.set_faults(Faults { capacity: Some(12 * BLOCK), ..Faults::default() });
        let (wal, _) = open(&disk, tiny()).await;
        fill(&wal).await;
        assert!(disk.flip(&segment_file("wal", 2), 20, 1));
        wal.scrub().await;
        assert_eq!((wal.stats().damage_found, wal.stats().mending), (1, false));
        put(&wal, 7, vote("another")).await.unwrap();
    });
}

#[tokio::test]
async fn a_deleted_real_file_is_detected_while_it_is_still_open() {
    let dir = tempfile::tempdir().unwrap();
    let (world, _) = world(Arc::new(RealDisk::open(dir.path().to_owned()).unwrap()));
    let (wal, _) = Wal::open(&world, tiny()).await.unwrap();
    let model = fill(&wal).await;
    let file = segment_file("wal", 2);
    world.disk.read(&file, 0, 1).await.unwrap();
    std::fs::remove_file(dir.path().join(file)).unwrap();
    wal.scrub().await;
    carry_pinned_entries(&wal, &model).await;
    wal.close().await;
    let (_, found) = Wal::open(&world, tiny()).await.unwrap();
    assert_eq!((found.damaged, found.groups), (BTreeMap::new(), model.groups));
}
