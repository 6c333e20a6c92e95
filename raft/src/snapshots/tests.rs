mod sealed;

use std::time::Duration;

use super::{header::checksum, writer::SYNC_INTERVAL_BYTES, *};
use crate::{
    disk::{Faults, MemDisk, RealDisk},
    lines::check,
};

fn meta(index: u64) -> SnapshotMeta {
    SnapshotMeta {
        index,
        term: 3,
        log_id: Bytes::from(format!("log id {index}")),
        membership: Bytes::from_static(b"nodes 1, 2 and 3"),
    }
}

fn body(index: u64) -> Vec<u8> {
    (0..10_000 + index).map(|n| (n * 7 + index) as u8).collect()
}

fn run<T>(test: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    runtime.block_on(test)
}

async fn store(disk: &MemDisk) -> SnapshotStore {
    SnapshotStore::open(Arc::new(disk.boot()), "snap").await.unwrap()
}

async fn write(store: &SnapshotStore, group: Group, index: u64) -> Result<SnapshotMeta, SnapshotError> {
    let mut writer = store.begin(group, meta(index)).await?;
    for chunk in body(index).chunks(777) {
        writer.push(Bytes::copy_from_slice(chunk)).await?;
    }
    writer.finish().await
}

async fn round_trip(store: &SnapshotStore) {
    assert_eq!(store.latest(5).await.unwrap(), None);
    assert!(store.read(5).await.unwrap().is_none());
    for index in [9, 100, 250] {
        assert_eq!(write(store, 5, index).await.unwrap(), meta(index));
    }
    write(store, u16::MAX, 1).await.unwrap();
    assert_eq!(store.latest(5).await.unwrap(), Some(meta(250)));
    assert!(store.has(5, &meta(250)) && !store.has(5, &meta(100)) && !store.has(7, &meta(250)));
    assert_eq!(store.read(5).await.unwrap(), Some((meta(250), body(250))));
    assert_eq!(store.verify(5).await.unwrap(), Some(meta(250)));
    assert_eq!(store.read(u16::MAX).await.unwrap(), Some((meta(1), body(1))));
    assert_eq!(store.disk.list("snap").await.unwrap(), ["5-250-3.snap", "65535-1-3.snap"]);
    assert_eq!(store.bytes(), (body(250).len() + body(1).len()) as u64);
}

#[test]
fn the_newest_snapshot_is_read_and_older_ones_are_pruned() {
    run(async {
        let disk = MemDisk::new(1);
        round_trip(&store(&disk).await).await;
        disk.crash(2);
        let again = store(&disk).await;
        assert_eq!(again.bytes(), 0);
        assert_eq!(again.read(5).await.unwrap(), Some((meta(250), body(250))));
        assert_eq!(again.bytes(), body(250).len() as u64);
        again.forget(5).await.unwrap();
        assert_eq!(again.latest(5).await.unwrap(), None);
        assert_eq!(disk.names(), ["snap/65535-1-3.snap"]);
    });
}

#[test]
fn a_large_snapshot_is_flushed_and_read_in_chunks() {
    run(async {
        let disk = MemDisk::new(1);
        let store = store(&disk).await;
        let body: Vec<u8> = (0..=2 * SYNC_INTERVAL_BYTES).map(|n| (n / 4_099) as u8).collect();
        let mut writer = store.begin(5, meta(9)).await.unwrap();
        let before = disk.syncs();
        for chunk in body.chunks(1 << 18) {
            writer.push(Bytes::copy_from_slice(chunk)).await.unwrap();
        }
        assert_eq!(disk.syncs() - before, 2);
        writer.finish().await.unwrap();
        // Fail the last read: the header takes two, and the body one per chunk.
        let pieces = (body.len() as u64).div_ceil(PIECE);
        disk.set_faults(Faults { fail_read: Some(2 + pieces), ..Faults::default() });
        assert!(store.read(5).await.is_err());
        assert!(store.read(5).await.unwrap() == Some((meta(9), body)));
    });
}

