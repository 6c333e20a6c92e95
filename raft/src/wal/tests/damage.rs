//! Recovery from corrupt, misdirected and unreadable data.
//!
//! Most tests use a log of four batches, each acknowledged before the next: group 1, groups 1 and 2, group 3 (a vote),
//! and group 2.

use std::time::Duration;

use super::*;
use crate::disk::Faults;

pub(super) const SEGMENT: &str = "wal/0000000000000001.wal";
pub(super) const SECOND: &str = "wal/0000000000000002.wal";
pub(super) const BLOCK: usize = 4096;

/// Groups of each batch.
const OWNERS: [&[Group]; 4] = [&[1], &[1, 2], &[3], &[2]];

/// Writes the four batches. Returns the offset of each batch boundary and the state at each.
async fn written(disk: &MemDisk) -> (Wal, Vec<usize>, Vec<Model>) {
    let (wal, _) = open(disk, roomy()).await;
    let batches = [
        vec![(1, entries(0, 5, 1, 900))],
        vec![(1, entries(6, 6, 1, 2000)), (2, entries(0, 0, 1, 10))],
        vec![(3, vote("for node 2"))],
        vec![(2, entries(1, 3, 2, 0))],
    ];
    let mut model = Model::default();
    let mut states = vec![model.clone()];
    let mut places = vec![0];
    for batch in batches {
        let mut answers = Vec::new();
        for (group, record) in batch {
            model.apply(group, &record);
            answers.push(submit(&wal, group, record));
        }
        for answer in answers {
            answer.await.unwrap().unwrap();
        }
        states.push(model.clone());
        places.push(wal.stats().durable.offset as usize);
    }
    assert_eq!(wal.stats().batches, 4);
    assert_eq!(places, [0, 2 * BLOCK, 3 * BLOCK, 4 * BLOCK, 5 * BLOCK]);
    (wal, places, states)
}

/// Writes the batches and kills the process before the last one is marked.
async fn killed_at_once(disk: &MemDisk) -> (Vec<usize>, Vec<Model>) {
    let (wal, places, states) = written(disk).await;
    disk.kill();
    drop(wal);
    (places, states)
}

/// Writes the batches and kills the process after the idle log has marked the last one.
async fn killed_at_rest(disk: &MemDisk) -> (Vec<usize>, Vec<Model>) {
    let (wal, places, states) = written(disk).await;
    marked(&wal, disk).await;
    disk.kill();
    drop(wal);
    (places, states)
}

fn damaged(found: &Recovered) -> Vec<Group> {
    found.damaged.keys().copied().collect()
}

#[test]
fn a_cut_at_any_byte_of_the_last_batch_leaves_the_batches_before_it() {
    run(async {
        let disk = MemDisk::new(1);
        let (places, states) = killed_at_once(&disk).await;
        remove_mark(&disk).await;
        for cut in places[3]..=places[4] {
            let disk = disk.copy();
            disk.cut(SEGMENT, cut);
            let (wal, found) = open(&disk, roomy()).await;
            let whole = if cut == places[4] { 4 } else { 3 };
            assert_eq!(found.groups, states[whole].groups, "cut at {cut}");
            assert!(found.damaged.is_empty() && found.lost.is_none(), "cut at {cut}: {:?}", found.damaged);
            assert_eq!(found.cut_bytes > 0, cut > places[3] && cut < places[4], "cut at {cut}");
            if cut % 97 == 0 {
                // A torn write is never overwritten: the log continues in a new segment.
                let segment = if found.cut_bytes > 0 { 2 } else { 1 };
                still_takes_records(&disk, wal, &states[whole], segment).await;
            }
        }
    });
}

pub(super) async fn remove_mark(disk: &MemDisk) {
    disk.boot().remove(MARK).await.unwrap();
}

/// Asserts that the recovered log accepts writes and recovers again.
async fn still_takes_records(disk: &MemDisk, wal: Wal, state: &Model, segment: u64) {
    let mut state = state.clone();
    for n in 0..3 {
        let record = vote(&format!("after {n}"));
        state.apply(8, &record);
        put(&wal, 8, record).await.unwrap();
    }
    assert_eq!(wal.stats().durable.segment, segment);
    disk.crash(3);
    let (wal, found) = open(disk, roomy()).await;
    assert_eq!(found.groups, state.groups);
    assert!(found.damaged.is_empty(), "{:?}", found.damaged);
    wal.close().await;
}

