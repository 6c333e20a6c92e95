//! Encrypted snapshots.

use super::*;
use crate::seal::tests::{contains, id, sealer};

const FILE: &str = "snap/5-9-3.snap";
const PIECE_BYTES: usize = 64 << 10;

async fn sealed(disk: &MemDisk, keys: &[u8], cluster: u8) -> SnapshotStore {
    SnapshotStore::open_sealed(Arc::new(disk.boot()), "snap", sealer(keys), [cluster; 32]).await.unwrap()
}

#[test]
fn bodies_round_trip_around_the_ends_of_pieces() {
    run(async {
        for len in [0, 1, PIECE_BYTES - 1, PIECE_BYTES, PIECE_BYTES + 1, 2 * PIECE_BYTES, 17 * PIECE_BYTES + 5] {
            let body: Vec<u8> = b"Ada Lovelace".iter().copied().cycle().take(len).collect();
            for chunk in [5_000, PIECE_BYTES, 3 * PIECE_BYTES] {
                let disk = MemDisk::new(1);
                let mut writer = sealed(&disk, &[1], 7).await.begin(5, meta(9)).await.unwrap();
                for chunk in body.chunks(chunk) {
                    writer.push(Bytes::copy_from_slice(chunk)).await.unwrap();
                }
                writer.finish().await.unwrap();
                let store = sealed(&disk, &[1, 2], 7).await;
                assert!(store.read(5).await.unwrap() == Some((meta(9), body.clone())), "{len} by {chunk}");
                assert_eq!((store.bytes(), store.keys()), (len as u64, vec![(5, Some(id(1)))]));
                assert!(!contains(&disk.contents(FILE).unwrap(), b"Lovelace"));
            }
        }
    });
}

#[test]
fn a_missing_key_or_another_cluster_is_not_damage() {
    run(async {
        let disk = MemDisk::new(1);
        write(&sealed(&disk, &[1], 7).await, 5, 9).await.unwrap();
        let (unknown, rejected) = (SealError::UnknownKey(id(1)), SealError::Rejected(id(1)));
        for (keys, cluster, expected) in [(&[][..], 7, unknown), (&[2], 7, unknown), (&[1], 8, rejected)] {
            let store = sealed(&disk, keys, cluster).await;
            let read = store.verify(5).await;
            assert!(matches!(read, Err(SnapshotError::Sealed { error, .. }) if error == expected), "{read:?}");
            assert_eq!(store.damage_found(), 0);
            let checked = SnapshotStore::check_keys(&disk.boot(), "snap", &sealer(keys)).await;
            assert_eq!(checked.is_err(), expected == unknown);
        }
    });
}

#[test]
fn a_flip_in_a_key_id_nonce_or_tag_is_damage() {
    run(async {
        let disk = MemDisk::new(1);
        let store = sealed(&disk, &[1], 7).await;
        write(&store, 5, 9).await.unwrap();
        let key_in_header = FIXED + meta(9).log_id.len() + meta(9).membership.len();
        for at in [key_in_header, BLOCK as usize, BLOCK as usize + 8, disk.contents(FILE).unwrap().len() - 1] {
            disk.flip(FILE, at, 1);
            assert!(matches!(store.read(5).await, Err(SnapshotError::Damaged { .. })), "at {at}");
            SnapshotStore::check_keys(&disk.boot(), "snap", &sealer(&[1])).await.unwrap();
            disk.flip(FILE, at, 1);
        }
    });
}

#[test]
fn a_snapshot_that_is_rewritten_during_a_read_is_not_damaged() {
    run(async {
        for start_ms in 0..40 {
            let disk = MemDisk::new(1);
            let store = sealed(&disk, &[1], 7).await;
            write(&store, 5, 9).await.unwrap();
            disk.delay_reads((Duration::from_millis(10), Duration::from_millis(10)));
            let rewrite = async {
                tokio::time::sleep(Duration::from_millis(start_ms)).await;
                write(&store, 5, 9).await.unwrap();
            };
            let (read, ()) = tokio::join!(store.read(5), rewrite);
            assert!(read.unwrap() == Some((meta(9), body(9))) && store.damage_found() == 0, "at {start_ms} ms");
        }
    });
}