#[test]
fn snapshots_round_trip_on_real_files() {
    let dir = tempfile::tempdir().unwrap();
    run(async {
        let disk = RealDisk::open(dir.path().to_owned()).unwrap();
        round_trip(&SnapshotStore::open(Arc::new(disk), "snap").await.unwrap()).await;
    });
}

#[test]
fn an_unfinished_snapshot_is_invisible_and_removed() {
    run(async {
        let disk = MemDisk::new(1);
        let first = store(&disk).await;
        write(&first, 5, 9).await.unwrap();
        let mut writer = first.begin(5, meta(10)).await.unwrap();
        writer.push(Bytes::from_static(b"half")).await.unwrap();
        assert_eq!(first.latest(5).await.unwrap(), Some(meta(9)));
        disk.crash(7);
        let again = store(&disk).await;
        assert_eq!(again.read(5).await.unwrap(), Some((meta(9), body(9))));
        assert_eq!(disk.names(), ["snap/5-9-3.snap"]);
        again.begin(5, meta(10)).await.unwrap().abandon().await.unwrap();
        assert_eq!(disk.names(), ["snap/5-9-3.snap"]);
    });
}

/// A slow disk with a snapshot at index 9, and a writer at index 10 that only needs to finish.
async fn about_to_finish(seed: u64) -> (MemDisk, SnapshotStore, Writer) {
    let disk = MemDisk::new(seed);
    let store = store(&disk).await;
    write(&store, 5, 9).await.unwrap();
    let mut writer = store.begin(5, meta(10)).await.unwrap();
    writer.push(body(10).into()).await.unwrap();
    let delay = (Duration::ZERO, Duration::from_millis(3));
    disk.set_faults(Faults { read_delay: delay, sync_delay: delay, ..Faults::default() });
    (disk, store, writer)
}

#[test]
fn a_read_retries_if_its_snapshot_is_pruned() {
    run(async {
        for seed in 0..64 {
            let (_, store, writer) = about_to_finish(seed).await;
            let (read, finished) = tokio::join!(store.read(5), writer.finish());
            assert_eq!(finished.unwrap(), meta(10));
            let (found, bytes) = read.unwrap().expect("there is always one");
            assert!([9, 10].contains(&found.index) && bytes == body(found.index), "{found:?}");
        }
    });
}

#[test]
fn a_held_snapshot_is_pruned_only_after_release() {
    run(async {
        for seed in 0..64 {
            let (disk, store, writer) = about_to_finish(seed).await;
            let [first, second] = [(); 2].map(|()| store.hold(5).unwrap());
            // Rewrite the snapshot under the same name, as a repair does.
            write(&store, 5, 9).await.unwrap();
            let holders = async {
                assert_eq!(first.read().await.unwrap(), body(9));
                assert!(disk.names().contains(&"snap/5-9-3.snap".into()));
                drop(second);
            };
            assert_eq!(tokio::join!(holders, writer.finish()).1.unwrap(), meta(10));
            assert_eq!(disk.names(), ["snap/5-10-3.snap"]);
        }
    });
}

#[test]
fn a_snapshot_found_after_a_kill_survives_a_power_failure() {
    run(async {
        for seed in 0..64 {
            let (disk, _, writer) = about_to_finish(seed).await;
            let killed = tokio::time::timeout(Duration::from_millis(3), writer.finish());
            // The writer may or may not have finished.
            let _ = killed.await;
            disk.kill();
            let found = store(&disk).await.read(5).await.unwrap();
            disk.crash(seed);
            assert_eq!(store(&disk).await.read(5).await.unwrap(), found);
        }
    });
}

#[test]
fn a_crash_at_any_failing_write_or_sync_leaves_the_old_one_or_the_new_one() {
    run(async {
        for n in 1..18 {
            for faults in [
                Faults { fail_write: Some(n), ..Faults::default() },
                Faults { fail_sync: Some(n), ..Faults::default() },
            ] {
                let disk = MemDisk::new(n);
                write(&store(&disk).await, 5, 9).await.unwrap();
                let current = store(&disk).await;
                disk.set_faults(faults);
                let new = write(&current, 5, 10).await.is_ok();
                disk.crash(n);
                let index = if new { 10 } else { 9 };
                assert_eq!(store(&disk).await.read(5).await.unwrap(), Some((meta(index), body(index))));
            }
        }
    });
}