#[test]
fn a_misdirected_last_batch_is_detected_at_any_offset() {
    run(async {
        let disk = MemDisk::new(1);
        let (places, states) = killed_at_once(&disk).await;
        remove_mark(&disk).await;
        let batch = disk.contents(SEGMENT).unwrap()[places[3]..places[4]].to_vec();
        for at in (0..8 * BLOCK).step_by(512).filter(|at| *at != places[3]) {
            let disk = disk.copy();
            let handle = disk.boot();
            handle.write(SEGMENT, places[3] as u64, vec![0; batch.len()].into(), true).await.unwrap();
            handle.write(SEGMENT, at as u64, batch.clone().into(), true).await.unwrap();
            let (wal, found) = open(&disk, roomy()).await;
            let unknown = |group: &Group| found.lost.is_some() && !found.groups.contains_key(group);
            let is_reported_lost = |group: &Group| found.damaged.contains_key(group) || unknown(group);
            assert!(OWNERS[3].iter().all(is_reported_lost), "at {at}: {:?}", found.damaged);
            for (group, state) in found.groups.iter().filter(|(group, _)| !found.damaged.contains_key(group)) {
                assert_eq!(state, &states[4].groups[group], "at {at}, group {group}");
            }
            let judged = damaged(&found);
            // A second recovery reaches the same result.
            put(&wal, 8, Record::Forget).await.unwrap();
            disk.crash(at as u64);
            let (_, found) = open(&disk, roomy()).await;
            assert_eq!(damaged(&found), judged, "at {at}");
        }
    });
}

#[test]
fn a_write_in_flight_is_atomic_whichever_sectors_survive() {
    run(async {
        for seed in 0..300 {
            let disk = MemDisk::new(seed);
            let (_, _, states) = written(&disk).await;
            let (wal, _) = open(&disk, roomy()).await;
            put(&wal, 4, vote("answered")).await.unwrap();
            disk.set_faults(Faults {
                sync_delay: (Duration::from_millis(5), Duration::from_millis(5)),
                ..Default::default()
            });
            let record = entries(0, 20, 1, 300 + seed as usize * 7);
            let answer = submit(&wal, 4, record.clone());
            tokio::time::sleep(Duration::from_millis(2)).await;
            disk.crash(seed);
            assert!(answer.await.unwrap().is_err());
            let (_, found) = open(&disk, roomy()).await;
            let mut state = states[4].clone();
            state.apply(4, &vote("answered"));
            if found.groups[&4].entries.is_empty() {
                assert_eq!(found.groups, state.groups, "seed {seed}");
            } else {
                state.apply(4, &record);
                assert_eq!(found.groups, state.groups, "seed {seed}");
            }
            assert!(found.damaged.is_empty() && found.lost.is_none(), "seed {seed}: {:?}", found.damaged);
        }
    });
}

/// Asserts that each flipped byte damages exactly its batch's groups, or is harmless filler.
async fn every_flip_is_attributed(disk: &MemDisk, places: &[usize], states: &[Model]) {
    let data = disk.contents(SEGMENT).unwrap();
    let mut harmless = 0;
    // Most bytes are filler, so test only every 13th of those.
    let worth = |at: usize, byte: u8| byte != 0xA5 || at.is_multiple_of(13);
    for (at, byte) in data.iter().enumerate().take(places[4]).filter(|(at, byte)| worth(*at, **byte)) {
        let disk = disk.copy();
        let mask = if at % 2 == 0 { 0xFF } else { 1 << (at % 8) };
        assert!(disk.flip(SEGMENT, at, mask));
        let (wal, found) = open(&disk, roomy()).await;
        let batch = places.iter().rposition(|place| *place <= at).unwrap();
        if *byte == 0xA5 && found.damaged.is_empty() {
            assert_eq!(found.groups, states[4].groups, "filler at {at}");
            harmless += 1;
        } else {
            assert_eq!(damaged(&found), OWNERS[batch], "byte {at} of batch {batch}: {:?}", found.damaged);
            assert!(found.lost.is_none(), "byte {at}");
            let named = format!("{SEGMENT} offset {}", places[batch]);
            assert!(found.damaged.values().all(|reason| reason.starts_with(&named)), "{:?}", found.damaged);
            for (group, state) in &states[4].groups {
                if !found.damaged.contains_key(group) {
                    assert_eq!(found.groups[group], *state, "byte {at}, group {group}");
                }
            }
        }
        assert_eq!(found.cut_bytes, 0, "byte {at}: nothing that was answered may be cut");
        if at % 997 == 0 && !found.damaged.is_empty() {
            stays_damaged_until_forgotten(&disk, wal, &found).await;
        }
    }
    assert!(harmless > 500, "{harmless}");
}

