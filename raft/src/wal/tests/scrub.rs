//! Damage that is found while the log is in use: it goes with its segment, and the next recovery misses nothing.

use std::time::Duration;

use super::*;
use crate::{
    disk::{Faults, PIECE, RealDisk},
    wal::batch::{BLOCK, segment_file},
};

/// Six batches: the first segment is full, the second half so, and the third is spare.
async fn fill(wal: &Wal) -> Naive {
    let mut naive = Naive::default();
    for record in [vote("mine")].into_iter().chain((1..=5).map(|index| entries(index, index, 1, 3_000))) {
        naive.apply(7, &record);
        put(wal, 7, record).await.unwrap();
    }
    naive
}

/// Does what the host does for a group that is in the way.
async fn make_way(wal: &Wal, naive: &Naive) {
    for group in wal.pinning(100) {
        put(wal, group, Record::Carry { entries: naive.groups[&group].entries.clone().into() }).await.unwrap();
    }
}

#[test]
fn damage_in_any_block_is_found_and_the_next_recovery_misses_nothing() {
    let harms: [fn(&MemDisk, &str, usize); 4] = [
        |disk, file, at| assert!(disk.flip(file, at + 20, 1)),
        |disk, file, at| assert!(disk.flip(file, at + 82, 1)),
        |disk, file, at| assert!(disk.flip(file, at + BLOCK as usize - 1, 1)),
        MemDisk::spoil,
    ];
    for (harm, block) in harms.into_iter().flat_map(|harm| (0..12).map(move |block| (harm, block))) {
        run(async {
            let disk = MemDisk::new(block);
            let (wal, _) = open(&disk, tiny()).await;
            let naive = fill(&wal).await;
            wal.scrub().await;
            assert_eq!((wal.stats().damage_found, wal.pinning(100)), (0, vec![]));

            harm(&disk, &segment_file("wal", 1 + block / 4), (block % 4 * BLOCK) as usize);
            for _ in 0..2 {
                wal.scrub().await;
                assert_eq!(wal.stats().damage_found, 1, "block {block}");
            }
            make_way(&wal, &naive).await;
            assert!(!wal.stats().mending, "block {block}");
            wal.close().await;
            let (_, found) = open(&disk, tiny()).await;
            assert_eq!((found.damaged, found.groups), (BTreeMap::new(), naive.groups), "block {block}");
        });
    }
}

#[test]
fn a_segment_of_an_earlier_life_that_has_lost_its_end_is_damaged() {
    for harm in [MemDisk::cut, MemDisk::shorten] {
        run(async {
            let disk = MemDisk::new(1);
            let (wal, _) = open(&disk, tiny()).await;
            fill(&wal).await;
            wal.close().await;
            let (wal, _) = open(&disk, tiny()).await;
            harm(&disk, &segment_file("wal", 1), 3 * BLOCK as usize);
            wal.scrub().await;
            assert_eq!((wal.stats().mending, wal.pinning(100)), (true, vec![7]));
        });
    }
}

#[test]
fn what_is_written_meanwhile_or_longer_than_a_piece_is_no_damage() {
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
fn on_a_full_disk_what_is_left_of_a_damaged_segment_is_still_used() {
    run(async {
        let disk = MemDisk::new(1);
        // The labels, and two segments.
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
async fn a_real_file_that_somebody_has_removed_is_missed_though_it_is_still_open() {
    let dir = tempfile::tempdir().unwrap();
    let (world, _) = world(Arc::new(RealDisk::open(dir.path().to_owned()).unwrap()));
    let (wal, _) = Wal::open(&world, tiny()).await.unwrap();
    let naive = fill(&wal).await;
    let file = segment_file("wal", 2);
    world.disk.read(&file, 0, 1).await.unwrap();
    std::fs::remove_file(dir.path().join(file)).unwrap();
    wal.scrub().await;
    make_way(&wal, &naive).await;
    wal.close().await;
    let (_, found) = Wal::open(&world, tiny()).await.unwrap();
    assert_eq!((found.damaged, found.groups), (BTreeMap::new(), naive.groups));
}
