//! A log that was too busy to write its mark after each batch, and whose newest segment is gone or cut short.

use super::*;
use crate::wal::labels::SLOTS;

const NEWEST: &str = "wal/0000000000000002.wal";
const BLOCK: usize = 4096;

/// After a power loss: group 1 has the first batch of the second segment, and group 2 nothing but the next.
async fn busy_to_the_end() -> MemDisk {
    let disk = MemDisk::new(1);
    let (wal, _) = open(&disk, tiny()).await;
    for index in (1..).take_while(|_| wal.stats().durable.segment < 2) {
        put(&wal, 1, entries(index, index, 1, 100)).await.unwrap();
    }
    put(&wal, 2, vote("once")).await.unwrap();
    disk.crash(1);
    disk
}

/// Also by the next life, after this one has written on.
async fn misses_everything(disk: &MemDisk, what: &str) {
    for _ in 0..2 {
        let (wal, found) = open(disk, tiny()).await;
        assert!(found.lost.is_some() && found.damaged.contains_key(&1), "{what}: {found:?}");
        put(&wal, 3, vote("later")).await.unwrap();
        wal.close().await;
    }
}

#[test]
fn a_segment_that_is_gone_is_missed() {
    run(async {
        let disk = busy_to_the_end().await;
        disk.take(|name| name == NEWEST);
        misses_everything(&disk, "gone").await;
    });
}

#[test]
fn what_may_have_been_behind_the_end_of_a_file_is_missed() {
    run(async {
        let whole = busy_to_the_end().await;
        for len in (0..=2 * BLOCK).step_by(32) {
            let disk = whole.copy();
            disk.shorten(NEWEST, len);
            misses_everything(&disk, &format!("{len} bytes left")).await;
        }
    });
}

#[test]
fn room_that_was_never_used_is_not_missed_when_the_rest_is_filled_either() {
    run(async {
        let disk = busy_to_the_end().await;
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
fn it_is_missed_again_while_both_marks_are_kept_for_what_was_missed_before() {
    run(async {
        let disk = busy_to_the_end().await;
        open(&disk, tiny()).await.0.close().await;
        disk.take(|name| name == NEWEST);
        let (wal, _) = open(&disk, tiny()).await;
        wal.submit(1, Record::Forget, None);
        for what in ["anew", "and again"] {
            put(&wal, 1, vote(what)).await.unwrap();
        }
        disk.crash(1);
        disk.shorten(&format!("wal/{:016}.wal", wal.stats().durable.segment), BLOCK);
        misses_everything(&disk, "the second time").await;
    });
}

#[test]
fn it_is_missed_however_many_marks_tell_of_what_was_missed_before() {
    run(async {
        let disk = busy_to_the_end().await;
        open(&disk, tiny()).await.0.close().await;
        for losses in 1..=SLOTS as u64 + 1 {
            disk.take(|name| name.ends_with(".wal"));
            let (wal, _) = open(&disk, tiny()).await;
            wal.submit(1, Record::Forget, None);
            // Further than any mark of an earlier life.
            for index in (1..).take_while(|_| wal.stats().durable.segment < 3 * losses + 1) {
                put(&wal, 1, entries(index, index, 1, 100)).await.unwrap();
            }
            disk.crash(1);
            let (harmed, newest) = (disk.copy(), format!("wal/{:016}.wal", wal.stats().durable.segment));
            harmed.take(|name| name == newest);
            misses_everything(&harmed, &format!("after {losses} losses")).await;
        }
    });
}

#[test]
fn a_log_that_has_begun_anew_does_not_miss_the_segment_of_an_old_mark() {
    run(async {
        for names_again in [false, true] {
            let disk = busy_to_the_end().await;
            disk.take(|name| name.ends_with(".wal"));
            let old_marks = disk.copy().take(|name| name == MARK);
            if names_again {
                // As older programs do, which pay no heed to the mark's segment.
                let seed = Seed::new(&tiny().identity);
                let marks = Mark::read(&disk.contents(MARK).unwrap(), seed).into_iter().flatten();
                let mut newest = marks.max_by_key(|mark| mark.number).unwrap();
                newest.durable.segment = 0;
                disk.boot().replace(MARK, newest.encode(seed)).await.unwrap();
            }
            let (wal, _) = open(&disk, tiny()).await;
            wal.submit(1, Record::Forget, None);
            put(&wal, 1, vote("anew")).await.unwrap();
            assert_eq!(wal.stats().durable.segment == 1, names_again);
            disk.crash(1);
            // As if there had been no room for another.
            disk.put_back(&old_marks);
            let (_, found) = open(&disk, tiny()).await;
            assert!(found.lost.is_none() && found.damaged.is_empty() && found.groups.len() == 1, "{found:?}");
        }
    });
}