#[test]
fn a_full_disk_is_an_error_and_keeps_the_old_one() {
    run(async {
        let disk = MemDisk::new(1);
        let store = store(&disk).await;
        write(&store, 5, 9).await.unwrap();
        disk.set_faults(Faults { capacity: Some(24_000), ..Faults::default() });
        let error = write(&store, 5, 10).await.unwrap_err();
        assert!(matches!(&error, SnapshotError::Io { source, .. } if source.kind() == io::ErrorKind::StorageFull));
        assert_eq!(store.read(5).await.unwrap(), Some((meta(9), body(9))));
    });
}

#[test]
fn every_flipped_byte_outside_the_padding_is_detected() {
    run(async {
        let disk = MemDisk::new(1);
        write(&store(&disk).await, 5, 9).await.unwrap();
        let name = "snap/5-9-3.snap";
        let header = FIXED + meta(9).log_id.len() + meta(9).membership.len();
        let length = disk.contents(name).unwrap().len();
        for at in (0..header + 20).chain((header + 20..length).step_by(89)) {
            let disk = disk.copy();
            disk.flip(name, at, 0x21);
            let store = store(&disk).await;
            let read = store.read(5).await;
            assert_eq!(store.verify(5).await.is_err(), read.is_err(), "byte {at}");
            if (header..BLOCK as usize).contains(&at) {
                assert_eq!(read.unwrap(), Some((meta(9), body(9))), "byte {at}");
            } else {
                let error = read.expect_err("a flip is noticed").to_string();
                assert!(error.starts_with("snap/5-9-3.snap is damaged"), "byte {at}: {error}");
            }
        }
        for cut in [0, 40, 5000, length - 1] {
            let disk = disk.copy();
            disk.cut(name, cut);
            assert!(store(&disk).await.read(5).await.is_err(), "cut at {cut}");
        }
    });
}

#[test]
fn a_newer_format_is_refused() {
    run(async {
        let disk = MemDisk::new(1);
        write(&store(&disk).await, 5, 9).await.unwrap();
        let name = "snap/5-9-3.snap";
        let length = FIXED + meta(9).log_id.len() + meta(9).membership.len();
        let mut header = disk.contents(name).unwrap()[..length].to_vec();
        header[8] = 3;
        let crc = checksum(&header);
        header[12..16].copy_from_slice(&crc.to_le_bytes());
        disk.boot().write(name, 0, header.into(), true).await.unwrap();
        let error = store(&disk).await.read(5).await.unwrap_err().to_string();
        assert!(error.contains("was written in format 3, and this program knows formats up to 2"), "{error}");
    });
}

#[test]
fn a_snapshot_matches_the_golden_bytes() {
    run(async {
        let name = "snap/513-1000-7.snap";
        let meta = SnapshotMeta {
            index: 1_000,
            term: 7,
            log_id: Bytes::from_static(b"a log id"),
            membership: Bytes::from_static(b"a membership"),
        };
        let disk = MemDisk::new(1);
        let mut writer = store(&disk).await.begin(513, meta.clone()).await.unwrap();
        for chunk in [&b"the beginning"[..], b" and the end"] {
            writer.push(Bytes::from_static(chunk)).await.unwrap();
        }
        writer.finish().await.unwrap();
        let written = disk.contents(name).expect("its name tells group, index and term");
        let mut line = Vec::new();
        check("snapshots.txt", include_str!("../../tests/golden/snapshots.txt"), |lines| {
            lines.read("file", &written, |bytes| {
                line = bytes.to_vec();
                Ok(())
            });
        });
        let other = MemDisk::new(2);
        let files = other.boot();
        files.create(name, line.len() as u64).await.unwrap();
        files.write(name, 0, line.into(), true).await.unwrap();
        let read = store(&other).await.read(513).await.unwrap();
        assert_eq!(read, Some((meta, b"the beginning and the end".to_vec())));
    });
}
