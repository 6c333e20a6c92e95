//! Recovery from several disk faults at once.

use super::{
    damage::{BLOCK, SECOND, SEGMENT, after_a_torn_write, is_reported_lost},
    *,
};
use crate::wal::batch::{HEADER, segment_file};

/// A log of three segments, pinned by an entry of group 1. Group 2 has votes in each, and exactly one in the last.
async fn three_segments(disk: &MemDisk) -> Wal {
    let (wal, _) = open(disk, tiny()).await;
    put(&wal, 1, entries(0, 0, 1, 10)).await.unwrap();
    while wal.stats().durable.segment < 3 {
        put(&wal, 2, vote("answered")).await.unwrap();
    }
    wal
}

#[test]
fn writing_resumes_after_the_damage_and_not_in_an_earlier_zeroed_segment() {
    run(async {
        let disk = MemDisk::new(1);
        three_segments(&disk).await.close().await;
        disk.cut(SECOND, 0);
        disk.spoil(&segment_file("wal", 3), 0);
        let (wal, found) = open(&disk, tiny()).await;
        found.damaged.keys().for_each(|group| wal.submit(*group, Record::Forget, None));
        put(&wal, 2, vote("rebuilt")).await.unwrap();
        wal.close().await;
        let (_, again) = open(&disk, tiny()).await;
        assert!(!is_reported_lost(&again, 2), "{again:?}");
    });
}

#[test]
fn an_unaffected_group_stays_intact_when_the_previous_segment_is_unlinked() {
    run(async {
        let disk = MemDisk::new(1);
        three_segments(&disk).await.close().await;
        disk.spoil(SEGMENT, 0);
        assert!(disk.flip(SECOND, HEADER, 1));
        for _ in 0..2 {
            let (_, found) = open(&disk.copy(), tiny()).await;
            assert!(is_reported_lost(&found, 1) && !is_reported_lost(&found, 2), "{found:?}");
            disk.take(|name| name == SEGMENT);
        }
    });
}

#[test]
fn an_unreadable_batch_after_a_misdirected_one_is_detected() {
    run(async {
        let disk = MemDisk::new(1);
        let (wal, _) = open(&disk, roomy()).await;
        for group in 1..=3 {
            put(&wal, group, vote("answered")).await.unwrap();
        }
        disk.kill();
        let second = disk.contents(SEGMENT).unwrap()[BLOCK..2 * BLOCK].to_vec();
        disk.boot().write(SEGMENT, BLOCK as u64, vec![0; BLOCK].into(), true).await.unwrap();
        disk.boot().write(SEGMENT, 5 * BLOCK as u64, second.into(), true).await.unwrap();
        disk.spoil(SEGMENT, 2 * BLOCK);
        let (_, found) = open(&disk, roomy()).await;
        assert!(is_reported_lost(&found, 2) && is_reported_lost(&found, 3), "{found:?}");
    });
}

#[test]
fn a_deleted_newest_segment_is_detected_despite_a_torn_mark() {
    run(async {
        for batches in 1..=2 {
            let disk = MemDisk::new(1);
            let wal = three_segments(&disk).await;
            let before = disk.contents(MARK).unwrap();
            for _ in 0..batches {
                put(&wal, 2, vote("later")).await.unwrap();
            }
            until(50, "it writes its mark", || disk.contents(MARK).unwrap() != before).await;
            disk.kill();
            let at = disk.contents(MARK).unwrap().iter().zip(&before).position(|(now, before)| now != before);
            assert!(disk.flip(MARK, at.expect("a mark was written"), 1));
            disk.take(|name| name == segment_file("wal", 3));
            let (_, found) = open(&disk, tiny()).await;
            assert!(is_reported_lost(&found, 2), "after {batches}: {found:?}");
        }
    });
}

#[test]
fn an_unreadable_first_batch_followed_by_a_corrupt_one_damages_all_groups() {
    run(async {
        let disk = MemDisk::new(1);
        let (wal, _) = open(&disk, roomy()).await;
        for group in 1..=2 {
            put(&wal, group, vote("answered")).await.unwrap();
        }
        disk.kill();
        disk.spoil(SEGMENT, 0);
        assert!(disk.flip(SEGMENT, BLOCK + HEADER, 1));
        let (_, found) = open(&disk, roomy()).await;
        assert!(is_reported_lost(&found, 1) && is_reported_lost(&found, 2), "{found:?}");
    });
}

