//! Tests of sealed pieces, and keys for the tests of other modules.

use std::sync::atomic::{AtomicU64, Ordering};

use super::*;
use crate::{ids::NodeId, lines::check};

/// Entropy that counts from 1.
#[derive(Default)]
struct Counter(AtomicU64);

impl Entropy for Counter {
    fn next_u64(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed) + 1
    }
}

/// One key for each byte, which it repeats.
pub(crate) fn keyring(bytes: &[u8]) -> Keyring {
    bytes.iter().map(|byte| Key::new([*byte; 32])).collect()
}

pub(crate) fn id(byte: u8) -> KeyId {
    Key::new([byte; 32]).id()
}

pub(crate) fn sealer(bytes: &[u8]) -> Sealer {
    Sealer::new(keyring(bytes), Arc::new(Counter::default()))
}

pub(crate) fn contains(bytes: &[u8], text: &[u8]) -> bool {
    bytes.windows(text.len()).any(|window| window == text)
}

const VOLUME: Place<'static> = Place::Volume { cell: 7, number: 3 };

fn sealed(sealer: &Sealer, place: &Place<'_>) -> Vec<u8> {
    let mut piece = Vec::new();
    sealer.seal(place, b"Ada", &mut piece);
    piece
}

#[test]
fn the_last_key_seals_and_every_key_opens() {
    let piece = sealed(&sealer(&[1, 2]), &VOLUME);
    assert_eq!(piece.len(), 3 + OVERHEAD);
    assert_eq!(sealer(&[2, 3]).open(&VOLUME, &piece), Ok((id(2), b"Ada".to_vec())));
    for lacking in [sealer(&[1]), sealer(&[]), Sealer::default()] {
        assert_eq!(lacking.open(&VOLUME, &piece), Err(SealError::UnknownKey(id(2))));
    }
}

#[test]
fn equal_contents_at_the_same_place_get_different_nonces() {
    let sealer = sealer(&[1]);
    assert_ne!(sealed(&sealer, &VOLUME)[8..32], sealed(&sealer, &VOLUME)[8..32]);
}

#[test]
fn a_piece_opens_only_at_its_own_place() {
    let (ours, other) = (&[1; 32], &[2; 32]);
    let batch = |cluster, node, [segment, offset, number]: [u64; 3]| Place::Batch {
        cluster,
        node: NodeId(node),
        segment,
        offset,
        number,
    };
    let snapshot = |cluster, group, [index, term, piece]: [u64; 3], is_last| Place::Snapshot {
        cluster,
        group,
        index,
        term,
        piece,
        is_last,
    };
    let object = |cluster, backup, name| Place::Object { cluster, backup, name };
    let mut places = vec![batch(other, 1, [0; 3]), batch(ours, 2, [0; 3])];
    places.extend([
        snapshot(other, 1, [0; 3], false),
        snapshot(ours, 2, [0; 3], false),
        snapshot(ours, 1, [0; 3], true),
    ]);
    for numbers in [[0, 0, 0], [1, 0, 0], [0, 1, 0], [0, 0, 1]] {
        places.extend([batch(ours, 1, numbers), snapshot(ours, 1, numbers, false)]);
    }
    places.extend([VOLUME, Place::Volume { cell: 8, number: 3 }, Place::Volume { cell: 7, number: 4 }]);
    places.extend([object(ours, 1, "a"), object(other, 1, "a"), object(ours, 2, "a"), object(ours, 1, "b")]);
    let sealer = sealer(&[1]);
    for (written, place) in places.iter().enumerate() {
        let piece = sealed(&sealer, place);
        for (read, other) in places.iter().enumerate() {
            let expected = (read != written).then_some(SealError::Rejected(id(1)));
            assert_eq!(sealer.open(other, &piece).err(), expected, "{place:?} at {other:?}");
        }
    }
}

#[test]
fn damage_to_a_file_is_never_a_key_error() {
    let sealer = sealer(&[1]);
    let file = sealer.seal_file(&VOLUME, b"Ada");
    assert_eq!(sealer.open_file(&VOLUME, &file), Ok(Some(b"Ada".to_vec())));
    for at in 0..file.len() {
        let mut flipped = file.clone();
        flipped[at] ^= 1;
        for damaged in [&flipped, &file[..at], &vec![0; at]] {
            assert_eq!(sealer.open_file(&VOLUME, damaged), Ok(None), "at {at}");
        }
    }
}

#[test]
fn debug_output_has_only_the_id() {
    let id = id(171);
    assert_eq!(format!("{:?}", keyring(&[171])), format!("Keyring([Key {{ id: {id}, .. }}])"));
    assert_eq!(id.to_string().parse(), Ok(id));
}

#[test]
fn sealed_pieces_match_the_golden_bytes() {
    let cluster = b"a cluster's id has 32 bytes: yes";
    let places = [
        ("snapshot", Place::Snapshot { cluster, group: 513, index: 1_000, term: 7, piece: 2, is_last: true }),
        ("volume", VOLUME),
        ("object", Place::Object { cluster, backup: 9, name: "head" }),
    ];
    check("sealed_pieces.txt", include_str!("../../tests/golden/sealed_pieces.txt"), |lines| {
        for (name, place) in places {
            lines.read(name, &sealer(&[0x42]).seal_file(&place, b"Ada"), |line| {
                let opened = sealer(&[0x42]).open_file(&place, line);
                if opened == Ok(Some(b"Ada".to_vec())) { Ok(()) } else { Err(format!("is {opened:?}")) }
            });
        }
    });
}