#[test]
fn every_flipped_byte_is_attributed_even_in_an_unmarked_last_batch() {
    run(async {
        let disk = MemDisk::new(1);
        let (places, states) = killed_at_once(&disk).await;
        remove_mark(&disk).await;
        every_flip_is_attributed(&disk, &places, &states).await;
    });
}

async fn stays_damaged_until_forgotten(disk: &MemDisk, wal: Wal, found: &Recovered) {
    put(&wal, 8, vote("another group goes on")).await.unwrap();
    wal.close().await;
    let (wal, again) = open(disk, roomy()).await;
    assert_eq!(again.damaged, found.damaged, "every recovery gives the same result");
    for group in again.damaged.keys() {
        put(&wal, *group, Record::Forget).await.unwrap();
        put(&wal, *group, note("incarnation", "2")).await.unwrap();
    }
    disk.kill();
    let (_, healed) = open(disk, roomy()).await;
    assert!(healed.damaged.is_empty(), "{:?}", healed.damaged);
    for group in again.damaged.keys() {
        assert_eq!(healed.groups[group].notes["incarnation"], Bytes::from_static(b"2"));
        assert!(healed.groups[group].entries.is_empty());
    }
}

#[test]
fn the_mark_proves_the_last_batch_even_when_nothing_is_left_of_it() {
    run(async {
        let disk = MemDisk::new(1);
        let (places, states) = killed_at_rest(&disk).await;
        for cut in (places[3]..places[4]).step_by(61) {
            let disk = disk.copy();
            disk.cut(SEGMENT, cut);
            let (wal, found) = open(&disk, roomy()).await;
            assert_eq!(damaged(&found), [2], "cut at {cut}");
            assert_eq!(found.groups[&1], states[4].groups[&1]);
            wal.close().await;
            let (_, again) = open(&disk, roomy()).await;
            assert_eq!(damaged(&again), [2], "cut at {cut}");
        }
        disk.cut(SEGMENT, places[2]);
        let (_, found) = open(&disk, roomy()).await;
        assert!(found.lost.is_some(), "two batches are gone, and the mark names the groups of one");
        assert_eq!(damaged(&found), [1, 2]);
    });
}

#[test]
fn a_stale_mark_does_not_attribute_the_loss_of_the_whole_log() {
    run(async {
        let disk = MemDisk::new(1);
        let (wal, _) = open(&disk, roomy()).await;
        put(&wal, 1, vote("marked")).await.unwrap();
        marked(&wal, &disk).await;
        put(&wal, 2, vote("not marked")).await.unwrap();
        disk.kill();
        drop(wal);
        disk.cut(SEGMENT, 0);
        let (_, found) = open(&disk, roomy()).await;
        assert!(is_reported_lost(&found, 1) && is_reported_lost(&found, 2), "{found:?}");
    });
}

#[test]
fn a_damaged_mark_harms_nothing() {
    run(async {
        let disk = MemDisk::new(1);
        let (wal, _, states) = written(&disk).await;
        marked(&wal, &disk).await;
        wal.close().await;
        for at in (0..2 * BLOCK).step_by(3) {
            let disk = disk.copy();
            disk.flip(MARK, at, 0x40);
            let (_, found) = open(&disk, roomy()).await;
            assert_eq!(found.groups, states[4].groups);
            assert!(found.damaged.is_empty() && found.lost.is_none());
        }
    });
}

#[test]
fn a_misdirected_batch_is_reported_with_its_offset() {
    run(async {
        let disk = MemDisk::new(1);
        let (places, _) = killed_at_once(&disk).await;
        let batch = disk.contents(SEGMENT).unwrap()[places[3]..places[4]].to_vec();
        disk.boot().write(SEGMENT, places[2] as u64, batch.into(), true).await.unwrap();
        let (_, found) = open(&disk, roomy()).await;
        // Group 3's vote was overwritten, along with all evidence of its group.
        let lost = found.lost.expect("the loss is detected");
        assert!(lost.contains(&format!("offset {}: it holds a batch that belongs to", places[2])), "{lost}");
        assert!(found.damaged.contains_key(&1) && found.damaged.contains_key(&2));
    });
}