/// The mark names the groups of batch 1, whose segment is unlinked. The unreadable batch is a different one.
#[test]
fn a_stale_mark_does_not_attribute_the_unreadable_start_of_a_later_segment() {
    run(async {
        let disk = MemDisk::new(1);
        let (wal, _) = open(&disk, tiny()).await;
        put(&wal, 1, vote("answered")).await.unwrap();
        wal.close().await;
        let old_marks = disk.contents(MARK).unwrap();
        let (wal, _) = open(&disk, tiny()).await;
        while wal.stats().durable.segment < 2 {
            put(&wal, 2, vote("answered")).await.unwrap();
        }
        disk.kill();
        disk.take(|name| name == SEGMENT);
        let seed = Seed::new(&tiny().identity);
        let of_the_closed_log = Mark::read(&old_marks, seed).into_iter().flatten().find(|mark| mark.open_to == 0);
        disk.boot().replace(MARK, of_the_closed_log.unwrap().encode(seed)).await.unwrap();
        disk.spoil(SECOND, 0);
        let (_, found) = open(&disk, tiny()).await;
        assert!(is_reported_lost(&found, 1) && is_reported_lost(&found, 2), "{found:?}");
    });
}

/// The missing segment held one batch, which reused a torn write's number and replaced an entry. Later checkpoints do
/// not reveal such a change.
#[test]
fn a_torn_write_does_not_attribute_the_loss_of_the_next_segment() {
    run(async {
        let disk = MemDisk::new(1);
        // Entry 0 is never replaced, and pins the first segment.
        for (first, term, segment) in [(0, 1, SEGMENT), (1, 2, SECOND)] {
            let (wal, _) = open(&disk, roomy()).await;
            put(&wal, 2, entries(first, 1, term, 10)).await.unwrap();
            put(&wal, 1, vote("stopped")).await.unwrap();
            disk.kill();
            disk.cut(segment, BLOCK + BLOCK / 2);
            disk.take(|name| name == MARK);
        }
        let (wal, found) = open(&disk, roomy()).await;
        assert!(!is_reported_lost(&found, 2), "{found:?}");
        put(&wal, 3, vote("later")).await.unwrap();
        wal.close().await;
        disk.take(|name| name == SECOND || name == MARK);
        let (_, found) = open(&disk, roomy()).await;
        assert!(is_reported_lost(&found, 2), "{found:?}");
    });
}

/// The mark names groups 1 and 2. Only the missing segment shows that group 3 has lost its vote.
#[test]
fn a_torn_write_does_not_mask_a_missing_segment() {
    run(async {
        for is_blank in [false, true] {
            let disk = MemDisk::new(1);
            let wal = three_segments(&disk).await;
            put(&wal, 3, vote("not marked")).await.unwrap();
            disk.kill();
            let newest = segment_file("wal", 3);
            disk.cut(&newest, 0);
            disk.take(|name| name == segment_file("wal", 4) || name == newest && !is_blank);

            let (wal, found) = open(&disk, tiny()).await;
            assert!(is_reported_lost(&found, 3), "{found:?}");
            let marks = disk.copy().take(|name| name == MARK);
            put(&wal, 3, Record::Forget).await.unwrap();
            disk.kill();
            // Imitate a power failure that loses the batch's header and footer, and its mark.
            disk.put_back(&marks);
            let segment = segment_file("wal", wal.stats().durable.segment);
            disk.cut(&segment, BLOCK / 2);
            disk.boot().write(&segment, 0, vec![0; 512].into(), true).await.unwrap();

            let (_, again) = open(&disk, tiny()).await;
            assert!(is_reported_lost(&again, 3), "{again:?}");
        }
    });
}

#[test]
fn a_misplaced_torn_write_does_not_attribute_its_reused_number() {
    run(async {
        let disk = MemDisk::new(1);
        let wal = after_a_torn_write(&disk).await;
        put(&wal, 3, entries(0, 0, 1, BLOCK)).await.unwrap();
        put(&wal, 4, vote("the last")).await.unwrap();
        disk.kill();
        disk.take(|name| name == MARK);
        let remains = disk.contents(SEGMENT).unwrap()[BLOCK..3 * BLOCK].to_vec();
        disk.boot().write(SECOND, 0, remains.into(), true).await.unwrap();
        let (_, found) = open(&disk, roomy()).await;
        assert!(is_reported_lost(&found, 3), "{found:?}");
    });
}

/// Two blocks are unreadable, and two marks name the two batches after the last intact one. Three are missing.
#[test]
fn unreadable_blocks_are_not_counted_from_before_a_segment_that_is_gone() {
    run(async {
        let disk = MemDisk::new(1);
        let (wal, _) = open(&disk, tiny()).await;
        for index in 0..2 {
            put(&wal, 1, entries(index, index, 1, 3 * BLOCK)).await.unwrap();
        }
        put(&wal, 1, vote("marked")).await.unwrap();
        put(&wal, 2, vote("not marked")).await.unwrap();
        disk.kill();
        disk.take(|name| name == SECOND);
        disk.spoil(&segment_file("wal", 3), 0);
        disk.spoil(&segment_file("wal", 3), BLOCK);
        let (_, found) = open(&disk, tiny()).await;
        assert!(is_reported_lost(&found, 2), "{found:?}");
    });
}
