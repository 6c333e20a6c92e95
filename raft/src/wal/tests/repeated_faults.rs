//! A disk that is dying: what one harm has left is still there when the next comes.

use super::{
    damage::{BLOCK, SECOND, SEGMENT, after_a_stopped_write, is_missed, remove_mark},
    *,
};
use crate::wal::batch::segment_file;

/// There are the remains of a stopped batch 2 of group 1. The real batch 2 is of group 3, and the mark tells only of the
/// next.
async fn with_remains(disk: &MemDisk) -> Wal {
    let wal = after_a_stopped_write(disk).await;
    put(&wal, 3, entries(0, 0, 1, 900)).await.unwrap();
    remove_mark(disk).await;
    disk.boot().create(MARK, 2 * BLOCK as u64).await.unwrap();
    put(&wal, 4, vote("the last")).await.unwrap();
    marked(&wal, disk).await;
    wal
}

async fn with_rotten_remains() -> MemDisk {
    let disk = MemDisk::new(1);
    let _wal = with_remains(&disk).await;
    disk.kill();
    assert!(disk.flip(SEGMENT, BLOCK + 1024, 1), "no sector of it is missing any more");
    disk
}

#[test]
fn remains_that_have_rotted_do_not_answer_for_a_batch_that_cannot_be_read() {
    run(async {
        let disk = with_rotten_remains().await;
        disk.spoil(SECOND, 0);
        let (_, found) = open(&disk, roomy()).await;
        assert!(is_missed(&found, 3), "{found:?}");
    });
}

#[test]
fn remains_that_have_rotted_do_not_answer_for_a_batch_that_is_gone() {
    run(async {
        for left in [0, 512] {
            let disk = with_rotten_remains().await;
            disk.cut(SECOND, left);
            let (_, found) = open(&disk, roomy()).await;
            assert!(is_missed(&found, 3) && is_missed(&found, 4), "{left} bytes are left: {found:?}");
        }
    });
}

/// No number is missing then, and no batch follows that could tell: only the mark knows where batch 2 has ended.
#[test]
fn remains_that_read_back_after_all_do_not_stand_in_for_the_last_batch() {
    run(async {
        let never_stopped = MemDisk::new(1);
        let (whole, _) = open(&never_stopped, roomy()).await;
        put(&whole, 1, entries(0, 0, 1, 10)).await.unwrap();
        put(&whole, 1, entries(1, 5, 1, 900)).await.unwrap();

        let disk = MemDisk::new(1);
        let wal = after_a_stopped_write(&disk).await;
        put(&wal, 3, entries(0, 5, 1, 900)).await.unwrap();
        marked(&wal, &disk).await;
        disk.kill();
        let hand = disk.boot();
        hand.write(SEGMENT, 0, never_stopped.contents(SEGMENT).unwrap().into(), true).await.unwrap();
        hand.write(SECOND, 1024, vec![0; 512].into(), true).await.unwrap();
        for start in 1..=2 {
            let (wal, found) = open(&disk, roomy()).await;
            assert!(is_missed(&found, 1) && is_missed(&found, 3), "start {start}: {:?}", found.damaged);
            put(&wal, 8, Record::Forget).await.unwrap();
            wal.close().await;
        }
    });
}

/// The real batch 2 is gone with its segment. Then the write is stopped that was to say so.
#[test]
fn what_was_missed_is_still_missed_after_another_stopped_write() {
    run(async {
        let disk = MemDisk::new(1);
        with_remains(&disk).await.close().await;
        disk.cut(SECOND, 0);
        let (wal, found) = open(&disk, roomy()).await;
        assert!(is_missed(&found, 3), "{found:?}");
        let marks = disk.copy().take(|name| name == MARK);
        wal.submit(4, Record::Forget, None);
        put(&wal, 4, entries(0, 2, 1, 900)).await.unwrap();
        let newest = segment_file("wal", wal.stats().durable.segment);
        disk.kill();
        disk.put_back(&marks);
        disk.boot().write(&newest, 1024, vec![0; 512].into(), true).await.unwrap();
        let (_, again) = open(&disk, roomy()).await;
        assert!(is_missed(&again, 3), "{again:?}");
    });
}

/// It has lost only blank blocks, and a mark that stays knows how long it was: full, it would look cut short.
#[test]
fn a_segment_that_has_shrunk_is_not_filled_up() {
    run(async {
        let disk = MemDisk::new(1);
        for life in 0..3 {
            let (wal, found) = open(&disk, roomy()).await;
            assert!(!is_missed(&found, 1), "in life {life}: {found:?}");
            put(&wal, 1, vote("answered")).await.unwrap();
            disk.kill();
            disk.shorten(SEGMENT, 2 * BLOCK);
        }
    });
}