/// Appends entries to group 1 until `segments` segments hold records.
async fn fill(wal: &Wal, segments: u64) {
    let mut index = 0;
    while wal.stats().segments < segments {
        index += 1;
        put(wal, 1, entries(index, index, 1, 3000)).await.unwrap();
    }
}

#[test]
fn a_deleted_segment_is_detected_at_any_position() {
    run(async {
        let disk = MemDisk::new(1);
        let (wal, _) = open(&disk, tiny()).await;
        fill(&wal, 5).await;
        wal.close().await;
        for segment in 1..=5 {
            let disk = disk.copy();
            disk.boot().remove(&format!("wal/{segment:016}.wal")).await.unwrap();
            let (_, found) = open(&disk, tiny()).await;
            assert_eq!(damaged(&found), [1], "segment {segment}");
        }
        for segment in 1..=5 {
            disk.boot().remove(&format!("wal/{segment:016}.wal")).await.unwrap();
        }
        let (_, found) = open(&disk, tiny()).await;
        assert!(found.lost.is_some() && found.groups.is_empty());
    });
}

#[test]
fn recovery_syncs_a_batch_whose_sync_failed_before_using_it() {
    run(async {
        let mut believed = 0;
        for seed in 0..40 {
            let disk = MemDisk::new(seed);
            let (wal, _) = open(&disk, roomy()).await;
            put(&wal, 1, vote("old")).await.unwrap();
            disk.set_faults(Faults { fail_sync: Some(1), ..Default::default() });
            assert!(put(&wal, 1, vote("new")).await.is_err());
            disk.kill();
            let (_, found) = open(&disk, roomy()).await;
            disk.crash(seed);
            let (_, again) = open(&disk, roomy()).await;
            assert_eq!(again.groups, found.groups, "seed {seed}");
            believed += u64::from(found.groups[&1].vote.as_deref() == Some(b"new"));
        }
        assert!(believed > 0);
    });
}

/// No checksum covers the filler, so a torn write that lost only filler is a valid batch. Recovery must restore the
/// filler, or later corruption would be discarded as a torn write.
#[test]
fn recovery_restores_lost_filler() {
    run(async {
        let disk = MemDisk::new(1);
        let (places, states) = killed_at_once(&disk).await;
        remove_mark(&disk).await;
        disk.boot().write(SEGMENT, places[3] as u64 + 1024, vec![0; 512].into(), true).await.unwrap();
        let (wal, found) = open(&disk, roomy()).await;
        assert_eq!(found.groups, states[4].groups);
        disk.kill();
        drop(wal);
        remove_mark(&disk).await;
        disk.flip(SEGMENT, places[3] + 90, 1);
        let (_, found) = open(&disk, roomy()).await;
        assert_eq!((damaged(&found), found.cut_bytes), (OWNERS[3].to_vec(), 0));
    });
}

/// A log that continues in segment 2, because segment 1 ends in a torn batch 2 of group 1.
pub(super) async fn after_a_torn_write(disk: &MemDisk) -> Wal {
    let (wal, _) = open(disk, roomy()).await;
    put(&wal, 1, entries(0, 0, 1, 10)).await.unwrap();
    let end = wal.stats().durable.offset as usize;
    let slow = Duration::from_millis(20);
    disk.set_faults(Faults { sync_delay: (slow, slow), ..Default::default() });
    let stopped = submit(&wal, 1, entries(1, 5, 1, 900));
    tokio::time::sleep(slow / 2).await;
    disk.kill();
    assert!(stopped.await.is_ok_and(|result| result.is_err()));
    disk.boot().write(SEGMENT, end as u64 + 1024, vec![0; 512].into(), true).await.unwrap();
    let (wal, found) = open(disk, roomy()).await;
    assert!(found.cut_bytes > 0);
    wal
}

pub(super) fn is_reported_lost(found: &Recovered, group: Group) -> bool {
    found.damaged.contains_key(&group) || (found.lost.is_some() && !found.groups.contains_key(&group))
}

