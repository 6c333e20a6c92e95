//! Golden tests of the log's format: a node must recover from data written by older releases.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::{
    ids::NodeId,
    lines::check,
    seal::tests::sealer,
    wal::{
        LogEntry, Position, Record, WalError,
        batch::{self, HEADER, Header, Item, Seed},
        frame::{self, Checkpoint, Frame},
        labels::{self, Mark},
        sealing::BatchSealer,
    },
};

const IDENTITY: [u8; 32] = *b"a cluster's id has 32 bytes: yes";
const GROUP: u16 = 513;

fn expect(right: bool, what: impl std::fmt::Debug) -> Result<(), String> {
    if right { Ok(()) } else { Err(format!("is {what:?}")) }
}

fn entry(index: u64, body: &'static [u8]) -> LogEntry {
    LogEntry { index, term: 7, body: Bytes::from_static(body) }
}

#[test]
fn records_match_the_golden_bytes() {
    let _: fn(&Record) = |record| match record {
        // Add any new kind to the list below too.
        Record::Vote { .. } | Record::Append { .. } | Record::Truncate { .. } | Record::Purge { .. } => (),
        Record::Committed { .. } | Record::Forget | Record::Note { .. } | Record::Carry { .. } => (),
    };
    let id = || Bytes::from_static(b"log id");
    let records = [
        ("vote", Record::Vote { vote: Bytes::from_static(b"for me") }),
        ("append", Record::Append { entries: vec![entry(1_000, b"first"), entry(1_001, b""), entry(1_002, b"3")] }),
        ("carry", Record::Carry { entries: vec![entry(1_000, b"first")] }),
        ("truncate", Record::Truncate { after: Some(999) }),
        ("truncate all", Record::Truncate { after: None }),
        ("purge", Record::Purge { through: 998, id: id() }),
        ("committed", Record::Committed { id: id() }),
        ("forget", Record::Forget),
        ("note", Record::Note { key: "incarnation".into(), value: Bytes::from_static(&[0, 0, 0, 1]) }),
    ];
    let whole = Checkpoint {
        vote: Some(Bytes::from_static(b"for me")),
        committed: Some(id()),
        purged: Some((998, id())),
        live: Some((999, 1_002)),
        notes: BTreeMap::from([("a".into(), Bytes::from_static(b"1")), ("bc".into(), Bytes::new())]),
    };
    let checkpoints = [("checkpoint", whole), ("checkpoint of nothing", Checkpoint::default())];
    check("records.txt", include_str!("../../../tests/golden/records.txt"), |lines| {
        let records = records.map(|(name, record)| (name, Frame::Record(record)));
        let checkpoints = checkpoints.map(|(name, checkpoint)| (name, Frame::Checkpoint(checkpoint)));
        for (name, frame) in records.into_iter().chain(checkpoints) {
            let mut written = Vec::new();
            match &frame {
                Frame::Record(record) => frame::encode(&mut written, GROUP, record),
                Frame::Checkpoint(checkpoint) => frame::encode_checkpoint(&mut written, GROUP, checkpoint),
            }
            lines.read(name, &written, |line| {
                let read = frame::decode(line);
                expect(read == Some(vec![(GROUP, frame)]), read)
            });
        }
    });
}

#[test]
fn batch_superblock_and_mark_match_the_golden_bytes() {
    let seed = Seed::new(&IDENTITY);
    let groups = || BTreeSet::from([1, GROUP, u16::MAX]);
    check("log.txt", include_str!("../../../tests/golden/log.txt"), |lines| {
        lines.read("name of a segment", batch::segment_file("wal", 12).as_bytes(), |_| Ok(()));
        lines.read("superblock", &labels::superblock(&IDENTITY, NodeId(300)), |line| {
            let of = |node| labels::check_superblock(line, "superblock", &IDENTITY, NodeId(node));
            expect(of(300).is_ok() && matches!(of(3), Err(WalError::OtherOwner { .. })), of(300))
        });
        for (number, open_to) in [(41, 0), (42, 0), (43, 16 << 20)] {
            let durable = Position { segment: 12, offset: 8_192 };
            let mark = Mark { durable, number, groups: groups(), open_to };
            lines.read(&format!("mark {number}"), &mark.encode(seed), |line| {
                let [read, ..] = Mark::read(line, seed);
                expect(read.as_ref() == Some(&mark), read)
            });
        }
        // Offset 0, because `scan` starts at the beginning of a segment.
        let (place, durable) = (Position { segment: 12, offset: 0 }, Position { segment: 11, offset: 8_192 });
        let body = [&b"the body"[..], &[0; 700], b"its end"].concat();
        let spare = [&[0; HEADER][..], &body].concat();
        let sealed = batch::assemble(spare, &groups(), seed, place, 41, durable, batch::FIRST_VERSION);
        lines.read("batch", &sealed, |line| {
            let mut data = line.to_vec();
            let scan = batch::scan(&mut data, 12, seed).map_err(|version| format!("is of version {version}"))?;
            let [Item::Good { header, body: at, groups: named, .. }] = &scan.items[..] else {
                return Err(format!("is {scan:?}"));
            };
            let Header { place: p, number, durable: d, .. } = *header;
            let right = (p, number, d) == (place, 41, durable) && data[at.clone()] == body && *named == groups();
            expect(right, scan)
        });
    });
}

#[test]
fn a_sealed_batch_matches_the_golden_bytes() {
    let (seed, sealer) =
        (Seed::new(&IDENTITY), BatchSealer { sealer: sealer(&[0x42]), cluster: IDENTITY, node: NodeId(300) });
    let (place, durable) = (Position { segment: 12, offset: 0 }, Position { segment: 11, offset: 8_192 });
    let mut buf = vec![0; HEADER];
    frame::encode(&mut buf, GROUP, &Record::Vote { vote: Bytes::from_static(b"for me") });
    let sealed = sealer.seal(&buf, place, 41).unwrap();
    let written = batch::assemble(sealed, &[GROUP].into(), seed, place, 41, durable, batch::SEALED_VERSION);
    check("sealed_batch.txt", include_str!("../../../tests/golden/sealed_batch.txt"), |lines| {
        lines.read("batch", &written, |line| {
            let mut data = line.to_vec();
            let mut scan = batch::scan(&mut data, 12, seed).map_err(|version| format!("is of version {version}"))?;
            sealer.open_all(&mut scan.items, &data, seed, 12).map_err(|error| error.to_string())?;
            expect(matches!(&scan.items[..], [Item::Good { opened: Some(body), .. }] if *body == buf[HEADER..]), scan)
        });
    });
}
