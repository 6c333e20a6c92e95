//! Recovery from a disk fault while the remains of an earlier one are still in the log.

use super::{
    damage::{BLOCK, SECOND, SEGMENT, after_a_torn_write, is_reported_lost, remove_mark},
    *,
};
use crate::wal::batch::segment_file;

/// A log with a torn batch 2 of group 1. The real batch 2 is of group 3, and the mark names only batch 3.
async fn with_remains(disk: &MemDisk) -> Wal {
    let wal = after_a_torn_write(disk).await;
    put(&wal, 3, entries(0, 0, 1, 900)).await.unwrap();
    remove_mark(disk).await;
    disk.boot().create(MARK, 2 * BLOCK as u64).await.unwrap();
    put(&wal, 4, vote("the last")).await.unwrap();
    marked(&wal, disk).await;
    wal
}

async fn with_corrupt_remains() -> MemDisk {
    let disk = MemDisk::new(1);
    let _wal = with_remains(&disk).await;
    disk.kill();
    assert!(disk.flip(SEGMENT, BLOCK + 1024, 1), "no sector of it is missing any more");
    disk
}

#[test]
fn a_corrupted_torn_write_does_not_attribute_an_unreadable_batch() {
    run(async {
        let disk = with_corrupt_remains().await;
        disk.spoil(SECOND, 0);
        let (_, found) = open(&disk, roomy()).await;
        assert!(is_reported_lost(&found, 3), "{found:?}");
    });
}

#[test]
fn a_corrupted_torn_write_does_not_attribute_a_zeroed_batch() {
    run(async {
        for left in [0, 512] {
            let disk = with_corrupt_remains().await;
            disk.cut(SECOND, left);
            let (_, found) = open(&disk, roomy()).await;
            assert!(is_reported_lost(&found, 3) && is_reported_lost(&found, 4), "{left} bytes are left: {found:?}");
        }
    });
}

/// No batch number is missing and no batch follows, so only the mark shows where the real batch 2 ended.
#[test]
fn a_torn_write_that_later_verifies_does_not_replace_the_last_batch() {
    run(async {
        let never_torn = MemDisk::new(1);
        let (whole, _) = open(&never_torn, roomy()).await;
        put(&whole, 1, entries(0, 0, 1, 10)).await.unwrap();
        put(&whole, 1, entries(1, 5, 1, 900)).await.unwrap();

        let disk = MemDisk::new(1);
        let wal = after_a_torn_write(&disk).await;
        put(&wal, 3, entries(0, 5, 1, 900)).await.unwrap();
        marked(&wal, &disk).await;
        disk.kill();
        let handle = disk.boot();
        handle.write(SEGMENT, 0, never_torn.contents(SEGMENT).unwrap().into(), true).await.unwrap();
        handle.write(SECOND, 1024, vec![0; 512].into(), true).await.unwrap();
        for start in 1..=2 {
            let (wal, found) = open(&disk, roomy()).await;
            assert!(is_reported_lost(&found, 1) && is_reported_lost(&found, 3), "start {start}: {:?}", found.damaged);
            put(&wal, 8, Record::Forget).await.unwrap();
            wal.close().await;
        }
    });
}

/// The real batch 2 is lost with its segment, and then the first write after recovery is torn.
#[test]
fn a_loss_is_still_reported_after_another_torn_write() {
    run(async {
        let disk = MemDisk::new(1);
        with_remains(&disk).await.close().await;
        disk.cut(SECOND, 0);
        let (wal, found) = open(&disk, roomy()).await;
        assert!(is_reported_lost(&found, 3), "{found:?}");
        let marks = disk.copy().take(|name| name == MARK);
        wal.submit(4, Record::Forget, None);
        put(&wal, 4, entries(0, 2, 1, 900)).await.unwrap();
        let newest = segment_file("wal", wal.stats().durable.segment);
        disk.kill();
        disk.put_back(&marks);
        disk.boot().write(&newest, 1024, vec![0; 512].into(), true).await.unwrap();
        let (_, again) = open(&disk, roomy()).await;
        assert!(is_reported_lost(&again, 3), "{again:?}");
    });
}

/// The segment lost only blank blocks, but a mark records its old length. Once full, it would look truncated.
#[test]
fn a_segment_that_has_shrunk_is_not_filled_up() {
    run(async {
        let disk = MemDisk::new(1);
        for session in 0..3 {
            let (wal, found) = open(&disk, roomy()).await;
            assert!(!is_reported_lost(&found, 1), "in session {session}: {found:?}");
            put(&wal, 1, vote("answered")).await.unwrap();
            disk.kill();
            disk.shorten(SEGMENT, 2 * BLOCK);
        }
    });
}