/// A torn write's number is reused. If the batch that reused it is lost, the torn write's group ids do not apply to it.
#[test]
fn a_torn_write_does_not_attribute_the_batch_that_reused_its_number() {
    run(async {
        let disk = MemDisk::new(1);
        let wal = after_a_torn_write(&disk).await;
        put(&wal, 3, vote("with the same number")).await.unwrap();
        let place = wal.stats().durable;
        assert_eq!(place.segment, 2);
        disk.kill();
        drop(wal);
        remove_mark(&disk).await;
        let batch = disk.contents(SECOND).unwrap()[..BLOCK].to_vec();
        let handle = disk.boot();
        handle.write(SECOND, 0, vec![0; BLOCK].into(), true).await.unwrap();
        handle.write(SECOND, 2 * BLOCK as u64, batch.into(), true).await.unwrap();
        let (_, found) = open(&disk, roomy()).await;
        assert!(is_reported_lost(&found, 3), "{found:?}");
    });
}

/// The mark proves that both batches after the torn write were durable. The second is zeroed, and the first has lost
/// either its group ids or everything.
#[test]
fn only_the_last_torn_batch_with_a_number_can_attribute_it() {
    run(async {
        for left in [0, 512] {
            let disk = MemDisk::new(1);
            let wal = after_a_torn_write(&disk).await;
            put(&wal, 3, entries(0, 0, 1, 900)).await.unwrap();
            put(&wal, 4, vote("the last")).await.unwrap();
            marked(&wal, &disk).await;
            disk.kill();
            drop(wal);
            disk.boot().write(SECOND, left, vec![0; 2 * BLOCK - left as usize].into(), true).await.unwrap();
            let (_, found) = open(&disk, roomy()).await;
            assert!(is_reported_lost(&found, 3) && is_reported_lost(&found, 4), "{left} bytes are left: {found:?}");
        }
    });
}

/// Once earlier segments are unlinked, recovery cannot use batches that follow unattributed damage in the same segment.
/// The log must therefore continue in a new one.
#[test]
fn records_written_after_damage_outlive_the_earlier_segments() {
    run(async {
        let disk = MemDisk::new(1);
        let (wal, _) = open(&disk, tiny()).await;
        fill(&wal, 2).await;
        let first_batch = wal.stats().durable.offset as usize;
        // End with an intact batch, so that the segment looks appendable.
        put(&wal, 1, vote("before it")).await.unwrap();
        wal.close().await;
        // The mark would name the groups.
        remove_mark(&disk).await;
        disk.boot().write(SECOND, 0, vec![0; first_batch].into(), true).await.unwrap();
        let (wal, found) = open(&disk, tiny()).await;
        assert!(found.lost.is_some() && damaged(&found) == [1], "{found:?}");
        put(&wal, 1, Record::Forget).await.unwrap();
        put(&wal, 3, vote("after it")).await.unwrap();
        wal.close().await;
        assert_eq!(disk.contents(SEGMENT), None, "the first segment is unlinked");
        let (_, again) = open(&disk, tiny()).await;
        assert!(again.damaged.is_empty() && again.lost.is_none(), "{again:?}");
        assert_eq!(again.groups[&3].vote.as_deref(), Some(&b"after it"[..]));
    });
}

#[test]
fn unreadable_blocks_are_reported_and_the_log_opens() {
    run(async {
        let disk = MemDisk::new(1);
        let (places, states) = killed_at_once(&disk).await;
        remove_mark(&disk).await;
        for at in (0..places[4]).step_by(BLOCK) {
            let disk = disk.copy();
            disk.spoil(SEGMENT, at + 700);
            let (wal, found) = open(&disk, roomy()).await;
            let batch = places.iter().rposition(|place| *place <= at).unwrap();
            assert!(OWNERS[batch].iter().all(|group| is_reported_lost(&found, *group)), "at {at}: {:?}", found.damaged);
            let named = format!("{SEGMENT} offset {}: the disk cannot read it", places[batch]);
            assert!(found.damaged.values().all(|reason| reason.contains(&named)), "{:?}", found.damaged);
            for (group, state) in found.groups.iter().filter(|(group, _)| !found.damaged.contains_key(group)) {
                assert_eq!(state, &states[4].groups[group], "at {at}, group {group}");
            }
            put(&wal, 8, Record::Forget).await.unwrap();
            disk.crash(at as u64);
            let (_, again) = open(&disk, roomy()).await;
            assert_eq!(again.damaged, found.damaged, "at {at}: every recovery gives the same result");
        }
    });
}

