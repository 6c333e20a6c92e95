//! Recovery when the newest segment is missing or truncated, and the log was too busy to keep its mark current.

use super::*;
use crate::wal::labels::SLOTS;

const NEWEST: &str = "wal/0000000000000002.wal";
const BLOCK: usize = 4096;

/// A disk after a power failure. Segment 2 holds a batch of group 1, then group 2's only batch.
async fn crashed_while_busy() -> MemDisk {
    let disk = MemDisk::new(1);
    let (wal, _) = open(&disk, tiny()).await;
    for index in (1..).take_while(|_| wal.stats().durable.segment < 2) {
        put(&wal, 1, entries(index, index, 1, 100)).await.unwrap();
    }
    put(&wal, 2, vote("once")).await.unwrap();
    disk.crash(1);
    disk
}

/// Asserts that recovery reports unattributed loss, and does so again after a further write and a restart.
async fn assert_unattributed_loss(disk: &MemDisk, what: &str) {
    for _ in 0..2 {
        let (wal, found) = open(disk, tiny()).await;
        assert!(found.lost.is_some() && found.damaged.contains_key(&1), "{what}: {found:?}");
        put(&wal, 3, vote("later")).await.unwrap();
        wal.close().await;
    }
}

#[test]
fn a_deleted_newest_segment_is_detected() {
    run(async {
        let disk = crashed_while_busy().await;
        disk.take(|name| name == NEWEST);
        assert_unattributed_loss(&disk, "gone").await;
    });
}

#[test]
fn a_truncated_newest_segment_is_detected() {
    run(async {
        let whole = crashed_while_busy().await;
        for len in (0..=2 * BLOCK).step_by(32) {
            let disk = whole.copy();
            disk.shorten(NEWEST, len);
            assert_unattributed_loss(&disk, &format!("{len} bytes left")).await;
        }
    });
}

#[test]
fn truncating_unused_space_is_harmless_even_after_more_writes() {
    run(async {
        let disk = crashed_while_busy().await;
        disk.shorten(NEWEST, 3 * BLOCK);
        for _ in 0..3 {
            let (wal, found) = open(&disk, tiny()).await;
            assert!(found.lost.is_none() && found.damaged.is_empty() && found.groups.len() == 2, "{found:?}");
            put(&wal, 1, vote("later")).await.unwrap();
            disk.crash(1);
        }
    });
}

#[test]
fn a_second_loss_is_detected_while_two_marks_hold_evidence() {
    run(async {
        let disk = crashed_while_busy().await;
        open(&disk, tiny()).await.0.close().await;
        disk.take(|name| name == NEWEST);
        let (wal, _) = open(&disk, tiny()).await;
        wal.submit(1, Record::Forget, None);
        for what in ["rebuilt", "and again"] {
            put(&wal, 1, vote(what)).await.unwrap();
        }
        disk.crash(1);
        disk.shorten(&format!("wal/{:016}.wal", wal.stats().durable.segment), BLOCK);
        assert_unattributed_loss(&disk, "the second time").await;
    });
}

#[test]
fn a_loss_is_detected_however_many_marks_hold_evidence() {
    run(async {
        let disk = crashed_while_busy().await;
        open(&disk, tiny()).await.0.close().await;
        for losses in 1..=SLOTS as u64 + 1 {
            disk.take(|name| name.ends_with(".wal"));
            let (wal, _) = open(&disk, tiny()).await;
            wal.submit(1, Record::Forget, None);
            // Write beyond all marks from earlier runs.
            for index in (1..).take_while(|_| wal.stats().durable.segment < 3 * losses + 1) {
                put(&wal, 1, entries(index, index, 1, 100)).await.unwrap();
            }
            disk.crash(1);
            let (damaged, newest) = (disk.copy(), format!("wal/{:016}.wal", wal.stats().durable.segment));
            damaged.take(|name| name == newest);
            assert_unattributed_loss(&damaged, &format!("after {losses} losses")).await;
        }
    });
}

#[test]
fn a_rebuilt_log_ignores_the_segment_of_a_stale_mark() {
    run(async {
        for reuses_ids in [false, true] {
            let disk = crashed_while_busy().await;
            disk.take(|name| name.ends_with(".wal"));
            let old_marks = disk.copy().take(|name| name == MARK);
            if reuses_ids {
                // Imitate an older release, which ignores the mark when it numbers segments.
                let seed = Seed::new(&tiny().identity);
                let marks = Mark::read(&disk.contents(MARK).unwrap(), seed).into_iter().flatten();
                let mut newest = marks.max_by_key(|mark| mark.number).unwrap();
                newest.durable.segment = 0;
                disk.boot().replace(MARK, newest.encode(seed)).await.unwrap();
            }
            let (wal, _) = open(&disk, tiny()).await;
            wal.submit(1, Record::Forget, None);
            put(&wal, 1, vote("rebuilt")).await.unwrap();
            assert_eq!(wal.stats().durable.segment == 1, reuses_ids);
            disk.crash(1);
            // As if there had been no space for a new mark.
            disk.put_back(&old_marks);
            let (_, found) = open(&disk, tiny()).await;
            assert!(found.lost.is_none() && found.damaged.is_empty() && found.groups.len() == 1, "{found:?}");
        }
    });
}
