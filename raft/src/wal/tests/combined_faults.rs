//! A disk that crumbles: several harms at once.

use super::{
    damage::{BLOCK, SECOND, SEGMENT, after_a_stopped_write, is_missed},
    *,
};
use crate::wal::batch::{HEADER, segment_file};

/// A log of three segments, which an entry of group 1 keeps. Group 2 has votes in all of them, and one in the last.
async fn three_segments(disk: &MemDisk) -> Wal {
    let (wal, _) = open(disk, tiny()).await;
    put(&wal, 1, entries(0, 0, 1, 10)).await.unwrap();
    while wal.stats().durable.segment < 3 {
        put(&wal, 2, vote("answered")).await.unwrap();
    }
    wal
}

#[test]
fn the_log_goes_on_behind_damage_and_not_in_an_emptied_segment_before_it() {
    run(async {
        let disk = MemDisk::new(1);
        three_segments(&disk).await.close().await;
        disk.cut(SECOND, 0);
        disk.spoil(&segment_file("wal", 3), 0);
        let (wal, found) = open(&disk, tiny()).await;
        found.damaged.keys().for_each(|group| wal.submit(*group, Record::Forget, None));
        put(&wal, 2, vote("anew")).await.unwrap();
        wal.close().await;
        let (_, again) = open(&disk, tiny()).await;
        assert!(!is_missed(&again, 2), "{again:?}");
    });
}

#[test]
fn rot_that_has_cost_a_group_nothing_does_not_when_the_segment_before_is_gone() {
    run(async {
        let disk = MemDisk::new(1);
        three_segments(&disk).await.close().await;
        disk.spoil(SEGMENT, 0);
        assert!(disk.flip(SECOND, HEADER, 1));
        for _ in 0..2 {
            let (_, found) = open(&disk.copy(), tiny()).await;
            assert!(is_missed(&found, 1) && !is_missed(&found, 2), "{found:?}");
            disk.take(|name| name == SEGMENT);
        }
    });
}

#[test]
fn a_batch_that_cannot_be_read_is_missed_behind_one_that_went_astray() {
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
        assert!(is_missed(&found, 2) && is_missed(&found, 3), "{found:?}");
    });
}

#[test]
fn the_newest_segment_is_missed_though_the_last_mark_was_torn() {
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
            assert!(is_missed(&found, 2), "after {batches}: {found:?}");
        }
    });
}

#[test]
fn a_beginning_that_cannot_be_read_may_be_anybodys_whatever_has_rotted_behind_it() {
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
        assert!(is_missed(&found, 1) && is_missed(&found, 2), "{found:?}");
    });
}

/// The mark says whose batch 1 was, which has long been let go. What cannot be read is another one.
#[test]
fn an_old_mark_does_not_answer_for_the_unreadable_beginning_of_a_later_segment() {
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
        assert!(is_missed(&found, 1) && is_missed(&found, 2), "{found:?}");
    });
}

/// The segment that is gone had one batch, which took the number of a stopped write and replaced an entry: no later
/// checkpoint differs for that.
#[test]
fn a_stopped_write_does_not_answer_for_the_segment_behind_it_that_is_gone() {
    run(async {
        let disk = MemDisk::new(1);
        // Entry 0 is not replaced, and keeps the first segment.
        for (first, term, segment) in [(0, 1, SEGMENT), (1, 2, SECOND)] {
            let (wal, _) = open(&disk, roomy()).await;
            put(&wal, 2, entries(first, 1, term, 10)).await.unwrap();
            put(&wal, 1, vote("stopped")).await.unwrap();
            disk.kill();
            disk.cut(segment, BLOCK + BLOCK / 2);
            disk.take(|name| name == MARK);
        }
        let (wal, found) = open(&disk, roomy()).await;
        assert!(!is_missed(&found, 2), "{found:?}");
        put(&wal, 3, vote("later")).await.unwrap();
        wal.close().await;
        disk.take(|name| name == SECOND || name == MARK);
        let (_, found) = open(&disk, roomy()).await;
        assert!(is_missed(&found, 2), "{found:?}");
    });
}

/// The mark names groups 1 and 2. That group 3 has lost its vote is known only because the segment is missed.
#[test]
fn a_stopped_write_does_not_take_the_place_of_the_segment_that_is_gone() {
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
            assert!(is_missed(&found, 3), "{found:?}");
            let marks = disk.copy().take(|name| name == MARK);
            put(&wal, 3, Record::Forget).await.unwrap();
            disk.kill();
            // As if the power had gone: of that batch neither end has arrived, and no mark.
            disk.put_back(&marks);
            let segment = segment_file("wal", wal.stats().durable.segment);
            disk.cut(&segment, BLOCK / 2);
            disk.boot().write(&segment, 0, vec![0; 512].into(), true).await.unwrap();

            let (_, again) = open(&disk, tiny()).await;
            assert!(is_missed(&again, 3), "{again:?}");
        }
    });
}

#[test]
fn a_stopped_write_that_turns_up_elsewhere_does_not_say_whose_its_number_was() {
    run(async {
        let disk = MemDisk::new(1);
        let wal = after_a_stopped_write(&disk).await;
        put(&wal, 3, entries(0, 0, 1, BLOCK)).await.unwrap();
        put(&wal, 4, vote("the last")).await.unwrap();
        disk.kill();
        disk.take(|name| name == MARK);
        let remains = disk.contents(SEGMENT).unwrap()[BLOCK..3 * BLOCK].to_vec();
        disk.boot().write(SECOND, 0, remains.into(), true).await.unwrap();
        let (_, found) = open(&disk, roomy()).await;
        assert!(is_missed(&found, 3), "{found:?}");
    });
}

/// Two blocks cannot be read, and two marks name the two batches that follow the last good one. But three are missing.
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
        assert!(is_missed(&found, 2), "{found:?}");
    });
}