/// Adjacent blocks fail together, and one batch's groups say nothing about the others'.
#[test]
fn several_blocks_that_the_disk_cannot_read_may_be_several_batches() {
    run(async {
        let disk = MemDisk::new(1);
        let (wal, _) = open(&disk, roomy()).await;
        put(&wal, 1, vote("in the first block")).await.unwrap();
        put(&wal, 2, entries(0, 5, 1, 900)).await.unwrap();
        put(&wal, 1, note("later", "1")).await.unwrap();
        put(&wal, 3, vote("named by the mark")).await.unwrap();
        marked(&wal, &disk).await;
        put(&wal, 1, vote("in the last block")).await.unwrap();
        assert_eq!(wal.stats().durable.offset as usize, 6 * BLOCK);
        disk.kill();
        drop(wal);
        for first in [0, 4] {
            let disk = disk.copy();
            disk.spoil(SEGMENT, first * BLOCK);
            disk.spoil(SEGMENT, (first + 1) * BLOCK);
            let (_, found) = open(&disk, roomy()).await;
            assert!(is_reported_lost(&found, 1), "from block {first} on: {found:?}");
        }
    });
}

#[test]
fn unreadable_unused_or_redundant_blocks_lose_nothing() {
    run(async {
        let disk = MemDisk::new(1);
        let (places, states) = killed_at_rest(&disk).await;
        for (file, at) in [(SEGMENT, places[4] + BLOCK), (MARK, 0), (MARK, BLOCK), ("wal/superblock", 0)] {
            let disk = disk.copy();
            disk.spoil(file, at);
            let (wal, found) = open(&disk, roomy()).await;
            assert_eq!(found.groups, states[4].groups, "{file}, {at}");
            assert!(found.damaged.is_empty() && found.lost.is_none(), "{file}, {at}: {:?}", found.damaged);
            still_takes_records(&disk, wal, &states[4], if file == SEGMENT { 2 } else { 1 }).await;
        }
    });
}

#[test]
fn other_read_errors_fail_the_open_and_change_nothing() {
    run(async {
        let disk = MemDisk::new(1);
        killed_at_once(&disk).await;
        for number in 1..=3 {
            let before = disk.copy();
            disk.set_faults(Faults { fail_read: Some(number), ..Default::default() });
            let error = refused(&disk, roomy()).await.to_string();
            assert!(error.contains("injected: the read failed"), "{error}");
            assert!(disk.names().iter().all(|name| disk.contents(name) == before.contents(name)));
        }
    });
}

#[test]
fn a_superblock_survives_one_damaged_copy_and_not_two() {
    run(async {
        let disk = MemDisk::new(1);
        killed_at_once(&disk).await;
        for at in 0..48 {
            let intact = disk.contents("wal/superblock");
            let disk = disk.copy();
            disk.flip("wal/superblock", at, 0x10);
            let full = disk.copy();
            full.set_faults(Faults { capacity: Some(0), ..Faults::default() });
            open(&full, roomy()).await.0.close().await;
            open(&disk, roomy()).await.0.close().await;
            assert_eq!(disk.contents("wal/superblock"), intact, "the damaged copy is repaired");
            disk.flip("wal/superblock", at, 0x10);
            disk.flip("wal/superblock", BLOCK + at, 0x10);
            let error = refused(&disk, roomy()).await.to_string();
            assert!(error.contains("wal/superblock is damaged"), "{error}");
        }
        disk.boot().remove("wal/superblock").await.unwrap();
        assert!(refused(&disk, roomy()).await.to_string().contains("missing beside existing segments"));
    });
}

#[test]
fn a_newer_format_is_refused() {
    run(async {
        let disk = MemDisk::new(1);
        killed_at_once(&disk).await;
        let seed = crate::wal::batch::Seed::new(&roomy().identity);
        let mut header = disk.contents(SEGMENT).unwrap()[..80].to_vec();
        header[8] = 4;
        let crc = seed.checksum(&[&header[..12], &header[16..]]);
        header[12..16].copy_from_slice(&crc.to_le_bytes());
        disk.boot().write(SEGMENT, 0, header.into(), true).await.unwrap();
        let error = refused(&disk, roomy()).await.to_string();
        assert!(error.contains("was written in format 4, and this program knows formats up to 3"), "{error}");
    });
}
